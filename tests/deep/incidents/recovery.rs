//! A drill can be practised to its end with what a demo has: two logins, the demo's times, a recoverer whose sweep is off.

use demo::incident::{ActualChargeOutcome, ResolutionCheckResult};
use demo::world::DemoEnvironment;
use guard::log::Outcome;
use payments::ids::RecordId;

use crate::support::PATIENCE;
use crate::support::retry_approval::TwoConsoles;
use crate::support::shop::Stuck;

pub async fn every_record_of_oom_kill_can_be_finished_by_two_people(demo: &DemoEnvironment) {
    let story = demo.wait_until_incident_set_up().await.unwrap();
    let mut two = TwoConsoles::in_demo(demo).await;
    for record in &story.records {
        let id = RecordId::new(&record.scope, &record.key);
        let stuck = Stuck {
            id,
            order: record.order.clone(),
            amount: record.amount,
        };
        let charges = match record.truth {
            ActualChargeOutcome::Charged | ActualChargeOutcome::Declined => {
                if record.truth == ActualChargeOutcome::Declined {
                    two.kim.settled().await;
                }
                let outcome = two.kim.resume(&stuck).await;
                assert!(
                    matches!(outcome, Outcome::Done { .. }),
                    "{record:?}: {outcome:?}"
                );
                usize::from(record.truth == ActualChargeOutcome::Charged)
            }
            ActualChargeOutcome::Absent => {
                two.retry_request(&stuck).await;
                1
            }
            ActualChargeOutcome::Open | ActualChargeOutcome::ChargedTwice => {
                panic!("nothing is open or doubled in this story")
            }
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
            demo.provider_control()
                .count_succeeded_or_open_charges(&record.order),
            charges,
            "{record:?}"
        );
    }
    for (ending, ended) in demo.check_resolution_conditions().await.unwrap() {
        assert_eq!(
            ended,
            ResolutionCheckResult::Well,
            "{}",
            ending.description()
        );
    }
}
