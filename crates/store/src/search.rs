//! Searches for a payment by a customer's details, and for other orders with the same cause.

use std::collections::BTreeSet;

use super::postgres::PgStore;
use super::reading::{Given, Reading};
use super::rows::{Field, Reader};
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::names::PaymentNames;
use payments::time::Instant;
use triage::candidates::{Candidate, MOST_CANDIDATES};
use triage::others::{MOST_OTHERS, Other};
use triage::search_term::{Paid, SearchTerm, other_spellings};
use triage::verdict::Cause;
use triage::zone::ShopZone;

/// How many payments of one amount are read for one day.
const PAID: i64 = 200;

fn text(text: &str) -> Given {
    Given::Text(text.trim().replace('\0', ""))
}

impl Field for Candidate {
    fn field(reader: &Reader<'_>, _: &str) -> Result<Self, StoreError> {
        Ok(Self {
            id: reader.get("key")?,
            order: reader.get("order_id")?,
            payment: reader.get("payment_id")?,
            why: reader.get("why")?,
            money: reader.get("amount")?,
            at: reader.get("at")?,
            matched: reader.get("why")?,
            names: PaymentNames::default(),
        })
    }
}

impl Field for Other {
    fn field(reader: &Reader<'_>, _: &str) -> Result<Self, StoreError> {
        Ok(Self {
            id: reader.get("id")?,
            order: reader.get("order_id")?,
            order_code: None,
            provider_ref: reader.get("ref")?,
            at: reader.get("at")?,
            at_risk: reader.get("amount")?,
            what: reader.get("what")?,
        })
    }
}

impl PgStore {
    /// Finds records by any id a person may have, or by an amount and a day.
    pub async fn find(&self, clue: &SearchTerm) -> Result<Vec<Candidate>, StoreError> {
        let mut found = match clue {
            SearchTerm::Id(id) => self.by_id(id).await,
            SearchTerm::Respelled(id) => self.by_other_spelling(id).await,
            SearchTerm::Hint(hint) => self.by_hint(hint).await,
            SearchTerm::Paid(paid) => self.by_amount(paid).await,
        }?;
        let ids: Vec<_> = found
            .iter()
            .map(|one| (one.payment.as_ref(), one.order.as_ref()))
            .collect();
        let names = self.names(&ids).await?;
        for (one, names) in found.iter_mut().zip(names) {
            one.names = names;
        }
        Ok(found)
    }

    /// Returns the newest payments of a record's customer. There are none if the mapping names no customers.
    pub async fn payments_of_customer(&self, id: &RecordId) -> Result<Vec<Candidate>, StoreError> {
        let Some(facts) = self.record_facts(id).await? else {
            return Ok(Vec::new());
        };
        let names = self.names_of(&[&facts.detail.record]).await?.pop();
        let (term, why) = match names.map(|names| (names.customer_id, names.email)) {
            Some((Some(customer), _)) => (SearchTerm::Id(customer), "customer"),
            Some((None, Some(email))) => (SearchTerm::Hint(email), "e-mail"),
            Some((None, None)) | None => return Ok(Vec::new()),
        };
        let mut found = self.find(&term).await?;
        let mut seen = BTreeSet::new();
        // In another scope, the same customer id is another client's customer.
        let is_in_scope = |one: &Candidate| one.id.scope == id.scope || !one.has_record();
        found.retain(|one| one.why == why && is_in_scope(one) && seen.insert(one.payment.clone()));
        Ok(found)
    }

    /// Returns the zone in which the shop works, as it was at a time. `None` stands for UTC.
    pub async fn shop_zone(&self, at: Instant) -> Result<Option<ShopZone>, StoreError> {
        let bound = self.bound().await?;
        let work =
            async |reading: &mut Reading| mapping::zone::of_shop(&bound.schema, at, reading).await;
        let (name, offset) = self
            .read_interactive(self.options.read_within, "reading the time zone", work)
            .await?;
        Ok(ShopZone::new(name, offset))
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
        let mut others: Vec<Other> = self.ask(NamedQuery::Others(cause), &given).await?.0;
        let ids: Vec<_> = others
            .iter()
            .map(|one| (None, one.order.as_ref()))
            .collect();
        let names = self.names(&ids).await?;
        for (one, names) in others.iter_mut().zip(names) {
            one.order_code = names.order_code;
        }
        Ok(others)
    }
}
