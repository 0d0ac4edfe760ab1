//! Finds the column by which a payment names its order, by values before names: the order is the row that costs what
//! the payment paid, or that waits for a payment.

use super::basis::Basis::{self, Guess};
use super::catalogue::{CatalogueColumn, CatalogueForeignKey, ColumnTypeKind, Table};
use super::evidence::best_scoring_column;
use super::field::{self, ParentTable};
use super::identity::{self, is_same_word_or_plural};
use super::lexicon::WordMeaning as S;
use super::names::{name_meanings, split_name_into_words};
use super::order::is_unpaid_order_status;
use super::proposal::ProposedTableMapping;
use super::row::{self, Row};
use super::{DatabaseInspector, DiscoveredDatabase, roles};
use mapping::ColumnRoleSource;

/// The number of payments with which a reference is tested.
const COMPARED_PAYMENT_COUNT: usize = 50;

/// The maximum number of references that are tested.
pub(super) const MAX_CANDIDATES: usize = 24;

/// The characters that may stand between a kind and an id, as in `sale,28`.
const SEPARATORS: &str = ",:/-_#. ";

/// How well a reference fits the rows, from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// The rows exist, and the column is named after their table.
    Named,
    /// Some of the rows have a status such as `awaiting_payment`.
    AwaitsPayment,
    SameAmount,
}

impl DatabaseInspector<'_> {
    /// Maps `order_id`, and adds a reference that no constraint declares to the foreign keys of the payments' table.
    pub(super) async fn find_order_reference(&self, found: &mut DiscoveredDatabase) {
        let Some((table, payments)) = found.mapped_payments_table() else {
            return;
        };
        let guess = payments.field_mapping_for_role("order_id");
        let sure = guess.filter(|entry| entry.basis != Guess);
        let only = sure.map(|_| payments.column("order_id").unwrap_or_default());
        let is_declared = only.is_some_and(|column| {
            field::parent_table_of_column(table, column, &found.tables).is_some()
        });
        if is_declared || identity::is_order_table(table) {
            return;
        }
        let rows = self.recent_rows(table).await;
        let mut candidates = candidates(found, table, payments, &rows);
        candidates.retain(|(parent, _)| only.is_none_or(|column| parent.column.name == column));
        let mut best: Option<(Fit, ParentTable<'_>)> = None;
        for (parent, is_named) in candidates.into_iter().take(MAX_CANDIDATES) {
            let is_guess = payments.column("order_id") == Some(&parent.column.name);
            let fit = self
                .test_reference(table, payments, &parent, is_named && is_guess)
                .await;
            if let Some(fit) = fit.filter(|fit| best.as_ref().is_none_or(|(best, _)| fit > best)) {
                best = Some((fit, parent));
            }
            if fit == Some(Fit::SameAmount) {
                break;
            }
        }
        let Some((fit, parent)) = best else {
            return;
        };
        let basis = guess.map_or(Guess, |entry| entry.basis);
        let basis = if fit > Fit::Named {
            basis.max(Basis::Proven)
        } else {
            basis
        };
        found.map_order_reference(&parent.as_foreign_key(), basis);
    }

    async fn test_reference(
        &self,
        table: &Table,
        payments: &ProposedTableMapping,
        parent: &ParentTable<'_>,
        is_named: bool,
    ) -> Option<Fit> {
        let hop = parent.foreign_key_join();
        let count = |condition: &str| {
            format!(
                "SELECT count(*) FROM {} o WHERE {} AND ({condition})",
                hop.table,
                hop.condition_sql("o", "t")
            )
        };
        let amount = payments.quoted_column(table, "amount");
        let is_same_amount = amount.map_or_else(Vec::new, |amount| {
            let totals = amount_columns(parent.table).map(|total| {
                format!("o.{}::numeric IN (t.{amount}::numeric, t.{amount}::numeric * 100, t.{amount}::numeric / 100)", total.written)
            });
            totals.collect()
        });
        let is_same_amount = [is_same_amount, vec!["false".to_owned()]]
            .concat()
            .join(" OR ");
        let has_value = format!("{} IS NOT NULL", hop.value_sql("t"));
        let status = best_scoring_column(&roles::STATUS_COLUMN_RULES, parent.table, &[]);
        let status = status.map_or_else(
            || "NULL".to_owned(),
            |(column, _)| {
                let (from, is_its) = (&hop.table, hop.condition_sql("o", "t"));
                format!(
                    "SELECT min(o.{}::text) FROM {from} o WHERE {is_its}",
                    column.written
                )
            },
        );
        let expressions = [count("true"), count(&is_same_amount), status];
        let rows = self
            .evaluate_sql_on_newest_rows(table, &expressions, &has_value, COMPARED_PAYMENT_COUNT)
            .await;
        let with_one = |position| {
            rows.iter()
                .filter(|row| row.get(position) == Some("1"))
                .count()
        };
        // A subquery that returned two orders would fail the whole query.
        let is_unique = rows.iter().all(|row| matches!(row.get(0), Some("0" | "1")));
        if rows.is_empty() || !is_unique || with_one(0) * 10 < rows.len() * 9 {
            None
        } else if rows.len() >= 3 && with_one(1) * 5 >= rows.len() * 4 {
            Some(Fit::SameAmount)
        } else if rows
            .iter()
            .any(|row| row.get(2).is_some_and(is_unpaid_order_status))
        {
            Some(Fit::AwaitsPayment)
        } else {
            is_named.then_some(Fit::Named)
        }
    }
}

