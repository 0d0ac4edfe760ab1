//! `unstuck findings` lists where the providers and our database disagree. `unstuck acknowledge`
//! stops a finding from raising an alarm.

mod page;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use futures_util::future::join_all;
use serde_json::{Value, json};

use super::check::summary_json;
use super::out::{CommandResult, ExitCode, Failure, Out};
use super::triage::write_new_file;
use crate::cli::{connect, refund_file};
use crate::shell::open::ConsoleSetupAndConnections;
use crate::shell::report::open_purchases_json;
use crate::shell::{document, refund_sheet};
use config::settings::Settings;
use console::data::WriteMode;
use engine::live::ReconciliationRunMode;
use engine::service_store::ServiceStore;
use engine::support::refunds;
use engine::watch::observer::SnapshotDetailLevel;
use guard::acknowledgement::{self, FindingToAcknowledge, violation_name};
use guard::log::Outcome;
use guard::plan::OperatorInput;
use monitor::incident::Incident;
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::ids::{OrderId, RecordId};
use payments::policy::OperatorContext;
use payments::record::Record;
use pgconnect::EnvVarReader;
use reconcile::is_live_reconciliation_rule;
use reconcile::rule::RuleState;
use reconcile::settlement::SettlementBreak;
use safetext::safe_text;
use triage::refunds::RefundSheet;

#[derive(Debug, Clone, PartialEq, Eq, Args)]
#[command(
    after_help = "Exit codes: 0 no findings, 1 there are findings, 3 the result is not known."
)]
pub struct FindingsArgs {
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    /// Also write every refund that is owed to this new CSV file; each charge is read again first
    #[arg(long, value_name = "FILE")]
    pub refunds: Option<PathBuf>,
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct AcknowledgeArgs {
    /// The id of the charge, or of a settlement mismatch (rb_12), as `unstuck findings` prints it, or of a payment or row that violates a rule
    pub id: String,
    /// Why the finding needs no further action; this is stored in the audit log
    #[arg(long, value_name = "TEXT")]
    pub reason: String,
    /// The ticket or incident, such as INC-2291
    #[arg(long, value_name = "TICKET")]
    pub ticket: String,
}

/// The console and snapshot of one database after its live reconciliation with the providers has run.
struct ReconciledDatabase {
    console: ConsoleSetupAndConnections,
    snapshot: Snapshot,
}

impl ReconciledDatabase {
    fn settlement_mismatches(&self) -> &[SettlementBreak] {
        let reports = self.snapshot.reconciliation.value();
        reports.map_or(&[], |all| &all.breaks)
    }

    fn are_mismatches_truncated(&self) -> bool {
        let reports = self.snapshot.reconciliation.value();
        reports.is_some_and(|all| all.is_truncated)
    }

    /// Returns every open reconciliation finding, with the id that names it on the command line.
    fn open_findings_with_ids(&self) -> impl Iterator<Item = (String, FindingToAcknowledge)> {
        let live = self.snapshot.open_findings();
        let live = live.map(|finding| {
            (
                finding.charge.to_string(),
                FindingToAcknowledge::from(finding),
            )
        });
        let reported = self.settlement_mismatches().iter();
        live.chain(
            reported.map(|mismatch| (mismatch.acknowledgement_key().to_string(), mismatch.into())),
        )
    }

    fn has_findings(&self) -> bool {
        self.open_findings_with_ids().next().is_some()
    }

    /// Returns the order of each open finding. Without its number, an order goes by its id.
    async fn order_numbers(&self) -> Vec<Option<OrderId>> {
        let findings = || self.snapshot.open_findings();
        let ids: Vec<_> = findings()
            .map(|finding| (finding.payment.as_ref(), finding.order.as_ref()))
            .collect();
        let names = self.console.observer.store().customer_details_by_ids(&ids);
        let mut names = names.await.unwrap_or_default().into_iter();
        let mut next_number = || names.next()?.order_code;
        findings()
            .map(|finding| next_number().or_else(|| finding.order.clone()))
            .collect()
    }

