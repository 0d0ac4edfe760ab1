//! A look-up for the recovery table: by provider id, key, reference and order. An incomplete list
//! is not used.

use reqwest::StatusCode;

use super::{Called, Charge, Gateway};
use crate::service::records::Held;
use payments::evidence::{Absence, Class, LookupOutcome, Mode, Observed, ObservedMoney};
use payments::ids::{OrderId, PaymentId, ProviderKey, ProviderRef};

impl Gateway {
    /// Runs every look-up for a record. If one gets no response, nothing is concluded.
    pub(in crate::service) async fn sight(&self, record: &Held) -> LookupOutcome {
        match self.charges(record).await {
            Ok(charges) if charges.is_empty() => LookupOutcome::NotFound {
                absence: Absence::Consistent,
                why: "searched by provider id, key, reference and order, in an up-to-date list of \
                 charges"
                    .to_owned(),
            },
            Ok(charges) => LookupOutcome::Found {
                observed: charges.into_iter().map(observed).collect(),
                unanswered: None,
                others: Absence::Consistent,
            },
            Err(why) => LookupOutcome::Unreachable {
                why,
                retry_after_s: None,
            },
        }
    }

    async fn charges(&self, record: &Held) -> Result<Vec<Charge>, String> {
        let unanswered =
            |called: Called| format!("the request to the provider failed: {}", called.outcome());
        let mut found: Vec<Charge> = Vec::new();
        if let Some(provider_ref) = &record.provider_ref {
            match self.read(provider_ref).await {
                Ok(charge) => found.push(charge),
                // The provider reports that it has no charge with this id.
                Err(Called::Broken {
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
            let page = self.list(field, value).await.map_err(unanswered)?;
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

fn observed(charge: Charge) -> Observed {
    let class = match charge.status.as_str() {
        "succeeded" => Class::Succeeded,
        "authorised" => Class::Authorised,
        "pending" => Class::Pending,
        "requires_action" => Class::Open,
        "failed" | "canceled" => Class::Failed,
        _ => Class::Unrecognised,
    };
    Observed {
        provider_ref: ProviderRef::new(charge.id),
        aliases: Vec::new(),
        reference: charge.reference.map(PaymentId::new),
        order: charge.order_id.map(OrderId::new),
        provider_key: charge.idempotency_key.map(ProviderKey::new),
        class,
        raw: charge.failure_code.unwrap_or(charge.status),
        money: ObservedMoney {
            amount: charge.amount,
            captured: charge.captured,
            refunded: charge.refunded,
            currency: charge.currency,
        },
        created_at: None,
        mode: charge.livemode.map(Mode::from),
        details: payments::evidence::ChargeDetails::default(),
    }
}