pub(super) fn amount_columns(table: &Table) -> impl Iterator<Item = &CatalogueColumn> {
    table.columns.iter().filter(|column| {
        matches!(
            column.kind(),
            ColumnTypeKind::Whole | ColumnTypeKind::Decimal
        ) && !table.is_foreign_key_column(column)
            && !name_meanings(&column.name).contains(&Some(S::Id))
    })
}

/// Returns the references that may lead to an order, each with whether a constraint or a name suggests it. Those come
/// first.
pub(super) fn candidates<'t>(
    found: &'t DiscoveredDatabase,
    table: &'t Table,
    payments: &ProposedTableMapping,
    rows: &[Row],
) -> Vec<(ParentTable<'t>, bool)> {
    let records = found.proposal.idempotency_table_if_separate();
    // A product or a plan costs the same too, and a ledger's or a refund's row follows the payment.
    let may_be_orders = |other: &Table| {
        let name = name_meanings(&other.name);
        let others = [
            S::Plan,
            S::Price,
            S::Customer,
            S::Tenant,
            S::Refund,
            S::Item,
            S::Log,
            S::Account,
        ];
        other.written != table.written
            && records.is_none_or(|records| records.from != other.written)
            && !name
                .last()
                .copied()
                .flatten()
                .is_some_and(|sense| others.contains(&sense))
    };
    let is_free = |column: &CatalogueColumn| {
        let role = payments.field_mapped_to_column(&column.name);
        !table.holds_provider_ids(column)
            && role.is_none_or(|role| ["order_id", "provider_ref"].contains(&role))
    };
    let declared = field::parent_tables(table, &found.tables).into_iter();
    let mut all: Vec<(ParentTable<'t>, bool)> = declared
        .filter(|parent| may_be_orders(parent.table) && is_free(parent.column))
        .map(|parent| (parent, true))
        .collect();
    for column in table
        .columns
        .iter()
        .filter(|one| is_free(one) && !table.is_foreign_key_column(one))
    {
        let prefix = common_prefix(column, rows);
        let words = split_name_into_words(&format!(
            "{} {}",
            column.name,
            prefix.as_deref().unwrap_or_default()
        ));
        let is_id = name_meanings(&column.name)
            .iter()
            .flatten()
            .any(|sense| [S::Id, S::Reference, S::Code, S::Order].contains(sense));
        for other in found.tables.iter().filter(|other| may_be_orders(other)) {
            let last = split_name_into_words(&other.name).pop().unwrap_or_default();
            let is_named = words.iter().any(|word| is_same_word_or_plural(word, &last));
            let looks_like_orders = best_scoring_column(&roles::STATUS_COLUMN_RULES, other, &[])
                .is_some()
                && amount_columns(other).next().is_some()
                && !other.links.iter().any(|link| link.written == table.written);
            if is_named || (looks_like_orders && (is_id || prefix.is_some())) {
                let references = references(table, column, prefix.as_deref(), other);
                all.extend(references.map(|parent| (parent, is_named)));
            }
        }
    }
    all.sort_by_key(|(parent, is_named)| {
        let is_guess = payments.column("order_id") == Some(&parent.column.name);
        (
            !is_named,
            !is_guess,
            !identity::is_order_table(parent.table),
            parent.table.name.len(),
        )
    });
    all
}

/// The ways in which a column may refer to a table: to its key or its code, as it is or after a prefix.
pub(super) fn references<'t>(
    table: &'t Table,
    column: &'t CatalogueColumn,
    prefix: Option<&str>,
    other: &'t Table,
) -> impl Iterator<Item = ParentTable<'t>> {
    let targets = other.primary_key_column().into_iter();
    let targets = targets.chain(identity::find_order_code_column(other));
    targets.flat_map(move |target| {
        let whole = (target.kind() == column.kind()).then_some(None);
        let inside = prefix
            .or((column.kind() == ColumnTypeKind::Text && whole.is_none()).then_some(""))
            .map(|prefix| Some(prefix.to_owned()));
        let scope: Vec<_> = other
            .key_scope()
            .filter_map(|theirs| Some((table.column(&theirs.name)?, theirs)))
            .collect();
        whole
            .into_iter()
            .chain(inside)
            .map(move |prefix| ParentTable {
                column,
                table: other,
                target,
                scope: scope.clone(),
                prefix,
            })
    })
}

