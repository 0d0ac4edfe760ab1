//! `unstuck resume`: plans, applies and approves resumes without a terminal, behind the console's guard.

mod apply;
mod approve;
mod comparison;
mod json;
mod page;
mod payment_id;
mod plan;
mod plan_files;
pub(super) mod progress;
mod proof;
mod results;
mod rowless;
mod stated;
mod watch;

use std::path::PathBuf;
use std::sync::Arc;

use clap::{ArgGroup, Args};

use super::out::{CommandResult, Failure, Out};
use crate::cli::args::reconcile::parse_text_encoding;
use crate::cli::connect;
use approve::ApprovalSelector;
use config::settings::Settings;
use engine::act::session::OperatorSession;
use guard::saved_plan::PlanId;
use payments::ids::OrderId;
use payments::resume::{NamedStep, ResumeKind};
use payments::time::Seconds;
use pgconnect::EnvVarReader;

pub use plan_files::PLAN_FILE_RETENTION;

#[derive(Debug, Clone, PartialEq, Eq, Args)]
#[command(
    override_usage = "unstuck resume ORDER | SCOPE KEY [--order ORDER] | payment ID | --all [--watch TIME] [--json]\n       \
        unstuck resume --all --step hand_back|not_charged|resend --act [--json]\n       \
        unstuck resume --stated FILE [--json]\n       \
        unstuck resume --apply PLAN --act --reason TEXT --ticket TICKET [--watch TIME] [--json]\n       \
        unstuck resume --approve PLAN [--act] [--json]",
    after_help = "Planning looks up payments at the provider and changes none of them. With --act it also \
     stores the lookups. Two stored lookups are needed to prove that nothing was \
     charged, and --step makes both.\n\nExit codes:\n  0  every step is planned, was done and verified, or is left to your recoverer\n  1  a \
     step was refused, was skipped or is waiting\n  3  the result is not known",
    group = ArgGroup::new("what").required(true).args(["scope", "all", "stated", "apply", "approve"])
)]
pub struct ResumeArgs {
    /// An order number, or the scope of the key, such as a tenant, user or client, or the word "payment"
    #[arg(value_name = "ORDER_OR_SCOPE")]
    pub scope: Option<String>,
    /// The idempotency key, or the payment id
    pub key: Option<String>,
    /// The order that this record belongs to, for cases where neither your rows nor the provider's
    /// charge name an order
    #[arg(long, value_name = "ORDER", requires = "key", conflicts_with_all = ["all", "stated", "apply", "approve"], value_parser = parse_order_id)]
    pub order: Option<OrderId>,
    /// Look up everything that is stuck or has an unknown outcome; without --step, the plan leaves out
    /// every step that may lead to a charge
    #[arg(long)]
    pub all: bool,
    /// Ask for a step by name. For records without a charge, hand_back lets your service retry, which
    /// charges customers, and not_charged marks them as failed; both need --act. With resend, a webhook
    /// is sent again even if Stripe has already delivered it
    #[arg(long, value_name = "STEP", conflicts_with_all = ["stated", "apply", "approve", "watch"], value_parser = parse_step)]
    pub step: Option<NamedStep>,
    /// Plan from what you found in the provider's portal: a table with the columns payment and charge,
    /// where charge is the charge's id, or "none" if the provider confirms that there is none
    #[arg(long, value_name = "FILE")]
    pub stated: Option<PathBuf>,
    /// The encoding of that file if it is not UTF-8 and has no byte order mark, such as windows-1252
    #[arg(long, value_name = "NAME", requires = "stated", value_parser = parse_text_encoding)]
    pub encoding: Option<settlement::options::TextEncoding>,
    /// Carry out a plan that you made on this machine
    #[arg(long, value_name = "PLAN", requires_all = ["reason", "ticket"])]
    pub apply: Option<PlanId>,
    /// Show the approval requests of somebody else's plan, or one request (ap_17); with --act, look
    /// up the payments at the provider and approve the requests
    #[arg(long, value_name = "PLAN")]
    pub approve: Option<ApprovalSelector>,
    /// Your reason for the change, such as what you observed; this is stored in the audit log
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["scope", "all", "stated"])]
    pub reason: Option<String>,
    /// The incident or ticket, such as INC-2291. An approval is logged under the ticket of its request
    #[arg(long, value_name = "TICKET", conflicts_with_all = ["scope", "all", "stated"])]
    pub ticket: Option<String>,
    /// Wait up to this long, such as 5m, until your application has recorded the payments
    #[arg(long, value_name = "TIME", conflicts_with = "approve", value_parser = payments::setting::parse_duration)]
    pub watch: Option<Seconds>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

fn parse_step(text: &str) -> Result<NamedStep, &'static str> {
    if text == "resend" {
        return Ok(NamedStep::Resend);
    }
    let step = text.parse().ok().and_then(ResumeKind::uncharged);
    step.map(NamedStep::Uncharged).ok_or(
        "expected hand_back, not_charged or resend. The other steps are planned without --step",
    )
}

fn parse_order_id(text: &str) -> Result<OrderId, &'static str> {
    match text.trim() {
        "" => Err("expected the order's id as your tables store it"),
        id => Ok(OrderId::new(id)),
    }
}

pub async fn run(
    args: &ResumeArgs,
    settings: &Settings,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    if let Some(id) = &args.apply {
        Box::pin(apply::apply_saved_resume_plan(
            id, args, settings, variable, out,
        ))
        .await
    } else if let Some(requests) = &args.approve {
        Box::pin(approve::run(requests, args, settings, variable, out)).await
    } else {
        Box::pin(plan::run(args, settings, variable, out)).await
    }
}

/// Connects to the database, and warns about providers that cannot be asked.
async fn open_session(
    settings: &Settings,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> Result<OperatorSession, Failure> {
    let store = Arc::new(connect::build_store_for_plan(settings)?);
    let (providers, unusable) = connect::open_provider_accounts(settings, &store, variable);
    let session = OperatorSession::connect(store, providers, settings.safety_check_context()).await;
    let session = session.map_err(Failure::for_undetermined_result)?;
    for why in unusable {
        out.print_error(&why);
    }
    out.show_activity("Reading the payments and their charges");
    Ok(session)
}
