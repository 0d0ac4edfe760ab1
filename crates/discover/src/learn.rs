//! Compares recent paid rows with their charges, and learns the links, the mode and the unit of amounts.

use std::collections::BTreeSet;

use payments::calibration::find_charge_field_matching_column;
use payments::evidence::{ChargeStatusClass, LiveOrTestMode, ObservedCharge};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::links::{ChargeFieldLinks, ChargeLinkColumn, ChargeMetadataFields, LinkedIdKind};
use payments::money::Money;

use super::DatabaseInspector;
use super::basis::Basis::{Guess, Proven};
use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use super::field::{self, OwnOrParentTableColumn};
use super::lexicon::WordMeaning as S;
use super::names::name_meanings;
use super::order::PaymentJoinPolicy;
use super::provider_ids::is_provider_id;
use super::row::{self, Row};
use super::values::SampledRowValues;
use super::{DiscoveredDatabase, identity};
use mapping::ColumnRoleSource;

/// The number of paid rows that are read. The provider is asked about only a few of them.
const PAID_PAYMENT_SAMPLE_SIZE: usize = 200;
const MAX_PROVIDER_LOOKUPS: usize = 5;

/// The position of the provider's charge id in a sampled row. The amount, the order id and the link candidates follow
/// it.
const CHARGE_ID_COLUMN_INDEX: usize = 0;
const AMOUNT_INDEX_IN_SAMPLED_ROW: usize = 1;
const ORDER_ID_COLUMN_INDEX: usize = 2;
const FIRST_LINK_CANDIDATE_COLUMN_INDEX: usize = 3;

/// A value of a payment or its order that the provider may know.
enum ChargeLinkCandidate {
    /// A column that is already in the table mapping.
    Mapped(ChargeLinkColumn),
    /// A column of the payments table that would be mapped as `reference`, the value by which the application names the
    /// payment to the provider.
    PaymentToken(CatalogueColumn),
    /// The candidate is a column of the order's row, which would be mapped as the order's code or id.
    OrderToken(CatalogueColumn),
    /// The value may name the account at the provider, and would then be mapped as `provider_account`.
    Account(ColumnRoleSource),
}

impl ChargeLinkCandidate {
    fn kind_of_linked_id(&self) -> Option<LinkedIdKind> {
        match self {
            Self::Mapped(column) => Some(column.linked_id_kind()),
            Self::PaymentToken(_) => Some(LinkedIdKind::Payment),
            Self::OrderToken(_) => Some(LinkedIdKind::Order),
            Self::Account(_) => None,
        }
    }
}

/// A sample of recent paid payments, each from a different order. Except for the provider's own ids, the sampled values
/// never leave the `discover` crate.
#[derive(Default)]
pub struct PaidPaymentSample {
    candidates: Vec<ChargeLinkCandidate>,
    rows: Vec<SampledRowValues>,
}

/// A sampled paid payment, with the ids that are needed to look its charge up at the provider.
pub struct SampledPaidPayment {
    pub provider_ref: ProviderRef,
    /// The connected accounts at the provider whose ids appear in the payment row or its parent rows.
    pub accounts: Vec<ProviderAccount>,
}

/// The provider's charge for a sampled payment.
pub struct FoundCharge {
    pub charge: ObservedCharge,
    pub fields: ChargeMetadataFields,
    /// The connected account on which the charge was found.
    pub account: Option<ProviderAccount>,
}

/// What comparing paid payment rows with the provider's charges showed. Column mappings that follow from it are set in
/// the proposal.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SettingsInferredFromCharges {
    pub links: ChargeFieldLinks,
    pub mode: Option<LiveOrTestMode>,
    /// The unit, minor or major, in which the stored amounts equal those of the provider's charges.
    pub amount_unit: Option<&'static str>,
}

