//! The queries and rules, filled in for one database.

mod generate;
pub(crate) mod header;

use std::collections::BTreeMap;

use crate::named_query::NamedQuery;
use crate::statement::Checked;
use crate::working_set::KeyQueries;
use crate::{Relation, Schema, library};
use monitor::snapshot::Signal;
use monitor::store_error::StoreError;
use payments::policy::RuleParameters;
use payments::record::FinishValues;
use payments::resume::ResumeKind;
use payments::terms::{
    BookedIn, ColumnWriteOnResume, Corrections, FinishCommandTemplate, FinishViaApplicationConfig,
    IdempotencyRecordWriteOnResume, IdempotencyRecords, NonProductionChargeModes,
    OrderPaymentModel, PaidState, PaymentRowInsertTiming, PaymentsAllowedPerOrder,
    ServiceRowWriteSupport, TableMappingVersion, UnattendedSteps, UnchargedTerms,
};
use payments::time::Seconds;
use reconcile::rule::RuleMetadata;

/// The ending of every message about an outdated version of schema `unstuck`.
pub const UPGRADE_NEEDED_MESSAGE: &str =
    "Schema unstuck is from an older release. To upgrade it, run unstuck install --apply";

/// The message for every query that needs schema `unstuck` when it is not installed.
pub const NOT_INSTALLED_MESSAGE: &str =
    "Schema unstuck is not installed in this database. See: unstuck install --print";

/// The message for queries that need schema `unstuck` when it is installed, but the database user has none of its
/// roles.
const NO_READ_ACCESS_MESSAGE: &str = "This database user may not read schema unstuck. Ask an administrator for its reader or operator role";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PreparedRule {
    pub rule: RuleMetadata,
    /// The settings that must be present in `[policy.rules]` before this rule can be checked.
    pub needs: Vec<String>,
    /// The query that finds violations of the rule. Its result must be empty.
    pub checked: Checked,
    /// The unique index that makes a violation of the rule impossible.
    pub proof: Option<UniqueIndexEnforcingRule>,
    pub coverage: RowsCheckedPerRuleRun,
    /// The reason why the server rejects the rule's query.
    pub unfit: Option<StoreError>,
}

impl PreparedRule {
    /// Returns the keys of `[policy.rules]` that the rule needs and the policy lacks, as a configuration writes them.
    pub fn missing_settings(&self, policy: &RuleParameters) -> Vec<&str> {
        let values = serde_json::json!(policy);
        (self.needs.iter())
            .filter(|need| values.get(need).is_none_or(serde_json::Value::is_null))
            .map(|need| need.strip_suffix("_s").unwrap_or(need))
            .collect()
    }
}

/// The rows that one run of a rule's query checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RowsCheckedPerRuleRun {
    /// Each run of the rule's query checks the rows that changed between the times `$1` and `$2`.
    Window,
    /// Each run of the rule's query checks all rows, because the query does not use the start time `$1`.
    AllRows,
}

/// Describes a unique index that would make a violation of a rule impossible. A unique index over only some of these
/// columns, or over all rows, has the same effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UniqueIndexEnforcingRule {
    pub table: String,
    pub columns: Vec<String>,
    /// The WHERE condition of the partial index, in the form in which `enforcing_index.sql` compares it with the database's
    /// indexes.
    pub only: String,
}

/// Whether the queries can read schema `unstuck`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SchemaInstallLevel {
    /// The schema is not installed, so the console is read-only.
    No,
    /// The schema is installed, but this database user may read only the payment service's tables.
    Hidden,
    Current,
}

impl SchemaInstallLevel {
    pub(super) fn require_readable(self) -> Result<(), String> {
        match self {
            Self::No => Err(NOT_INSTALLED_MESSAGE.to_owned()),
            Self::Hidden => Err(NO_READ_ACCESS_MESSAGE.to_owned()),
            Self::Current => Ok(()),
        }
    }
}

/// Describes which rows and columns the installed database function writes for one resume step configured under
/// `[finish]`, such as marking a payment as paid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent facts about one step"
)]
pub struct ResumeFunctionWrites {
    /// Whether the team's SQL follows the rows. It has to finish the payment and its record.
    pub has_sql: bool,
    pub record: IdempotencyRecordWriteOnResume,
    pub updates_payment: bool,
    /// Whether the `[finish]` step inserts a payment row when the payment operation does not have one yet.
    pub inserts_payment: bool,
    /// The mapped table, if any, in which this resume step increments the attempt counter.
    pub attempt_on: Option<Relation>,
    /// Whether the inserted payment row refers to its order.
    pub needs_order: bool,
    pub order: ColumnWriteOnResume,
    /// Whether this resume step renews the `expires_at` column of the idempotency record.
    pub expiry: ColumnWriteOnResume,
    /// The mapped tables in which the `[finish]` step writes the charge's id to the `provider_ref` column.
    pub charge_on: [Option<Relation>; 2],
}

impl ResumeFunctionWrites {
    /// Returns how the record is written where the team's SQL runs too. That may set any response.
    pub fn record_with_sql(self) -> IdempotencyRecordWriteOnResume {
        if self.has_sql {
            return IdempotencyRecordWriteOnResume::Done { code: None };
        }
        self.record
    }
}

