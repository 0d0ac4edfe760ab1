//! Offers `[finish] resend` where a webhook handler may record the payments.

use config::settings::Settings;
use discover::commented::resume_config_heading;
use mapping::Relation;
use payments::application::{CONCURRENT_RESENDS, SecondDelivery, WebhookEndpoint, is_stripe_id};
use pgconnect::EnvVarReader;
use provider::ListNotRead;

use crate::cli::connect;
use crate::cli::out::Out;

pub struct ResendChoice {
    pub endpoint: String,
    pub second_delivery: SecondDelivery,
    pub deliveries: Deliveries,
}

/// Whether the handler may get the events of different payments at the same time. No row shows that, so only a person
/// can allow it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Deliveries {
    Overlapping,
    OneAtATime,
}

impl ResendChoice {
    /// Chooses without a person. Idempotency records suggest that the request finishes a payment, and not a handler.
    pub fn if_unambiguous(endpoints: &[WebhookEndpoint], settings: &Settings) -> Option<Self> {
        let [only] = endpoints else {
            return None;
        };
        if settings
            .mapping
            .as_ref()?
            .tables
            .contains_key(&Relation::IdempotencyKeys)
        {
            return None;
        }
        Some(Self {
            endpoint: only.id.clone(),
            second_delivery: SecondDelivery::MayRepeatWork,
            deliveries: Deliveries::OneAtATime,
        })
    }

    /// Returns the beginning of `[finish]`, with its heading.
    pub fn section(&self, schema: &str) -> String {
        let off = match self.second_delivery {
            SecondDelivery::ChangesNothing => "",
            SecondDelivery::MayRepeatWork => "# ",
        };
        let at_once = match self.deliveries {
            Deliveries::Overlapping => CONCURRENT_RESENDS,
            Deliveries::OneAtATime => 1,
        };
        format!(
            "{}]\n## A resume has Stripe's CLI send the missed events to this endpoint again.\nresend = \"{}\"\n\
             ## Only if a second delivery changes nothing. Without it, a resume waits until Stripe's own retries are over.\n\
             {off}idempotent_handler = true\n\
             ## Up to {CONCURRENT_RESENDS} deliveries may overlap, unless your handler changes stock or a balance without a lock.\n\
             resend_at_once = {at_once}\n",
            resume_config_heading(schema),
            self.endpoint
        )
    }
}

/// Returns Stripe's enabled endpoints that take a success event.
pub async fn find_endpoints(
    settings: &Settings,
    only_type: Option<&str>,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> Vec<WebhookEndpoint> {
    let mut endpoints = Vec::new();
    for (_, opened) in connect::open_configured_providers(settings, variable) {
        let Ok(provider) = opened else {
            continue;
        };
        match provider.webhook_endpoints(only_type).await {
            Ok(found) => endpoints.extend(found),
            Err(ListNotRead::Forbidden) => out.print_line(
                "To be offered resending webhooks, let the key read webhook endpoints.",
            ),
            Err(ListNotRead::Failed) => out.print_line(
                "Stripe's webhook endpoints could not be read, so resending is not offered.",
            ),
        }
    }
    endpoints.retain(|endpoint| {
        endpoint.is_enabled
            && !endpoint.success_types.is_empty()
            && is_stripe_id(&endpoint.id, "we_")
    });
    endpoints
}
