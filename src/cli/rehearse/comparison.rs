//! Compares a configuration's mapping with the provider's charges. `rehearse` begins with that, and `init` reviews it.

mod page;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::open_rehearsal_session;
use crate::cli::check;
use config::settings::Settings;
use discover::DatabaseInspector;
use engine::act::session::OperatorSession;
use engine::clock;
use engine::rehearse::sample::{check_rules_of_small_tables, judge_sample};
use mapping::{ColumnRoleSource, ColumnSourceWithConfigLine, Mapping, Relation};
use monitor::alarm::Level;
use monitor::snapshot::Signal;
use monitor::store_error::StoreError;
pub use page::Line;
use payments::finding::{FindingKind, MoneyRule};
use payments::time::Instant;
use payments::undecided::UndecidedPart;
use pgconnect::EnvVarReader;
use reconcile::rule::{RuleReport, RuleState, Severity};
use rehearsal::comparison::{JudgedSample, MappingComparison, Standing, Tie};

#[derive(Debug, Clone, Serialize)]
pub struct Comparison {
    #[serde(skip)]
    pub mapping: Mapping,
    #[serde(flatten)]
    pub sampled: MappingComparison,
    pub check: FirstCheck,
    /// It is `None` if the tables are too large for the rules to be checked here.
    pub rules: Option<RuleResults>,
    /// What the mapping disagrees with in the history. A mapping that explains the history has none.
    #[serde(skip)]
    pub old_problems: Vec<OldProblem>,
    /// What could fill the lines that say "none".
    #[serde(skip)]
    pub candidates: BTreeMap<Line, String>,
}

#[derive(Debug, Clone)]
pub struct OldProblem {
    /// A phrase that follows the number of payments.
    what: String,
    payments: Vec<String>,
}

/// The critical rules about the rows alone that do not hold.
#[derive(Debug, Clone, Default, Serialize)]
pub struct RuleResults {
    violated: Vec<ViolatedRule>,
    not_known: Vec<String>,
}

