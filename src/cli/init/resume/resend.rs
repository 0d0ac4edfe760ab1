//! Chooses the webhook endpoint whose handler records the payments.
//!
//! Without a person, an endpoint is chosen only if exactly one enabled endpoint takes a success event, and no idempotency
//! records are mapped, which would suggest that the request finishes a payment. Its handler is then not declared
//! idempotent, and no deliveries overlap.

use config::settings::Settings;
use discover::write::finish::{Finish, Trial};
use mapping::Relation;
use payments::application::is_stripe_id;
use payments::evidence::WebhookEndpoint;
use provider::ListNotRead;

use super::{Chooser, print_doubts, rehearse_config};
use crate::cli::connect;
use crate::cli::init::ask::finish::ask_for_handler;
use crate::cli::out::Failure;

impl Chooser<'_, '_, '_, '_> {
    /// Returns whether a resend was chosen. `event` is the type that the application is known to need.
    pub(super) async fn add_resend(&mut self, event: Option<&str>) -> Result<bool, Failure> {
        if self.answers.is_none() && !self.draft.setup.args.finish {
            return Ok(false);
        }
        let endpoints = Box::pin(self.find_endpoints(&self.draft.settings()?, event)).await;
        let finish = match &mut self.answers {
            Some(answers) => ask_for_handler(&endpoints, answers, self.out)
                .map(|handler| Finish::answered(&self.draft.schema, handler)),
            None => Box::pin(self.rehearse_only_endpoint(&endpoints)).await,
        };
        if finish.is_none() && self.answers.is_none() && !endpoints.is_empty() {
            let advice =
                "If a webhook handler records your payments, run unstuck init without --yes.";
            self.out.print_line(advice);
        }
        let is_chosen = finish.is_some();
        self.chosen.extend(finish);
        Ok(is_chosen)
    }

    async fn rehearse_only_endpoint(&mut self, endpoints: &[WebhookEndpoint]) -> Option<Finish> {
        let ([only], None) = (endpoints, self.draft.role(Relation::IdempotencyKeys, "key")) else {
            return None;
        };
        let trial = Trial::resend(&self.draft.schema, &only.id);
        let config = trial.rehearsal(&self.config().ok()?);
        let report = rehearse_config(self.draft.setup, config, self.rehearsal)
            .await
            .ok()?;
        print_doubts(&report, self.out);
        trial.pass(&report)
    }

    /// Returns Stripe's enabled endpoints that take a success event.
    async fn find_endpoints(
        &mut self,
        settings: &Settings,
        only_type: Option<&str>,
    ) -> Vec<WebhookEndpoint> {
        let mut endpoints = Vec::new();
        for (_, opened) in connect::open_configured_providers(settings, self.draft.setup.variable) {
            let Ok(provider) = opened else {
                continue;
            };
            match provider.webhook_endpoints(only_type).await {
                Ok(found) => endpoints.extend(found),
                Err(ListNotRead::Forbidden) => self.out.print_line(
                    "To be offered resending webhooks, let the key read webhook endpoints.",
                ),
                Err(ListNotRead::Failed) => self.out.print_line(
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
}
