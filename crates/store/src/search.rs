//! Searches for a payment by a customer's details, and for other orders with the same cause.

use super::postgres::PgStore;
use super::reading::Given;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::time::Instant;
use triage::candidates::{Candidate, MOST_CANDIDATES};
use triage::others::{MOST_OTHERS, Other};
use triage::search_term::{Paid, SearchTerm, other_spellings};
use triage::verdict::Cause;

/// How many payments of one amount are read for one day.
const PAID: i64 = 200;

fn text(text: &str) -> Given {
    Given::Text(text.trim().replace('\0', ""))
}

impl PgStore {
    /// Finds records by any id a person may have, or by an amount and a day.
    pub async fn find(&self, clue: &SearchTerm) -> Result<Vec<Candidate>, StoreError> {
        match clue {
            SearchTerm::Id(id) => self.by_id(id).await,
            SearchTerm::Respelled(id) => self.by_other_spelling(id).await,
            SearchTerm::Hint(hint) => self.by_hint(hint).await,
            SearchTerm::Paid(paid) => self.by_amount(paid).await,
        }
    }

    async fn by_id(&self, id: &str) -> Result<Vec<Candidate>, StoreError> {
        let given = [text(id), Given::int(MOST_CANDIDATES), Given::Null];
        Ok(self.ask(NamedQuery::Find, &given).await?.0)
    }

    async fn by_hint(&self, hint: &str) -> Result<Vec<Candidate>, StoreError> {
        let given = [Given::Null, Given::int(MOST_CANDIDATES), text(hint)];
        Ok(self.ask(NamedQuery::Find, &given).await?.0)
    }

    /// Tries the spellings that an index can find, and then any letter case among recent payments.
    async fn by_other_spelling(&self, id: &str) -> Result<Vec<Candidate>, StoreError> {
        let mut all: Vec<Candidate> = Vec::new();
        for spelling in other_spellings(id) {
            let mut found = self.by_id(&spelling).await?;
            found.retain(|one| !all.iter().any(|known| known.id == one.id));
            all.extend(found);
        }
        if !all.is_empty() || !id.contains(char::is_alphabetic) || id.contains('@') {
            return Ok(all);
        }
        self.by_hint(id).await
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
            let mut found: Vec<Candidate> = self.ask(NamedQuery::FindPaid, &given).await?.0;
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
        Ok(self.ask(NamedQuery::Others(cause), &given).await?.0)
    }
}
