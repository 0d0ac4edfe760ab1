//! Rows 16 and 18 when they are asked for by name: `retry_command`, and marking as not charged before the key expires.

use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge,
};
use payments::ids::{EvidenceId, Holder, ProviderRef};
use payments::money::Money;
use payments::payment::PaymentStatus;
use payments::policy::{Policy, ProviderGuarantees};
use payments::record::{OrderRowState, OrderStatusCategory, RecordDetail, RecoveryPoint};
use payments::recovery::{RecoveryStep, is_dead_beside_paid_order};
use payments::resume::{NamedStep, UnchargedStep};
use payments::samples::{
    charge_matching_order_only, charge_of_sample_payment, empty_lookup, paid_sibling_payment,
    sample_lookup_with_charges, sample_now, sample_provider_guarantees, seconds_before_sample_now,
    stuck_record_detail,
};
use payments::terms::{
    FinishCommandTemplate, OrderPaymentModel, Placeholder, SendFence, Template, TemplatePart,
};
use payments::time::Seconds;

/// The name of an obstacle, and the change that brings it about.
type Obstacle = (&'static str, fn(&mut Case));

#[derive(Clone)]
struct Case {
    detail: RecordDetail,
    requested: Option<UnchargedStep>,
    lookups: [Evidence; 2],
    guarantees: ProviderGuarantees,
}

impl Case {
    fn proven(step: UnchargedStep) -> Self {
        let mut detail = stuck_record_detail();
        detail.rows.plan_facts = Some(Box::default());
        Self {
            detail,
            requested: Some(step),
            lookups: [400, 1].map(empty_lookup),
            guarantees: sample_provider_guarantees(),
        }
    }

    fn unsent() -> Self {
        let mut case = Self::proven(UnchargedStep::NotCharged);
        case.detail.record.recovery_point = Some(RecoveryPoint::Created);
        case.detail.record.payment_status = Some(PaymentStatus::Created);
        case.detail.mapping.uncharged.send = SendFence::Declared;
        case
    }

    fn covered() -> Self {
        let mut case = Self::proven(UnchargedStep::NotCharged);
        case.add_sibling(PaymentStatus::Succeeded);
        case.show(&[other_charge(ChargeStatusClass::Succeeded)]);
        case
    }

    fn retried() -> Self {
        let mut case = Self::proven(UnchargedStep::LetRetry);
        case.set_command(Placeholder::Key);
        case.detail.rows.order = Some(OrderRowState {
            standing: OrderStatusCategory::Unpaid,
            status: Some("new".to_owned()),
            tenant: None,
            version: None,
            must_be_paid: true,
            has_other_payment: false,
            may_be_held: false,
        });
        case
    }

    fn set_command(&mut self, argument: Placeholder) {
        self.detail.mapping.uncharged.retry_command = Some(FinishCommandTemplate {
            program: "bin/resume".to_owned(),
            arguments: vec![Template(vec![TemplatePart::Value(argument)])],
            timeout: Seconds(30),
        });
    }

    fn add_sibling(&mut self, status: PaymentStatus) {
        let mut sibling = paid_sibling_payment("pay_other", "ch_other");
        sibling.status = status;
        self.detail.siblings.push(sibling);
    }

    fn show(&mut self, charges: &[ObservedCharge]) {
        self.lookups = [400, 1].map(|age| sample_lookup_with_charges(age, charges.to_vec()));
    }

    fn order(&mut self) -> &mut OrderRowState {
        self.detail.rows.order.as_mut().unwrap()
    }

    fn step(&self) -> RecoveryStep {
        let (caller, policy) = (Holder::new("operator:dana"), Policy::default());
        payments::recovery::Case {
            detail: &self.detail,
            lookups: &self.lookups,
            reported: &[],
            requested: self.requested.map(NamedStep::Uncharged),
            caller: &caller,
            policy: &policy,
            guarantees: self.guarantees,
            now: sample_now(),
        }
        .decide()
        .step
    }

    fn is_dead(&self) -> bool {
        is_dead_beside_paid_order(
            &self.detail,
            &self.lookups[1],
            &Policy::default(),
            &self.guarantees,
        )
    }

    /// Asserts that the case gets the step that it asks for, and that each obstacle alone prevents that step.
    fn assert_stopped_by(&self, obstacles: &[Obstacle]) {
        let wanted = match self.requested.unwrap() {
            UnchargedStep::NotCharged => RecoveryStep::FinishAsNotCharged,
            UnchargedStep::LetRetry => RecoveryStep::LetRetry,
        };
        assert_eq!(self.step(), wanted);
        let mut ignored = Vec::new();
        for (name, change) in obstacles {
            let mut case = self.clone();
            change(&mut case);
            if case.step() == wanted {
                ignored.push(name);
            }
        }
        assert!(ignored.is_empty(), "{wanted:?} in spite of {ignored:?}");
    }
}

fn other_charge(class: ChargeStatusClass) -> ObservedCharge {
    charge_matching_order_only("ch_other", class)
}

#[test]
fn no_way_weakens_the_proof() {
    for case in [Case::unsent(), Case::covered(), Case::retried()] {
        case.assert_stopped_by(&[
            ("a short gap", |case| {
                case.lookups[0].started_at = seconds_before_sample_now(2);
            }),
            ("a recent attempt", |case| {
                case.detail.last_attempt_at = Some(seconds_before_sample_now(450));
            }),
            ("a live lease", |case| {
                case.detail.record.lease.until = Some(Seconds(1).after(sample_now()));
            }),
            ("a late worker", |case| {
                case.detail.mapping.worker_life = Some(Seconds(1_200));
            }),
            ("a dispute", |case| {
                case.lookups[0].disputed = Some("wrong account".to_owned());
            }),
            ("a stored charge", |case| {
                case.detail.record.provider_ref = Some(ProviderRef::new("ch_1"));
            }),
            ("an earlier hit", |case| {
                let own = charge_of_sample_payment("ch_1", ChargeStatusClass::Pending);
                case.lookups[0] = sample_lookup_with_charges(400, vec![own]);
            }),
        ]);
    }
}

#[test]
fn an_unsent_record_ends_early_only_behind_a_fence() {
    Case::unsent().assert_stopped_by(&[
        ("no request", |case| {
            case.requested = None;
        }),
        ("no declaration", |case| {
            case.detail.mapping.uncharged.send = SendFence::Undeclared;
        }),
        ("guessed points", |case| {
            case.detail.mapping.uncharged.send = SendFence::OnGuessedPoints;
        }),
        ("a later point", |case| {
            case.detail.record.recovery_point = Some(RecoveryPoint::ProviderCalled);
        }),
        ("no point", |case| case.detail.record.recovery_point = None),
        ("an UNKNOWN payment", |case| {
            case.detail.record.payment_status = Some(PaymentStatus::Unknown);
        }),
        ("a re-created record", |case| {
            case.detail.record.first_key_use = Some(seconds_before_sample_now(5_000));
        }),
        ("a disproved fence", |case| {
            let facts = case.detail.rows.plan_facts.as_mut().unwrap();
            facts.fence_disproved_by = Some(EvidenceId(7));
        }),
    ]);
}

#[test]
fn a_dead_key_ends_early_only_if_other_payments_cover_its_order() {
    Case::covered().assert_stopped_by(&[
        ("no request", |case| {
            case.requested = None;
        }),
        ("several payments", |case| {
            case.detail.mapping.orders = OrderPaymentModel::PaidSeveralTimes;
        }),
        ("a larger total", |case| {
            case.detail.rows.order_total = Some(12_841);
        }),
        ("another currency", |case| {
            case.detail.siblings[0].money = Some(Money::new(12_840, "USD"));
        }),
        ("an open payment", |case| {
            case.detail.siblings[0].status = PaymentStatus::Pending;
        }),
        ("a refund", |case| {
            case.show(&[other_charge(ChargeStatusClass::Reversed)]);
        }),
        ("a partial refund", |case| {
            let mut charge = other_charge(ChargeStatusClass::Succeeded);
            charge.money.refunded = Some(100);
            case.show(&[charge]);
        }),
        ("a partial capture", |case| {
            let mut charge = other_charge(ChargeStatusClass::Succeeded);
            charge.money.captured = Some(100);
            case.show(&[charge]);
        }),
        ("a refund of a charge that no row stores", |case| {
            case.detail.siblings[0].provider_ref = None;
            case.show(&[other_charge(ChargeStatusClass::Reversed)]);
        }),
    ]);
}

#[test]
fn a_charge_that_may_be_the_records_own_is_not_set_aside() {
    Case::covered().assert_stopped_by(&[
        ("its key", |case| {
            let mut charge = other_charge(ChargeStatusClass::Succeeded);
            charge.provider_key.clone_from(&case.detail.provider_key);
            case.show(&[charge]);
        }),
        ("its payment id", |case| {
            let mut charge = other_charge(ChargeStatusClass::Succeeded);
            charge.reference.clone_from(&case.detail.record.payment);
            case.show(&[charge]);
        }),
        ("a further charge of the order", |case| {
            let mut charge = charge_matching_order_only("ch_2", ChargeStatusClass::Succeeded);
            charge.reference = None;
            charge.provider_key = None;
            case.show(&[other_charge(ChargeStatusClass::Succeeded), charge]);
        }),
        ("a search that can miss one", |case| {
            if let LookupOutcome::Found { others, .. } = &mut case.lookups[1].outcome {
                *others = AbsenceCertainty::MayHaveMissed;
            }
        }),
    ]);
}

#[test]
fn an_early_end_needs_no_key_retention() {
    for mut case in [Case::unsent(), Case::covered()] {
        case.guarantees.key_retention = None;
        assert_eq!(case.step(), RecoveryStep::FinishAsNotCharged);
    }
}

#[test]
fn the_command_needs_a_remembered_key_and_an_order_that_waits_for_it_alone() {
    Case::retried().assert_stopped_by(&[
        ("no provider key", |case| case.detail.provider_key = None),
        ("no retention", |case| case.guarantees.key_retention = None),
        ("the key's margin", |case| {
            case.guarantees.key_retention = Some(Seconds(4_000));
        }),
        ("a missing argument", |case| {
            case.set_command(Placeholder::OrderCode);
        }),
        ("a paid order", |case| {
            case.order().standing = OrderStatusCategory::Paid;
        }),
        ("a cancelled order", |case| {
            case.order().standing = OrderStatusCategory::Cancelled;
        }),
        ("a held order", |case| case.order().may_be_held = true),
        ("an unknown order", |case| {
            case.detail.record.order = None;
            case.detail.rows.order = None;
        }),
        ("a paid payment", |case| {
            case.add_sibling(PaymentStatus::Succeeded);
        }),
        ("an open payment", |case| {
            case.add_sibling(PaymentStatus::Pending);
        }),
    ]);
}

#[test]
fn only_a_final_decline_of_another_payment_allows_a_retry() {
    let mut case = Case::retried();
    case.add_sibling(PaymentStatus::Failed);
    case.show(&[other_charge(ChargeStatusClass::Failed)]);
    case.assert_stopped_by(&[("a decline that can be repeated", |case| {
        let mut charge = other_charge(ChargeStatusClass::Open);
        charge.details.declined_because = Some("card_declined".to_owned());
        case.show(&[charge]);
    })]);
}

#[test]
fn one_lookup_predicts_the_step_and_two_prove_it() {
    let (caller, policy, now) = (
        Holder::new("operator:dana"),
        Policy::default(),
        sample_now(),
    );
    for case in [Case::unsent(), Case::covered(), Case::retried()] {
        let Case {
            detail,
            lookups,
            guarantees,
            ..
        } = &case;
        let single = &lookups[1..];
        let predicted = payments::recovery::Case {
            detail,
            lookups: single,
            reported: &[],
            requested: case.requested.map(NamedStep::Uncharged),
            caller: &caller,
            policy: &policy,
            guarantees: *guarantees,
            now,
        }
        .decide_once_proven();
        assert_eq!(predicted.step, case.step());
        assert!(
            payments::recovery::Case {
                detail,
                lookups: single,
                reported: &[],
                requested: case.requested.map(NamedStep::Uncharged),
                caller: &Holder::new("operator:dana"),
                policy: &policy,
                guarantees: *guarantees,
                now
            }
            .proof_of_no_charge()
            .is_none()
        );
        assert!(
            payments::recovery::Case {
                detail,
                lookups,
                reported: &[],
                requested: case.requested.map(NamedStep::Uncharged),
                caller: &Holder::new("operator:dana"),
                policy: &policy,
                guarantees: *guarantees,
                now
            }
            .proof_of_no_charge()
            .is_some()
        );
    }
}

#[test]
fn a_key_is_dead_only_after_its_last_attempt_has_settled() {
    let mut case = Case::covered();
    case.requested = None;
    assert!(case.is_dead());
    case.detail.last_attempt_at = Some(seconds_before_sample_now(100));
    assert!(!case.is_dead());
}
