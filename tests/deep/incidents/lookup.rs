//! The shipped adapter against the lab's provider: it finds out the truth about every stuck record, by GET alone.

use demo::incident::ActualChargeOutcome;
use demo::world::DemoEnvironment;
use engine::service_store::ServiceStore;
use payments::balance::ChargeOwner;
use payments::evidence::{AbsenceCertainty, ChargeStatusClass, LookupOutcome};
use payments::ids::{Operator, ProviderName, RecordId};
use payments::query::ProviderLookUpQuery;
use provider::{HttpProvider, ProviderRequestLimits, built_in_adapter};
use store::options::StoreOptions;

fn provider(demo: &DemoEnvironment) -> HttpProvider {
    let adapter = built_in_adapter("lab")
        .unwrap()
        .with_provider_name(ProviderName::new("labpay"))
        .with_base_address(demo.provider_url());
    HttpProvider::open(
        adapter,
        &|_| None,
        ProviderRequestLimits {
            per_second: 1_000,
            ..ProviderRequestLimits::default()
        },
    )
    .unwrap()
}

pub async fn a_look_up_finds_out_the_truth_and_only_gets(demo: &DemoEnvironment) {
    let story = demo.wait_until_incident_set_up().await.unwrap();
    let store = ServiceStore::new(StoreOptions::new(demo.operator_connect_options()));
    let provider = provider(demo);
    for stuck in &story.records {
        let id = RecordId::new(&*stuck.scope, &*stuck.key);
        let detail = store
            .load_record_with_history(&id)
            .await
            .unwrap()
            .expect("the record is there")
            .detail;
        let query = ProviderLookUpQuery::for_idempotency_record(&detail, Operator::new("dana"));
        let evidence = provider.lookup(&query).await;
        let class = match &evidence.outcome {
            LookupOutcome::Found { observed, .. } => {
                let [hit] = observed.as_slice() else {
                    panic!("{observed:?}")
                };
                assert_eq!(
                    hit.determine_charge_owner(&detail),
                    ChargeOwner::ThisPayment
                );
                assert_eq!(
                    (hit.money.amount, hit.money.currency.as_str()),
                    (stuck.amount, stuck.currency)
                );
                Some(hit.class)
            }
            LookupOutcome::NotFound { absence, .. } => {
                assert_eq!(*absence, AbsenceCertainty::Consistent);
                None
            }
            LookupOutcome::Unreachable { why, .. } => panic!("{why}"),
        };
        let expected: &[Option<ChargeStatusClass>] = match stuck.truth {
            ActualChargeOutcome::Charged => &[Some(ChargeStatusClass::Succeeded)],
            ActualChargeOutcome::Declined => &[Some(ChargeStatusClass::Failed)],
            ActualChargeOutcome::Open => &[
                Some(ChargeStatusClass::Pending),
                Some(ChargeStatusClass::Open),
                Some(ChargeStatusClass::Authorised),
            ],
            ActualChargeOutcome::Absent => &[None],
            ActualChargeOutcome::ChargedTwice => &[],
        };
        assert!(expected.contains(&class), "{:?}: {class:?}", stuck.truth);
    }
    let ours: Vec<_> = demo
        .provider_control()
        .access_log()
        .into_iter()
        .filter(|access| access.client.starts_with("unstuck/"))
        .collect();
    assert!(ours.len() >= 3 * story.records.len(), "{}", ours.len());
    assert!(ours.iter().all(|access| access.method == "GET"));
}
