//! `unstuck findings` lists where the providers and our database disagree. `unstuck acknowledge`
//! stops a finding from raising an alarm.

use clap::Args;
use futures_util::future::join_all;
use serde_json::{Value, json};

use super::check::summary_json;
use super::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::connect;
use crate::shell::open::Console;
use config::settings::Settings;
use console::world::Acting;
use engine::live::Cadence;
use engine::observer::Depth;
use guard::acknowledgement::{self, Subject};
use guard::log::Outcome;
use guard::plan::OperatorInput;
use monitor::snapshot::Snapshot;
use payments::live::{FindingKey, is_live_rule};
use payments::policy::Context;
use payments::rule::RuleState;
use payments::settlement::Break;
use payments::text::safe_text;
use pgconnect::Variable;

#[derive(Debug, Clone, PartialEq, Eq, Args)]
#[command(
    after_help = "Exit codes: 0 no findings, 1 there are findings, 3 the result is not known."
)]
pub struct FindingsArgs {
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct AcknowledgeArgs {
    /// The id of the charge, or of a settlement mismatch (rb_12), as `unstuck findings` prints it
    pub id: String,
    /// Why the finding needs no further action; this is stored in the audit log
    #[arg(long, value_name = "TEXT")]
    pub reason: String,
    /// The ticket or incident, such as INC-2291
    #[arg(long, value_name = "TICKET")]
    pub ticket: String,
}

/// One database after live reconciliation has run.
struct Compared {
    console: Console,
    snapshot: Snapshot,
}

impl Compared {
    fn mismatches(&self) -> &[Break] {
        let reports = self.snapshot.reconciliation.value();
        reports.map_or(&[], |all| &all.breaks)
    }

    fn are_mismatches_truncated(&self) -> bool {
        let reports = self.snapshot.reconciliation.value();
        reports.is_some_and(|all| all.is_truncated)
    }

    /// Every open finding, with the id that names it on the command line.
    fn subjects(&self) -> impl Iterator<Item = (String, Subject)> {
        let live = self.snapshot.live.iter().flat_map(|one| &one.findings);
        let live = live.map(|one| (one.charge.to_string(), Subject::from(one)));
        let reported = self.mismatches().iter();
        live.chain(reported.map(|one| (FindingKey::of_mismatch(one).to_string(), one.into())))
    }

