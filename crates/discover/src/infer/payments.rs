//! The table of payments: which it is, and what its columns and statuses mean.

pub(crate) mod columns;

pub(crate) mod history;
pub(crate) mod holders;
pub(crate) mod ids;

pub(crate) mod marks;

pub(crate) mod offers;

pub(crate) mod pairs;
pub(crate) mod provider;

pub(crate) mod status;
pub(crate) mod table;

use std::collections::BTreeSet;

use mapping::Relation;
use payments::environment::LiveOrTestMode;

use super::ChargeComparison;
use super::basis::Claim;
use super::conventional;
use super::proposal::ProposedTableMapping;
use crate::ask::Answers;
use crate::sample::catalogue::{CatalogueColumn, Table};
use crate::sample::place::Place;
use crate::sample::row::{self, Row};
use crate::sample::{Sample, Sampled};
use marks::PaidMark;
use pairs::Pairs;
use table::Choice;

/// The number of rows that are read for an unfamiliar status that none of the newest rows has.
const ROWS_PER_RARE_STATUS: usize = 3;
const MAX_RARE_STATUSES: usize = 6;

/// One table as the payments: its sampled rows, their charges, and the claims that were accepted so far.
#[derive(Clone)]
pub(crate) struct Payments {
    pub table: Table,
    pub mapping: ProposedTableMapping,
    /// The newest rows, and then older ones that hold listed charges.
    pub rows: Vec<Row>,
    pub places: Vec<Place>,
    pub has_stripe_ids: bool,
    /// Whether two columns could be the status, so that a person has to choose.
    pub has_rival_statuses: bool,
    pub pairs: Pairs,
    pub marks: Vec<PaidMark>,
    pub evidence: Vec<String>,
}

impl Payments {
    /// Samples the table, and drafts its conventional columns.
    pub fn read(sample: &Sample, choice: &Choice, answers: &Answers) -> Sampled<Self> {
        let mut table = choice.table.clone();
        let mut rows = sample.newest_rows(&table)?.to_vec();
        row::extend(&mut rows, &choice.charged_rows, table.row_key());
        table.stripe_ids = ids::stripe_id_columns(&table, &rows);
        answers.add_order_reference(&mut table, sample);
        let mut mapping = conventional::payments(&table, &rows, choice.basis);
        answers.apply(Relation::Payments, &mut mapping);
        let statuses = table
            .columns_named(vocabulary::STATUS, CatalogueColumn::may_be_status)
            .into_iter();
        let statuses = statuses
            .map(|column| column.name.as_str())
            .chain(mapping.column("status"));
        let table = sample.count_values(
            &table,
            &statuses.map(str::to_owned).collect::<Vec<_>>(),
            None,
        )?;
        if sample.charges.provider.is_some() {
            add_rows_of_rare_statuses(sample, &table, &mapping, &mut rows)?;
        }
        Ok(Self {
            places: Place::all(&table, &rows),
            table,
            mapping,
            rows,
            has_stripe_ids: false,
            has_rival_statuses: false,
            pairs: Pairs::default(),
            marks: Vec::new(),
            evidence: Vec::new(),
        })
    }

    pub fn accept(&mut self, claims: impl IntoIterator<Item = Claim>, answers: &Answers) {
        for claim in claims {
            if !answers.declines(&format!("payments.{}", claim.role)) {
                self.evidence.extend(self.mapping.accept(claim));
            }
        }
        answers.apply(Relation::Payments, &mut self.mapping);
    }

    /// Returns each row's value for a role.
    pub fn values(&self, sample: &Sample, role: &str) -> Sampled<Vec<Option<String>>> {
        match self.mapping.mapped_field_sql(&self.table, role) {
            Some(sql) => sample.evaluate(&self.table, &self.rows, &sql),
            None => Ok(vec![None; self.rows.len()]),
        }
    }

    /// Returns for each row whether it is in one of these states.
    pub fn are_in(&self, sample: &Sample, states: &[&str]) -> Sampled<Vec<bool>> {
        self.mapping
            .test_states(sample, &self.table, &self.rows, states)
    }

    pub fn mode(&self) -> Option<LiveOrTestMode> {
        let mut modes = self.pairs.iter().filter_map(|pair| pair.charge.mode);
        let first = modes.next()?;
        modes.all(|mode| mode == first).then_some(first)
    }

    pub fn comparison(&self, sample: &Sample) -> ChargeComparison {
        let charges = &sample.charges;
        let stored: BTreeSet<&str> = self.pairs.iter().map(|pair| pair.id()).collect();
        let paid = || charges.listed.iter().filter(|listed| listed.is_paid());
        let found = paid().filter(|listed| stored.contains(listed.id())).count();
        let known = self.pairs.witnesses().count();
        // A list does not show the ids of checkouts, so the charges that were not asked about cannot be counted.
        let is_undercounted = found < paid().count() && self.pairs.were_all_asked_for();
        match &charges.failure {
            _ if found > 0 && !is_undercounted => ChargeComparison::Listed {
                found,
                listed: paid().count(),
            },
            Some(why) if known == 0 => ChargeComparison::Failed(why.clone()),
            _ if self.pairs.asked.is_empty() => ChargeComparison::without_payments(sample),
            _ => ChargeComparison::Asked {
                found: known.min(self.pairs.asked.len()),
                asked: self.pairs.asked.clone(),
            },
        }
    }
}

fn add_rows_of_rare_statuses(
    sample: &Sample,
    table: &Table,
    mapping: &ProposedTableMapping,
    rows: &mut Vec<Row>,
) -> Sampled<()> {
    let Some(status) = mapping.column("status").and_then(|name| table.column(name)) else {
        return Ok(());
    };
    let sampled = row::distinct_texts(rows, &status.name);
    let words = status.seen.iter().map(|seen| &seen.word);
    let rare = words
        .filter(|word| vocabulary::conventional_state(word).is_none() && !sampled.contains(*word));
    for word in rare.take(MAX_RARE_STATUSES) {
        let has_word = status.in_list_sql(std::slice::from_ref(word));
        rows.extend_from_slice(sample.rows_where(table, &has_word, ROWS_PER_RARE_STATUS)?);
    }
    Ok(())
}
