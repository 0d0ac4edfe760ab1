//! Finds the webhook endpoints whose handler may record the payments.
//!
//! Without a person, an endpoint is chosen only if the rows cannot be written, exactly one enabled endpoint takes a
//! success event, and no idempotency records are mapped. Its handler is then not declared idempotent, and no deliveries
//! overlap.

use config::settings::Settings;
use discover::write::finish::Trial;
use mapping::Relation;
use payments::application::is_stripe_id;
use payments::evidence::WebhookEndpoint;
use pgconnect::EnvVarReader;
use provider::ListNotRead;

use crate::cli::connect;
use crate::cli::out::Out;

/// Chooses an endpoint without a person. Idempotency records suggest that the request finishes a payment, and not a handler.
pub fn unattended_trial(endpoints: &[WebhookEndpoint], settings: &Settings) -> Option<Trial> {
    let ([only], Some(mapping)) = (endpoints, &settings.mapping) else {
        return None;
    };
    let has_records = mapping.tables.contains_key(&Relation::IdempotencyKeys);
    (!has_records).then(|| Trial::resend(&mapping.name, &only.id))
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
