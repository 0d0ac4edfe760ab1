//! Random records and look-ups for property tests.

use proptest::prelude::*;
use strum::VariantArray as _;

use super::super::evidence::{Class, Evidence, LookupOutcome, Observed};
use super::super::ids::{Holder, PaymentId, ProviderRef};
use super::super::payment::PaymentStatus;
use super::super::record::{RecordDetail, RecordStatus, Sibling};
use super::{ago, asked, foreign, found, hit, nothing, now, order_only, paid, stuck};

fn any_class() -> impl Strategy<Value = Class> {
    prop::sample::select(Class::VARIANTS)
}

/// Charges of this payment, of its order, of both this payment and another order, of nobody.
fn any_hit() -> impl Strategy<Value = Observed> {
    (
        any_class(),
        0_u8..4,
        0_u8..8,
        prop::sample::select(vec![12_840_i64, 12_840, 1, 0]),
        any::<bool>(),
    )
        .prop_map(|(class, number, owner, amount, refunded)| {
            let name = format!("ch_{number}");
            let mut hit = match owner {
                0 => order_only(&name, class),
                1 => foreign(hit(&name, class)),
                2 => Observed {
                    reference: Some(PaymentId::new("pay_9")),
                    ..hit(&name, class)
                },
                3 => Observed {
                    reference: None,
                    order: None,
                    provider_key: None,
                    ..hit(&name, class)
                },
                _ => hit(&name, class),
            };
            hit.money.amount = amount;
            if refunded {
                hit.money.refunded = Some(1);
            }
            hit
        })
}

/// Up to three look-ups with whatever charges.
pub fn any_evidence() -> impl Strategy<Value = Vec<Evidence>> {
    let one = (
        0_u64..3_000,
        prop::option::of(prop::collection::vec(any_hit(), 0..4)),
        any::<bool>(),
    )
        .prop_map(|(age, hits, reachable)| match (hits, reachable) {
            (Some(hits), _) => found(age, hits),
            (None, true) => nothing(age),
            (None, false) => asked(
                age,
                LookupOutcome::Unreachable {
                    why: "down".to_owned(),
                    retry_after_s: None,
                },
            ),
        });
    prop::collection::vec(one, 0..4)
}

/// The sample record with any lease, sibling, age and stored charge.
pub fn any_detail() -> impl Strategy<Value = RecordDetail> {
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
            let mut detail = stuck();
            detail.record.lease.until =
                chrono::TimeDelta::try_seconds(offset).map(|offset| now() + offset);
            detail.record.lease.holder = Some(Holder::new(holder));
            detail.record.first_key_use = Some(ago(first_use));
            detail.record.provider_ref =
                stored.map(|number| ProviderRef::new(format!("ch_{number}")));
            detail.siblings = siblings
                .into_iter()
                .map(|(number, succeeded)| Sibling {
                    status: if succeeded {
                        PaymentStatus::Succeeded
                    } else {
                        PaymentStatus::Failed
                    },
                    ..paid("pay_2", &format!("ch_{number}"))
                })
                .collect();
            if done {
                detail.record.status = RecordStatus::Done;
            }
            detail
        })
}
