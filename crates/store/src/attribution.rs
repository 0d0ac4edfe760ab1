//! Translates between our ids and those that a provider was sent, and finds the rows that its charges belong to.

use serde::Serialize;

use super::postgres::PgStore;
use super::reading::Given;
use crate::rows;
use mapping::Relation;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::calibration::probe::{self, PaidRow};
use payments::environment::Environment;
use payments::evidence::{Named, Observed, OrderLife, StoredBy};
use payments::ids::{OrderId, PaymentId, ProviderAccount, ProviderName, ProviderRef};
use payments::links::{LinkColumn, Links};
use payments::policy::Policy;
use payments::query::Query;
use payments::time::{Instant, Seconds};

/// How many paid rows are read, to choose the samples of a calibration from.
const PAID_ROWS: i64 = 50;

/// With more rows than this for one set of charges, nothing is concluded.
const OWNER_ROWS: usize = 20_000;

/// A charge as `get_owners` takes it.
#[derive(Serialize)]
struct AskedCharge<'c> {
    n: usize,
    refs: Vec<&'c ProviderRef>,
    payment: Option<&'c PaymentId>,
    reference: Option<&'c PaymentId>,
    order: Option<&'c OrderId>,
    code: Option<&'c OrderId>,
}

/// A payment as `get_sent_names` takes it.
#[derive(Serialize)]
struct AskedPayment<'q> {
    n: usize,
    payment: Option<&'q PaymentId>,
    order: Option<&'q OrderId>,
}

struct OwnerRow {
    nth: usize,
    how: String,
    payment: Option<PaymentId>,
    order: Option<OrderId>,
}

struct SentNames {
    nth: usize,
    reference: Option<PaymentId>,
    order_code: Option<OrderId>,
    account: Option<ProviderAccount>,
    began_at: Option<Instant>,
    changed_at: Option<Instant>,
}

/// A query in the values that the provider was sent, and the times of its order's rows.
#[derive(Debug, Clone)]
pub struct SentQuery {
    pub query: Query,
    /// `None` if neither the query nor any row has a time.
    pub life: Option<OrderLife>,
}

rows! {
    OwnerRow { nth, how, payment: "payment_id", order: "order_id" }
    SentNames { nth, reference, order_code, account: "provider_account", began_at, changed_at }
    PaidRow {
        id: "key", payment: "payment_id", reference, order: "order_id", order_code, provider_key, provider_ref,
        account: "provider_account", money: "amount", created_at, changed_at
    }
}

impl PgStore {
    pub fn policy(&self) -> &Policy {
        &self.options.policy
    }

    /// The environment as the configuration names it.
    pub fn configured_environment(&self) -> Option<&Environment> {
        self.options.environment.as_ref()
    }

    /// The newest paid payments of at least this age, which a provider is calibrated with.
    pub async fn paid_samples(
        &self,
        provider: &ProviderName,
        least_age: Seconds,
    ) -> Result<Vec<PaidRow>, StoreError> {
        let given = [
            Given::Text(provider.as_str().to_owned()),
            Given::Int(PAID_ROWS),
            Given::Int(i64::try_from(least_age.0).unwrap_or(i64::MAX)),
        ];
        Ok(probe::choose(self.ask(NamedQuery::Paid, &given).await?.0))
    }

    /// Rewrites queries in the values that the provider was sent, and adds each payment's account.
    pub async fn as_sent(
        &self,
        queries: &[Query],
        links: &Links,
    ) -> Result<Vec<Query>, StoreError> {
        let payments = self.options.mapping.as_ref();
        let payments = payments.and_then(|mapping| mapping.tables.get(&Relation::Payments));
        if !payments.is_some_and(|table| table.has("provider_account"))
            && !links.has(LinkColumn::Reference)
            && !links.has(LinkColumn::OrderCode)
        {
            return Ok(queries.to_vec());
        }
        let sent = self.as_sent_with_lives(queries, links).await?;
        Ok(sent.into_iter().map(|one| one.query).collect())
    }

