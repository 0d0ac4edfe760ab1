//! Random records and lookups for property tests.

use proptest::prelude::*;
use strum::VariantArray as _;

use super::super::evidence::{ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge};
use super::super::ids::{Holder, PaymentId, ProviderRef};
use super::super::payment::PaymentStatus;
use super::super::record::{RecordDetail, RecordStatus, SiblingPayment};
use super::{
    charge_matching_order_only, charge_of_sample_payment, empty_lookup, paid_sibling_payment,
    sample_lookup_with_charges, sample_lookup_with_outcome, sample_now, seconds_before_sample_now,
    stuck_record_detail, with_different_order_id,
};

fn any_charge_state() -> impl Strategy<Value = ChargeStatusClass> {
    prop::sample::select(ChargeStatusClass::VARIANTS)
}

/// Generates a random charge for property tests. The charge belongs to the sample payment, only to that payment's
/// order, to both the payment and another order, or to nobody.
fn any_observed_charge() -> impl Strategy<Value = ObservedCharge> {
    (
        any_charge_state(),
        0_u8..4,
        0_u8..8,
        prop::sample::select(vec![12_840_i64, 12_840, 1, 0]),
        any::<bool>(),
    )
        .prop_map(|(class, number, owner, amount, refunded)| {
            let name = format!("ch_{number}");
            let mut hit = match owner {
                0 => charge_matching_order_only(&name, class),
                1 => with_different_order_id(charge_of_sample_payment(&name, class)),
                2 => ObservedCharge {
                    reference: Some(PaymentId::new("pay_9")),
                    ..charge_of_sample_payment(&name, class)
                },
                3 => ObservedCharge {
                    reference: None,
                    order: None,
                    provider_key: None,
                    ..charge_of_sample_payment(&name, class)
                },
                _ => charge_of_sample_payment(&name, class),
            };
            hit.money.amount = amount;
            if refunded {
                hit.money.refunded = Some(1);
            }
            hit
        })
}

/// Generates up to three provider lookups with arbitrary charges.
pub fn arbitrary_provider_lookups() -> impl Strategy<Value = Vec<Evidence>> {
    let one = (
        0_u64..3_000,
        prop::option::of(prop::collection::vec(any_observed_charge(), 0..4)),
        any::<bool>(),
    )
        .prop_map(|(age, hits, reachable)| match (hits, reachable) {
            (Some(hits), _) => sample_lookup_with_charges(age, hits),
            (None, true) => empty_lookup(age),
            (None, false) => sample_lookup_with_outcome(
                age,
                LookupOutcome::Unreachable {
                    why: "down".to_owned(),
                    retry_after_s: None,
                },
            ),
        });
    prop::collection::vec(one, 0..4)
}

/// Generates the sample idempotency record with an arbitrary lease, age and stored charge, and arbitrary other payments
/// of its order.
pub fn any_record_detail() -> impl Strategy<Value = RecordDetail> {
    let lease = prop::sample::select(vec![
        (-1_200_i64, "pod-a"),
        (30, "pod-a"),
        (30, "operator:dana"),
        (30, "operator:lee"),
    ]);
    let siblings = prop::collection::vec((0_u8..4, any::<bool>()), 0..2);
    (
        lease,
        siblings,
        0_u64..100_000,
        prop::option::of(0_u8..4),
        any::<bool>(),
    )
        .prop_map(|((offset, holder), siblings, first_use, stored, done)| {
            let mut detail = stuck_record_detail();
            detail.record.lease.until =
                chrono::TimeDelta::try_seconds(offset).map(|offset| sample_now() + offset);
            detail.record.lease.holder = Some(Holder::new(holder));
            detail.record.first_key_use = Some(seconds_before_sample_now(first_use));
            detail.record.provider_ref =
                stored.map(|number| ProviderRef::new(format!("ch_{number}")));
            detail.siblings = siblings
                .into_iter()
                .map(|(number, succeeded)| SiblingPayment {
                    status: if succeeded {
                        PaymentStatus::Succeeded
                    } else {
                        PaymentStatus::Failed
                    },
                    ..paid_sibling_payment("pay_2", &format!("ch_{number}"))
                })
                .collect();
            if done {
                detail.record.status = RecordStatus::Done;
            }
            detail
        })
}
