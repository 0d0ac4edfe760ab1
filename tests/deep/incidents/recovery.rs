//! A drill can be practised to its end with what a world has: two logins, the demo's times, a recoverer whose sweep is off.

use demo::incident::{Ended, Truth};
use demo::world::World;
use guard::log::Outcome;
use payments::ids::RecordId;

use crate::support::PATIENCE;
use crate::support::retry_approval::Two;
use crate::support::scene::Stuck;

pub async fn every_record_of_oom_kill_can_be_finished_by_two_people(world: &World) {
    let story = world.story().await.unwrap();
    let mut two = Two::in_world(world).await;
    for record in &story.records {
        let id = RecordId::new(&record.scope, &record.key);
        let stuck = Stuck {
            id,
            order: record.order.clone(),
            amount: record.amount,
        };
        let charges = match record.truth {
            Truth::Charged | Truth::Declined => {
                if record.truth == Truth::Declined {
                    two.kim.settled().await;
                }
                let outcome = two.kim.resume(&stuck).await;
                assert!(
                    matches!(outcome, Outcome::Done { .. }),
                    "{record:?}: {outcome:?}"
                );
                usize::from(record.truth == Truth::Charged)
            }
            Truth::Absent => {
                two.retry_request(&stuck).await;
                1
            }
            Truth::Open | Truth::ChargedTwice => panic!("nothing is open or doubled in this story"),
        };
        let done = async {
            while two.kim.read(&stuck).await.detail.response_code.is_none() {
                tokio::time::sleep(std::time::Duration::from_millis(50)).await;
            }
        };
        tokio::time::timeout(PATIENCE, done)
            .await
            .expect("the record is done");
        assert_eq!(
            world.provider().charges_for_order(&record.order),
            charges,
            "{record:?}"
        );
    }
    for (ending, ended) in world.endings().await.unwrap() {
        assert_eq!(ended, Ended::Well, "{}", ending.sentence());
    }
}