    /// Like [`Self::as_sent`], and reads the times of each payment's order too.
    pub async fn as_sent_with_lives(
        &self,
        queries: &[Query],
        links: &Links,
    ) -> Result<Vec<SentQuery>, StoreError> {
        let asked = queries.iter().enumerate().map(|(n, query)| AskedPayment {
            n,
            payment: query.payment.as_ref(),
            order: query.order.as_ref(),
        });
        let given = [Given::json(&asked.collect::<Vec<_>>())];
        let (rows, _) = self.ask::<SentNames>(NamedQuery::SentNames, &given).await?;
        let unchanged = |query: &Query| SentQuery {
            query: query.clone(),
            life: None,
        };
        let mut sent: Vec<SentQuery> = queries.iter().map(unchanged).collect();
        for names in rows {
            let Some(SentQuery { query, life }) = sent.get_mut(names.nth) else {
                continue;
            };
            query.account = names.account;
            if links.has(LinkColumn::Reference) {
                query.payment = names.reference;
            }
            if links.has(LinkColumn::OrderCode) {
                query.order = names.order_code;
            }
            let first_use = query.window.map(|window| window.from);
            let began_at = names.began_at.into_iter().chain(first_use).min();
            *life = began_at.map(|began_at| OrderLife {
                began_at,
                changed_at: names.changed_at.unwrap_or(began_at),
            });
        }
        Ok(sent)
    }

    /// Notes on each charge the rows that store one of its ids, and replaces linked codes and references by our own ids.
    ///
    /// A code or reference that names no row, or several, is removed. Returns the rows that the links of each charge name.
    pub async fn attribute(
        &self,
        charges: &mut [Observed],
        links: &Links,
    ) -> Result<Vec<Named>, StoreError> {
        if charges.is_empty() {
            return Ok(Vec::new());
        }
        let by_reference = links.has(LinkColumn::Reference);
        let by_code = links.has(LinkColumn::OrderCode);
        let asked = charges.iter().enumerate().map(|(n, charge)| AskedCharge {
            n,
            refs: charge
                .aliases
                .iter()
                .chain([&charge.provider_ref])
                .collect(),
            payment: charge.reference.as_ref().filter(|_| !by_reference),
            reference: charge.reference.as_ref().filter(|_| by_reference),
            order: charge.order.as_ref().filter(|_| !by_code),
            code: charge.order.as_ref().filter(|_| by_code),
        });
        let given = [
            Given::json(&asked.collect::<Vec<_>>()),
            Given::int(OWNER_ROWS),
        ];
        let (rows, _) = self.ask::<OwnerRow>(NamedQuery::Owners, &given).await?;
        if rows.len() >= OWNER_ROWS {
            return Err(StoreError::CannotAnswer {
                why: format!(
                    "more than {OWNER_ROWS} rows in your database match these charges, which is \
                 too many to compare"
                ),
            });
        }
        let mut by_charge = rows.chunk_by(|one, next| one.nth == next.nth).peekable();
        let mut named = Vec::with_capacity(charges.len());
        for (n, charge) in charges.iter_mut().enumerate() {
            let own = by_charge.next_if(|rows| rows.first().is_some_and(|row| row.nth == n));
            let own = own.unwrap_or_default();
            let stored = own
                .iter()
                .filter(|row| row.how == "stored" && !self.hides_charge_of(row.payment.as_ref()));
            charge.details.stored_by = stored
                .filter_map(|row| {
                    Some(StoredBy {
                        payment: row.payment.clone()?,
                        order: row.order.clone(),
                    })
                })
                .collect();
            let payment = only(own, "payment");
            let order = only(own, "order").and_then(|row| row.order.clone());
            if by_reference {
                charge.reference = payment.and_then(|row| row.payment.clone());
            }
            if by_code {
                charge.order.clone_from(&order);
            }
            named.push(Named {
                payment: payment.and_then(|row| row.payment.clone()),
                order: order.or_else(|| payment?.order.clone()),
            });
        }
        Ok(named)
    }
}

/// The row of one kind, if there is exactly one.
fn only<'r>(rows: &'r [OwnerRow], how: &str) -> Option<&'r OwnerRow> {
    let mut rows = rows.iter().filter(|row| row.how == how);
    rows.next().filter(|_| rows.next().is_none())
}
