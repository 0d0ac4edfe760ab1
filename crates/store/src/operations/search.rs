//! Searches for a payment by a customer's details, and for other orders with the same cause.

use std::collections::BTreeSet;

use crate::postgres::PgStore;
use crate::rows;
use crate::rows::{Field, ResultRowReader};
use crate::sql::reading::{SqlParameter, StatementRequest, expect_single_row};
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::cause::DoubleChargeCause;
use payments::ids::OrderId;
use payments::names::PaymentDisplayInfo;
use payments::record::Record;
use payments::time::Instant;
use triage::candidates::{MAX_SEARCH_CANDIDATES, MatchedField, PaymentSearchMatch};
use triage::others::{AffectedPurchase, MAX_AFFECTED_PURCHASES};
use triage::search_result::{FoundOrder, SearchRemark, SearchResult};
use triage::search_term::{
    AmountAndDateTerm, SearchTerm, TypedOrderNumber, alternative_id_spellings,
};
use triage::zone::ShopTimeZone;

/// How many payments of one amount are read for one day.
const MAX_AMOUNT_MATCHES_PER_DAY: i64 = 200;

/// How many of the newest paid orders show the prefixes of a shop's order numbers.
const ORDER_NUMBER_SAMPLE: usize = 200;

/// How many orders are read for one search term, the newest first.
const MAX_ORDERS_PER_TERM: usize = 5;

rows! { FoundOrder { id: "order_id", number: "order_number", status } }

struct ZoneRow {
    name: String,
    ahead: i32,
}

rows! { ZoneRow { name, ahead } }

fn search_text_parameter(text: &str) -> SqlParameter {
    SqlParameter::Text(text.trim().replace('\0', ""))
}

impl Field for PaymentSearchMatch {
    fn field(reader: &ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
        let field: MatchedField = reader.get("why")?;
        Ok(Self {
            id: reader.get("key")?,
            order: reader.get("order_id")?,
            payment: reader.get("payment_id")?,
            money: reader.get("amount")?,
            at: reader.get("at")?,
            matched: field.kind(),
            field,
            names: PaymentDisplayInfo::default(),
        })
    }
}

