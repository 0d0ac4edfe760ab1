//! Checks what `[finish] resend` needs: Stripe's CLI and the webhook endpoint.

use super::DoctorFinding;
use engine::act::resend::StripeCli;
use payments::application::STRIPE_CLI_MISSING;
use payments::terms::{FinishViaApplicationConfig, SecondDelivery};
use provider::HttpProvider;

pub(super) async fn check(
    application: &FinishViaApplicationConfig,
    stripe: Option<&HttpProvider>,
    environment: &str,
) -> Vec<DoctorFinding> {
    let Some(id) = &application.resend else {
        return Vec::new();
    };
    let mut findings = vec![match engine::act::resend::find_cli() {
        Some(path) => {
            DoctorFinding::check_passed(format!("resend: Stripe's CLI is {}", path.display()))
        }
        None => DoctorFinding::check_failed(
            "resend: no webhook can be sent from this machine",
            STRIPE_CLI_MISSING,
        ),
    }];
    let Some(stripe) = stripe else {
        findings.push(DoctorFinding::check_failed(
            "resend: it works only with Stripe, which cannot be asked",
            "configure [providers.stripe], or use `command` in [finish]",
        ));
        return findings;
    };
    match stripe
        .ready_endpoint(id, application.event.as_deref())
        .await
    {
        Ok(endpoint) => findings.push(DoctorFinding::check_passed(format!(
            "resend: {id} ({}) is enabled and takes {}",
            endpoint.url,
            endpoint.success_types.join(", ")
        ))),
        Err(state) => findings.extend(state.obstacle(id).map(|obstacle| {
            DoctorFinding::check_failed(format!("resend: {}", obstacle.why), obstacle.way_out)
        })),
    }
    if engine::act::resend::find_cli().is_some() {
        findings.push(Box::pin(try_login(stripe, id, environment)).await);
    }
    if application.second_delivery == SecondDelivery::MayRepeatWork {
        findings.push(DoctorFinding::check_passed("resend: without idempotent_handler, it waits for the three days of Stripe's own retries"));
    }
    findings
}

async fn try_login(stripe: &HttpProvider, endpoint: &str, environment: &str) -> DoctorFinding {
    let Some(command) = stripe.command_for_newest_event(endpoint).await else {
        return DoctorFinding::check_passed(
            "resend: the CLI's login was not tried, because no event was found to read",
        );
    };
    match StripeCli::new(environment, [stripe])
        .login_fault(&command, std::future::pending())
        .await
    {
        Some(why) => {
            DoctorFinding::check_failed("resend: the CLI cannot read this account's events", why)
        }
        None => {
            DoctorFinding::check_passed("resend: the CLI's login can read this account's events")
        }
    }
}
