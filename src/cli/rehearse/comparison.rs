//! Compares a configuration's mapping with the provider's charges. `rehearse` begins with that, and `init` ends with it.

mod page;

use serde::Serialize;

use super::open_rehearsal_session;
use config::settings::Settings;
use discover::DatabaseInspector;
use engine::act::session::OperatorSession;
use engine::live::sample::{check_rules_of_small_tables, judge_sample, take_first_snapshot};
use mapping::{ColumnRoleSource, ColumnSourceWithConfigLine, Mapping, Relation};
use monitor::alarm::{self, Level};
use monitor::store_error::StoreError;
pub use page::{Line, describe_cause, status_name};
use payments::finding::MoneyRule;
use payments::terms::PaidState;
use payments::time::Instant;
use pgconnect::EnvVarReader;
use reconcile::rule::{RuleReport, RuleState, Severity};
use rehearsal::comparison::{JudgedSample, MappingComparison, Tie};

#[derive(Debug, Clone, Serialize)]
pub struct Comparison {
    #[serde(skip)]
    pub mapping: Mapping,
    #[serde(flatten)]
    pub sampled: MappingComparison,
    /// It takes the place of the disagreements where no provider has listed a charge.
    pub check: Option<FirstCheck>,
    /// It is `None` if the tables are too large for the rules to be checked here.
    pub rules: Option<RuleResults>,
}

/// The critical rules about the rows alone that do not hold.
#[derive(Debug, Clone, Default, Serialize)]
pub struct RuleResults {
    violated: Vec<ViolatedRule>,
    not_known: Vec<String>,
}

impl RuleResults {
    fn new(reports: &[RuleReport], sample: &JudgedSample) -> Self {
        let mut results = Self::default();
        for report in reports {
            let rule = &report.rule;
            // The charges decide about a rule on money, so its violations are among the disagreements.
            let is_decided = !sample.providers.is_empty() && MoneyRule::with_id(&rule.id).is_some();
            if is_decided || rule.severity != Severity::Critical {
                continue;
            }
            match report.state {
                RuleState::Violated { .. } => results.violated.push(ViolatedRule::new(report)),
                RuleState::NotKnown { .. } => results.not_known.push(rule.id.clone()),
                RuleState::Holds { .. } | RuleState::Off { .. } => {}
            }
        }
        results
    }
}

#[derive(Debug, Clone, Serialize)]
pub struct ViolatedRule {
    id: String,
    sentence: String,
    count: usize,
    from: Option<Instant>,
    to: Option<Instant>,
}

impl ViolatedRule {
    fn new(report: &RuleReport) -> Self {
        let (rule, violations) = (&report.rule, report.violations());
        let times = violations.iter().filter_map(|violation| violation.at);
        Self {
            id: rule.id.clone(),
            sentence: rule.sentence.clone(),
            count: violations.len(),
            from: times.clone().min(),
            to: times.max(),
        }
    }
}

/// What a first run of `check` would say.
#[derive(Debug, Clone, Serialize)]
pub struct FirstCheck {
    level: Level,
    line: String,
}

pub async fn compare(
    settings: &Settings,
    mapping: &Mapping,
    variable: EnvVarReader<'_>,
) -> Result<Comparison, StoreError> {
    let mut sample = JudgedSample::default();
    let mut reports = Some(Vec::new());
    if mapping.tables.contains_key(&Relation::Payments) {
        let settings = with_paid_state(settings);
        let (session, unusable) = open_rehearsal_session(&settings, variable).await?;
        sample = Box::pin(judge_sample(&session)).await?;
        sample.obstacle = sample.obstacle.or(unusable.into_iter().next());
        Box::pin(add_other_tables(&mut sample, &session, mapping)).await?;
        sample.leave_out_archived();
        reports = Box::pin(check_rules_of_small_tables(&session)).await?;
    }
    if mapping.paid_state() == PaidState::Unmapped {
        sample.findings.clear();
        reports = Some(Vec::new());
        sample.obstacle = Some("nothing marks a payment as paid".to_owned());
    }
    let mut check = None;
    if sample.providers.is_empty() && sample.obstacle.is_none() {
        check = Some(Box::pin(first_check(settings, variable)).await?);
    }
    Ok(Comparison {
        mapping: mapping.clone(),
        sampled: sample.summarise(),
        check,
        rules: reports.map(|reports| RuleResults::new(&reports, &sample)),
    })
}

/// Charges are matched only with rows that can be paid. A person who has yet to name the paid status needs them most.
fn with_paid_state(settings: &Settings) -> Settings {
    let mut settings = settings.clone();
    let tables = settings.mapping.as_mut().map(|mapping| &mut mapping.tables);
    if let Some(payments) = tables.and_then(|tables| tables.get_mut(&Relation::Payments)) {
        let never = ColumnSourceWithConfigLine {
            source: ColumnRoleSource::Where("false".to_owned()),
            line: payments.line,
        };
        payments
            .roles
            .entry("succeeded".to_owned())
            .or_insert(never);
    }
    settings
}

async fn add_other_tables(
    sample: &mut JudgedSample,
    session: &OperatorSession,
    mapping: &Mapping,
) -> Result<(), StoreError> {
    if sample.paid_charges().all(|paid| paid.tie != Tie::None) {
        return Ok(());
    }
    let charges: Vec<_> = sample.paid_charges().map(|paid| &paid.charge).collect();
    let mut inspector = Box::pin(DatabaseInspector::open(&session.store)).await?;
    sample.other_tables = Box::pin(inspector.other_holders(mapping, &charges)).await;
    Ok(())
}

async fn first_check(
    settings: &Settings,
    variable: EnvVarReader<'_>,
) -> Result<FirstCheck, StoreError> {
    let (session, _) = open_rehearsal_session(settings, variable).await?;
    let snapshot = Box::pin(take_first_snapshot(&session)).await?;
    let assessment = alarm::compute_alarms_for_snapshot(&snapshot, &settings.normals);
    Ok(FirstCheck {
        level: assessment.level,
        line: alarm::check_command_status_line(&assessment, snapshot.db_now),
    })
}
