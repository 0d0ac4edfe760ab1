//! Offers `[finish] resend` where a webhook handler may record the payments.

use config::settings::Settings;
use discover::commented::resume_config_heading;
use mapping::Relation;
use payments::application::{SecondDelivery, WebhookEndpoint, is_stripe_id};
use pgconnect::EnvVarReader;
use provider::ListNotRead;

use crate::cli::connect;
use crate::cli::out::Out;

pub struct ResendChoice {
    pub endpoint: String,
    pub second_delivery: SecondDelivery,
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
        })
    }

    /// Returns the beginning of `[finish]`, with its heading.
    pub fn section(&self, schema: &str) -> String {
        let off = match self.second_delivery {
            SecondDelivery::ChangesNothing => "",
            SecondDelivery::MayRepeatWork => "# ",
        };
        format!(
            "{}]\n## A resume has Stripe's CLI send the missed events to this endpoint again.\nresend = \"{}\"\n\
             ## Only if a second delivery changes nothing. Without it, a resume waits until Stripe's own retries are over.\n\
             {off}idempotent_handler = true\n\
             ## Several deliveries overlap. Send one at a time if your handler changes stock or a balance without a lock.\n\
             # resend_at_once = 1\n",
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
