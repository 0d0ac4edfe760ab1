//! The demo's incidents, one per file.
//!
//! An incident is produced with real requests, a provider and a database. It lists what the console
//! must show, what to do, what not to do, and what is true once it is handled well. The same seed
//! gives the same orders, keys, amounts and charges, with times relative to the start.

mod calm;
mod cron_deletes_keys;
mod ending;
mod flash_sale;
mod global_key;
mod key_expired;
mod key_per_attempt;
mod lost_webhook;
mod oom_kill;
mod orphan_charges;
mod payload_reuse;
mod pod_crash;
mod shipment_down;
mod short_lease;
mod slow_provider;
mod stage;
mod tight_fingerprint;
mod timeout_as_failed;

use futures_util::future::BoxFuture;

use super::LabError;
use super::service::{RecoveryWorkerMode, ServiceFlaw};
use super::system::OptionalDemoFeature;

pub use ending::{IncidentResolvedCondition, ResolutionCheckResult};
pub(super) use stage::IncidentHarness;

/// All incidents that the demo can simulate. The first is the default.
pub const ALL_INCIDENTS: &[&Incident] = &[
    &pod_crash::INCIDENT,
    &oom_kill::INCIDENT,
    &slow_provider::INCIDENT,
    &cron_deletes_keys::INCIDENT,
    &key_per_attempt::INCIDENT,
    &payload_reuse::INCIDENT,
    &timeout_as_failed::INCIDENT,
    &lost_webhook::INCIDENT,
    &short_lease::INCIDENT,
    &orphan_charges::INCIDENT,
    &key_expired::INCIDENT,
    &global_key::INCIDENT,
    &tight_fingerprint::INCIDENT,
    &shipment_down::INCIDENT,
    &flash_sale::INCIDENT,
    &calm::ORDINARY_DAY_SCENARIO,
];

#[derive(Debug)]
pub struct Incident {
    /// The incident's name, as it is given in `unstuck demo NAME`.
    pub name: &'static str,
    pub sentence: &'static str,
    /// What the console must show during this incident.
    pub must_see: &'static [&'static str],
    pub should_do: &'static [&'static str],
    pub must_not: &'static [&'static str],
    /// The conditions that hold once the incident has been handled correctly.
    pub ends_well: &'static [IncidentResolvedCondition],
    pub(super) setting: IncidentServiceConfig,
    /// The function that sets the incident up. It returns once the symptoms are visible.
    pub(super) tell: for<'a> fn(
        &'a IncidentHarness,
    ) -> BoxFuture<'a, Result<SimulatedIncidentRecords, LabError>>,
    /// What other teams do during a drill, where the incident could not end without them.
    pub(super) fix: Option<Fix>,
}

/// A function that starts when its incident is set up, and gets that incident's records.
pub(super) type Fix = for<'a> fn(
    &'a IncidentHarness,
    &'a SimulatedIncidentRecords,
) -> BoxFuture<'a, Result<(), LabError>>;

/// The configuration of the demo for one incident.
#[derive(Debug, Clone, Copy)]
pub(super) struct IncidentServiceConfig {
    /// Whether the payment service recovers stuck payments by itself.
    pub(super) recoverer: RecoveryWorkerMode,
    /// The deliberate bugs of the payment service, its background jobs and its clients.
    pub(super) flaws: &'static [ServiceFlaw],
    /// The optional subsystems that run in addition to payments, such as webhooks and checkouts.
    pub(super) systems: &'static [OptionalDemoFeature],
}

impl IncidentServiceConfig {
    /// The configuration of a payment service without deliberate bugs and without optional subsystems.
    pub(super) const BUG_FREE_SERVICE: Self = Self {
        recoverer: RecoveryWorkerMode::On,
        flaws: &[],
        systems: &[],
    };
}

/// Formats the incidents as a Markdown table of their names and descriptions.
pub fn incidents_markdown_table() -> String {
    let rows = ALL_INCIDENTS
        .iter()
        .map(|incident| format!("| `demo {}` | {} |\n", incident.name, incident.sentence));
    format!(
        "| incident | what happened |\n|---|---|\n{}",
        rows.collect::<String>()
    )
}

/// The incident of that name.
///
/// # Errors
/// [`LabError::NoSuchIncident`], which lists the valid names.
pub fn find_incident_by_name(name: &str) -> Result<&'static Incident, LabError> {
    ALL_INCIDENTS
        .iter()
        .copied()
        .find(|incident| incident.name == name)
        .ok_or_else(|| {
            let names: Vec<&str> = ALL_INCIDENTS.iter().map(|incident| incident.name).collect();
            LabError::NoSuchIncident(name.to_owned(), names.join(", "))
        })
}

/// The payment records that a simulated incident produced. Tests compare them with what the console shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimulatedIncidentRecords {
    /// The affected records, oldest first. In most incidents they are stuck.
    pub records: Vec<IncidentAffectedPayment>,
}

/// A payment record that a simulated incident affected, and its actual outcome at the provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IncidentAffectedPayment {
    /// The scope of the idempotency key.
    pub scope: String,
    pub key: String,
    pub order: String,
    /// The amount in minor units.
    pub amount: i64,
    pub currency: &'static str,
    /// What really happened to the payment's charge at the provider.
    pub truth: ActualChargeOutcome,
}

/// The actual outcome of a payment at the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ActualChargeOutcome {
    /// One charge succeeded. Mark the payment as paid if the database does not show it.
    Charged,
    /// Two charges succeeded, and one has to be refunded.
    ChargedTwice,
    /// The only charge was declined for good. Mark the payment as failed.
    Declined,
    /// The only charge is not final yet, so the operator has to wait.
    Open,
    /// There is no charge, because the request never reached the provider.
    Absent,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incidents_are_found_by_name_and_have_complete_guidance() {
        assert_eq!(find_incident_by_name("oom-kill").unwrap().name, "oom-kill");
        let error = find_incident_by_name("flood").unwrap_err().to_string();
        assert!(
            error.contains("oom-kill") && error.contains("slow-provider"),
            "{error}"
        );
        for incident in ALL_INCIDENTS {
            let lists = [incident.must_see, incident.should_do, incident.must_not];
            assert!(
                lists.iter().all(|list| !list.is_empty()) && !incident.ends_well.is_empty(),
                "{}",
                incident.name
            );
            assert!(incident.sentence.ends_with('.'), "{}", incident.name);
        }
    }
}
