//! The generic adapter's lookups by key and by order, against providers that honour, reject or ignore them.

use axum::body::Body;
use axum::http::Response;

use payments::evidence::{AbsenceCertainty, ChargeStatusClass, Evidence, LookupOutcome};
use payments::query::ProviderLookUpQuery;
use provider::{
    HttpProvider, LookUpFilterConsistency, OptionalChargeSearchFilter, built_in_adapter,
    read_adapter,
};

use super::server::{Server, json};
use super::{found, limits, unreachable, without_ref};

const OURS: &str = r#"{"id":"ch_1","idempotency_key":"pay:shop-eu:k1","status":"succeeded","amount":1934,"currency":"EUR"}"#;
const DECLINED: &str = r#"{"id":"ch_1","idempotency_key":"pay:shop-eu:k1","status":"declined","failure_code":"card_declined","amount":1934,"currency":"EUR"}"#;
const BY_REFERENCE: &str =
    r#"{"id":"ch_1","reference":"pay_1","status":"succeeded","amount":1934,"currency":"EUR"}"#;
const SIBLING: &str = r#"{"id":"ch_2","idempotency_key":"pay:shop-eu:k2","order_id":"A1","status":"succeeded","amount":1934,"currency":"EUR"}"#;
const STRANGER: &str = r#"{"id":"ch_8","idempotency_key":"other","status":"succeeded","amount":1934,"currency":"EUR"}"#;
const WITHOUT_IDS: &str = r#"{"id":"ch_9","status":"succeeded","amount":1934,"currency":"EUR"}"#;