impl PaidPaymentSample {
    pub fn payments_to_look_up(&self) -> Vec<SampledPaidPayment> {
        let payment = |row: &SampledRowValues| {
            let accounts = self
                .indexed_link_candidates()
                .filter(|(_, candidate)| candidate.kind_of_linked_id().is_none())
                .filter_map(|(position, _)| row.get(position))
                .filter(|value| value.starts_with("acct_"));
            SampledPaidPayment {
                provider_ref: ProviderRef::new(row.get(CHARGE_ID_COLUMN_INDEX).unwrap_or_default()),
                accounts: accounts
                    .collect::<BTreeSet<_>>()
                    .into_iter()
                    .map(ProviderAccount::new)
                    .collect(),
            }
        };
        self.rows.iter().map(payment).collect()
    }

    /// Returns each value that may link a payment to its charge, with its position in a sampled row.
    fn indexed_link_candidates(&self) -> impl Iterator<Item = (usize, &ChargeLinkCandidate)> {
        (FIRST_LINK_CANDIDATE_COLUMN_INDEX..).zip(&self.candidates)
    }
}

impl DatabaseInspector<'_> {
    pub(crate) async fn sample_paid_payments(
        &self,
        found: &DiscoveredDatabase,
    ) -> PaidPaymentSample {
        let Some((table, payments)) = found.mapped_payments_table() else {
            return PaidPaymentSample::default();
        };
        let (Some(provider_ref), Some(is_paid)) = (
            payments.mapped_field_sql(table, "provider_ref"),
            payments.sql_condition_for_states(table, &["succeeded"]),
        ) else {
            return PaidPaymentSample::default();
        };
        let mut expressions: Vec<String> = ["provider_ref", "amount", "order_id"]
            .map(|role| {
                payments
                    .mapped_field_sql(table, role)
                    .unwrap_or_else(|| "NULL".to_owned())
            })
            .into();
        let mut candidates = found.charge_link_candidates();
        let accounts = accounts_in_documents(table, &self.recent_rows(table).await);
        candidates.extend(accounts.into_iter().map(|sql| {
            (
                ChargeLinkCandidate::Account(ColumnRoleSource::Sql(sql.clone())),
                sql,
            )
        }));
        let (candidates, their_sql): (Vec<_>, Vec<_>) = candidates.into_iter().unzip();
        expressions.extend(their_sql);
        let condition = format!("({is_paid}) AND ({provider_ref})::text <> ''");
        let mut rows = self
            .evaluate_sql_on_newest_rows(table, &expressions, &condition, PAID_PAYMENT_SAMPLE_SIZE)
            .await;
        let mut orders = BTreeSet::new();
        rows.retain(|row| {
            let is_providers = !found.related.has_stripe_ids
                || row.get(CHARGE_ID_COLUMN_INDEX).is_some_and(is_provider_id);
            is_providers
                && row
                    .get(ORDER_ID_COLUMN_INDEX)
                    .is_none_or(|order| orders.insert(order.to_owned()))
        });
        // A column without a role is a token only if no two of the recent orders share a value.
        let is_token = |position: usize| {
            let values: Vec<&str> = rows.iter().filter_map(|row| row.get(position)).collect();
            values.iter().collect::<BTreeSet<_>>().len() == values.len()
        };
        let repeated: Vec<usize> = (FIRST_LINK_CANDIDATE_COLUMN_INDEX..)
            .zip(&candidates)
            .filter(|(_, candidate)| {
                matches!(
                    candidate,
                    ChargeLinkCandidate::PaymentToken(_) | ChargeLinkCandidate::OrderToken(_)
                )
            })
            .map(|(position, _)| position)
            .filter(|position| !is_token(*position))
            .collect();
        rows.truncate(MAX_PROVIDER_LOOKUPS);
        for row in &mut rows {
            for position in &repeated {
                row.clear_value(*position);
            }
        }
        PaidPaymentSample { candidates, rows }
    }
}