    /// Returns why there may be more findings than are listed.
    fn warning(&self) -> Option<String> {
        if self.are_mismatches_truncated() {
            return Some("only the oldest settlement breaks were read".to_owned());
        }
        if self.snapshot.live.is_empty() {
            return Some("no provider is configured. Add [providers.NAME]".to_owned());
        }
        let rules = self.snapshot.rules.iter();
        let mut live = rules.filter(|report| is_live_rule(&report.rule.id));
        let warning = live.find_map(|report| match &report.state {
            RuleState::NotKnown { why } | RuleState::Off { why } => Some(why.clone()),
            RuleState::Holds { .. } | RuleState::Violated { .. } => None,
        });
        warning.or_else(|| Some(self.snapshot.reconciliation.unanswered()?.to_owned()))
    }
}

async fn compare(all: &[Settings], variable: Variable<'_>) -> Result<Vec<Compared>, Failure> {
    let (consoles, _) = connect::consoles(all, connect::patient_store, Cadence::Once, variable);
    let mut compared = Vec::new();
    for console in consoles {
        compared.push(compare_one(console?));
    }
    join_all(compared).await.into_iter().collect()
}

async fn compare_one(console: Console) -> Result<Compared, Failure> {
    let snapshot = console.observer.observe(Depth::Reconciled).await;
    let snapshot = snapshot.map_err(Failure::no_answer)?;
    Ok(Compared { console, snapshot })
}

pub async fn list(
    args: &FindingsArgs,
    all: &[Settings],
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let compared = compare(all, variable).await?;
    if args.json {
        let databases: Value = compared.iter().map(as_json).collect();
        out.json(&json!({ "databases": databases }));
    } else {
        for database in &compared {
            if compared.len() > 1 {
                out.line(&database.console.setup.context.environment.name);
            }
            print(database, out);
        }
    }
    if compared.iter().any(|one| one.subjects().next().is_some()) {
        return Ok(ExitCode::Finding);
    }
    match compared.iter().find_map(Compared::warning) {
        Some(why) => Err(Failure::no_answer(why)),
        None => Ok(ExitCode::Ok),
    }
}

fn print(database: &Compared, out: &mut Out<'_>) {
    let snapshot = &database.snapshot;
    for finding in snapshot.live.iter().flat_map(|one| &one.findings) {
        let order = finding.order.as_ref();
        let order = order.map(|id| format!(" Order {id}.")).unwrap_or_default();
        let description = Subject::from(finding).description;
        let line = format!("{} {description}.{order}", finding.kind.rule());
        out.line(&safe_text(&line));
        if let Some(link) = &finding.dashboard {
            out.line(&safe_text(&format!("   {link}")));
        }
    }
    for mismatch in database.mismatches() {
        out.line(&safe_text(&Subject::from(mismatch).description));
    }
    for summary in &snapshot.live {
        if let Some(sentence) = summary.sentence(snapshot.db_now) {
            out.line(&format!("{sentence}."));
        }
    }
    if let (Some(_), Some(why)) = (database.subjects().next(), database.warning()) {
        out.line(&safe_text(&format!("There may be more findings: {why}")));
    }
}

fn as_json(database: &Compared) -> Value {
    let snapshot = &database.snapshot;
    let live = snapshot.live.iter();
    let live = live.map(|summary| summary_json(summary, snapshot.db_now, usize::MAX));
    let mismatch = |one: &Break| {
        let subject = Subject::from(one);
        json!({ "id": subject.key, "kind": one.kind, "charge": one.provider_ref, "what": subject.description })
    };
    json!({
        "environment": database.console.setup.context.environment.name,
        "live_reconciliation": live.collect::<Value>(),
        "settlement_mismatches": database.mismatches().iter().map(mismatch).collect::<Value>(),
        "settlement_mismatches_truncated": database.are_mismatches_truncated(),
    })
}

pub async fn acknowledge(
    args: &AcknowledgeArgs,
    all: &[Settings],
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    if all
        .iter()
        .any(|settings| settings.environment.is_none() || settings.acting == Acting::Off)
    {
        return Err(Failure::finding(
            "Nothing was changed. This command needs --act and an environment that is named \
             in the configuration.",
        ));
    }
    let compared = compare(all, variable).await?;
    let (database, subject) = find(&compared, args.id.trim())?;
    let Console {
        observer, setup, ..
    } = &database.console;
    let store = observer.store();
    let facts = store.connect().await.map_err(Failure::no_answer)?;
    let context = Context {
        role: facts.role.clone(),
        ..setup.context.clone()
    };
    let input = OperatorInput {
        reason: args.reason.clone(),
        ticket: args.ticket.clone(),
        ..OperatorInput::default()
    };
    let checked = acknowledgement::acknowledge(&subject, &input, &facts, &context)
        .map_err(|refused| Failure::finding(refused.to_string()))?;
    match store.acknowledge(checked).await {
        Outcome::Done { .. } => {
            out.line(&safe_text(&format!(
                "Acknowledged: {}",
                subject.description
            )));
            Ok(ExitCode::Ok)
        }
        Outcome::Refused { why } | Outcome::Conflict { why } => Err(Failure::finding(why)),
        Outcome::Unknown { why, .. } => Err(Failure::no_answer(why)),
    }
}

fn find<'c>(compared: &'c [Compared], id: &str) -> Result<(&'c Compared, Subject), Failure> {
    let mut found: Vec<(&Compared, Subject)> = Vec::new();
    for database in compared {
        let named = database.subjects().filter(|(name, _)| name == id);
        found.extend(named.map(|(_, subject)| (database, subject)));
    }
    // A charge without a row is shown under every database.
    found.dedup_by(|one, other| one.1 == other.1);
    if found.len() > 1 {
        return Err(Failure::finding(format!(
            "Several databases have a finding {id}. Choose one with -e NAME."
        )));
    }
    found.pop().ok_or_else(|| {
        let why = format!(
            "There is no open finding {id}. To list the open findings, run unstuck findings."
        );
        Failure::finding(why)
    })
}
