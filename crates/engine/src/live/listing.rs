//! Lists the periods that a look-up lacks, with the steps of live reconciliation.

use std::time::Duration;

use payments::evidence::Observed;
use payments::ids::ProviderAccount;
use payments::live::{
    ChargeEvidence, Problem, Purpose, ReconciliationState, Round, Step, Stretch, union,
};
use payments::query::Window;

use super::databases::SlowDatabases;
use super::steps::{LONGEST_STRETCH, Worker};
use crate::account::Account;
use crate::clock;

/// The number of paid rows that the first step covers. Each later step covers twice as many.
const FIRST_ROWS: usize = 2_000;

/// Lists periods, newest first, until `budget` is used up. Returns what they add to the evidence.
///
/// The list has to show those of the `found` charges that were made in the listed periods.
pub async fn list_for_look_up(
    account: &Account,
    state: &ReconciliationState,
    listed_account: Option<ProviderAccount>,
    periods: Vec<Window>,
    found: &[&Observed],
    budget: Duration,
) -> Result<ChargeEvidence, Problem> {
    let elapsed = clock::stopwatch();
    let (provider, scope, now) = (account.provider(), &account.scope, clock::now().0);
    let mut periods = union(periods);
    if let (Some(newest), Some(oldest), false) =
        (periods.first(), periods.last(), provider.filters_by_time())
    {
        // Such a list is read from its newest charge for every period, so one long period is cheaper.
        periods = vec![Window {
            from: oldest.from,
            to: newest.to,
        }];
    }
    let mut state = state.for_listing(scope, listed_account);
    let mut round = Round::begin(&mut state, scope, now);
    let mut databases = account.databases();
    databases.slow_databases = SlowDatabases::Await;
    let mut worker = Worker {
        provider,
        databases: &mut databases,
        scope,
        now,
        stretch: FIRST_ROWS,
    };
    for mut window in periods {
        while window.from < window.to && elapsed() < budget {
            let purpose = Purpose::Compare;
            let listed = Box::pin(worker.list(Stretch { window, purpose }, &mut round)).await?;
            worker.databases.problem().map_or(Ok(()), Err)?;
            window.to = listed.from;
            if window.from < window.to {
                worker.stretch = worker.stretch.saturating_mul(2).min(LONGEST_STRETCH);
            }
        }
    }
    if provider.reads_by_id() {
        for id in round.unmatched_samples() {
            worker.run(Step::Read(id), &mut round).await?;
        }
    }
    for charge in found {
        if provider.lists_kind_of(&charge.provider_ref) {
            round.expect_found(charge);
        }
    }
    round.finish_listing()
}
