//! Reads the quiet accounts of a platform side by side.

use futures_util::future::try_join_all;
use futures_util::stream::{self, StreamExt as _};

use super::steps::ReconciliationWorker;
use payments::ids::ProviderRef;
use provider::{ChargeListCursor, HttpProvider};
use reconcile::{
    AccountTurn, ChargeListingPurpose, ListRefusal, ListedCharge, ReconciliationFailure,
    ReconciliationRound, TurnOutcome,
};

/// The number of accounts that are read at the same time.
pub const CONCURRENT_ACCOUNTS: usize = 8;

struct Reading {
    charges: Vec<ListedCharge>,
    changed: Vec<ProviderRef>,
    requests: usize,
    has_more: bool,
}

async fn read_account(provider: &HttpProvider, turn: &AccountTurn) -> Result<Reading, String> {
    let list = ChargeListCursor::from(turn.window).in_account(turn.account.clone());
    let pages = Box::pin(provider.list_next_charge_pages(list)).await;
    let pages = pages.map_err(|failure| failure.why)?;
    let charges = pages.charges.into_iter().zip(pages.fields);
    let mut reading = Reading {
        charges: charges
            .map(|(charge, fields)| ListedCharge { charge, fields })
            .collect(),
        changed: Vec::new(),
        requests: pages.requests,
        has_more: pages.rest.is_some(),
    };
    let mut lists = Vec::new();
    for request in &turn.changes {
        lists.push(Box::pin(provider.list_changes(request)));
    }
    for (request, page) in turn.changes.iter().zip(try_join_all(lists).await?) {
        if page.refusal == Some(ListRefusal::Forbidden) {
            return Err(format!("let the key list {} there", request.list));
        }
        reading.changed.extend(page.charges);
        reading.requests += page.requests;
        reading.has_more |= page.rest.is_some();
    }
    Ok(reading)
}

impl ReconciliationWorker<'_> {
    /// Lists these accounts, and compares their charges with the rows.
    pub async fn take_turns(
        &mut self,
        turns: Vec<AccountTurn>,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<Vec<(AccountTurn, TurnOutcome)>, ReconciliationFailure> {
        let mut readings = Vec::new();
        for turn in &turns {
            readings.push(read_account(self.provider, turn));
        }
        let readings: Vec<_> = stream::iter(readings)
            .buffered(CONCURRENT_ACCOUNTS)
            .collect()
            .await;
        let mut outcomes = Vec::new();
        for (turn, reading) in turns.into_iter().zip(readings) {
            let outcome = match reading {
                Ok(reading) => self.compare_reading(&turn, reading, round).await?,
                Err(why) => TurnOutcome::Failed(why),
            };
            outcomes.push((turn, outcome));
        }
        // A charge may belong to a database that has not responded, so these turns do not count.
        self.databases.first_failure().map_or(Ok(outcomes), Err)
    }

    async fn compare_reading(
        &mut self,
        turn: &AccountTurn,
        mut reading: Reading,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<TurnOutcome, ReconciliationFailure> {
        round.add_to_request_count(reading.requests);
        if reading.has_more {
            return Ok(TurnOutcome::TooLong);
        }
        let account = turn.account.as_ref();
        (reading.charges)
            .retain(|listed| !round.is_outside_platform_sales(&listed.charge, account));
        if !reading.charges.is_empty() {
            let purpose = ChargeListingPurpose::Compare;
            Box::pin(self.compare_with_rows(reading.charges, account, purpose, round)).await?;
        }
        Ok(TurnOutcome::Listed(reading.changed))
    }
}
