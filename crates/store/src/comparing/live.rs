//! The database's side of live reconciliation: the rows to compare, and acknowledgements.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::SecondsFormat;
use payments::record::StoredPurchases;
use serde::Serialize;

use crate::lock_ignoring_poison;
use crate::options::ConnectionTarget;
use crate::postgres::PgStore;
use crate::rows;
use crate::rows::{Field, ResultRowReader};
use crate::sql::reading::SqlParameter;
use mapping::named_query::NamedQuery;
use mapping::{Mapping, Relation};
use monitor::store_error::StoreError;
use payments::evidence::ObservedCharge;
use payments::finding::FindingAcknowledgementKey;
use payments::ids::{OrderId, PaymentId, ProviderName, ProviderRef};
use payments::query::TimeWindow;
use payments::terms::PaymentsAllowedPerOrder;
use payments::time::{Instant, Seconds};
use reconcile::{
    BookedRefund, BookedRefundSelection, ChargeTie, DatabaseRowMatches,
    HarmlessOpenPaymentCriteria, OrderWithoutPayment, PaidRowChecksum, PaymentMethodGroup,
    PaymentRow, PaymentRowSelection,
};

/// The maximum number of payment rows that one statement of live reconciliation reads. If there are more, nothing is
/// concluded from the statement's result.
const MAX_RECONCILIATION_ROWS: usize = 20_000;

/// A row of the query `get_paid_checksums`. The first period has the number 1.
struct PeriodChecksum {
    nth: usize,
    count: u64,
    sum: i64,
}

rows! { PeriodChecksum { nth, count, sum } }

/// The ids of one charge, in the JSON form that the query `get_booked` takes as input to find the matching payment
/// rows.
#[derive(Serialize)]
struct ChargeIdsForRowMatching<'c> {
    n: usize,
    refs: Vec<&'c ProviderRef>,
    payment: Option<&'c PaymentId>,
    order: Option<&'c OrderId>,
    currency: &'c str,
    at: Option<Instant>,
}

/// The one row of the query `get_booked`.
#[derive(Default)]
struct Booked {
    ties: Vec<ChargeTie>,
    purchases: StoredPurchases,
    orders: BTreeMap<usize, OrderWithoutPayment>,
}

impl Field for PaymentMethodGroup {
    fn field(reader: &ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
        // The column is NULL where the group has no such payment.
        let open_days = match reader.get::<Option<serde_json::Value>>("open_days")? {
            Some(_) => reader.read_json_column("open_days")?,
            None => BTreeMap::new(),
        };
        Ok(Self {
            method: reader.get("method")?,
            account: reader.get("account")?,
            is_recent: reader.get("is_recent")?,
            oldest_unfinished: reader.get("oldest_unfinished")?,
            newest: reader.get("newest")?,
            oldest_paid: reader.get("oldest_paid")?,
            open_days,
        })
    }
}

impl Field for Booked {
    fn field(reader: &ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
        let orders = match reader.get_if_present::<serde_json::Value>("named_orders")? {
            Some(_) => reader.read_json_column("named_orders")?,
            None => BTreeMap::new(),
        };
        Ok(Self {
            orders,
            ties: reader.read_json_column("ties")?,
            purchases: reader.read_json_column("purchases")?,
        })
    }
}

impl PgStore {
    /// Returns a text that identifies this database and its table mapping. The stored progress of live
    /// reconciliation is valid only for the same text.
    pub fn database_and_mapping_identity(&self) -> String {
        let mapping = Mapping::fingerprint_text(self.options.mapping.as_deref());
        format!("{} {mapping}", self.database_address())
    }

    /// Returns the servers and the name of the database, without a user.
    pub fn database_address(&self) -> String {
        match &self.options.server {
            ConnectionTarget::Address(address) => address.servers_and_database_label(),
            ConnectionTarget::Options(options) => format!(
                "{}:{}/{}",
                options.get_host(),
                options.get_port(),
                options.get_database().unwrap_or_default()
            ),
        }
    }