    /// Returns what an id names: the finding of a charge, else the findings of a payment, else a row's violations.
    fn named_by(&self, id: &str) -> Vec<FindingToAcknowledge> {
        if let Some((_, subject)) = self.open_findings_with_ids().find(|(name, _)| name == id) {
            return vec![subject];
        }
        let findings = self.snapshot.open_findings();
        let mut named: Vec<FindingToAcknowledge> = findings
            .filter(|finding| {
                finding
                    .payment
                    .as_ref()
                    .is_some_and(|payment| payment.as_str() == id)
            })
            .map(FindingToAcknowledge::from)
            .collect();
        if !named.is_empty() {
            return named;
        }
        for report in &self.snapshot.rules {
            for violation in report.violations() {
                if violation_name(violation) == Some(id)
                    || violation.reference.as_deref() == Some(id)
                {
                    named.extend(FindingToAcknowledge::for_violation(
                        &report.rule.id,
                        violation,
                    ));
                }
            }
        }
        // Each rule is a decision of its own, so the next call takes the next one.
        named.truncate(1);
        named
    }

    /// Returns every payment that is stuck or has an unknown outcome, because the snapshot lists only the oldest.
    async fn stuck_payments(&self) -> Result<Vec<Record>, StoreError> {
        if self.snapshot.listed_records().next().is_none() {
            return Ok(Vec::new());
        }
        let backlog = self.console.observer.store().read_backlog().await?;
        Ok(self
            .snapshot
            .stuck_payments_in(&backlog)
            .into_iter()
            .cloned()
            .collect())
    }

    async fn double_charges(&self) -> Vec<RecordId> {
        let store = self.console.observer.store();
        refunds::double_charges_in_findings(store, &self.console.providers).await
    }

