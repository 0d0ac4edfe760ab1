//! The table of payments: which it is, and what its columns and statuses mean.

pub(crate) mod columns;
pub(crate) mod failure_reason;
pub(crate) mod history;
pub(crate) mod holders;
pub(crate) mod ids;
pub(crate) mod known_providers;
pub(crate) mod marks;
pub(crate) mod methods;
pub(crate) mod named_columns;
pub(crate) mod named_table;
pub(crate) mod notifications;
pub(crate) mod offers;
pub(crate) mod other_rows;
pub(crate) mod pairs;
pub(crate) mod refunds;
pub(crate) mod status;
pub(crate) mod table;

use std::collections::BTreeSet;

use mapping::Relation;
use payments::environment::LiveOrTestMode;

use super::ChargeComparison;
use super::basis::Claim;
use super::names::{roles, scoring};
use super::proposal::ProposedTableMapping;
use crate::ask::Answers;
use crate::sample::catalogue::Table;
use crate::sample::place::Place;
use crate::sample::queries::CountedBy;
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
    pub pairs: Pairs,
    pub marks: Vec<PaidMark>,
    /// The mapping of the table's negative rows, if they are its refunds.
    pub refunds: Option<ProposedTableMapping>,
    pub evidence: Vec<String>,
}

impl Payments {
    /// Samples the table, and maps it by its names.
    pub fn read(sample: &Sample, choice: &Choice, answers: &Answers) -> Sampled<Self> {
        let mut table = choice.table.clone();
        let mut rows = sample.newest_rows(&table)?.to_vec();
        row::extend(&mut rows, &choice.charged_rows, table.row_key());
        table.stripe_ids = ids::stripe_id_columns(&table, &rows);
        answers.add_order_reference(&mut table);

        // The rivals of the status are counted too. Otherwise the first guess would win for having values.
        let mut mapping = named_columns::map_payments_table(&table, choice.basis);
        answers.apply(Relation::Payments, &mut mapping);
        let mut statuses = scoring::candidate_columns(&roles::STATUS_COLUMN_RULES, &table);
        statuses.retain(|column| mapping.field_mapped_to_column(column).is_none());
        statuses.extend(mapping.column("status").map(str::to_owned));
        let table = sample.count_values(&table, &statuses, &counted_by(&table, &mapping))?;

        let mut mapping = named_columns::map_payments_table(&table, choice.basis);
        answers.apply(Relation::Payments, &mut mapping);
        named_columns::map_payment_states(&mut mapping, &table);
        answers.apply(Relation::Payments, &mut mapping);
        if sample.charges.provider.is_some() {
            add_rows_of_rare_statuses(sample, &table, &mapping, &mut rows)?;
        }
        Ok(Self {
            places: Place::all(&table, &rows),
            table,
            mapping,
            rows,
            has_stripe_ids: false,
            pairs: Pairs::default(),
            marks: Vec::new(),
            refunds: None,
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

pub(crate) fn counted_by(table: &Table, mapping: &ProposedTableMapping) -> CountedBy {
    let mut responses = ["response_code", "response_body"]
        .into_iter()
        .filter_map(|role| table.column(mapping.column(role)?));
    let optional = responses.find(|column| !column.required);
    CountedBy {
        created_at: mapping.mapped_field_sql(table, "created_at"),
        response: optional.map(|column| column.written.clone()),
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
    let rare = words.filter(|word| status::is_unclear(mapping, word) && !sampled.contains(*word));
    for word in rare.take(MAX_RARE_STATUSES) {
        let has_word = status.in_list_sql(std::slice::from_ref(word));
        rows.extend_from_slice(sample.rows_where(table, &has_word, ROWS_PER_RARE_STATUS)?);
    }
    Ok(())
}