/// Returns the SQL of each JSON field that holds the id of a connected account.
fn accounts_in_documents(table: &Table, rows: &[Row]) -> BTreeSet<String> {
    let mut fields = BTreeSet::new();
    for column in table
        .columns
        .iter()
        .filter(|column| column.kind() == ColumnTypeKind::Json)
    {
        let documents = rows
            .iter()
            .filter_map(|values| values.get(&column.name)?.as_object());
        for (key, value) in documents.flatten() {
            if row::is_field_name(key)
                && value.as_str().is_some_and(|text| text.starts_with("acct_"))
            {
                fields.insert(format!("{} ->> '{key}'", column.written));
            }
        }
    }
    fields
}

type RowWithCharge<'a> = (&'a SampledRowValues, &'a FoundCharge);

impl DiscoveredDatabase {
    /// Returns the payment's fields that may identify its charge at the provider, each with its SQL expression. Fields
    /// that are already mapped come first.
    fn charge_link_candidates(&self) -> Vec<(ChargeLinkCandidate, String)> {
        let Some((table, payments)) = self.mapped_payments_table() else {
            return Vec::new();
        };
        let mapped = |column, role| {
            Some((
                ChargeLinkCandidate::Mapped(column),
                payments.mapped_field_sql(table, role)?,
            ))
        };
        let mut candidates = Vec::new();
        if let Some(order) = &self.related.order {
            let sql = |column| {
                order.order_field_sql_for_payment(
                    &OwnOrParentTableColumn::from_column_without_join(column),
                )
            };
            // A code is rarely equal by chance, while a row number may also be that of another shop on the account.
            let code = order.code.iter().filter(|code| **code != order.key);
            candidates.extend(code.map(|code| {
                (
                    ChargeLinkCandidate::Mapped(ChargeLinkColumn::OrderCode),
                    sql(code),
                )
            }));
            // A number that several tenants use would tie a charge to another tenant's order.
            let scoped = order
                .derived_ids()
                .filter(|_| order.is_numbered_per_scope());
            candidates.push((
                ChargeLinkCandidate::Mapped(ChargeLinkColumn::Order),
                scoped.map_or_else(|| sql(&order.key), |(own, _)| own),
            ));
            let tokens = order.table.columns.iter().filter(|column| {
                order.hop.is_some()
                    && **column != order.key
                    && identity::may_be_row_identifier(&order.table, column)
            });
            candidates.extend(
                tokens.map(|column| (ChargeLinkCandidate::OrderToken(column.clone()), sql(column))),
            );
            let accounts =
                field::connected_account_candidates(&order.table, &self.tables).into_iter();
            candidates.extend(accounts.filter(|_| order.hop.is_some()).map(|account| {
                let sql = order.order_field_sql_for_payment(&account);
                (
                    ChargeLinkCandidate::Account(ColumnRoleSource::Sql(sql.clone())),
                    sql,
                )
            }));
        } else {
            candidates.extend(mapped(ChargeLinkColumn::Order, "order_id"));
        }
        // A row that is written after the charge cannot have been named in it.
        if self.related.unpaid_orders.is_none() {
            candidates.extend(mapped(ChargeLinkColumn::Payment, "id"));
            candidates.extend(mapped(ChargeLinkColumn::Key, "provider_key"));
            // Some providers find a charge by our reference, which is then stored as their id too.
            let tokens = table.columns.iter().filter(|column| {
                let role = payments.field_mapped_to_column(&column.name);
                role.is_none_or(|role| role == "provider_ref")
                    && identity::may_be_row_identifier(table, column)
            });
            candidates.extend(tokens.map(|column| {
                (
                    ChargeLinkCandidate::PaymentToken(column.clone()),
                    column.written.clone(),
                )
            }));
        }
        let accounts = field::connected_account_candidates(table, &self.tables).into_iter();
        candidates.extend(accounts.map(|account| {
            (
                ChargeLinkCandidate::Account(account.to_mapped_source()),
                account.value_sql_for_alias("t"),
            )
        }));
        candidates
    }

