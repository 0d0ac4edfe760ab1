//! The questions as one database is asked them: over the reference tables, or over those that a mapping describes.

pub(crate) mod header;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::calls::{self, CallsOff};
use super::library;
use super::mapping::Tables;
use super::question::Question;
use super::statement::Checked;
use guard::snapshot::Signal;
use guard::store_error::StoreError;
use payments::rule::Rule;
use triage::case::OrderPaid;

/// What is said of everything that only schema `unstuck` can answer.
pub(super) const NOT_INSTALLED: &str =
    "This database has no schema unstuck. See: unstuck install --print";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleFile {
    pub rule: Rule,
    /// The policy values it cannot be judged without.
    pub needs: Vec<String>,
    /// The query whose result must be empty.
    pub checked: Checked,
    /// The index with which no row can break it.
    pub proof: Option<Proof>,
    pub coverage: Coverage,
    /// Why the server does not take the query.
    pub(super) unfit: Option<StoreError>,
}

/// The rows that one run of a rule's query checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Coverage {
    /// Those touched between `$1` and `$2`. Older rows are checked in the background.
    Window,
    /// All of them, because the query does not use `$1`.
    AllRows,
}

/// A unique index that proves a rule. One over fewer of the columns, or over all rows, proves it too.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proof {
    pub table: String,
    pub columns: Vec<String>,
    /// Which rows it is over, as `proof.sql` compares it.
    pub only: String,
}

/// How much of schema `unstuck` is in the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Installed {
    /// The schema is missing: the console only reads.
    No,
    /// The log, look-ups and notes alone, as on Citus.
    Notes,
    Yes,
}

/// The tables and columns that the reference schema is recognised by.
pub(super) const RECOGNISED_BY: &[(&str, &str)] = &[
    (
        "idempotency_keys",
        "scope key fingerprint status recovery_point locked_until locked_by attempt response_code",
    ),
    (
        "payments",
        "id order_id scope key status amount currency provider_ref",
    ),
    ("payment_transitions", "to_status"),
    ("provider_calls", "provider_key"),
    ("api_requests", "replayed"),
    ("outbox", "published_at"),
    ("webhook_events", "event_id"),
    ("saga_steps", "pivot"),
    ("settlement_lines", "provider_ref"),
];

#[derive(Debug, Clone)]
pub struct Profile {
    pub name: String,
    /// Every table the questions are known to read.
    pub(super) tables: Vec<String>,
    pub rules: Vec<RuleFile>,
    /// Invariants that this schema cannot be judged by, and why.
    pub(super) rules_off: Vec<(Rule, String)>,
    /// How often an order may be paid.
    pub(super) order_paid: OrderPaid,
    pub(super) calls_off: Option<CallsOff>,
    /// Signals that `get_pulse` has no row for because there is no table for them, and why.
    pub(super) signals_off: BTreeMap<Signal, String>,
    /// The statement of every question, or why it cannot be asked. `CannotAnswer` means that it is off.
    pub(super) questions: BTreeMap<Question, Result<Checked, StoreError>>,
}

impl Profile {
    /// The questions over the reference tables. All databases share their texts.
    pub fn reference(installed: Installed) -> Self {
        static WITH: LazyLock<Profile> =
            LazyLock::new(|| Profile::new(Tables::Reference, Installed::Yes));
        static WITHOUT: LazyLock<Profile> =
            LazyLock::new(|| Profile::new(Tables::Reference, Installed::No));
        match installed {
            Installed::Yes => WITH.clone(),
            Installed::Notes => Self::new(Tables::Reference, installed),
            Installed::No => WITHOUT.clone(),
        }
    }

    /// Writes down what answers every question and rule, or why nothing does.
    pub(super) fn new(tables: Tables<'_>, installed: Installed) -> Self {
        let answer = |question: Question| {
            tables.fill(&format!("questions/{}.sql", question.word()), installed)
        };
        let (mut rules, mut rules_off) = (Vec::new(), Vec::new());
        for (file, text) in library::rules() {
            let Some((rule, needs, proof)) = header::parse(file, text) else {
                continue;
            };
            match tables.fill(file, installed) {
                Ok(checked) => rules.push(RuleFile {
                    rule,
                    needs,
                    checked,
                    proof,
                    coverage: Coverage::Window,
                    unfit: None,
                }),
                Err(why) => rules_off.push((rule, why)),
            }
        }
        let lack = if installed == Installed::Notes {
            calls::CITUS.1
        } else {
            NOT_INSTALLED
        };
        let statement = |question: Question| match answer(question) {
            Ok(_) if installed < question.needs() => Err(StoreError::CannotAnswer {
                why: lack.to_owned(),
            }),
            answer => answer.map_err(|why| StoreError::CannotAnswer { why }),
        };
        let questions = Question::all()
            .map(|question| (question, statement(question)))
            .collect();
        let signals_off = (installed == Installed::No)
            .then(|| (Signal::HandedOver, lack.to_owned()))
            .into_iter()
            .collect();
        let (name, order_paid) = ("reference".to_owned(), OrderPaid::Once);
        let tables = RECOGNISED_BY
            .iter()
            .map(|(table, _)| *table)
            .chain(["payment_attempts", "service_events"]);
        let tables = tables.map(str::to_owned).collect();
        Self {
            name,
            tables,
            rules,
            rules_off,
            order_paid,
            calls_off: None,
            signals_off,
            questions,
        }
    }

    /// The query that answers, or the reason why there is none.
    pub fn question(&self, question: Question) -> Result<&Checked, StoreError> {
        let none = || StoreError::CannotAnswer {
            why: "nothing can be looked for without a cause".to_owned(),
        };
        self.questions
            .get(&question)
            .ok_or_else(none)?
            .as_ref()
            .map_err(Clone::clone)
    }
}