/// Returns the letters and the separator with which most values of a text column begin, such as `sale,`.
pub(super) fn common_prefix(column: &CatalogueColumn, rows: &[Row]) -> Option<String> {
    let prefix = |text: &str| {
        let is_letter = |c: char| c.is_ascii_alphabetic() || SEPARATORS.contains(c);
        let head = text.get(..text.find(|c| !is_letter(c)).unwrap_or(text.len()))?;
        Some(
            head.get(..=head.rfind(|c| SEPARATORS.contains(c))?)?
                .to_owned(),
        )
    };
    let texts = rows
        .iter()
        .filter_map(|row| row::column_text(row, &column.name));
    let all: Vec<Option<String>> = texts.map(|text| prefix(&text)).collect();
    let count = |one: &String| all.iter().flatten().filter(|other| *other == one).count();
    let usual = all.iter().flatten().take(20).max_by_key(|one| count(one))?;
    (column.kind() == ColumnTypeKind::Text && count(usual) * 2 > all.len()).then(|| usual.clone())
}

impl DiscoveredDatabase {
    /// Makes a reference of the payments the one to their order.
    pub(super) fn map_order_reference(&mut self, link: &CatalogueForeignKey, basis: Basis) {
        let Some((payments, column)) = self.proposal.payments.as_mut().zip(link.columns.last())
        else {
            return;
        };
        for table in self
            .tables
            .iter_mut()
            .filter(|table| table.written == payments.from)
        {
            table.links.retain(|known| known != link);
            table.links.insert(0, link.clone());
        }
        if payments.column("id") != Some(column) {
            payments.unmap_column(column);
        }
        payments.set_field_mapping("order_id", ColumnRoleSource::One(column.clone()), basis);
    }
}

impl ParentTable<'_> {
    pub(super) fn as_foreign_key(&self) -> CatalogueForeignKey {
        let pairs = self
            .scope
            .iter()
            .copied()
            .chain([(self.column, self.target)]);
        let (columns, targets) = pairs
            .map(|(own, theirs)| (own.name.clone(), theirs.name.clone()))
            .unzip();
        CatalogueForeignKey {
            columns,
            targets,
            table: self.table.name.clone(),
            written: self.table.written.clone(),
            prefix: self.prefix.clone(),
        }
    }
}
