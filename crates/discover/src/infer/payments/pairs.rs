//! Pairs sampled rows with their charges. All that the charges prove is read from these pairs.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use mapping::ColumnRoleSource;
use payments::ids::ProviderAccount;

use super::Payments;
use super::ids::is_provider_id;
use crate::infer::field;
use crate::sample::charges::{ChargeRequest, SampledCharge};
use crate::sample::{Sample, Sampled};

/// The number of paid rows whose charges are read whole, with their checkouts.
const WITNESSES: usize = 5;

/// The maximum number of further charges that are read to tell the kinds of row apart.
const MAX_FURTHER_CHARGES: usize = 24;

/// A column with at most this many different values may say what kind of row it is in.
pub(crate) const MAX_KINDS: usize = 12;

const CONNECTED_ACCOUNT_PREFIX: &str = "acct_";

#[derive(Debug, Clone)]
pub(crate) struct Pair {
    /// The position of the row in the sample.
    pub row: usize,
    charge: SampledCharge,
}

impl Pair {
    pub fn new(row: usize, charge: &SampledCharge) -> Self {
        Self {
            row,
            charge: charge.clone(),
        }
    }
}

impl Deref for Pair {
    type Target = SampledCharge;

    fn deref(&self) -> &SampledCharge {
        &self.charge
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Pairs {
    /// The provider's id that each row stores.
    pub ids: Vec<Option<String>>,
    /// The stored ids of the paid rows that the provider was asked about first.
    pub asked: Vec<String>,
    /// The fields that hold ids of connected accounts, each with its value for every row.
    pub accounts: Vec<AccountField>,
    /// For each field, the number of listed charges that have it.
    pub carried: BTreeMap<String, usize>,
    by_row: BTreeMap<usize, Pair>,
    /// The rows whose charges were read by their ids.
    whole: BTreeSet<usize>,
}

#[derive(Debug, Clone)]
pub(crate) struct AccountField {
    pub source: ColumnRoleSource,
    pub values: Vec<Option<String>>,
}

impl Pairs {
    pub fn iter(&self) -> impl Iterator<Item = &Pair> + Clone {
        self.by_row.values()
    }

    pub fn is_empty(&self) -> bool {
        self.by_row.is_empty()
    }

    pub fn of_row(&self, row: usize) -> Option<&Pair> {
        self.by_row.get(&row)
    }

    pub fn paid(&self) -> impl Iterator<Item = &Pair> + Clone {
        self.iter().filter(|pair| pair.is_paid())
    }

    pub fn unpaid(&self) -> impl Iterator<Item = &Pair> {
        self.iter().filter(|pair| pair.is_unpaid())
    }

    /// The newest pairs whose charges were read whole. Any field that the shop sends is on each of them.
    pub fn witnesses(&self) -> impl Iterator<Item = &Pair> + Clone {
        let whole = self.whole.iter().filter_map(|row| self.of_row(*row));
        let has_money = whole.clone().any(|pair| !pair.is_unpaid());
        whole
            .filter(move |pair| !has_money || !pair.is_unpaid())
            .take(WITNESSES)
    }

    /// Whether every charge was read by its stored id, and none came from the provider's list alone.
    pub fn were_all_asked_for(&self) -> bool {
        !self.asked.is_empty() && self.whole.len() == self.by_row.len()
    }

    pub fn rows_without_id(&self) -> impl Iterator<Item = usize> {
        let rows = self.ids.iter().enumerate();
        rows.filter(|(_, id)| id.is_none()).map(|(row, _)| row)
    }

    pub fn id_of(&self, row: usize) -> Option<&str> {
        self.ids.get(row)?.as_deref()
    }

    /// Reads the charges of these rows by their ids.
    fn read(&mut self, sample: &Sample, rows: &[usize]) -> Sampled<()> {
        let requests = rows.iter().map(|row| {
            let accounts = self.accounts.iter();
            let accounts: BTreeSet<&String> = accounts
                .filter_map(|field| field.values.get(*row)?.as_ref())
                .filter(|value| value.starts_with(CONNECTED_ACCOUNT_PREFIX))
                .collect();
            ChargeRequest {
                id: self.id_of(*row).unwrap_or_default().to_owned(),
                accounts: accounts.into_iter().map(ProviderAccount::new).collect(),
            }
        });
        for (row, charge) in rows.iter().zip(sample.charges.read(requests.collect())?) {
            if let Some(charge) = charge {
                self.by_row.insert(*row, Pair::new(*row, charge));
                self.whole.insert(*row);
            }
        }
        Ok(())
    }

    /// The rows whose ids the provider may know. A table with Stripe's ids may hold those of other providers too.
    fn askable_rows(&self, has_stripe_ids: bool) -> impl Iterator<Item = usize> {
        let mut ids = BTreeSet::new();
        (0..self.ids.len()).filter(move |row| {
            self.id_of(*row).is_some_and(|id| {
                (!has_stripe_ids || is_provider_id(id) || self.by_row.contains_key(row))
                    && ids.insert(id)
            })
        })
    }
}

/// Pairs the rows that hold listed charges, and reads the charges of a few paid rows.
pub(crate) fn find(sample: &Sample, payments: &Payments) -> Sampled<Pairs> {
    let mut pairs = Pairs {
        ids: payments.values(sample, "provider_ref")?,
        ..Pairs::default()
    };
    if sample.charges.provider.is_none() {
        return Ok(pairs);
    }
    for (row, id) in pairs.ids.iter().enumerate() {
        if let Some(listed) = id.as_ref().and_then(|id| sample.charges.listed_charge(id)) {
            pairs.by_row.insert(row, Pair::new(row, listed));
        }
    }
    for field in sample
        .charges
        .listed
        .iter()
        .flat_map(|listed| listed.fields.keys())
    {
        *pairs.carried.entry(field.clone()).or_default() += 1;
    }
    pairs.accounts = account_fields(sample, payments)?;

    let is_paid = payments.are_in(sample, &["succeeded"])?;
    let all: Vec<usize> = pairs.askable_rows(payments.has_stripe_ids).collect();
    let mut by_status = all.clone();
    by_status.retain(|row| is_paid.get(*row) == Some(&true));
    let mut by_charge = all.clone();
    by_charge.retain(|row| pairs.of_row(*row).is_some_and(|pair| pair.is_paid()));
    let mut likely_paid = [by_status, by_charge, all].into_iter();
    let mut rows = likely_paid
        .find(|rows| !rows.is_empty())
        .unwrap_or_default();
    rows.truncate(WITNESSES);
    pairs.asked = rows
        .iter()
        .filter_map(|row| pairs.id_of(*row))
        .map(str::to_owned)
        .collect();
    pairs.read(sample, &rows)?;
    Ok(pairs)
}

/// Reads the charges of some more rows of each kind, because a list shows few of the payments that were never made.
pub(crate) fn widen(sample: &Sample, payments: &Payments) -> Sampled<Pairs> {
    let mut pairs = payments.pairs.clone();
    let columns = payments.places.iter().filter(|place| place.is_column());
    let columns: Vec<_> = columns
        .map(|place| (place, place.distinct_texts().len() <= MAX_KINDS))
        .collect();
    let mut seen: BTreeMap<Vec<Option<String>>, usize> = BTreeMap::new();
    let mut rows = Vec::new();
    for row in pairs.askable_rows(payments.has_stripe_ids) {
        // Rows are of one kind if they agree in the columns with few values, and in which of the others are set.
        let kind = columns.iter().map(|(place, has_few)| {
            let text = place.text(row)?;
            Some(if *has_few { text } else { String::new() })
        });
        if pairs.of_row(row).is_none() {
            let earlier = seen.entry(kind.collect()).or_default();
            rows.push((*earlier, row));
            *earlier += 1;
        }
    }
    rows.sort_unstable();
    let rows = rows.into_iter().take(MAX_FURTHER_CHARGES);
    pairs.read(sample, &rows.map(|(_, row)| row).collect::<Vec<_>>())?;
    Ok(pairs)
}

/// Finds the ids of connected accounts in the row, in its parents, and in theirs.
fn account_fields(sample: &Sample, payments: &Payments) -> Sampled<Vec<AccountField>> {
    let table = &payments.table;
    let is_account = |text: &str| text.starts_with(CONNECTED_ACCOUNT_PREFIX);
    let own = payments
        .places
        .iter()
        .filter(|place| place.is_always_readable && place.texts().any(|text| is_account(&text)));
    let mut sources: Vec<(ColumnRoleSource, String)> =
        own.map(|place| (place.source(), place.sql())).collect();
    for parent in field::parent_tables(table, &sample.tables) {
        for account in field::fields_holding(sample, parent.table, is_account)? {
            let hop = parent.foreign_key_join();
            let sql = hop.subquery_sql(&account.value_sql_for_alias("o"), "o", "t");
            sources.push((ColumnRoleSource::Sql(sql.clone()), sql));
        }
    }
    let fields = sources.into_iter().map(|(source, sql)| {
        let values = sample.evaluate(table, &payments.rows, &sql)?;
        Ok(AccountField { source, values })
    });
    fields.collect()
}
