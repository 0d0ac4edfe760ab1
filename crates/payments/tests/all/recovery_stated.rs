//! The recovery table with right and wrong statements.

use std::sync::Arc;

use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, CheckedStatement, Evidence, LookupOutcome,
    LookupTraceEntry, ObservedCharge, Statement, UnownedReading,
};
use payments::ids::{Holder, Operator, PaymentId, ProviderName, ProviderRef};
use payments::policy::Policy;
use payments::query::ProviderLookUpQuery;
use payments::record::RecordDetail;
use payments::recovery::{Case, RecoveryStep};
use payments::resume::{NamedStep, UnchargedStep};
use payments::samples::{
    charge_of_sample_payment, empty_lookup, sample_lookup_with_charges, sample_lookup_with_outcome,
    sample_now, sample_provider_guarantees, stuck_record_detail,
};
use proptest::prelude::*;
use proptest::sample::select;

const STATED_ID: &str = "ch_stated";

/// What the provider says by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Answer {
    CannotBeAsked,
    MayHaveMissed,
    Fails,
    NoCharge,
    OwnCharge,
}

impl Answer {
    const ALL: [Self; 5] = [
        Self::CannotBeAsked,
        Self::MayHaveMissed,
        Self::Fails,
        Self::NoCharge,
        Self::OwnCharge,
    ];

    fn lookup(self) -> Evidence {
        let why = "as it is".to_owned();
        let outcome = match self {
            Self::NoCharge => return empty_lookup(1),
            Self::OwnCharge => {
                let own = charge_of_sample_payment("ch_own", ChargeStatusClass::Succeeded);
                return sample_lookup_with_charges(1, vec![own]);
            }
            Self::MayHaveMissed => LookupOutcome::NotFound {
                absence: AbsenceCertainty::MayHaveMissed,
                why,
            },
            Self::CannotBeAsked | Self::Fails => LookupOutcome::Unreachable {
                why,
                retry_after_s: None,
            },
        };
        let mut lookup = sample_lookup_with_outcome(1, outcome);
        if self == Self::CannotBeAsked {
            lookup.steps.push(LookupTraceEntry::nothing_to_ask("no id"));
        }
        lookup
    }

    fn leaves_it_open(self) -> bool {
        matches!(self, Self::CannotBeAsked | Self::MayHaveMissed)
    }
}

