//! The console in a process of its own, so that it can be ended like one: the product's own hands and store, at the
//! word of a harness. Started from this very test binary.

use std::env;
use std::sync::Arc;

use ::provider::{HttpProvider, ProviderRequestLimits};
use console::effect::BulkPaymentTask;
use console::msg::BulkTaskResponse;
use demo::service::DEMO_PROVIDER_NAME;
use guard::action::RequestedAction;
use guard::approval;
use guard::log::Outcome;
use guard::plan::{OperatorInput, StepRefusal};
use guard::saved_plan::{PlanStepResult, SavedPlan};
use payments::calibration::ProviderCalibrationReport;
use payments::evidence::LookUpCalibrationResult;
use payments::ids::{LogId, ProviderName, RecordId};
use payments::time::Seconds;
use serde::{Deserialize, Serialize};
use sqlx::postgres::PgConnectOptions;
use store::options::StoreOptions;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::support::acting::described;
use crate::support::shop::{Console, Shop, Stuck};

/// The test that is the console; without [`SETTINGS`] it is over at once.
pub const NAME: &str = "deep::faults::worker::a_console_at_the_harness_word";

/// The variable with a [`Terminal`] as JSON.
pub const SETTINGS: &str = "UNSTUCK_FAULT_SEAT";

/// Where a console sits, and who.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct WorkerSettings {
    pub database: String,
    pub provider: String,
    /// Where orders come from.
    pub control: String,
    pub operator: String,
    /// How long the provider remembers a key, in seconds.
    pub retention: u64,
    /// The text of a mapping, if the built-in one is not used.
    pub mapping: Option<String>,
}

/// What a person does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Deed {
    LookUp,
    Resume,
    Hold,
    Release,
    Note,
    #[serde(rename = "HandOver")]
    Escalate,
    Ask,
    Approve,
    Refuse,
    Withdraw,
    TakeBack,
    /// Asks what came of the intent of this number.
    ReadBack(i64),
}

/// One order to the console.
#[derive(Debug, Serialize, Deserialize)]
pub enum Order {
    One(Deed, RecordId),
    /// Confirms a group plan and carries it out, or continues it.
    Apply(Box<SavedPlan>),
}

/// What came of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ended {
    Done,
    Refused(String),
    Conflict(String),
    Unknown(Option<i64>),
    /// There was no plan to send.
    NoPlan(String),
    /// The intent's outcome, by its word; `None`: the log has none.
    Outcome(Option<String>),
    /// The result of each step of a group plan. There are none if the run could not start.
    Applied(Vec<PlanStepResult>),
}

/// A console over these addresses, as a worker has it and as the harness has it.
pub async fn open(settings: &WorkerSettings) -> Console {
    let server: PgConnectOptions = settings.database.parse().expect("an address");
    let mut options = Shop::patient(StoreOptions::new(server));
    options.mapping = settings.mapping.as_deref().map(described).map(Arc::new);
    let adapter = ::provider::built_in_adapter("lab").expect("the lab's adapter");
    let adapter = adapter
        .with_provider_name(ProviderName::new(DEMO_PROVIDER_NAME))
        .with_base_address(settings.provider.clone());
    let limits = ProviderRequestLimits {
        per_second: 500,
        ..ProviderRequestLimits::default()
    };
    let adapter = HttpProvider::open(adapter, &|_| None, limits).expect("an adapter");
    // A calibration is made once, so its requests would be moments that never come again in later rounds.
    for database in ["", "demo"] {
        adapter.apply_calibration(ProviderCalibrationReport {
            database: database.to_owned(),
            at: engine::clock::now().0,
            calibration: LookUpCalibrationResult::Confirmed,
            mode: None,
            sampled: 1,
            found: 1,
            rows_follow_charges: false,
            late_since: None,
            only_search_fails: false,
            links: adapter.charge_fields_holding_our_ids(),
            misleading_fields: [].into(),
            objects: [].into(),
            locations: [].into(),
        });
    }
    let mut console = Console::open(&settings.operator, options, adapter).await;
    // A slow machine makes no evidence old.
    console.context.policy.evidence_freshness = Seconds(900);
    for terms in console.context.terms.values_mut() {
        terms.key_retention = Some(Seconds(settings.retention));
    }
    console
}

#[test]
#[ignore = "a process that other tests start"]
fn a_console_at_the_harness_word() {
    let settings = env::var(SETTINGS).expect("settings in the environment");
    let settings: WorkerSettings = serde_json::from_str(&settings).expect("settings");
    tokio::runtime::Runtime::new()
        .expect("a runtime")
        .block_on(serve(settings));
}

