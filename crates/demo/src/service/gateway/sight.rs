//! A lookup for the recovery table: by provider id, key, reference and order. An incomplete list
//! is not used.

use reqwest::StatusCode;

use super::{Charge, ProviderCallResult, ProviderGateway};
use crate::service::records::LeasedIdempotencyRecord;
use payments::environment::LiveOrTestMode;
use payments::evidence::{
    AbsenceCertainty, ChargeAmounts, ChargeStatusClass, LookupOutcome, ObservedCharge,
};
use payments::ids::{OrderId, PaymentId, ProviderKey, ProviderRef};

impl ProviderGateway {
    /// Looks the payment up at the provider by provider id, key, reference and order. If any of these lookups gets no
    /// response, nothing is concluded.
    pub(in crate::service) async fn sight(
        &self,
        record: &LeasedIdempotencyRecord,
    ) -> LookupOutcome {
        match self.find_all_charges(record).await {
            Ok(charges) if charges.is_empty() => LookupOutcome::NotFound {
                absence: AbsenceCertainty::Consistent,
                why: "searched by provider id, key, reference and order, in an up-to-date list of \
                 charges"
                    .to_owned(),
            },
            Ok(charges) => LookupOutcome::Found {
                observed: charges.into_iter().map(to_observed_charge).collect(),
                unanswered: None,
                others: AbsenceCertainty::Consistent,
            },
            Err(why) => LookupOutcome::Unreachable {
                why,
                retry_after_s: None,
            },
        }
    }

    async fn find_all_charges(
        &self,
        record: &LeasedIdempotencyRecord,
    ) -> Result<Vec<Charge>, String> {
        let unanswered = |called: ProviderCallResult| {
            format!(
                "the request to the provider failed: {}",
                called.outcome_label()
            )
        };
        let mut found: Vec<Charge> = Vec::new();
        if let Some(provider_ref) = &record.provider_ref {
            match self.fetch_charge(provider_ref).await {
                Ok(charge) => found.push(charge),
                // The provider reports that it has no charge with this id.
                Err(ProviderCallResult::Broken {
                    http: Some(StatusCode::NOT_FOUND),
                }) => {}
                Err(called) => return Err(unanswered(called)),
            }
        }
        let lists = [
            ("idempotency_key", &record.provider_key),
            ("reference", &record.payment),
            ("order_id", &record.order),
        ];
        for (field, value) in lists {
            let page = self.list_charges(field, value).await.map_err(unanswered)?;
            if page.has_more {
                return Err(format!(
                    "the provider's list of charges by {field} has more than one page"
                ));
            }
            for charge in page.data {
                if !found.iter().any(|known| known.id == charge.id) {
                    found.push(charge);
                }
            }
        }
        Ok(found)
    }
}

fn to_observed_charge(charge: Charge) -> ObservedCharge {
    let class = match charge.status.as_str() {
        "succeeded" => ChargeStatusClass::Succeeded,
        "authorised" => ChargeStatusClass::Authorised,
        "pending" => ChargeStatusClass::Pending,
        "requires_action" => ChargeStatusClass::Open,
        "failed" | "canceled" => ChargeStatusClass::Failed,
        _ => ChargeStatusClass::Unrecognised,
    };
    ObservedCharge {
        provider_ref: ProviderRef::new(charge.id),
        aliases: Vec::new(),
        reference: charge.reference.map(PaymentId::new),
        order: charge.order_id.map(OrderId::new),
        provider_key: charge.idempotency_key.map(ProviderKey::new),
        class,
        raw: charge.failure_code.unwrap_or(charge.status),
        money: ChargeAmounts {
            amount: charge.amount,
            captured: charge.captured,
            refunded: charge.refunded,
            currency: charge.currency,
        },
        created_at: None,
        mode: charge.livemode.map(LiveOrTestMode::from),
        details: payments::evidence::ChargeDetails::default(),
    }
}