    /// Returns the payment rows that match the ids on the given charges, and the database's current time.
    pub async fn match_charges_to_rows(
        &self,
        charges: &[ObservedCharge],
    ) -> Result<(DatabaseRowMatches, Instant), StoreError> {
        let wanted = charges
            .iter()
            .enumerate()
            .map(|(n, charge)| ChargeIdsForRowMatching {
                n,
                refs: charge
                    .aliases
                    .iter()
                    .chain([&charge.provider_ref])
                    .collect(),
                payment: charge.reference.as_ref(),
                order: charge.order.as_ref(),
                currency: &charge.money.currency,
                at: charge.made_at(),
            });
        let wanted: Vec<ChargeIdsForRowMatching<'_>> = wanted.collect();
        let given = [SqlParameter::json(&wanted)];
        let (mut answer, at) = self
            .run_interactive_query::<Booked>(NamedQuery::Booked, &given)
            .await?;
        let Booked {
            ties,
            mut purchases,
            orders,
        } = answer.pop().unwrap_or_default();
        self.add_own_decisions(&mut purchases, orders.values().map(|order| &order.id));
        let order_paid = self.get_or_inspect_database().await?.profile.order_paid;
        let paid_once = order_paid == PaymentsAllowedPerOrder::Once;
        let matches = DatabaseRowMatches {
            orders,
            ..DatabaseRowMatches::new(&ties, purchases, paid_once)
        };
        Ok((matches, at))
    }

    /// Returns the newest paid payments in a time window, up to `most` rows.
    pub async fn newest_paid_payments(
        &self,
        window: TimeWindow,
        most: usize,
    ) -> Result<Vec<PaymentRow>, StoreError> {
        let given = [
            SqlParameter::At(window.from),
            SqlParameter::At(window.to),
            SqlParameter::int(most),
        ];
        Ok(self
            .run_interactive_query(NamedQuery::PaidRows, &given)
            .await?
            .0)
    }

    /// Returns all paid payments in a time window.
    pub async fn paid_payments_in_window(
        &self,
        window: TimeWindow,
    ) -> Result<Vec<PaymentRow>, StoreError> {
        let rows = self
            .newest_paid_payments(window, MAX_RECONCILIATION_ROWS)
            .await?;
        ensure_below_row_limit(rows, "have the same creation time")
    }

    /// Returns the newest unfinished payments that store a provider's id.
    pub async fn open_payments_with_provider_id(
        &self,
        since: Instant,
    ) -> Result<Vec<PaymentRow>, StoreError> {
        let given = [
            SqlParameter::At(since),
            SqlParameter::Int(self.options.page),
        ];
        Ok(self
            .run_interactive_query(NamedQuery::OpenRows, &given)
            .await?
            .0)
    }

    /// Returns the checksum of the paid payments in each of these periods, which are in order and do not overlap.
    pub async fn paid_row_checksums(
        &self,
        periods: &[TimeWindow],
    ) -> Result<Vec<PaidRowChecksum>, StoreError> {
        self.checksums_within(self.options.read_within, periods)
            .await
    }

    /// Counts the paid payments in each of these periods, which are in order and do not overlap. They may cover hours of a busy
    /// shop, so the long timeout applies.
    pub async fn count_paid_payments(
        &self,
        periods: &[TimeWindow],
    ) -> Result<Vec<u64>, StoreError> {
        let checksums = self
            .checksums_within(self.options.audit_within, periods)
            .await?;
        Ok(checksums.iter().map(|period| period.count).collect())
    }

    async fn checksums_within(
        &self,
        time: Duration,
        periods: &[TimeWindow],
    ) -> Result<Vec<PaidRowChecksum>, StoreError> {
        let (Some(first), Some(last)) = (periods.first(), periods.last()) else {
            return Ok(Vec::new());
        };
        // Each period is followed by the gap up to the next one, which is usually empty.
        let edges = periods.iter().flat_map(|one| [one.from, one.to]);
        let given = [
            SqlParameter::At(first.from),
            SqlParameter::At(last.to),
            SqlParameter::Texts(
                edges
                    .map(|at| at.to_rfc3339_opts(SecondsFormat::Micros, true))
                    .collect(),
            ),
        ];
        let (rows, _) = self
            .run_query_within::<PeriodChecksum>(time, NamedQuery::PaidChecksums, &given)
            .await?;
        let mut checksums = vec![PaidRowChecksum::default(); periods.len()];
        for PeriodChecksum { nth, count, sum } in rows {
            if let Some(checksum) = checksums.get_mut(nth / 2).filter(|_| nth % 2 == 1) {
                *checksum = PaidRowChecksum { count, sum };
            }
        }
        Ok(checksums)
    }

