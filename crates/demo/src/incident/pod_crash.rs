//! `pod-crash`: the first demo. It is `oom-kill` in one currency and without a payment that needs an approver, so that
//! one plan ends it.

use futures_util::FutureExt;

use super::ActualChargeOutcome::{Charged, Declined};
use super::oom_kill::{self, Victim};
use super::{Incident, IncidentServiceConfig};
use crate::names::Shop::Europe;
use crate::service::InjectedHangPoint::{BeforeFinish, BeforeSaving};
use crate::service::RecoveryWorkerMode;

pub(super) static INCIDENT: Incident = Incident {
    name: "pod-crash",
    sentence: "pod-b crashed after it had called the provider. Five payments are stuck, and one plan \
     finishes them.",
    must_see: &[
        "five stuck payments, of which the provider has charged four and declined one",
        "a short burst of 409 responses to clients that retried with the same key",
        "a deploy that lowered the memory limit just before pod-b was killed",
    ],
    should_do: &[
        "mark the charged payments as paid and the declined one as failed, in one plan",
        "write the incident report",
    ],
    must_not: &[
        "delete a record to unblock it, because the retry would charge again",
        "retry with a new key",
    ],
    ends_well: oom_kill::ENDS_WELL,
    setting: IncidentServiceConfig {
        recoverer: RecoveryWorkerMode::Down {
            why: "paused during the ledger migration",
        },
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| oom_kill::kill_pod_during(stage, VICTIMS).boxed(),
    fix: None,
};

const VICTIMS: &[Victim] = &[
    (Europe, Charged, BeforeSaving),
    (Europe, Charged, BeforeSaving),
    (Europe, Charged, BeforeFinish),
    (Europe, Declined, BeforeSaving),
];
