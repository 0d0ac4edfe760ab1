//! Translates between our ids and those that a provider was sent, and finds the rows that its charges belong to.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::postgres::PgStore;
use crate::rows;
use crate::rows::{Field, ResultRowReader};
use crate::sql::reading::SqlParameter;
use mapping::Relation;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::calibration::probe::{self, PaidPaymentSample};
use payments::evidence::{
    FirstRow, LinkedRowIds, ObservedCharge, OrderTimeSpan, RowStoringChargeId, SerialIds,
};
use payments::ids::{OrderId, PaymentId, ProviderAccount, ProviderName, ProviderRef, Tenant};
use payments::links::{ChargeFieldLinks, ChargeLinkColumn};
use payments::query::ProviderLookUpQuery;
use payments::terms::{OrderPaymentModel, PaymentRowInsertTiming};
use payments::time::{Instant, Seconds};
use reconcile::DatabaseRowMatches;

/// The number of paid payments that are read as possible samples for testing a provider's lookups (calibration).
const TEST_LOOKUP_CANDIDATE_PAYMENTS: i64 = 50;

/// The maximum number of database rows that may match one set of charges. With more rows than this, nothing is
/// concluded.
const MAX_ROWS_PER_CHARGE_MATCH_QUERY: usize = 20_000;

/// A charge usually matches three rows, so this many stay well below that limit.
const MAX_CHARGES_PER_QUERY: usize = 2_000;

/// A charge's ids, in the form that the query `get_owners` takes to find the rows that the charge belongs to.
#[derive(Serialize)]
struct ChargeOwnerQuery<'c> {
    n: usize,
    refs: Vec<&'c ProviderRef>,
    payment: Option<&'c str>,
    reference: Option<&'c str>,
    order: Option<&'c str>,
    code: Option<&'c str>,
}

impl<'c> ChargeOwnerQuery<'c> {
    fn new(n: usize, charge: &'c ObservedCharge, links: &ChargeFieldLinks) -> Self {
        let mut ids = BTreeMap::new();
        if charge.needs_further_link() {
            let further = charge.details.further_ids.iter();
            ids.extend(further.map(|(column, id)| (*column, id.as_str())));
        }
        let linked = |column: ChargeLinkColumn| {
            let link = links.link_for_id_kind(column.linked_id_kind());
            link.map_or(column, |(linked, _)| linked)
        };
        if let Some(payment) = &charge.reference {
            ids.insert(linked(ChargeLinkColumn::Payment), payment.as_str());
        }
        if let Some(order) = &charge.order {
            ids.insert(linked(ChargeLinkColumn::Order), order.as_str());
        }
        Self {
            n,
            refs: charge
                .aliases
                .iter()
                .chain([&charge.provider_ref])
                .collect(),
            payment: ids.remove(&ChargeLinkColumn::Payment),
            reference: ids.remove(&ChargeLinkColumn::Reference),
            order: ids.remove(&ChargeLinkColumn::Order),
            code: ids.remove(&ChargeLinkColumn::OrderCode),
        }
    }
}

/// The ids of one payment, in the JSON form that the query `get_sent_names` takes as input.
#[derive(Serialize)]
struct PaymentIdsToTranslate<'q> {
    n: usize,
    payment: Option<&'q PaymentId>,
    order: Option<&'q OrderId>,
    tenant: Option<&'q Tenant>,
}

struct RowMatchingCharge {
    nth: usize,
    how: String,
    payment: Option<PaymentId>,
    order: Option<OrderId>,
    /// The tenant within which the row's purchase is unique.
    tenant: Option<Tenant>,
    own_tenant: Option<Tenant>,
}

impl Field for RowMatchingCharge {
    fn field(reader: &ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
        Ok(Self {
            nth: reader.get("nth")?,
            how: reader.get("how")?,
            payment: reader.get("payment_id")?,
            order: reader.get("order_id")?,
            tenant: reader.get_if_present("tenant")?,
            own_tenant: reader.get_if_present("own_tenant")?,
        })
    }
}

impl RowMatchingCharge {
    /// Whether a link names both rows, because their tenants use the same id.
    fn is_rival_of(&self, other: Option<&Self>) -> bool {
        other.is_some_and(|other| self.how != "stored" && self.own_tenant != other.own_tenant)
    }
}

struct IdsSentToProvider {
    nth: usize,
    reference: Option<PaymentId>,
    order_code: Option<OrderId>,
    account: Option<ProviderAccount>,
    began_at: Option<Instant>,
    changed_at: Option<Instant>,
}

