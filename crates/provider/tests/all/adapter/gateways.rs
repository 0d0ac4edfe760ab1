//! The built-in adapters other than Stripe's: what each provider's odd responses mean.

mod amounts;
mod calibration;
mod checkouts;
mod credentials;
mod disputes;
mod lists;
mod statuses;

use serde_json::Value;

use payments::evidence::{AbsenceCertainty, Evidence, LookupOutcome};
use payments::money::Money;
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::Instant;
use provider::{HttpProvider, ProviderSection, built_in_adapter};

use super::server::{Server, json};
use super::{limits, without_ref};

const SECRET: &str = "s3cr3t-value";

/// The time at which the payment was made. It is long enough ago for every decline to be final.
const MADE: &str = "2025-11-30T14:00:00Z";

fn made() -> Instant {
    MADE.parse().unwrap()
}

/// Payment `pay_1` of order `A1`, with the stored id if there is one.
fn payment(stored: Option<&str>) -> ProviderLookUpQuery {
    ProviderLookUpQuery {
        provider_ref: stored.map(payments::ids::ProviderRef::new),
        money: Some(Money::new(2000, "USD")),
        window: Some(TimeWindow {
            from: made(),
            to: made(),
        }),
        ..without_ref()
    }
}

/// Opens a built-in adapter at a test's server. `settings` are lines of `[providers.NAME]`.
fn open(name: &str, settings: &str, server: &Server) -> HttpProvider {
    let mut adapter = built_in_adapter(name)
        .unwrap()
        .with_base_address(server.address());
    tomlfile::read(settings, |section: ProviderSection, at| {
        section.apply(&mut adapter, at);
    })
    .unwrap();
    let secret_variable = adapter.auth.as_ref().unwrap().variable.clone();
    let user = if name == "momo" {
        "P:ACCESSKEY01"
    } else {
        "2553"
    };
    let variable = |asked: &str| {
        Some(
            if asked == secret_variable {
                SECRET
            } else {
                user
            }
            .to_owned(),
        )
    };
    HttpProvider::open(adapter, &variable, limits()).unwrap()
}

/// A server that gives the response of the first route that is part of the request. Logins succeed.
async fn serve(routes: &[(&str, u16, Value)]) -> Server {
    let owned =
        |(part, status, body): &(&str, u16, Value)| ((*part).to_owned(), *status, body.to_string());
    let routes: Vec<_> = routes.iter().map(owned).collect();
    Server::start(
        move |target| match routes.iter().find(|(part, ..)| target.contains(part)) {
            Some((_, status, body)) => json(*status, body.clone()),
            None if target.ends_with("/token") => {
                json(200, r#"{"access_token":"T0KEN","expires_in":900}"#)
            }
            None if target.ends_with("/login") => json(201, r#"{"token":"T0KEN"}"#),
            None => json(500, "{}"),
        },
    )
    .await
}

async fn look_up(
    name: &str,
    query: &ProviderLookUpQuery,
    routes: &[(&str, u16, Value)],
) -> Evidence {
    let server = serve(routes).await;
    open(name, "", &server).lookup(query).await
}

/// The outcome in short: each charge as `ID CLASS` with its refunds, and whether nothing can have been missed.
fn summary(evidence: &Evidence) -> String {
    let (what, absence) = match &evidence.outcome {
        LookupOutcome::Unreachable { .. }
        | LookupOutcome::Found {
            unanswered: Some(_),
            ..
        } => {
            return "unanswered".to_owned();
        }
        LookupOutcome::NotFound { absence, .. } => ("nothing".to_owned(), absence),
        LookupOutcome::Found {
            observed, others, ..
        } => {
            let charges = observed.iter().map(|hit| {
                let refunded = hit.money.refunded.filter(|refunded| *refunded > 0);
                let refunded = refunded.map(|refunded| format!(" -{refunded}"));
                format!(
                    "{} {:?}{}",
                    hit.provider_ref,
                    hit.class,
                    refunded.unwrap_or_default()
                )
            });
            (charges.collect::<Vec<_>>().join(", "), others)
        }
    };
    match absence {
        AbsenceCertainty::Consistent => format!("{what}; complete"),
        AbsenceCertainty::MayHaveMissed => what,
    }
}

#[tokio::test]
async fn a_response_of_another_form_is_never_an_answer() {
    for (name, _) in provider::BUILT_IN_ADAPTERS
        .iter()
        .filter(|(name, _)| *name != "lab")
    {
        for body in [r#"{"result":{"state":"paid"}}"#, "[]", "null"] {
            let routes = [("/", 200, body.parse().unwrap())];
            for stored in [None, Some("123")] {
                let evidence = look_up(name, &payment(stored), &routes).await;
                assert_eq!(
                    summary(&evidence),
                    "unanswered",
                    "{name} {body}: {evidence:?}"
                );
            }
        }
    }
}