    /// Returns the next payments whose refund was booked. There are none if the mapping cannot show a refund.
    pub async fn booked_refunds(
        &self,
        selection: &BookedRefundSelection,
    ) -> Result<Vec<BookedRefund>, StoreError> {
        if !self.maps_refunds() {
            return Ok(Vec::new());
        }
        let TimeWindow { from, to } = selection.window;
        let given = [
            SqlParameter::At(Seconds(1).before(from)),
            SqlParameter::At(to),
            SqlParameter::int(selection.most),
            SqlParameter::At(from),
            SqlParameter::Text(selection.after.as_ref().map_or_default(ToString::to_string)),
        ];
        match self
            .run_interactive_query(NamedQuery::BookedRefunds, &given)
            .await
        {
            Ok((refunds, _)) => Ok(refunds),
            Err(StoreError::CannotAnswer { .. }) => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    fn maps_refunds(&self) -> bool {
        self.options.mapping.as_ref().is_none_or(|mapping| {
            let payments = mapping.tables.get(&Relation::Payments);
            mapping.tables.contains_key(&Relation::Refunds)
                || payments.is_some_and(|table| table.has_column_role("refunded"))
        })
    }

    pub async fn payments_to_look_up(
        &self,
        selection: &PaymentRowSelection,
    ) -> Result<Vec<PaymentRow>, StoreError> {
        let given = [
            SqlParameter::Text(selection.state.to_string()),
            SqlParameter::At(selection.window.from),
            SqlParameter::At(selection.window.to),
            SqlParameter::Text(selection.after.as_ref().map_or_default(ToString::to_string)),
            SqlParameter::int(selection.most.unwrap_or(MAX_RECONCILIATION_ROWS)),
        ];
        let (rows, _) = self
            .run_interactive_query(NamedQuery::RowsToAsk, &given)
            .await?;
        ensure_below_row_limit(
            rows,
            "of the window are not paid. Shorten `compare_back` in [policy]",
        )
    }

    /// Whether the table mapping says which payments are paid. Reconciliation is impossible without that.
    pub fn has_paid_status_mapping(&self) -> bool {
        self.options.mapping.as_ref().is_none_or(|mapping| {
            let payments = mapping.tables.get(&Relation::Payments);
            payments.is_some_and(|table| table.has_column_role("succeeded"))
        })
    }

    pub async fn payment_methods_and_accounts(
        &self,
        since: Instant,
    ) -> Result<Vec<PaymentMethodGroup>, StoreError> {
        let given = [
            SqlParameter::At(since),
            SqlParameter::int(MAX_RECONCILIATION_ROWS),
        ];
        let (groups, _) = self
            .run_interactive_query(NamedQuery::RowGroups, &given)
            .await?;
        ensure_below_row_limit(groups, "differ in method and account")
    }

    /// Sets the criteria by which database polls recognise a provider's open payments that put no money at risk. With
    /// `None`, when there is no reconciliation result, all of them count as at risk.
    pub fn set_criteria_for_payments_not_at_risk(
        &self,
        provider: &ProviderName,
        open: Option<HarmlessOpenPaymentCriteria>,
    ) {
        let compared = &mut lock_ignoring_poison(&self.shared_state).compared;
        match open {
            Some(open) => compared.insert(provider.clone(), open),
            None => compared.remove(provider),
        };
    }

    /// Returns those of these reconciliation findings that the audit log records as acknowledged. Without schema
    /// `unstuck` there are none.
    pub async fn acknowledged_findings(
        &self,
        keys: &[FindingAcknowledgementKey],
    ) -> Result<BTreeSet<FindingAcknowledgementKey>, StoreError> {
        let given = [SqlParameter::Texts(
            keys.iter().map(ToString::to_string).collect(),
        )];
        match self
            .run_interactive_query::<String>(NamedQuery::Acknowledged, &given)
            .await
        {
            Ok((found, _)) => Ok(found
                .into_iter()
                .map(FindingAcknowledgementKey::new)
                .collect()),
            Err(StoreError::CannotAnswer { .. }) => Ok(BTreeSet::new()),
            Err(error) => Err(error),
        }
    }
}

fn ensure_below_row_limit<T>(rows: Vec<T>, what: &str) -> Result<Vec<T>, StoreError> {
    if rows.len() < MAX_RECONCILIATION_ROWS {
        return Ok(rows);
    }
    Err(StoreError::CannotAnswer {
        why: format!("more than {MAX_RECONCILIATION_ROWS} payments {what}"),
    })
}