/// The parameters of a provider lookup, with our ids replaced by those that were sent to the provider. It also holds
/// the time span of the order's rows.
#[derive(Debug, Clone)]
pub struct LookUpQueryWithIdsAsSent {
    pub query: ProviderLookUpQuery,
    /// The time span of the order's rows, or `None` if neither the lookup query nor any row has a time.
    pub life: Option<OrderTimeSpan>,
    /// The beginning of that span, but never the time of a charge without a row.
    pub first_row_at: Option<Instant>,
}

rows! {
    IdsSentToProvider { nth, reference, order_code, account: "provider_account", began_at, changed_at }
    PaidPaymentSample {
        id: "key", payment: "payment_id", reference, order: "order_id", order_code, provider_key, provider_ref,
        account: "provider_account", money: "amount", created_at, changed_at
    }
}

/// The ids of some payments as their rows have them, before it is known which of them the provider was sent.
pub struct SentIds(Vec<IdsSentToProvider>);

impl SentIds {
    /// Rewrites the queries for which these ids were read. The links say which of the ids the provider has.
    pub fn apply_to(
        self,
        queries: &[ProviderLookUpQuery],
        links: &ChargeFieldLinks,
    ) -> Vec<LookUpQueryWithIdsAsSent> {
        let unchanged = |query: &ProviderLookUpQuery| LookUpQueryWithIdsAsSent {
            query: query.clone(),
            life: None,
            first_row_at: None,
        };
        let mut sent: Vec<LookUpQueryWithIdsAsSent> = queries.iter().map(unchanged).collect();
        for names in self.0 {
            let Some(LookUpQueryWithIdsAsSent {
                query,
                life,
                first_row_at,
            }) = sent.get_mut(names.nth)
            else {
                continue;
            };
            query.account = names.account;
            if links.has_link_for_column(ChargeLinkColumn::Reference) {
                query.payment = names.reference;
            }
            if links.has_link_for_column(ChargeLinkColumn::OrderCode) {
                query.order = names.order_code;
            }
            let first_use = query.window.map(|window| window.from);
            let began_at = names.began_at.into_iter().chain(first_use).min();
            *first_row_at = if query.id.as_charge().is_some() {
                names.began_at
            } else {
                began_at
            };
            *life = began_at.map(|began_at| OrderTimeSpan {
                began_at,
                changed_at: names.changed_at.unwrap_or(began_at),
            });
        }
        sent
    }
}

impl PgStore {
    /// Returns the newest paid payments of at least this age. They are used to test that the provider's lookups find
    /// known charges.
    pub async fn paid_payments_for_calibration(
        &self,
        provider: &ProviderName,
        least_age: Seconds,
    ) -> Result<Vec<PaidPaymentSample>, StoreError> {
        let given = [
            SqlParameter::Text(provider.as_str().to_owned()),
            SqlParameter::Int(TEST_LOOKUP_CANDIDATE_PAYMENTS),
            SqlParameter::Int(i64::try_from(least_age.0).unwrap_or(i64::MAX)),
        ];
        Ok(probe::choose_paid_rows_to_look_up(
            self.run_interactive_query(NamedQuery::Paid, &given)
                .await?
                .0,
        ))
    }

    /// Rewrites provider lookup queries to use the ids that were sent to the provider, and adds each payment's
    /// account.
    pub async fn translate_to_provider_ids(
        &self,
        queries: &[ProviderLookUpQuery],
        links: &ChargeFieldLinks,
    ) -> Result<Vec<ProviderLookUpQuery>, StoreError> {
        let payments = self.options.mapping.as_ref();
        let payments = payments.and_then(|mapping| mapping.tables.get(&Relation::Payments));
        if !payments.is_some_and(|table| table.has_column_role("provider_account"))
            && !links.has_link_for_column(ChargeLinkColumn::Reference)
            && !links.has_link_for_column(ChargeLinkColumn::OrderCode)
        {
            return Ok(queries.to_vec());
        }
        let sent = self.read_sent_ids(queries).await?.apply_to(queries, links);
        Ok(sent.into_iter().map(|one| one.query).collect())
    }

    /// Reads every id of these payments that may have been sent to the provider, and the times of their orders.
    pub async fn read_sent_ids(
        &self,
        queries: &[ProviderLookUpQuery],
    ) -> Result<SentIds, StoreError> {
        let asked = queries
            .iter()
            .enumerate()
            .map(|(n, query)| PaymentIdsToTranslate {
                n,
                payment: query.payment.as_ref(),
                order: query.order.as_ref(),
                tenant: query.tenant.as_ref(),
            });
        let given = [SqlParameter::json(&asked.collect::<Vec<_>>())];
        let (rows, _) = self
            .run_interactive_query(NamedQuery::SentNames, &given)
            .await?;
        Ok(SentIds(rows))
    }

