//! Holds on a team's own tables: advisory, unless `[finish.hold]` writes them into the service's lease.

use guard::action::RequestedAction;
use guard::log::Outcome;
use guard::plan_line::PlanEffectVerification;
use payments::ids::RecordId;

use super::service::{MAPPING, Service};
use crate::support::acting::arm;

const LEASE_IS_LIVE: &str = "SELECT count(*) FROM shop.requests WHERE busy_until > now()";

/// Carries a request out, checks that every promise is read back, and returns the promises.
async fn carry_out(service: &Service, request: RequestedAction) -> String {
    let id = RecordId::new("acme", "k-1");
    let before = service
        .store
        .load_record_with_history(&id)
        .await
        .unwrap()
        .unwrap();
    let (armed, promises) = arm(request, &before);
    let outcome = service.store.execute_guarded_change(armed).await;
    std::assert_matches!(outcome, Outcome::Done { .. });
    let after = service
        .store
        .load_record_with_history(&id)
        .await
        .unwrap()
        .unwrap();
    let mut asked = Vec::new();
    for promise in promises {
        let read_back = promise.verify_effect(&after);
        std::assert_matches!(read_back, PlanEffectVerification::Yes(_));
        asked.push(promise.description());
    }
    asked.join("; ")
}

#[tokio::test(flavor = "multi_thread")]
async fn an_advisory_hold_keeps_operators_away_and_writes_no_row() {
    let mut service = Service::start().await;
    service.crash("k-1", "b-1").await;
    service.provider.charge("ch_1", "k-1", 2500);
    let step = |service: &Service| service.json(&["resume", "acme", "k-1"])["steps"][0].clone();

    let promised = carry_out(&service, RequestedAction::Hold).await;
    assert!(
        promised.contains("NOT your service's workers"),
        "{promised}"
    );
    assert_eq!(service.ground.number(LEASE_IS_LIVE).await, 0);
    assert_eq!(step(&service)["step"], "refuse");

    let promised = carry_out(&service, RequestedAction::Release).await;
    assert!(promised.contains("advisory hold ends"), "{promised}");
    assert_eq!(step(&service)["step"], "adopt");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_declared_hold_is_written_into_the_lease() {
    let mapping = format!(
        "{MAPPING}
        [schemas.till.finish]
        late_worker = 'guarded'
        [schemas.till.finish.hold]
        idempotency_keys = {{ busy_until = '{{until}}' }}
        [schemas.till.finish.release]
        idempotency_keys = {{ busy_until = '{{until}}' }}"
    );
    let mut service = Service::mapped_as(&mapping).await;
    service.crash("k-1", "b-1").await;

    let promised = carry_out(&service, RequestedAction::Hold).await;
    assert!(!promised.contains("advisory"), "{promised}");
    assert_eq!(service.ground.number(LEASE_IS_LIVE).await, 1);

    carry_out(&service, RequestedAction::Release).await;
    assert_eq!(service.ground.number(LEASE_IS_LIVE).await, 0);
}
