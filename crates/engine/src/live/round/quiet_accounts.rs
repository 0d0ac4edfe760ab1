//! Gives the quiet accounts of a platform their turns, side by side.

use futures_util::future::{join, try_join_all};
use futures_util::stream::{self, StreamExt as _};

use super::{Round, Stop};
use crate::account::CONCURRENT_READS;
use crate::charges::{Slice, read_charges};
use provider::HttpProvider;
use reconcile::{
    AccountTurn, ChangeListPage, ChargeListingPurpose, ListFailureKind, ListRefusal,
    ReconciliationFailure, TurnOutcome,
};

/// The charges of several accounts share a query for their rows.
const CHARGES_PER_QUERY: usize = 100;

impl Round<'_, '_> {
    pub(super) async fn take_turns(&mut self, turns: Vec<AccountTurn>) -> Result<(), Stop> {
        let saving = self.share_progress().await;
        let (taken, _) = join(self.compare_accounts(turns), saving).await;
        Ok(taken?)
    }

    async fn compare_accounts(
        &mut self,
        turns: Vec<AccountTurn>,
    ) -> Result<(), ReconciliationFailure> {
        let slices = turns.iter().map(|turn| {
            let slice = Slice::new(turn.account.clone(), turn.window);
            slice.only_if_short()
        });
        let mut reading = read_charges(self.provider(), slices.collect());
        let least = CHARGES_PER_QUERY.max(self.reconciler.databases.charges_to_collect());
        while let Some(mut charges) = reading.next_charges(least).await {
            charges.retain(|listed| self.books.is_platform_sale(listed));
            let purpose = ChargeListingPurpose::Compare;
            Box::pin(self.comparer().compare(charges, purpose)).await?;
        }
        // A charge may belong to a database that has not responded, so these turns would not count.
        self.reconciler.databases.ensure_all_respond()?;
        let coverage = reading.into_coverage();
        self.books.add_to_request_count(coverage.requests);

        let mut endings = Vec::new();
        for turn in &turns {
            let (provider, listed) = (self.provider(), coverage.of(turn.account.as_ref()));
            endings.push(async move {
                match listed {
                    Ok(()) => list_changes(provider, turn).await,
                    Err(failure) if failure.kind == ListFailureKind::TooLong => {
                        TurnOutcome::TooLong
                    }
                    Err(failure) => TurnOutcome::Failed(failure.why),
                }
            });
        }
        let outcomes = stream::iter(endings).buffered(CONCURRENT_READS);
        let outcomes: Vec<TurnOutcome> = outcomes.collect().await;
        (self.books).end_turns(turns.into_iter().zip(outcomes).collect());
        Ok(())
    }
}

/// Ends the turn of an account whose charges were listed with its refunds and disputes.
async fn list_changes(provider: &HttpProvider, turn: &AccountTurn) -> TurnOutcome {
    let mut lists = Vec::new();
    for request in &turn.changes {
        lists.push(Box::pin(provider.list_changes(request)));
    }
    let pages: Vec<ChangeListPage> = match try_join_all(lists).await {
        Ok(pages) => pages,
        Err(why) => return TurnOutcome::Failed(why),
    };
    for (request, page) in turn.changes.iter().zip(&pages) {
        if page.refusal == Some(ListRefusal::Forbidden) {
            return TurnOutcome::Failed(format!("let the key list {} there", request.list));
        }
    }
    if pages.iter().any(|page| page.rest.is_some()) {
        return TurnOutcome::TooLong;
    }
    TurnOutcome::Listed(pages)
}