    pub async fn order_payment_model(&self) -> Result<OrderPaymentModel, StoreError> {
        Ok(self.get_or_inspect_database().await?.profile.terms.orders)
    }

    /// Returns the terms by which serial ids on charges are judged. `calibrated` holds only where the mapping has a
    /// dated row that waits for its charge.
    pub async fn serial_ids(
        &self,
        links: &ChargeFieldLinks,
        calibrated: FirstRow,
    ) -> Result<SerialIds, StoreError> {
        let terms = self.get_or_inspect_database().await?.profile.terms;
        let is_paid_once = terms.orders != OrderPaymentModel::PaidSeveralTimes;
        let has_waiting_orders = (self.options.mapping.as_ref())
            .and_then(|mapping| mapping.tables.get(&Relation::Orders))
            .is_some_and(|orders| {
                orders.has_column_role("created_at") && orders.has_column_role("status")
            });
        let has_waiting_rows = terms.payment_row == PaymentRowInsertTiming::First
            || (is_paid_once && has_waiting_orders);
        Ok(SerialIds {
            links: links.clone(),
            first_row: if has_waiting_rows {
                calibrated
            } else {
                FirstRow::PerhapsAfterCharge
            },
            is_paid_once,
            clock_skew: self.options.policy.skew,
        })
    }

    /// Drops the matches that rest only on reused ids. Orders are dated by the query that dates them for a lookup, which
    /// runs only if a charge is older than their payments.
    pub async fn untie_reused_ids(
        &self,
        matches: &mut DatabaseRowMatches,
        charges: &[ObservedCharge],
        serial_ids: &SerialIds,
    ) -> Result<(), StoreError> {
        matches.untie_reused_orders(charges, serial_ids);
        let suspects =
            Vec::from_iter(matches.named_by_reused_ids(charges, serial_ids, &BTreeMap::new()));
        if suspects.is_empty() {
            return Ok(());
        }
        let asked = suspects
            .iter()
            .enumerate()
            .map(|(n, purchase)| PaymentIdsToTranslate {
                n,
                payment: None,
                order: purchase.order.as_ref(),
                tenant: purchase.tenant.as_ref(),
            });
        let given = [SqlParameter::json(&asked.collect::<Vec<_>>())];
        let (rows, _) = self
            .run_interactive_query::<IdsSentToProvider>(NamedQuery::SentNames, &given)
            .await?;
        let beginnings = rows
            .iter()
            .filter_map(|row| Some((suspects.get(row.nth)?.clone(), row.began_at?)))
            .collect();
        matches.untie(&matches.named_by_reused_ids(charges, serial_ids, &beginnings));
        Ok(())
    }

    /// Notes on each charge the rows that store one of its ids, and replaces linked codes and references by our own ids.
    ///
    /// A code or reference that names no row, or several, is removed. Returns the rows that the links of each charge name.
    pub async fn read_owners_of_charges(
        &self,
        charges: &mut [ObservedCharge],
        links: &ChargeFieldLinks,
    ) -> Result<Vec<LinkedRowIds>, StoreError> {
        let mut named = Vec::with_capacity(charges.len());
        for batch in charges.chunks_mut(MAX_CHARGES_PER_QUERY) {
            let mut rows = self.attribute_batch(batch, links).await?;
            self.try_further_links(batch, &mut rows, links).await?;
            named.extend(rows);
        }
        Ok(named)
    }

    /// Reads the further links of the charges whose links have named no row, because their fields hold other text.
    async fn try_further_links(
        &self,
        charges: &mut [ObservedCharge],
        named: &mut [LinkedRowIds],
        links: &ChargeFieldLinks,
    ) -> Result<(), StoreError> {
        let mut unnamed: Vec<_> = charges.iter_mut().zip(named).collect();
        unnamed.retain(|(charge, rows)| {
            let is_named = rows.order.is_some() || rows.payment.is_some() || rows.is_ambiguous;
            !is_named
                && charge.details.stored_by.is_empty()
                && !charge.details.further_ids.is_empty()
        });
        if unnamed.is_empty() {
            return Ok(());
        }
        let without_links = unnamed.iter().map(|(charge, _)| ObservedCharge {
            order: None,
            reference: None,
            ..ObservedCharge::clone(charge)
        });
        let mut bare: Vec<_> = without_links.collect();
        let found = self.attribute_batch(&mut bare, links).await?;
        for ((charge, rows), (bare, found)) in unnamed.into_iter().zip(bare.into_iter().zip(found))
        {
            if found.order.is_some() {
                (*charge, *rows) = (bare, found);
            }
        }
        Ok(())
    }