impl RuleResults {
    fn new(reports: &[RuleReport]) -> Self {
        let mut results = Self::default();
        for report in reports {
            match report.state {
                RuleState::Violated { .. } => results.violated.push(ViolatedRule::new(report)),
                RuleState::NotKnown { .. } => results.not_known.push(report.rule.id.clone()),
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

/// What a first run of `check` says.
#[derive(Debug, Clone, Serialize)]
pub struct FirstCheck {
    level: Level,
    line: String,
    #[serde(skip)]
    pub has_unrecorded_charges: bool,
    #[serde(skip)]
    pub has_unrecorded_renewals: bool,
    /// The payments and records that raise an alarm by being open, each with its beginning.
    #[serde(skip)]
    overdue: Vec<(String, Instant)>,
    #[serde(skip)]
    rules: Vec<RuleReport>,
}

impl FirstCheck {
    pub async fn run(settings: &Settings, variable: EnvVarReader<'_>) -> Self {
        let result = Box::pin(check::preview(settings, variable)).await;
        let mut first = Self {
            level: Level::NotKnown,
            line: result.line,
            has_unrecorded_charges: false,
            has_unrecorded_renewals: false,
            overdue: Vec::new(),
            rules: Vec::new(),
        };
        let Some((assessment, snapshot)) = result.assessed else {
            return first;
        };
        first.level = assessment.level;
        first.rules.clone_from(&snapshot.rules);
        first.has_unrecorded_charges = snapshot
            .open_findings()
            .any(|finding| finding.kind == FindingKind::NotRecorded);
        first.has_unrecorded_renewals = snapshot.open_findings().any(|finding| finding.is_renewal);
        for alarm in &assessment.alarms {
            let list = match alarm.signal {
                Some(Signal::Stuck) => snapshot.stuck.value(),
                Some(Signal::Unknown) => snapshot.unknown.value(),
                Some(_) | None => None,
            };
            for record in list.into_iter().flatten() {
                let payment = record.payment.as_ref().map(ToString::to_string);
                let name = payment.unwrap_or_else(|| record.id.key.to_string());
                if alarm.since <= Some(record.created_at) {
                    first.overdue.push((name, record.created_at));
                }
            }
        }
        first
    }
}

pub async fn compare(
    settings: &Settings,
    mapping: &Mapping,
    variable: EnvVarReader<'_>,
) -> Result<Comparison, StoreError> {
    let mut sample = JudgedSample::default();
    let mut audited = Some(Vec::new());
    if mapping.tables.contains_key(&Relation::Payments) {
        let (session, unusable) = open_rehearsal_session(&for_sample(settings), variable).await?;
        sample = Box::pin(judge_sample(&session)).await?;
        sample.obstacle = sample.obstacle.or(unusable.into_iter().next());
        Box::pin(add_other_tables(&mut sample, &session, mapping)).await?;
        sample.leave_out_archived();
        audited = Box::pin(check_rules_of_small_tables(&session)).await?;
    }
    let mut sampled = sample.summarise(clock::now().0);
    let check = Box::pin(FirstCheck::run(settings, variable)).await;
    let mut rules = audited.clone().unwrap_or_else(|| check.rules.clone());
    rules.retain(|report| {
        let rule = &report.rule;
        // The charges decide about a rule on money, so its violations count only if `check` upholds some.
        let is_decided = !sample.providers.is_empty() && MoneyRule::with_id(&rule.id).is_some();
        let mut upheld = check
            .rules
            .iter()
            .filter(|own| !own.violations().is_empty());
        (!is_decided || upheld.any(|own| own.rule.id == rule.id))
            && rule.severity == Severity::Critical
    });
    let old_problems = old_problems(&sampled, &rules, &check);
    if mapping.is_undecided_as_whole() {
        for group in &mut sampled.disagreements {
            group.standing = Standing::Undecided;
        }
    }
    Ok(Comparison {
        mapping: mapping.clone(),
        sampled,
        check,
        rules: audited.map(|_| RuleResults::new(&rules)),
        old_problems,
        candidates: BTreeMap::new(),
    })
}

/// Collects the history's findings, violated rules and overdue rows. Each payment is named once.
fn old_problems(
    sampled: &MappingComparison,
    rules: &[RuleReport],
    check: &FirstCheck,
) -> Vec<OldProblem> {
    let mut problems = Vec::new();
    let mut named = BTreeSet::new();
    let mut add = |what: String, mut payments: Vec<String>| {
        payments.retain(|payment| named.insert(payment.clone()));
        if !payments.is_empty() {
            problems.push(OldProblem { what, payments });
        }
    };
    for group in &sampled.disagreements {
        add(page::describe_cause(&group.cause), group.in_history.clone());
    }
    for report in rules {
        let violations = report.violations().iter();
        let old = violations.filter(|one| one.at.is_some_and(|at| at < sampled.history_ends));
        let names = old.map(|one| {
            let payment = one.payment.as_ref().map(ToString::to_string);
            let key = one.key.as_ref().map(ToString::to_string);
            let order = one.order.as_ref().map(|order| format!("order {order}"));
            let name = payment.or(key).or(order).or(one.reference.clone());
            name.unwrap_or_else(|| one.detail.clone())
        });
        let rule = &report.rule;
        let what = format!("against rule {}, \"{}\"", rule.id, rule.sentence);
        add(what, names.collect());
    }
    let overdue = check.overdue.iter();
    let old = overdue.filter(|(_, began)| *began < sampled.history_ends);
    let names = old.map(|(name, _)| name.clone());
    add("still open".to_owned(), names.collect());
    problems
}

/// Returns settings under which the sample shows every finding. Charges are matched only with rows that can be paid,
/// and a person who has yet to name the paid status needs them most.
fn for_sample(settings: &Settings) -> Settings {
    let mut settings = settings.clone();
    if let Some(mapping) = &mut settings.mapping {
        mapping.undecided.remove(&UndecidedPart::Whole);
    }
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