/// The name of something that speaks against a stated charge, and the change that brings it about.
type Flaw = (&'static str, fn(&mut ObservedCharge, &mut RecordDetail));

const FLAWS: [Flaw; 6] = [
    ("another amount", |charge, _| {
        charge.money.amount = 1;
        charge.money.captured = Some(1);
    }),
    ("another currency", |charge, _| {
        charge.money.currency = "USD".to_owned();
    }),
    ("declined", |charge, _| {
        charge.class = ChargeStatusClass::Failed;
    }),
    ("refunded", |charge, _| {
        charge.class = ChargeStatusClass::Reversed;
        charge.money.refunded = Some(charge.money.amount);
    }),
    ("another payment's", |charge, _| {
        charge.reference = Some(PaymentId::new("pay_other"));
    }),
    ("the row stores another", |_, detail| {
        detail.record.provider_ref = Some(ProviderRef::new("ch_stored"));
    }),
];

fn decide(detail: &RecordDetail, lookup: Evidence, requested: Option<NamedStep>) -> RecoveryStep {
    let case = Case {
        detail,
        lookups: &[lookup],
        reported: &[],
        requested,
        caller: &Holder::new("dana"),
        policy: &Policy::default(),
        guarantees: sample_provider_guarantees(),
        now: sample_now(),
    };
    case.decide().step
}

fn any_request() -> impl Strategy<Value = Option<NamedStep>> {
    let steps = [UnchargedStep::LetRetry, UnchargedStep::NotCharged];
    proptest::option::of(select(steps.map(NamedStep::Uncharged).to_vec()))
}

proptest! {
    #[test]
    fn a_stated_charge_is_adopted_only_if_nothing_speaks_against_it(
        answer in select(Answer::ALL.to_vec()),
        flaws in proptest::sample::subsequence(FLAWS.to_vec(), 0..=2),
    ) {
        let mut detail = stuck_record_detail();
        let mut charge = ObservedCharge {
            reference: None,
            order: None,
            provider_key: None,
            ..charge_of_sample_payment(STATED_ID, ChargeStatusClass::Succeeded)
        };
        for (_, bring_about) in &flaws {
            bring_about(&mut charge, &mut detail);
        }
        let mut checked = CheckedStatement::new(Statement::Charge(ProviderRef::new(STATED_ID)));
        checked.charge = Some(charge);
        let mut lookup = answer.lookup();
        lookup.add_statement(checked);

        let step = decide(&detail, lookup, None);
        if flaws.is_empty() && answer.leaves_it_open() {
            prop_assert!(matches!(step, RecoveryStep::Adopt { .. }), "{step:?}");
        } else {
            prop_assert!(matches!(step, RecoveryStep::Refuse(_) | RecoveryStep::Wait { .. }), "{step:?}");
        }
    }

    #[test]
    fn a_stated_none_is_refused_only_where_money_may_be_and_never_retries(
        answer in select(Answer::ALL.to_vec()),
        stores_charge: bool,
        requested in any_request(),
    ) {
        let mut detail = stuck_record_detail();
        detail.rows.plan_facts = Some(Box::default());
        detail.record.provider_ref = stores_charge.then(|| ProviderRef::new("ch_stored"));
        let mut lookup = answer.lookup();
        lookup.add_statement(CheckedStatement::new(Statement::NoCharge));

        let step = decide(&detail, lookup, requested);
        // An id that the provider does not know always counts as perhaps missed.
        let may_end = match answer {
            Answer::CannotBeAsked | Answer::NoCharge => true,
            Answer::MayHaveMissed => stores_charge,
            Answer::Fails | Answer::OwnCharge => false,
        };
        let is_stopped = matches!(step, RecoveryStep::Refuse(_) | RecoveryStep::Wait { .. });
        if may_end && requested.is_none() {
            prop_assert_eq!(step, RecoveryStep::FinishAsNotCharged);
        } else {
            prop_assert!(is_stopped || (may_end && step == RecoveryStep::FinishAsNotCharged), "{step:?}");
        }
    }
}

/// A lookup with 100 paid charges and one declined, of which nothing but the amount and time are known.
fn lookup_at_one_price() -> Evidence {
    let charge = |number| {
        let class = match number {
            100 => ChargeStatusClass::Failed,
            _ => ChargeStatusClass::Succeeded,
        };
        let mut charge =
            ObservedCharge::with_id_only(ProviderRef::new(format!("ch_{number}")), class);
        charge.details.found_by = payments::evidence::ChargeMatchBasis::AmountAndTime;
        charge
    };
    sample_lookup_with_charges(1, (0..=100).map(charge).collect())
}

#[test]
fn a_stored_lookup_keeps_the_stated_charge_and_some_of_each_status() {
    let mut lookup = lookup_at_one_price();
    lookup.add_statement(CheckedStatement::new(Statement::Charge(ProviderRef::new(
        "ch_77",
    ))));
    let stored = lookup.abridged();
    let ids: Vec<&str> = (stored.charges().iter())
        .map(|charge| charge.provider_ref.as_str())
        .collect();
    assert_eq!(
        ids,
        ["ch_0", "ch_1", "ch_2", "ch_3", "ch_4", "ch_77", "ch_100"]
    );
}

#[test]
fn a_none_that_may_be_written_is_stored_with_every_charge() {
    let stored_charges = |after: &[&str]| {
        let mut checked = CheckedStatement::new(Statement::NoCharge);
        checked.after = after.iter().copied().map(ProviderRef::new).collect();
        let mut lookup = lookup_at_one_price();
        lookup.add_statement(checked);
        lookup.abridged().charges().len()
    };
    assert_eq!((stored_charges(&[]), stored_charges(&["ch_9"])), (101, 6));
}

/// Returns a lookup that has found `own`, and is then shown a reading with a sale of its price in every second.
fn with_reading(own: Vec<ObservedCharge>, edit: impl Fn(&mut ObservedCharge)) -> Evidence {
    let query =
        ProviderLookUpQuery::for_idempotency_record(&stuck_record_detail(), Operator::new("kim"));
    let began = query.window.unwrap().from;
    let charge = |second: i64| {
        let mut charge =
            charge_of_sample_payment(&format!("ch_{second}"), ChargeStatusClass::Succeeded);
        (charge.reference, charge.order, charge.provider_key) = (None, None, None);
        charge.created_at = Some(began + chrono::TimeDelta::seconds(second));
        charge.details.found_by = payments::evidence::ChargeMatchBasis::AmountAndTime;
        charge.details.customer = Some(format!("cus_{second}"));
        edit(&mut charge);
        charge
    };
    let reading = Arc::new(UnownedReading {
        provider: ProviderName::new("lab"),
        charges: (-100..100).map(charge).collect(),
    });
    let mut lookup = if own.is_empty() {
        empty_lookup(1)
    } else {
        sample_lookup_with_charges(1, own)
    };
    lookup.add_unowned_charges(&reading, &query, query.window);
    lookup
}

fn ids(lookup: &Evidence) -> String {
    let ids = (lookup.charges().iter()).map(|charge| charge.provider_ref.as_str());
    ids.collect::<Vec<_>>().join(" ")
}

fn stops_none_in_the_database(lookup: &Evidence) -> bool {
    (lookup.steps.iter()).any(|step| step.asked.to_string() == "further charges")
}

#[test]
fn a_lookup_holds_a_few_charges_of_its_reading_and_refers_to_the_rest() {
    let lookup = with_reading(Vec::new(), |_| {});
    assert_eq!(ids(&lookup), "ch_0 ch_1 ch_2 ch_3 ch_4");
    assert_eq!(lookup.unowned_readings().next().unwrap().charges.len(), 200);
    assert!(stops_none_in_the_database(&lookup));
    assert_eq!(lookup.kept_for_request().unowned_readings().count(), 0);
}

#[test]
fn a_second_charge_of_the_same_payer_is_never_left_out() {
    let mut own = charge_of_sample_payment("ch_own", ChargeStatusClass::Succeeded);
    own.details.customer = Some("cus_-70".to_owned());
    let lookup = with_reading(vec![own], |_| {});
    assert_eq!(ids(&lookup), "ch_own ch_0 ch_1 ch_2 ch_3 ch_4 ch_-70");
}

#[test]
fn left_out_charges_that_cannot_be_the_payments_money_stop_no_none() {
    let edits: [fn(&mut ObservedCharge); 4] = [
        |charge| charge.class = ChargeStatusClass::Failed,
        |charge| charge.class = ChargeStatusClass::Open,
        |charge| charge.details.is_foreign = true,
        |charge| charge.money.amount += 1,
    ];
    let lookups = edits.map(|edit| with_reading(Vec::new(), edit));
    assert!(!lookups.iter().any(stops_none_in_the_database));
    assert_eq!(lookups.map(|lookup| lookup.charges().len()), [0, 5, 5, 0]);
}