impl Field for AffectedPurchase {
    fn field(reader: &ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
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
    pub async fn search_payments(
        &self,
        clue: &SearchTerm,
    ) -> Result<Vec<PaymentSearchMatch>, StoreError> {
        let mut found = match clue {
            SearchTerm::Id(id) => self.search_by_id(id).await,
            SearchTerm::Respelled(id) => self.search_by_alternative_id_spellings(id).await,
            SearchTerm::OrderNumber(number) => return self.search_by_order_number(number).await,
            SearchTerm::Hint(hint) | SearchTerm::Card(hint, _) => {
                self.search_by_email_or_card_digits(hint).await
            }
            SearchTerm::Paid(paid) => self.search_by_amount(paid).await,
        }?;
        self.add_names(&mut found).await?;
        Ok(found)
    }

    /// Finds what [`Self::search_payments`] finds, and also the orders that have no payment row.
    pub async fn search_payments_and_orders(
        &self,
        term: &SearchTerm,
    ) -> Result<SearchResult, StoreError> {
        let mut result = SearchResult::from(self.search_payments(term).await?);
        let orders = match Box::pin(self.search_orders(term, &result)).await {
            // The payments were searched, and finding nothing is never taken for a proof.
            Err(StoreError::CannotAnswer { .. } | StoreError::TimedOut { .. }) => Vec::new(),
            orders => orders?,
        };
        for order in orders {
            if result.has_match_of(&order.id) {
                continue;
            }
            // A record that has no payment yet is found only by its order's id.
            let mut own = self.search_by_id(order.id.as_str()).await?;
            own.retain(|row| {
                row.field == MatchedField::Order && row.order.as_ref() == Some(&order.id)
            });
            if term.address().is_some() {
                for row in &mut own {
                    (row.field, row.matched) = (MatchedField::Email, MatchedField::Email.kind());
                }
            }
            result.doubt_row_ids(order.number.as_str());
            if own.is_empty() {
                result.add_remark(SearchRemark::OrderWithoutPayment(order));
            }
            self.add_names(&mut own).await?;
            result.matches.extend(own);
        }
        Ok(result)
    }

    /// Returns the orders that a term names, unless the matches among the payments leave no room for one.
    async fn search_orders(
        &self,
        term: &SearchTerm,
        known: &SearchResult,
    ) -> Result<Vec<FoundOrder>, StoreError> {
        let numbers = match term {
            SearchTerm::Hint(_) if let Some(address) = term.address() => {
                return self
                    .read_orders(SqlParameter::Null, search_text_parameter(address))
                    .await;
            }
            SearchTerm::Id(id) if !known.has_more_than_row_ids(id) => vec![id.clone()],
            SearchTerm::Respelled(id) if known.matches.is_empty() => alternative_id_spellings(id),
            SearchTerm::OrderNumber(number) if known.matches.is_empty() => {
                self.spellings_of(number).await?.into_iter().collect()
            }
            SearchTerm::Id(_)
            | SearchTerm::Respelled(_)
            | SearchTerm::OrderNumber(_)
            | SearchTerm::Hint(_)
            | SearchTerm::Card(..)
            | SearchTerm::Paid(_) => Vec::new(),
        };
        let mut orders = Vec::new();
        for number in numbers {
            orders.extend(
                self.read_orders(search_text_parameter(&number), SqlParameter::Null)
                    .await?,
            );
        }
        Ok(orders)
    }

    async fn read_orders(
        &self,
        number: SqlParameter,
        address: SqlParameter,
    ) -> Result<Vec<FoundOrder>, StoreError> {
        let given = [number, address, SqlParameter::int(MAX_ORDERS_PER_TERM)];
        let (orders, _) = self
            .run_interactive_query(NamedQuery::FindOrder, &given)
            .await?;
        Ok(orders)
    }

    /// Adds the order's number, the customer and the status to each match.
    pub async fn add_names(&self, found: &mut [PaymentSearchMatch]) -> Result<(), StoreError> {
        let ids: Vec<_> = found
            .iter()
            .map(|one| (one.payment.as_ref(), one.order.as_ref()))
            .collect();
        let names = self.customer_details_by_ids(&ids).await?;
        for (one, names) in found.iter_mut().zip(names) {
            one.names = names;
        }
        Ok(())
    }

    /// Returns the newest payments of the customer of an idempotency record. There are none if the table mapping names
    /// no customers.
    pub async fn read_payments_of_customer(
        &self,
        record: &Record,
    ) -> Result<Vec<PaymentSearchMatch>, StoreError> {
        let id = &record.id;
        let names = self.customer_details_of_records(&[record]).await?.pop();
        let (term, field) = match names.map(|names| (names.customer_id, names.email)) {
            Some((Some(customer), _)) => (SearchTerm::Id(customer), MatchedField::Customer),
            Some((None, Some(email))) => (SearchTerm::Hint(email), MatchedField::Email),
            Some((None, None)) | None => return Ok(Vec::new()),
        };
        let mut found = self.search_payments(&term).await?;
        let mut seen = BTreeSet::new();
        // In another scope, the same customer id is another client's customer.
        let is_in_scope =
            |one: &PaymentSearchMatch| one.id.scope == id.scope || !one.has_idempotency_record();
        found.retain(|one| {
            one.field == field && is_in_scope(one) && seen.insert(one.payment.clone())
        });
        Ok(found)
    }

    /// Returns the shop's time zone as it was at the given time. `None` stands for UTC.
    pub async fn shop_time_zone(&self, at: Instant) -> Result<Option<ShopTimeZone>, StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let query = mapping::zone::application_time_zone_query(&bound.schema);
        let request = StatementRequest::fetch_rows(&query, &[SqlParameter::At(at)]);
        let (rows, _) = self
            .fetch_alone(self.options.read_within, "reading the time zone", request)
            .await?;
        let ZoneRow { name, ahead } = expect_single_row(rows)?;
        Ok(ShopTimeZone::new(name, ahead))
    }

    async fn search_by_id(&self, id: &str) -> Result<Vec<PaymentSearchMatch>, StoreError> {
        let given = [
            search_text_parameter(id),
            SqlParameter::int(MAX_SEARCH_CANDIDATES),
            SqlParameter::Null,
        ];
        Ok(self
            .run_interactive_query(NamedQuery::Find, &given)
            .await?
            .0)
    }

    async fn search_by_email_or_card_digits(
        &self,
        hint: &str,
    ) -> Result<Vec<PaymentSearchMatch>, StoreError> {
        let given = [
            SqlParameter::Null,
            SqlParameter::int(MAX_SEARCH_CANDIDATES),
            search_text_parameter(hint),
        ];
        Ok(self
            .run_interactive_query(NamedQuery::Find, &given)
            .await?
            .0)
    }