    /// Compares sampled payments with their charges to infer which charge fields hold our ids, the test or live mode,
    /// and the unit of amounts. `charges` must be in the same order as the sample's rows.
    pub(crate) fn compare_payments_with_charges(
        &mut self,
        sample: &PaidPaymentSample,
        charges: &[Option<FoundCharge>],
    ) -> SettingsInferredFromCharges {
        let pairs: Vec<RowWithCharge<'_>> = sample
            .rows
            .iter()
            .zip(charges)
            .filter_map(|(row, charge)| Some((row, charge.as_ref()?)))
            .collect();
        if pairs.is_empty() {
            return SettingsInferredFromCharges::default();
        }
        let learned = SettingsInferredFromCharges {
            links: self.infer_charge_links(sample, &pairs),
            mode: common_value_if_all_equal(
                pairs.iter().filter_map(|(_, found)| found.charge.mode),
            ),
            amount_unit: common_value_if_all_equal(
                pairs.iter().filter_map(|pair| infer_amount_unit(pair)),
            ),
        };
        let currency = common_value_if_all_equal(
            pairs
                .iter()
                .map(|(_, found)| found.charge.money.currency.to_uppercase()),
        );
        let currency = currency.filter(|_| self.currency_column_or_expression().is_none());
        if let Some(payments) = &mut self.proposal.payments {
            self.is_checked_with_provider = true;
            payments.basis = payments.basis.max(Proven);
            payments.prove("provider_ref");
            // A flag such as `success` is confirmed by the charges of the rows that have it.
            let has_flag = payments.column("status").is_none() && self.paid_marks.marks.is_empty();
            if has_flag
                && pairs.iter().all(|(_, found)| {
                    matches!(
                        found.charge.class,
                        ChargeStatusClass::Succeeded | ChargeStatusClass::Settled
                    )
                })
            {
                payments.prove("succeeded");
                payments.prove("open");
            }
            if let Some(unit) = learned.amount_unit {
                payments.prove("amount");
                payments.set_field_mapping(
                    "amount_unit",
                    ColumnRoleSource::One(unit.to_owned()),
                    Proven,
                );
            }
            if let Some(currency) = currency {
                payments.set_field_mapping("currency", ColumnRoleSource::Value(currency), Guess);
            }
            if let Some(account) = find_connected_account_column(sample, &pairs) {
                payments.set_field_mapping("provider_account", account, Proven);
            }
        }
        learned
    }

