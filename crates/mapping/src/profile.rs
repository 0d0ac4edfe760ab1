//! The queries and rules, filled in for one database.

mod generate;
pub(crate) mod header;

use std::collections::BTreeMap;

use super::library;
use super::named_query::NamedQuery;
use super::own_rules::Replacement;
use super::statement::Checked;
use crate::{Relation, Schema};
use monitor::snapshot::Signal;
use monitor::store_error::StoreError;
use payments::application::Application;
use payments::policy::RulePolicy;
use payments::rule::Rule;
use payments::terms::{
    ColumnWrite, DirectWrites, MappingVersion, Orders, PaymentRow, RecordWrite, StagingCharges,
};
use payments::time::Seconds;
use triage::case::OrderPaid;

/// The ending of every message about an older schema.
pub const UPGRADE: &str =
    "Schema unstuck is from an older release. To upgrade it, run unstuck install --apply";

/// The message for every query that needs schema `unstuck` when it is not installed.
pub const NOT_INSTALLED: &str =
    "Schema unstuck is not installed in this database. See: unstuck install --print";

/// The message for those queries where it is installed, and the database user has none of its roles.
const NOT_A_READER: &str = "This database user may not read schema unstuck. Ask an administrator for its reader or operator role";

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
    pub unfit: Option<StoreError>,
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

/// How much of schema `unstuck` the queries can read. Each level includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Installed {
    /// The schema is missing: the console only reads.
    No,
    /// The schema is there, and this database user may read only the team's tables.
    Hidden,
    /// Version 1: the action log.
    LogOnly,
    /// Version 2: also look-ups, notes and approvals.
    Log,
    /// Version 2 with its settlement reports.
    Reports,
    Current,
}

impl Installed {
    /// What to do about a query that needs more.
    pub(super) fn lack(self) -> &'static str {
        match self {
            Self::No => NOT_INSTALLED,
            Self::Hidden => NOT_A_READER,
            Self::LogOnly | Self::Log | Self::Reports | Self::Current => UPGRADE,
        }
    }
}

/// What the installed function does with a step of `[finish]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Effects {
    pub record: RecordWrite,
    pub updates_payment: bool,
    /// Whether it inserts the payment of an operation that has none.
    pub inserts_payment: bool,
    /// The relation whose attempt it raises.
    pub attempt_on: Option<Relation>,
    /// Whether the inserted payment names its order.
    pub needs_order: bool,
    pub order: ColumnWrite,
    /// Whether it renews the record's `expires_at`.
    pub expiry: ColumnWrite,
    /// The relations in whose `provider_ref` it stores the charge's id.
    pub charge_on: [Option<Relation>; 2],
}

/// What the mapping says about finishing and holding an operation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WriteTerms {
    pub adopt: Option<Effects>,
    pub fail: Option<Effects>,
    /// The relation whose lease a hold writes.
    pub hold: Option<Relation>,
    pub orders: Orders,
    pub payment_row: PaymentRow,
    pub worker_life: Option<Seconds>,
    pub staging_charges: StagingCharges,
}

#[derive(Debug, Clone)]
pub struct Profile {
    pub name: String,
    /// Every table that the queries are known to read.
    pub tables: Vec<String>,
    pub rules: Vec<RuleFile>,
    /// Invariants that this schema cannot be judged by, and why.
    pub rules_off: Vec<(Rule, String)>,
    /// How often an order may be paid.
    pub order_paid: OrderPaid,
    pub terms: WriteTerms,
    pub direct_writes: DirectWrites,
    pub application: Option<Application>,
    /// What plans are bound to. It is set only where the current schema `unstuck` is installed.
    pub version: Option<MappingVersion>,
    /// Signals that `get_pulse` has no row for because there is no table for them, and why.
    pub signals_off: BTreeMap<Signal, String>,
    /// The statement of every query, or why it cannot run. `CannotAnswer` means that it is turned
    /// off.
    pub queries: BTreeMap<NamedQuery, Result<Checked, StoreError>>,
    /// What became of each file of `--queries`.
    pub replacements: Vec<Replacement>,
}

impl Profile {
    /// The queries and rules for a schema.
    pub fn of(schema: &Schema, installed: Installed) -> Self {
        generate::profile(schema, installed)
    }

    /// Fills in every query and rule. `fill` returns the statement of a file, or why there is none.
    pub(super) fn new(
        fill: impl Fn(&str) -> Result<Checked, String>,
        installed: Installed,
    ) -> Self {
        let mut rules = Vec::new();
        let mut rules_off = Vec::new();
        for (file, text) in library::rules() {
            let Some((rule, needs, proof)) = header::parse(file, text) else {
                continue;
            };
            match fill(file) {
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
        let statement = |query: NamedQuery| match fill(&format!("questions/{}.sql", query.as_str()))
        {
            Ok(_) if installed < query.needs() => Err(StoreError::CannotAnswer {
                why: installed.lack().to_owned(),
            }),
            filled => filled.map_err(|why| StoreError::CannotAnswer { why }),
        };
        Self {
            name: String::new(),
            tables: Vec::new(),
            rules,
            rules_off,
            order_paid: OrderPaid::Once,
            terms: WriteTerms::default(),
            direct_writes: DirectWrites::default(),
            application: None,
            version: None,
            signals_off: BTreeMap::new(),
            replacements: Vec::new(),
            queries: NamedQuery::all()
                .map(|query| (query, statement(query)))
                .collect(),
        }
    }

    /// Turns off the rules that cannot be judged without a value that the policy does not give.
    pub fn turn_off_unconfigured(&mut self, policy: &RulePolicy) {
        let values = serde_json::json!(policy);
        self.rules.retain(|file| {
            let unset = file
                .needs
                .iter()
                .filter(|need| values.get(need).is_none_or(serde_json::Value::is_null));
            // Named as they are written in the configuration.
            let keys: Vec<&str> = unset
                .map(|need| need.strip_suffix("_s").unwrap_or(need))
                .collect();
            if !keys.is_empty() {
                self.rules_off.push((
                    file.rule.clone(),
                    format!(
                        "set {} in [policy.rules] to turn this rule on",
                        keys.join(" and ")
                    ),
                ));
            }
            keys.is_empty()
        });
    }

    /// The query that answers, or the reason why there is none.
    pub fn query(&self, query: NamedQuery) -> Result<&Checked, StoreError> {
        let none = || StoreError::CannotAnswer {
            why: "similar cases cannot be searched for until the cause of this case is known"
                .to_owned(),
        };
        self.queries
            .get(&query)
            .ok_or_else(none)?
            .as_ref()
            .map_err(Clone::clone)
    }
}