fn list(charges: &[&str]) -> Response<Body> {
    let body = format!(r#"{{"data":[{}],"next_cursor":null}}"#, charges.join(","));
    json(200, body)
}

fn only_key() -> ProviderLookUpQuery {
    ProviderLookUpQuery {
        payment: None,
        order: None,
        ..without_ref()
    }
}

async fn look_up(
    server: &Server,
    by_key: Option<LookUpFilterConsistency>,
    query: &ProviderLookUpQuery,
) -> Evidence {
    let mut adapter = built_in_adapter("generic")
        .unwrap()
        .with_base_address(server.address());
    if let Some(guarantee) = by_key {
        adapter
            .configure_optional_look_ups(OptionalChargeSearchFilter::Key, guarantee)
            .unwrap();
    }
    let provider = HttpProvider::open(adapter, &|_| Some("key".to_owned()), limits()).unwrap();
    provider.lookup(query).await
}

/// Returns whether the lookup could have missed a charge. Panics if a question went unanswered.
#[track_caller]
fn absence(evidence: &Evidence) -> AbsenceCertainty {
    match &evidence.outcome {
        LookupOutcome::NotFound { absence, .. }
        | LookupOutcome::Found {
            unanswered: None,
            others: absence,
            ..
        } => *absence,
        other @ (LookupOutcome::Found { .. } | LookupOutcome::Unreachable { .. }) => {
            panic!("{other:?}")
        }
    }
}

fn refs(evidence: &Evidence) -> Vec<&str> {
    let charges = evidence.charges().iter();
    charges.map(|hit| hit.provider_ref.as_str()).collect()
}

#[tokio::test]
async fn a_provider_key_alone_finds_the_charge_with_its_decline_code() {
    let server = Server::start(|_| list(&[DECLINED])).await;
    let evidence = look_up(&server, None, &only_key()).await;
    let [hit] = found(&evidence) else {
        panic!("{evidence:?}")
    };
    assert_eq!(hit.class, ChargeStatusClass::Failed);
    assert_eq!(hit.raw, "card_declined");
    let targets: Vec<String> = server.seen().into_iter().map(|seen| seen.target).collect();
    assert_eq!(
        targets,
        ["/payments?idempotency_key=pay%3Ashop-eu%3Ak1&limit=100"]
    );
}

#[tokio::test]
async fn a_response_is_complete_only_when_declared_strong() {
    for charges in [&[][..], &[DECLINED]] {
        let server = Server::start(move |_| list(charges)).await;
        for (declared, expected) in [
            (None, AbsenceCertainty::MayHaveMissed),
            (
                Some(LookUpFilterConsistency::Search),
                AbsenceCertainty::MayHaveMissed,
            ),
            (
                Some(LookUpFilterConsistency::Strong),
                AbsenceCertainty::Consistent,
            ),
        ] {
            let evidence = look_up(&server, declared, &only_key()).await;
            assert_eq!(absence(&evidence), expected, "{declared:?}");
        }
    }
}

#[tokio::test]
async fn a_provider_that_rejects_the_filters_is_read_as_before() {
    for status in [400, 403, 404, 422, 500] {
        let server = Server::start(move |target| {
            if target.contains("reference=") {
                list(&[BY_REFERENCE])
            } else {
                json(status, "{}")
            }
        })
        .await;
        let evidence = look_up(&server, None, &without_ref()).await;
        assert_eq!(refs(&evidence), ["ch_1"]);
        assert_eq!(
            absence(&evidence),
            AbsenceCertainty::MayHaveMissed,
            "{status}"
        );
    }
}

#[tokio::test]
async fn a_rejected_filter_is_never_an_answer() {
    let server = Server::start(|target| {
        if target.contains("reference=") {
            list(&[])
        } else {
            json(400, r#"{"error":{"message":"No such parameter."}}"#)
        }
    })
    .await;
    let evidence = look_up(&server, None, &without_ref()).await;
    assert_eq!(absence(&evidence), AbsenceCertainty::MayHaveMissed);
    let evidence = look_up(&server, None, &only_key()).await;
    unreachable(
        &evidence,
        "rejects this filter (400: the provider rejects the request)",
    );
    let evidence = look_up(
        &server,
        Some(LookUpFilterConsistency::Strong),
        &without_ref(),
    )
    .await;
    unreachable(&evidence, "by key: 400");
}

#[tokio::test]
async fn an_outage_of_the_look_up_by_key_is_not_reported_as_not_found() {
    let server = Server::start(|target| {
        if target.contains("idempotency_key=") {
            json(503, "{}")
        } else {
            list(&[])
        }
    })
    .await;
    unreachable(&look_up(&server, None, &without_ref()).await, "by key: 503");
}

#[tokio::test]
async fn a_provider_that_ignores_the_filters_shows_no_strangers() {
    for unfiltered in [STRANGER, WITHOUT_IDS] {
        let server = Server::start(move |target| {
            if target.contains("reference=") {
                list(&[BY_REFERENCE])
            } else {
                let endless = format!(r#"{{"data":[{unfiltered}],"next_cursor":"more"}}"#);
                json(200, endless)
            }
        })
        .await;
        let evidence = look_up(&server, None, &without_ref()).await;
        assert_eq!(refs(&evidence), ["ch_1"]);
        assert_eq!(absence(&evidence), AbsenceCertainty::MayHaveMissed);
        assert_eq!(server.seen().len(), 2, "no second page is read");
        unreachable(&look_up(&server, None, &only_key()).await, "ignores");
    }
}

#[tokio::test]
async fn an_ignored_filter_is_no_proof_even_when_declared_strong() {
    let server = Server::start(|_| list(&[STRANGER])).await;
    let evidence = look_up(&server, Some(LookUpFilterConsistency::Strong), &only_key()).await;
    assert!(refs(&evidence).is_empty());
    assert_eq!(absence(&evidence), AbsenceCertainty::MayHaveMissed);
}

#[tokio::test]
async fn a_charge_of_the_same_order_with_another_key_is_reported() {
    let server = Server::start(|target| {
        if target.contains("order_id=") {
            list(&[SIBLING])
        } else if target.contains("idempotency_key=") {
            list(&[OURS])
        } else {
            list(&[])
        }
    })
    .await;
    let evidence = look_up(
        &server,
        Some(LookUpFilterConsistency::Strong),
        &without_ref(),
    )
    .await;
    assert_eq!(refs(&evidence), ["ch_1", "ch_2"]);
    assert_eq!(absence(&evidence), AbsenceCertainty::Consistent);
}

#[tokio::test]
async fn a_look_up_that_is_off_is_not_sent() {
    let server = Server::start(|_| list(&[OURS])).await;
    let evidence = look_up(&server, Some(LookUpFilterConsistency::Off), &only_key()).await;
    unreachable(&evidence, "no id");
    assert!(server.seen().is_empty());
}

#[test]
fn only_an_optional_look_up_can_be_declared_strong() {
    let mut stripe = built_in_adapter("stripe").unwrap();
    assert!(
        stripe
            .configure_optional_look_ups(
                OptionalChargeSearchFilter::Key,
                LookUpFilterConsistency::Strong
            )
            .is_err()
    );

    let strong_and_optional = include_str!("../../../src/adapters/generic.toml")
        .replace("\"search\"\noptional", "\"strong\"\noptional");
    let mistakes = read_adapter(&strong_and_optional).unwrap_err();
    assert!(format!("{mistakes:?}").contains("can be optional"));
}