    async fn attribute_batch(
        &self,
        charges: &mut [ObservedCharge],
        links: &ChargeFieldLinks,
    ) -> Result<Vec<LinkedRowIds>, StoreError> {
        let by_reference = links.has_link_for_column(ChargeLinkColumn::Reference);
        let by_code = links.has_link_for_column(ChargeLinkColumn::OrderCode);
        let asked = charges
            .iter()
            .enumerate()
            .map(|(n, charge)| ChargeOwnerQuery::new(n, charge, links));
        let given = [
            SqlParameter::json(&asked.collect::<Vec<_>>()),
            SqlParameter::int(MAX_ROWS_PER_CHARGE_MATCH_QUERY),
        ];
        let (rows, _) = self
            .run_interactive_query::<RowMatchingCharge>(NamedQuery::Owners, &given)
            .await?;
        if rows.len() >= MAX_ROWS_PER_CHARGE_MATCH_QUERY {
            return Err(StoreError::CannotAnswer {
                why: format!(
                    "more than {MAX_ROWS_PER_CHARGE_MATCH_QUERY} rows in your database match these charges, which is \
                 too many to compare"
                ),
            });
        }
        let mut by_charge = rows.chunk_by(|one, next| one.nth == next.nth).peekable();
        let mut named = Vec::with_capacity(charges.len());
        for (n, charge) in charges.iter_mut().enumerate() {
            let own = by_charge.next_if(|rows| rows.first().is_some_and(|row| row.nth == n));
            let own = own.unwrap_or_default();
            let stored = own.iter().filter(|row| row.how == "stored");
            charge.details.stored_by = stored
                .filter_map(|row| {
                    Some(RowStoringChargeId {
                        payment: row.payment.clone()?,
                        order: row.order.clone(),
                    })
                })
                .collect();
            let closest = closest_rows(own);
            let mut payment = unique_row_matching_charge(own, "payment");
            let mut order =
                unique_row_matching_charge(own, "order").and_then(|row| row.order.clone());
            if charge.needs_further_link() {
                // No calibration has tried such a link, so it does not make the charge a payment's own.
                order = only_named_order(own);
                charge.order.clone_from(&order);
                payment = None;
            }
            // A stand-in has our own ids already.
            let was_sent = !charge.provider_ref.is_stand_in();
            if by_reference && was_sent {
                charge.reference = payment.and_then(|row| row.payment.clone());
            }
            if by_code && was_sent {
                charge.order.clone_from(&order);
            }
            named.push(LinkedRowIds {
                tenants: closest
                    .iter()
                    .filter_map(|row| row.tenant.clone())
                    .collect(),
                is_ambiguous: closest
                    .iter()
                    .any(|row| row.is_rival_of(closest.first().copied())),
                payment: payment.and_then(|row| row.payment.clone()),
                order: order.or_else(|| payment?.order.clone()),
            });
        }
        Ok(named)
    }
}

/// Returns the rows that a charge's most specific ids lead to: those that store it, else the payments that it names,
/// narrowed by the order that it names, else those orders.
fn closest_rows(rows: &[RowMatchingCharge]) -> Vec<&RowMatchingCharge> {
    let [stored, payments, orders] = ["stored", "payment", "order"]
        .map(|how| rows.iter().filter(|row| row.how == how).collect::<Vec<_>>());
    let mut of_named_order = payments.clone();
    of_named_order.retain(|payment| orders.iter().any(|order| order.order == payment.order));
    [stored, of_named_order, payments, orders]
        .into_iter()
        .find(|rows| !rows.is_empty())
        .unwrap_or_default()
}

/// Returns the database row that matched a charge in the way that `how` names, if there is exactly one such row.
fn unique_row_matching_charge<'r>(
    rows: &'r [RowMatchingCharge],
    how: &str,
) -> Option<&'r RowMatchingCharge> {
    let mut rows = rows.iter().filter(|row| row.how == how);
    rows.next().filter(|_| rows.next().is_none())
}

/// Returns the order that a charge's ids lead to, unless they lead to several.
fn only_named_order(rows: &[RowMatchingCharge]) -> Option<OrderId> {
    let mut named = rows.iter().filter(|row| row.how != "stored");
    let first = named.next()?;
    let is_agreed = named.all(|row| row.order == first.order && row.tenant == first.tenant);
    if is_agreed { first.order.clone() } else { None }
}
