//! Lists the periods that a lookup lacks, with the steps of live reconciliation.

use std::time::Duration;

use payments::evidence::ObservedCharge;
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use reconcile::{
    AccountTurn, ChargeListingPurpose, ChargePeriodToList, ListingReach, ProviderChargeCache,
    ReconciliationFailure, ReconciliationRound, ReconciliationState, ReconciliationStep,
    TURNS_PER_STEP, TurnOutcome, merge_touching_windows,
};

use super::slices::SliceQueue;
use super::steps::{ListingUser, ReconciliationWorker, Stretch};
use crate::account::ProviderAccountContext;
use crate::account::databases::SlowDatabasePolicy;
use crate::clock;

/// Lists periods, newest first, until `budget` is used up. Returns what they add to the evidence.
///
/// The list has to show those of the `found` charges that were made in the listed periods.
pub async fn list_charges_for_lookup(
    account: &ProviderAccountContext,
    state: &ReconciliationState,
    listed_account: Option<ProviderAccount>,
    periods: Vec<TimeWindow>,
    found: &[&ObservedCharge],
    budget: Duration,
) -> Result<ProviderChargeCache, ReconciliationFailure> {
    let elapsed = clock::stopwatch();
    let (provider, scope, now) = (account.provider(), &account.scope, clock::now().0);
    let mut periods = merge_touching_windows(periods);
    if let (Some(newest), Some(oldest), false) = (
        periods.first(),
        periods.last(),
        provider.can_filter_charge_list_by_time(),
    ) {
        // Such a list is read from its newest charge for every period, so one long period is cheaper.
        periods = vec![TimeWindow {
            from: oldest.from,
            to: newest.to,
        }];
    }
    let mut state = state.empty_state_for_charge_listing(scope, listed_account.clone());
    let mut round = ReconciliationRound::begin(&mut state, scope, now);
    let mut databases = account.databases();
    databases.slow_databases = SlowDatabasePolicy::Await;
    let (mut slices, lister) = SliceQueue::new(provider);
    let mut worker = ReconciliationWorker {
        account,
        provider,
        databases: &mut databases,
        now,
        slices: &mut slices,
        stretch: Stretch::FIRST_OF_LOOKUP,
        user: ListingUser::Lookup,
    };
    let listing = async {
        for mut window in periods {
            while window.from < window.to && elapsed() < budget {
                let wanted = ChargePeriodToList {
                    window,
                    purpose: ChargeListingPurpose::Compare,
                    reach: ListingReach::AllAccounts,
                    accounts: vec![listed_account.clone()],
                };
                let listed = Box::pin(worker.list_newest_charges(wanted, &mut round)).await?;
                worker.databases.first_failure().map_or(Ok(()), Err)?;
                window.to = listed.from;
                if window.from < window.to {
                    worker.stretch = worker.stretch.next();
                }
            }
        }
        Ok::<(), ReconciliationFailure>(())
    };
    Box::pin(lister.run_during(listing)).await?;
    if provider.can_fetch_charge_by_id() {
        let ids = round.sample_charge_ids_missing_from_list(listed_account.as_ref());
        worker
            .run_step(ReconciliationStep::Read(ids), &mut round)
            .await?;
    }
    for charge in found {
        if provider.charge_list_includes_kind_of_id(&charge.provider_ref) {
            round.note_charge_that_list_must_show(charge);
        }
    }
    round.finish_listing()
}

#[derive(Default)]
pub struct ListedAccounts {
    pub evidence: ProviderChargeCache,
    /// The accounts that have too many charges to be listed beside the others.
    pub too_long: Vec<AccountTurn>,
    pub failure: Option<String>,
}

/// Lists one period on each of many accounts, until `budget` is used up.
pub async fn list_accounts_for_lookup(
    account: &ProviderAccountContext,
    state: &ReconciliationState,
    turns: Vec<AccountTurn>,
    budget: Duration,
) -> ListedAccounts {
    let elapsed = clock::stopwatch();
    let (provider, scope, now) = (account.provider(), &account.scope, clock::now().0);
    let mut state = state.empty_state_for_charge_listing(scope, None);
    let mut round = ReconciliationRound::begin(&mut state, scope, now);
    let mut databases = account.databases();
    databases.slow_databases = SlowDatabasePolicy::Await;
    // A turn lists its pages directly, so nothing is ever queued.
    let (mut slices, _) = SliceQueue::new(provider);
    let mut worker = ReconciliationWorker {
        account,
        provider,
        databases: &mut databases,
        now,
        slices: &mut slices,
        stretch: Stretch::FIRST_OF_LOOKUP,
        user: ListingUser::Lookup,
    };
    let mut listed = ListedAccounts::default();
    for turns in turns.chunks(TURNS_PER_STEP) {
        let outcomes = match Box::pin(worker.take_turns(turns.to_vec(), &mut round)).await {
            Ok(outcomes) => outcomes,
            Err(failure) => {
                listed.failure = Some(failure.to_string());
                break;
            }
        };
        let have_all_failed =
            (outcomes.iter()).all(|(_, outcome)| matches!(outcome, TurnOutcome::Failed(_)));
        for (turn, outcome) in outcomes {
            match outcome {
                TurnOutcome::Listed(_) => round.note_listed_account(turn.account, turn.window),
                TurnOutcome::TooLong => listed.too_long.push(turn),
                TurnOutcome::Failed(why) => listed.failure = Some(why),
            }
        }
        if have_all_failed || elapsed() >= budget {
            break;
        }
    }
    match round.finish_listing() {
        Ok(evidence) => listed.evidence = evidence,
        Err(failure) => listed.failure = Some(failure.to_string()),
    }
    listed
}