    fn infer_charge_links(
        &mut self,
        sample: &PaidPaymentSample,
        pairs: &[RowWithCharge<'_>],
    ) -> ChargeFieldLinks {
        let mut links = ChargeFieldLinks::default();
        for target in [
            LinkedIdKind::Order,
            LinkedIdKind::Payment,
            LinkedIdKind::Key,
        ] {
            let fields: Vec<ChargeMetadataFields> = pairs
                .iter()
                .map(|pair| charge_fields_that_may_hold_id(target, sample, pair))
                .collect();
            let candidates = sample
                .indexed_link_candidates()
                .filter(|(_, candidate)| candidate.kind_of_linked_id() == Some(target));
            for (position, candidate) in candidates {
                let values = pairs
                    .iter()
                    .map(|(row, _)| row.get(position).unwrap_or_default());
                let samples: Vec<(&ChargeMetadataFields, &str)> =
                    fields.iter().zip(values).collect();
                if let Some(field) = find_charge_field_matching_column(&samples)
                    && let Some(column) = self.map_charge_link_column(candidate)
                {
                    links.set(column, field);
                    break;
                }
            }
        }
        if let (Some(_), Some(payments)) = (
            links.link_for_id_kind(LinkedIdKind::Order),
            &mut self.proposal.payments,
        ) {
            payments.prove("order_id");
        }
        links
    }

    /// Adds a column whose values match a field of the provider's charges to the table mapping.
    fn map_charge_link_column(
        &mut self,
        candidate: &ChargeLinkCandidate,
    ) -> Option<ChargeLinkColumn> {
        let may_join = self.payment_join_policy() == PaymentJoinPolicy::Allowed;
        match candidate {
            ChargeLinkCandidate::Mapped(column) => Some(*column),
            ChargeLinkCandidate::PaymentToken(column) => {
                let payments = self.proposal.payments.as_mut()?;
                payments.set_field_mapping(
                    "reference",
                    ColumnRoleSource::One(column.name.clone()),
                    Proven,
                );
                Some(ChargeLinkColumn::Reference)
            }
            ChargeLinkCandidate::OrderToken(column) => {
                let order = self.related.order.as_mut()?;
                if order.code.is_none() {
                    order.code = Some(column.clone());
                    return Some(ChargeLinkColumn::OrderCode);
                }
                may_join.then(|| {
                    order.key = column.clone();
                    ChargeLinkColumn::Order
                })
            }
            ChargeLinkCandidate::Account(_) => None,
        }
    }
}

/// The charge's fields that may be a link to `target`.
///
/// Where each order has one payment, their row numbers are often equal, and only the field's name tells which is meant.
fn charge_fields_that_may_hold_id(
    target: LinkedIdKind,
    sample: &PaidPaymentSample,
    (row, found): &RowWithCharge<'_>,
) -> ChargeMetadataFields {
    let is_value_of = |owner: LinkedIdKind, value: &str| {
        sample
            .indexed_link_candidates()
            .any(|(position, candidate)| {
                candidate.kind_of_linked_id() == Some(owner) && row.get(position) == Some(value)
            })
    };
    let mut fields = found.fields.clone();
    fields.retain(|name, value| {
        let name = name_meanings(name);
        let has = |any: &[S]| name.iter().flatten().any(|sense| any.contains(sense));
        let names_payment = has(&[S::Payment, S::Movement, S::Attempt]) && !has(&[S::Order]);
        // `client_reference_id` is a field of its own, but `user_id` may equal a row number in a young shop.
        let names_customer = has(&[S::Customer, S::Account, S::Tenant])
            && !has(&[S::Reference, S::Order, S::Payment]);
        !names_customer
            && match target {
                LinkedIdKind::Order => {
                    !(names_payment && is_value_of(LinkedIdKind::Payment, value))
                }
                LinkedIdKind::Payment => names_payment || !is_value_of(LinkedIdKind::Order, value),
                LinkedIdKind::Key => true,
            }
    });
    fields
}

/// Returns the unit, minor or major, in which a row's amount equals its charge's. A currency without decimals fits both
/// and gives `None`.
fn infer_amount_unit((row, found): &RowWithCharge<'_>) -> Option<&'static str> {
    let amount = row.get(AMOUNT_INDEX_IN_SAMPLED_ROW)?;
    let charged = found.charge.money();
    let whole = amount
        .split_once('.')
        .map_or(Some(amount), |(whole, fraction)| {
            fraction.bytes().all(|digit| digit == b'0').then_some(whole)
        });
    let is_minor = whole.and_then(|whole| whole.parse().ok()) == Some(found.charge.money.amount);
    let is_major = Money::parse_major_units(amount, &found.charge.money.currency) == Some(charged);
    match (is_minor, is_major) {
        (true, false) => Some("minor"),
        (false, true) => Some("major"),
        (true, true) | (false, false) => None,
    }
}

/// Finds the column that holds the provider account of every sampled charge. Returns `None` unless at least one charge
/// was found on a connected account.
fn find_connected_account_column(
    sample: &PaidPaymentSample,
    pairs: &[RowWithCharge<'_>],
) -> Option<ColumnRoleSource> {
    pairs.iter().find(|(_, found)| found.account.is_some())?;
    sample
        .indexed_link_candidates()
        .find_map(|(position, candidate)| {
            let ChargeLinkCandidate::Account(source) = candidate else {
                return None;
            };
            let fits = |(row, found): &RowWithCharge<'_>| {
                row.get(position) == found.account.as_ref().map(ProviderAccount::as_str)
            };
            pairs.iter().all(fits).then(|| source.clone())
        })
}

/// Returns the value that all items share, or `None` if they differ or there are no items.
fn common_value_if_all_equal<T: PartialEq>(mut items: impl Iterator<Item = T>) -> Option<T> {
    let first = items.next()?;
    items.all(|item| item == first).then_some(first)
}