    /// Searches for an id in the other spellings that an index can find, and then in any letter case among recent
    /// payments.
    async fn search_by_alternative_id_spellings(
        &self,
        id: &str,
    ) -> Result<Vec<PaymentSearchMatch>, StoreError> {
        let mut all: Vec<PaymentSearchMatch> = Vec::new();
        for spelling in alternative_id_spellings(id) {
            let mut found = self.search_by_id(&spelling).await?;
            found.retain(|one| !all.iter().any(|known| known.id == one.id));
            all.extend(found);
        }
        if !all.is_empty() || !id.contains(char::is_alphabetic) || id.contains('@') {
            return Ok(all);
        }
        self.search_by_email_or_card_digits(id).await
    }

    /// Returns the spellings of an order number that the numbers of the newest orders suggest.
    async fn spellings_of(
        &self,
        number: &TypedOrderNumber,
    ) -> Result<BTreeSet<String>, StoreError> {
        let rows = match self
            .newest_paid_payments(number.sample, ORDER_NUMBER_SAMPLE)
            .await
        {
            Err(StoreError::CannotAnswer { .. }) => Vec::new(),
            rows => rows?,
        };
        let ids: Vec<_> = rows.iter().map(|row| (None, row.order.as_ref())).collect();
        let names = self.customer_details_by_ids(&ids).await?;
        let known = (names.iter().zip(&rows))
            .filter_map(|(names, row)| names.order_code.as_ref().or(row.order.as_ref()));
        Ok(number.spellings(known.map(OrderId::as_str)))
    }

    async fn search_by_order_number(
        &self,
        number: &TypedOrderNumber,
    ) -> Result<Vec<PaymentSearchMatch>, StoreError> {
        let mut all = Vec::new();
        for spelling in self.spellings_of(number).await? {
            let mut found = self.search_by_id(&spelling).await?;
            self.add_names(&mut found).await?;
            found.retain(|one| one.is_found_by_order_number(&spelling));
            all.extend(found);
        }
        Ok(all)
    }

    async fn search_by_amount(
        &self,
        paid: &AmountAndDateTerm,
    ) -> Result<Vec<PaymentSearchMatch>, StoreError> {
        let mut all: Vec<PaymentSearchMatch> = Vec::new();
        for span in &paid.spans {
            let given = [
                SqlParameter::json(&paid.amounts),
                SqlParameter::At(span.from),
                SqlParameter::At(span.to),
                SqlParameter::Int(MAX_AMOUNT_MATCHES_PER_DAY),
            ];
            let mut found: Vec<PaymentSearchMatch> = self
                .run_interactive_query(NamedQuery::FindPaid, &given)
                .await?
                .0;
            found.retain(|one| {
                one.money
                    .as_ref()
                    .is_some_and(|money| paid.matches_amount(money))
            });
            found.retain(|one| !all.iter().any(|known| known.payment == one.payment));
            all.extend(found);
        }
        Ok(all)
    }

    /// Finds other purchases that were affected by the same cause since a given time, newest first.
    pub async fn find_orders_with_same_cause(
        &self,
        cause: DoubleChargeCause,
        since: Instant,
    ) -> Result<Vec<AffectedPurchase>, StoreError> {
        let kept = self.options.policy.rules.retention_s;
        if kept.is_none()
            && matches!(
                cause,
                DoubleChargeCause::KeyExpired | DoubleChargeCause::RecordDeleted
            )
        {
            let why =
                "the retention period of keys is not configured. Set retention in [policy.rules]"
                    .to_owned();
            return Err(StoreError::CannotAnswer { why });
        }
        self.ensure_all_rows_visible().await?;
        let given = [
            SqlParameter::At(since),
            SqlParameter::int(MAX_AFFECTED_PURCHASES),
            SqlParameter::int(kept.unwrap_or_default()),
        ];
        let mut others: Vec<AffectedPurchase> = self
            .run_interactive_query(NamedQuery::Others(cause), &given)
            .await?
            .0;
        let ids: Vec<_> = others
            .iter()
            .map(|one| (None, one.order.as_ref()))
            .collect();
        let names = self.customer_details_by_ids(&ids).await?;
        for (one, names) in others.iter_mut().zip(names) {
            one.order_code = names.order_code;
        }
        Ok(others)
    }
}
