//! Searches for a payment by a customer's details, and for other orders with the same cause.

use super::postgres::PgStore;
use super::question::Question;
use super::reading::Given;
use monitor::store_error::StoreError;
use payments::time::Instant;
use triage::candidates::{Candidate, MOST_CANDIDATES};
use triage::others::{MOST_OTHERS, Other};
use triage::search_term::{Paid, SearchTerm};
use triage::verdict::Cause;

/// How many payments of one amount are read for one day.
const PAID: i64 = 200;

impl PgStore {
    /// Finds records by any id a person may have, or by an amount and a day.
    pub async fn find(&self, clue: &SearchTerm) -> Result<Vec<Candidate>, StoreError> {
        let text = |text: &str| Given::Text(text.trim().replace('\0', ""));
        let given = match clue {
            SearchTerm::Id(id) => [text(id), Given::int(MOST_CANDIDATES), Given::Null],
            SearchTerm::Hint(hint) => [Given::Null, Given::int(MOST_CANDIDATES), text(hint)],
            SearchTerm::Paid(paid) => return self.by_amount(paid).await,
        };
        Ok(self.ask(Question::Find, &given).await?.0)
    }

    async fn by_amount(&self, paid: &Paid) -> Result<Vec<Candidate>, StoreError> {
        let mut all: Vec<Candidate> = Vec::new();
        for span in &paid.spans {
            let given = [
                Given::json(&paid.amounts),
                Given::At(span.from),
                Given::At(span.to),
                Given::Int(PAID),
            ];
            let mut found: Vec<Candidate> = self.ask(Question::FindPaid, &given).await?.0;
            found.retain(|one| one.money.as_ref().is_some_and(|money| paid.means(money)));
            found.retain(|one| !all.iter().any(|known| known.payment == one.payment));
            all.extend(found);
        }
        Ok(all)
    }

    /// Finds others with the same cause since a time, the newest first.
    pub async fn others(&self, cause: Cause, since: Instant) -> Result<Vec<Other>, StoreError> {
        let kept = self.options.policy.rules.retention_s;
        if kept.is_none() && matches!(cause, Cause::KeyExpired | Cause::RecordDeleted) {
            let why =
                "the retention period of keys is not configured. Set retention in [policy.rules]"
                    .to_owned();
            return Err(StoreError::CannotAnswer { why });
        }
        self.sees_all_rows().await?;
        let given = [
            Given::At(since),
            Given::int(MOST_OTHERS),
            Given::int(kept.unwrap_or_default()),
        ];
        Ok(self.ask(Question::Others(cause), &given).await?.0)
    }
}