    /// Returns why there may be more reconciliation findings than are listed.
    fn why_findings_may_be_incomplete(&self) -> Option<String> {
        if let Some(warning) = self.snapshot.storage.unreadable.first() {
            return Some(format!("{}. {}", warning.what, warning.next));
        }
        if self.are_mismatches_truncated() {
            return Some("only the oldest settlement breaks were read".to_owned());
        }
        if self.snapshot.live.is_empty() {
            return Some("no provider is configured. Add [providers.NAME]".to_owned());
        }
        let rules = self.snapshot.rules.iter();
        let mut live = rules.filter(|report| is_live_reconciliation_rule(&report.rule.id));
        let warning = live.find_map(|report| match &report.state {
            RuleState::NotKnown { why } | RuleState::Off { why } => Some(why.clone()),
            RuleState::Holds { .. } | RuleState::Violated { .. } => None,
        });
        warning.or_else(|| Some(self.snapshot.reconciliation.not_known_reason()?.to_owned()))
    }
}

async fn reconcile_all_databases(
    all: &[Settings],
    variable: EnvVarReader<'_>,
) -> Result<Vec<ReconciledDatabase>, Failure> {
    let (consoles, _) = connect::build_consoles(
        all,
        connect::build_store_for_command,
        ReconciliationRunMode::Once,
        variable,
    );
    let mut compared = Vec::new();
    for console in consoles {
        compared.push(reconcile_database(console?));
    }
    join_all(compared).await.into_iter().collect()
}

async fn reconcile_database(
    console: ConsoleSetupAndConnections,
) -> Result<ReconciledDatabase, Failure> {
    let snapshot = console
        .observer
        .take_snapshot(SnapshotDetailLevel::Reconciled)
        .await;
    let snapshot = snapshot.map_err(Failure::for_undetermined_result)?;
    Ok(ReconciledDatabase { console, snapshot })
}

pub(crate) async fn list_findings(
    args: &FindingsArgs,
    all: &[Settings],
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    if let Some(file) = &args.refunds {
        refund_file::check_name(file)?;
    }
    out.show_activity("Comparing the provider's charges with your payments");
    let compared = reconcile_all_databases(all, variable).await?;
    if args.json {
        let databases: Value = compared.iter().map(findings_json).collect();
        out.print_json(&json!({ "databases": databases }));
    } else {
        for database in &compared {
            let mut flags = String::new();
            if compared.len() > 1 {
                let name = &database.console.setup.context.environment.name;
                out.print_line(name);
                flags = format!(" -e {name}");
            }
            let orders = database.order_numbers().await;
            let stuck = database.stuck_payments().await.unwrap_or_else(|why| {
                out.print_error(&format!("The stuck payments are NOT KNOWN: {why}"));
                Vec::new()
            });
            out.print(&page::build(database, &orders, &stuck, &flags));
        }
    }
    if let Some(file) = &args.refunds {
        out.show_activity("Reading each charge to refund again");
        let sheet = Box::pin(write_refunds(&compared, file, out)).await?;
        let summary = format!(
            "{}: {}",
            file.display(),
            ::document::refunds::summary(&sheet)
        );
        for line in [summary]
            .into_iter()
            .chain(::document::refunds::left_out(&sheet))
        {
            if args.json {
                out.print_error(&line);
            } else {
                out.print_line(&line);
            }
        }
    }
    if compared.iter().any(ReconciledDatabase::has_findings) {
        return Ok(ExitCode::Finding);
    }
    match compared
        .iter()
        .find_map(ReconciledDatabase::why_findings_may_be_incomplete)
    {
        Some(why) => Err(Failure::for_undetermined_result(why)),
        None => Ok(ExitCode::Ok),
    }
}

/// Compares one database with its providers. The lists of the returned store then leave out what is not at risk.
pub(super) async fn compare(
    settings: &Settings,
    variable: EnvVarReader<'_>,
) -> Result<(Arc<ServiceStore>, Snapshot), Failure> {
    let mut compared = reconcile_all_databases(std::slice::from_ref(settings), variable).await?;
    let database = compared.pop();
    let ReconciledDatabase { console, snapshot } =
        database.ok_or_else(|| Failure::for_undetermined_result("no database is selected"))?;
    Ok((Arc::clone(console.observer.store()), snapshot))
}

/// Compares one database with its providers, and returns the records of the double charges that are found.
pub(super) async fn find_double_charges(
    settings: &Settings,
    variable: EnvVarReader<'_>,
) -> Result<Vec<RecordId>, Failure> {
    let mut records = Vec::new();
    for database in reconcile_all_databases(std::slice::from_ref(settings), variable).await? {
        records.extend(database.double_charges().await);
    }
    Ok(records)
}

/// Writes one sheet with the refunds that all databases owe.
async fn write_refunds(
    compared: &[ReconciledDatabase],
    file: &Path,
    out: &mut Out<'_>,
) -> Result<RefundSheet, Failure> {
    let mut to_log = Vec::new();
    let mut sheet = RefundSheet::default();
    for database in compared {
        let console = &database.console;
        let (store, context) = (console.observer.store(), &console.setup.context);
        let records = database.double_charges().await;
        let found = refunds::find_due_refunds(store, &console.providers, context, &[], &records);
        let found = found.await.map_err(Failure::for_undetermined_result)?;
        if console.setup.acting == WriteMode::On {
            to_log.push((console, document::of_sheet(&found)));
        }
        sheet.merge(found);
    }
    write_new_file(
        file,
        &refund_sheet::build_refund_export_table(&sheet).masked_csv(),
    )?;
    for (console, part) in to_log {
        if let Err(why) = document::log(
            console.observer.store(),
            &console.setup.context.operator,
            &part,
        )
        .await
        {
            out.print_error(&why);
        }
    }
    Ok(sheet)
}

fn findings_json(database: &ReconciledDatabase) -> Value {
    let snapshot = &database.snapshot;
    let live = snapshot.live.iter();
    let live = live.map(|summary| summary_json(summary, snapshot.db_now, usize::MAX));
    let mismatch = |one: &SettlementBreak| {
        let subject = FindingToAcknowledge::from(one);
        json!({ "id": subject.key, "kind": one.kind, "charge": one.provider_ref, "what": subject.description })
    };
    json!({
        "environment": database.console.setup.context.environment.name,
        "live_reconciliation": live.collect::<Value>(),
        "open_purchases": open_purchases_json(&Incident::of_snapshot(snapshot).findings_by_state()),
        "settlement_mismatches": database.settlement_mismatches().iter().map(mismatch).collect::<Value>(),
        "settlement_mismatches_truncated": database.are_mismatches_truncated(),
    })
}

pub async fn acknowledge_finding(
    args: &AcknowledgeArgs,
    all: &[Settings],
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    if all
        .iter()
        .any(|settings| settings.environment.is_none() || settings.acting == WriteMode::Off)
    {
        return Err(Failure::problem_or_refusal(
            "Nothing was changed. This command needs --act and an environment that is named \
             in the configuration.",
        ));
    }
    let mut compared = reconcile_all_databases(all, variable).await?;
    let id = args.id.trim();
    if compared
        .iter()
        .all(|database| database.named_by(id).is_empty())
    {
        // `check --audit` also shows the violations of older rows.
        for database in &mut compared {
            let audited = database
                .console
                .observer
                .take_snapshot(SnapshotDetailLevel::AllViolations);
            database.snapshot = audited.await.map_err(Failure::for_undetermined_result)?;
        }
    }
    let (database, subject) = find_open_finding(&compared, id)?;
    let ConsoleSetupAndConnections {
        observer, setup, ..
    } = &database.console;
    let store = observer.store();
    let facts = store
        .connect()
        .await
        .map_err(Failure::for_undetermined_result)?;
    let context = OperatorContext {
        role: facts.role.clone(),
        ..setup.context.clone()
    };
    let input = OperatorInput {
        reason: args.reason.clone(),
        ticket: args.ticket.clone(),
        ..OperatorInput::default()
    };
    let checked = acknowledgement::acknowledge_finding(&subject, &input, &facts, &context)
        .map_err(|refused| Failure::problem_or_refusal(refused.to_string()))?;
    match store.acknowledge(vec![checked]).await {
        Outcome::Done { .. } => {
            out.print_line(&safe_text(&format!(
                "Acknowledged: {}",
                subject.description
            )));
            Ok(ExitCode::Ok)
        }
        Outcome::Refused { why } | Outcome::Conflict { why } => {
            Err(Failure::problem_or_refusal(why))
        }
        Outcome::Unknown { why, .. } => Err(Failure::for_undetermined_result(why)),
    }
}

fn find_open_finding<'c>(
    compared: &'c [ReconciledDatabase],
    id: &str,
) -> Result<(&'c ReconciledDatabase, FindingToAcknowledge), Failure> {
    let mut found: Vec<(&ReconciledDatabase, FindingToAcknowledge)> = Vec::new();
    for database in compared {
        let named = database.named_by(id);
        if named.len() > 1 {
            return Err(Failure::problem_or_refusal(format!(
                "Payment {id} has several findings. Name one by its charge, as unstuck findings prints it."
            )));
        }
        found.extend(named.into_iter().map(|subject| (database, subject)));
    }
    // A charge without a row is shown under every database.
    found.dedup_by(|one, other| one.1 == other.1);
    if found.len() > 1 {
        return Err(Failure::problem_or_refusal(format!(
            "Several databases have a finding {id}. Choose one with -e NAME."
        )));
    }
    found.pop().ok_or_else(|| {
        let why = format!(
            "There is no open finding {id}. To list the open findings, run unstuck findings."
        );
        Failure::problem_or_refusal(why)
    })
}