/// What the table mapping says about marking a payment as paid or failed, and about placing an operator's hold on it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WriteCapabilities {
    pub adopt: Option<ResumeFunctionWrites>,
    pub fail: Option<ResumeFunctionWrites>,
    /// The mapped table whose lease columns are written when an operator places a hold on a payment.
    pub hold: Option<Relation>,
    pub orders: OrderPaymentModel,
    pub payment_row: PaymentRowInsertTiming,
    /// This holds for a record of which neither the payment nor the order is known.
    pub booked_in: BookedIn,
    pub records: IdempotencyRecords,
    pub paid_state: PaidState,
    pub payments_name_order: bool,
    pub worker_life: Option<Seconds>,
    pub creation_margin: Option<Seconds>,
    pub changes_by_day: bool,
    pub staging_charges: NonProductionChargeModes,
}

#[derive(Debug, Clone)]
pub struct QueryProfile {
    pub name: String,
    /// Every table that the queries are known to read.
    pub tables: Vec<String>,
    pub rules: Vec<PreparedRule>,
    /// The rules that cannot be checked on this schema, each with the reason.
    pub rules_off: Vec<(RuleMetadata, String)>,
    /// The number of times that one order may be paid.
    pub order_paid: PaymentsAllowedPerOrder,
    pub terms: WriteCapabilities,
    /// It is empty until the inspection has found that no role holds the recoverer's right.
    pub unattended: UnattendedSteps,
    pub direct_writes: ServiceRowWriteSupport,
    pub application: Option<FinishViaApplicationConfig>,
    pub command: Option<FinishCommandTemplate>,
    pub fail_command: Option<FinishCommandTemplate>,
    pub records_rowless_charges: bool,
    pub corrections: Corrections,
    pub uncharged: UnchargedTerms,
    pub finish_values: FinishValues,
    /// The version of the table mapping, to which every plan is bound. It is set only if schema `unstuck` can be read.
    pub version: Option<TableMappingVersion>,
    /// The monitored counts that the query `get_pulse` does not return because no table is mapped for them, each with
    /// the reason.
    pub signals_off: BTreeMap<Signal, String>,
    /// The SQL statement of each named query, or the reason why it cannot run. The error `CannotAnswer` means that the
    /// query is turned off.
    pub queries: BTreeMap<NamedQuery, Result<Checked, StoreError>>,
    pub keys: KeyQueries,
}

impl QueryProfile {
    /// Returns the queries and rules that are generated for a database's mapped tables.
    pub fn for_schema(schema: &Schema, installed: SchemaInstallLevel) -> Self {
        generate::cached_query_profile(schema, installed)
    }

    /// Generates the SQL of every query and rule. `fill` returns the statement for a query file, or the reason why
    /// there is none.
    pub(super) fn new(
        fill: impl Fn(&str) -> Result<Checked, String>,
        is_mapped: impl Fn(&str) -> bool,
        installed: SchemaInstallLevel,
    ) -> Self {
        let mut rules = Vec::new();
        let mut rules_off = Vec::new();
        for (file, text) in library::built_in_rule_files() {
            let Some((rule, proof)) = header::parse_built_in_rule_header(file, text) else {
                continue;
            };
            match fill(file) {
                Ok(checked) => rules.push(PreparedRule {
                    rule,
                    needs: header::needed_settings(text, &is_mapped),
                    checked,
                    proof,
                    coverage: RowsCheckedPerRuleRun::Window,
                    unfit: None,
                }),
                Err(why) => rules_off.push((rule, why)),
            }
        }
        let statement = |query: NamedQuery| {
            let checked = fill(&format!("questions/{}.sql", query.as_str()))?;
            if query.needs_installation() {
                installed.require_readable()?;
            }
            Ok(checked)
        };
        Self {
            name: String::new(),
            tables: Vec::new(),
            rules,
            rules_off,
            order_paid: PaymentsAllowedPerOrder::Once,
            terms: WriteCapabilities::default(),
            unattended: UnattendedSteps::default(),
            direct_writes: ServiceRowWriteSupport::default(),
            application: None,
            command: None,
            fail_command: None,
            records_rowless_charges: false,
            corrections: Corrections::Off,
            uncharged: UnchargedTerms::default(),
            finish_values: FinishValues::default(),
            version: None,
            signals_off: BTreeMap::new(),
            keys: KeyQueries::default(),
            queries: NamedQuery::all()
                .map(|query| {
                    (
                        query,
                        statement(query).map_err(|why| StoreError::CannotAnswer { why }),
                    )
                })
                .collect(),
        }
    }

    /// Returns the steps that only a recoverer could carry out. A resend and a command only record a charge, whereas a
    /// person who takes the application's `step` can also cancel a payment there.
    pub fn steps_left_to_recoverer(&self) -> UnattendedSteps {
        let application = self.application.as_ref();
        let mut steps = UnattendedSteps::default();
        if self.terms.adopt.is_none() && application.is_none() {
            steps.0.insert(ResumeKind::Adopt);
        }
        if self.terms.fail.is_none()
            && self.fail_command.is_none()
            && application.is_none_or(|own| own.step.is_none())
        {
            steps.0.extend([
                ResumeKind::Fail,
                ResumeKind::Reverse,
                ResumeKind::NotCharged,
            ]);
        }
        if self.uncharged.retry_command.is_none() {
            steps.0.insert(ResumeKind::LetRetry);
        }
        steps
    }

    /// Turns off the rules that need a value which `[policy.rules]` does not set.
    pub fn disable_unconfigured_rules(&mut self, policy: &RuleParameters) {
        self.rules.retain(|file| {
            let keys = file.missing_settings(policy);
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

    /// Returns the SQL statement of a named query, or the reason why that query cannot run on this database.
    pub fn query_statement(&self, query: NamedQuery) -> Result<&Checked, StoreError> {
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
