//! The shipped adapter against the lab's provider: it finds out the truth about every stuck record, by GET alone.

use demo::incident::Truth;
use demo::world::World;
use payments::evidence::{Absence, ChargeOwner, Class, LookupOutcome};
use payments::ids::{Operator, ProviderName, RecordId};
use payments::query::Query;
use provider::{HttpProvider, Limits, built_in};
use store::options::StoreOptions;
use store::postgres::PgStore;

fn provider(world: &World) -> HttpProvider {
    let adapter = built_in("lab")
        .unwrap()
        .named(ProviderName::new("labpay"))
        .at(world.provider_url());
    HttpProvider::open(
        adapter,
        &|_| None,
        Limits {
            per_second: 1_000,
            ..Limits::default()
        },
    )
    .unwrap()
}

pub async fn a_look_up_finds_out_the_truth_and_only_gets(world: &World) {
    let story = world.story().await.unwrap();
    let store = PgStore::new(StoreOptions::new(world.console_options()));
    let provider = provider(world);
    for stuck in &story.records {
        let id = RecordId::new(&*stuck.scope, &*stuck.key);
        let detail = store
            .record_facts(&id)
            .await
            .unwrap()
            .expect("the record is there")
            .detail;
        let query = Query::about(&detail, Operator::new("dana"));
        let evidence = provider.lookup(&query).await;
        let class = match &evidence.outcome {
            LookupOutcome::Found { observed, .. } => {
                let [hit] = observed.as_slice() else {
                    panic!("{observed:?}")
                };
                assert_eq!(hit.owner(&detail), ChargeOwner::ThisPayment);
                assert_eq!(
                    (hit.money.amount, hit.money.currency.as_str()),
                    (stuck.amount, stuck.currency)
                );
                Some(hit.class)
            }
            LookupOutcome::NotFound { absence, .. } => {
                assert_eq!(*absence, Absence::Consistent);
                None
            }
            LookupOutcome::Unreachable { why, .. } => panic!("{why}"),
        };
        let expected: &[Option<Class>] = match stuck.truth {
            Truth::Charged => &[Some(Class::Succeeded)],
            Truth::Declined => &[Some(Class::Failed)],
            Truth::Open => &[
                Some(Class::Pending),
                Some(Class::Open),
                Some(Class::Authorised),
            ],
            Truth::Absent => &[None],
            Truth::ChargedTwice => &[],
        };
        assert!(expected.contains(&class), "{:?}: {class:?}", stuck.truth);
    }
    let ours: Vec<_> = world
        .provider()
        .access_log()
        .into_iter()
        .filter(|access| access.client.starts_with("unstuck/"))
        .collect();
    assert!(ours.len() >= 3 * story.records.len(), "{}", ours.len());
    assert!(ours.iter().all(|access| access.method == "GET"));
}