async fn serve(settings: WorkerSettings) {
    let control = TcpStream::connect(&settings.control)
        .await
        .expect("the harness");
    let mut console = open(&settings).await;
    let mut control = BufReader::new(control);
    control
        .write_all(b"\"Done\"\n")
        .await
        .expect("the harness hears");
    let mut line = String::new();
    while control
        .read_line(&mut line)
        .await
        .is_ok_and(|count| count > 0)
    {
        let order: Order = serde_json::from_str(&line).expect("an order");
        let ended = match order {
            Order::One(deed, id) => carry_out(&mut console, deed, id).await,
            Order::Apply(plan) => apply(&mut console, *plan).await,
        };
        let output = serde_json::to_string(&ended).expect("words");
        control
            .write_all(format!("{output}\n").as_bytes())
            .await
            .expect("the harness hears");
        line.clear();
    }
}

pub async fn apply(console: &mut Console, plan: SavedPlan) -> Ended {
    let input = OperatorInput {
        reason: "the workers died after the charge".to_owned(),
        ticket: "INC-2291".to_owned(),
        phrase: plan
            .confirmation_phrase(&console.context)
            .display_text()
            .to_owned(),
        ..OperatorInput::default()
    };
    let confirmed = plan.confirm_by_phrase(input, &console.context, engine::clock::now());
    let task = BulkPaymentTask::Apply(Box::new(confirmed.expect("a valid plan")));
    let mut results = Vec::new();
    for msg in console.run_group(task).await {
        if let BulkTaskResponse::Batch(_, reports) = msg {
            results.extend(reports.into_iter().map(|report| report.result));
        }
    }
    Ended::Applied(results)
}

async fn carry_out(console: &mut Console, deed: Deed, id: RecordId) -> Ended {
    if let Deed::ReadBack(intent) = deed {
        let entry = console
            .store
            .resolve_unknown_outcome(LogId(intent))
            .await
            .expect("the database answers");
        return Ended::Outcome(entry.and_then(|entry| entry.result));
    }
    let stuck = Stuck {
        id,
        order: String::new(),
        amount: 0,
    };
    let outcome = match act(console, deed, &stuck).await {
        Ok(outcome) => outcome,
        Err(refused) => return Ended::NoPlan(refused.to_string()),
    };
    match outcome {
        Outcome::Done { .. } => Ended::Done,
        Outcome::Refused { why } => Ended::Refused(why),
        Outcome::Conflict { why } => Ended::Conflict(why),
        Outcome::Unknown { intent, .. } => Ended::Unknown(intent.map(|intent| intent.0)),
    }
}

/// Goes the whole way of a person: read, plan, read again, arm, send.
pub async fn act(console: &mut Console, deed: Deed, stuck: &Stuck) -> Result<Outcome, StepRefusal> {
    let request = match deed {
        Deed::LookUp => RequestedAction::LookUp,
        Deed::Resume => RequestedAction::Resume,
        Deed::Hold => RequestedAction::Hold,
        Deed::Release => RequestedAction::Release,
        Deed::Note => RequestedAction::Note,
        Deed::Escalate => RequestedAction::Escalate,
        Deed::Ask
        | Deed::Approve
        | Deed::Refuse
        | Deed::Withdraw
        | Deed::TakeBack
        | Deed::ReadBack(_) => {
            return consent(console, deed, stuck).await;
        }
    };
    let armed = console.armed(request, stuck).await?;
    Ok(console.act(armed).await.outcome)
}

async fn consent(console: &mut Console, deed: Deed, stuck: &Stuck) -> Result<Outcome, StepRefusal> {
    let facts = console.read(stuck).await;
    let none = || StepRefusal::new("there is no request", "");
    let reason = "two lookups found nothing";
    let consent = match deed {
        Deed::Ask => console.ask(stuck).await?,
        Deed::TakeBack => {
            let resume = facts.resumes.first().ok_or_else(none)?;
            approval::withdraw_retry_request(resume, reason, &console.context)?
        }
        Deed::LookUp
        | Deed::Resume
        | Deed::Hold
        | Deed::Release
        | Deed::Note
        | Deed::Escalate
        | Deed::ReadBack(_)
        | Deed::Approve
        | Deed::Refuse
        | Deed::Withdraw => {
            let request = facts.approvals.first().ok_or_else(none)?;
            if deed == Deed::Approve {
                let phrase = approval::approval_phrase(request, &facts, &console.context)?
                    .display_text()
                    .to_owned();
                let input = OperatorInput {
                    reason: reason.to_owned(),
                    phrase,
                    ..OperatorInput::default()
                };
                approval::approve_request(request, &facts, &input, &console.context)?
            } else if deed == Deed::Refuse {
                approval::refuse_approval_request(request, reason, &console.context, facts.at)?
            } else {
                approval::withdraw_approval_request(request, reason, &console.context)?
            }
        }
    };
    Ok(console.consent(consent).await.outcome)
}
