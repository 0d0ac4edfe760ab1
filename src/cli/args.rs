//! The command-line arguments. This module only parses them; its doc comments are the `--help`
//! text.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};

use config::settings::CommandLineOverrides;
use document::Extent;
use guard::chain::AuditChainHeadHash;
use payments::environment::EnvironmentKind;
use payments::ids::{EvidenceId, LogId};
use values::{TimeRangeStart, parse_audit_log_id, parse_lookup_id, since};

pub(super) mod reconcile;
pub(super) mod values;

pub use reconcile::ReconcileArgs;

/// The options that every command accepts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a command-line flag")]
pub struct CommonArgs {
    /// Configuration file [default: ./unstuck.toml, then ~/.config/unstuck/, then /etc/unstuck/]
    #[arg(long, value_name = "FILE", global = true)]
    pub config: Option<PathBuf>,
    /// Environment from the configuration to use; the console, check, triage and show also accept a
    /// list (eu,us) or all
    #[arg(long, short, value_name = "NAME", global = true)]
    pub environment: Option<String>,
    /// Allow actions that change records, after their safety checks; without this flag they are
    /// only shown
    #[arg(long, visible_alias = "allow-changes", global = true)]
    pub act: bool,
    /// Show the details that a terminal otherwise leaves out; doctor then also lists the checks that
    /// passed and the features that are off
    #[arg(long, global = true)]
    pub verbose: bool,
    /// Draw with ASCII characters only
    #[arg(long, global = true)]
    pub ascii: bool,
    /// Leave the mouse to the terminal, so that it selects text
    #[arg(long, global = true)]
    pub no_mouse: bool,
    /// Colour theme: a built-in one such as dark or light, or themes/NAME.toml next to the
    /// configuration file
    #[arg(long, value_name = "NAME", global = true)]
    pub theme: Option<String>,
    /// Seconds between database polls, at least 1
    #[arg(long, visible_alias = "poll-interval", value_name = "SECONDS", global = true, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    pub poll: Option<u64>,
    /// Record the console to this new file; play it with unstuck replay FILE
    #[arg(long, value_name = "FILE", global = true)]
    pub record: Option<PathBuf>,
    /// Append diagnostic messages to this file
    #[arg(long, visible_alias = "log-file", value_name = "FILE", global = true)]
    pub log: Option<PathBuf>,
}

impl CommonArgs {
    pub fn extent(&self) -> Extent {
        if self.verbose {
            Extent::Details
        } else {
            Extent::Summary
        }
    }

    /// Returns the command-line options that take precedence over the configuration file.
    pub fn config_overrides(&self) -> CommandLineOverrides {
        CommandLineOverrides {
            environment: self.environment.clone(),
            act: self.act,
            ascii: self.ascii,
            no_mouse: self.no_mouse,
            theme: self.theme.clone(),
            poll: self.poll,
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a command-line flag")]
pub struct InitArgs {
    /// Print what was found as one JSON object, and write nothing
    #[arg(long, conflicts_with_all = ["yes", "print"])]
    pub json: bool,
    /// Ask no questions: accept every guessed setting, and list the uncertain ones under
    /// `not_confirmed`
    #[arg(long)]
    pub yes: bool,
    /// Turn `[finish]` on without asking, for the steps that pass the rehearsal
    #[arg(long, conflicts_with = "json")]
    pub finish: bool,
    /// Print the configuration instead of writing it
    #[arg(long)]
    pub print: bool,
    /// Guess the mapping even if the database belongs to a known application, such as pretix
    #[arg(long)]
    pub no_preset: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct DemoArgs {
    /// The incident to simulate [default: pod-crash]; --list shows them all
    pub incident: Option<String>,
    /// List all incidents, each with a short description
    #[arg(long, conflicts_with_all = ["incident", "seed", "join"])]
    pub list: bool,
    /// Seed for the random data; the same seed produces the same incident
    #[arg(long, value_name = "NUMBER", default_value_t = 7)]
    pub seed: u64,
    /// The features of the simulated provider
    #[arg(
        long,
        value_name = "KIND",
        default_value = "full",
        conflicts_with = "join"
    )]
    pub provider: DemoProviderKind,
    /// Run an incident as a drill, with hints, a timer and a debrief; :learn in the console lists
    /// the drills
    #[arg(long, value_name = "INCIDENT", conflicts_with = "incident")]
    pub drill: Option<String>,
    /// Write the debrief of the drill to this new file, as Markdown
    #[arg(long, value_name = "FILE", requires = "drill")]
    pub debrief: Option<PathBuf>,
    /// Join a demo that runs in another terminal, as the approver; type :second in that demo's
    /// console to see which DIR to pass
    #[arg(long, value_name = "DIR", conflicts_with_all = ["incident", "seed", "drill", "debrief"])]
    pub join: Option<PathBuf>,
}

/// The features of the demo's provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DemoProviderKind {
    /// Supports idempotency keys and lookups
    Full,
    /// Ignores idempotency keys, so every request is a new charge
    NoKeys,
    /// Supports lookups only by its own ids
    NoLookup,
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct CheckArgs {
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    pub format: CheckFormat,
    /// The same as --format json
    #[arg(long, conflicts_with = "format")]
    pub json: bool,
    /// Write the output to this file atomically instead of printing it
    #[arg(long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Check every rule against all rows, not only those that changed since the last run, and compare
    /// all of the provider's charges in the period of `compare_back`, however long that takes
    #[arg(long, visible_alias = "full")]
    pub audit: bool,
    /// How long to wait for a slow database [default with several databases: 8, or 2 once one of them
    /// has reported a critical alarm; with --audit: no limit]
    #[arg(long, visible_alias = "timeout", value_name = "SECONDS")]
    pub wait: Option<u64>,
}

/// The output format of `check`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum CheckFormat {
    /// One line, with Nagios performance data after a "|"
    Text,
    /// One JSON object
    Json,
    /// Metrics in the Prometheus text format
    Prometheus,
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct ShowArgs {
    /// An order number, or the scope of the idempotency key, such as a tenant, user or client. For a
    /// payment that has no idempotency record, write "payment" here and its id as KEY. If your keys
    /// have no scope, write "key" here
    #[arg(value_name = "ORDER_OR_SCOPE")]
    pub scope: String,
    /// The idempotency key, or the payment id
    pub key: Option<String>,
    /// Print one JSON object; unknown values are null
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
#[command(
    after_help = "--apply connects to the address in UNSTUCK_INSTALL_DATABASE_URL. That database user \
     must own the database and its tables, and have CREATEROLE. The console's own role \
     cannot install anything, and must not be able to.",
    group = clap::ArgGroup::new("way").required(true).args(["print", "apply"])
)]
pub struct InstallArgs {
    /// Print the SQL script
    #[arg(long)]
    pub print: bool,
    /// Run the script in one transaction, and store the environment's name in the database
    #[arg(long)]
    pub apply: bool,
    /// The kind of environment that this database belongs to; needed only the first time
    #[arg(long, value_name = "KIND")]
    pub kind: Option<EnvironmentKindArg>,
    /// Let operators have this privilege in production; name it as `unstuck doctor` does, and repeat the flag for more
    #[arg(long, value_name = "PRIVILEGE", requires = "apply")]
    pub accept: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct UninstallArgs {
    /// Print the SQL script, which you then run yourself
    #[arg(long, required = true)]
    pub print: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum EnvironmentKindArg {
    /// Real customers and real money
    Production,
    /// A test environment that mirrors production
    Staging,
    /// A developer's own database
    Development,
    /// A temporary database for practice
    Demo,
}

impl From<EnvironmentKindArg> for EnvironmentKind {
    fn from(kind: EnvironmentKindArg) -> Self {
        match kind {
            EnvironmentKindArg::Production => Self::Production,
            EnvironmentKindArg::Staging => Self::Staging,
            EnvironmentKindArg::Development => Self::Development,
            EnvironmentKindArg::Demo => Self::Demo,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
#[command(
    after_help = "Exit codes:\n  0  charged once, not charged, or two separate purchases\n  1  charged \
     twice or about to be, paid but not recorded in your database,\n     a response went to \
     another tenant, or several payments match\n  3  in doubt, low confidence, or not known"
)]
pub struct TriageArgs {
    /// What to search for: an order, payment, key, provider id or customer, or a sentence that
    /// contains one
    #[arg(required_unless_present = "from", conflicts_with = "from")]
    pub what: Option<String>,
    /// Analyse a file of saved evidence (a bundle) instead of the database (TOML or JSON; "-" reads
    /// standard input)
    #[arg(long, visible_alias = "bundle", value_name = "BUNDLE", conflicts_with_all = ["scope", "lookup", "others"])]
    pub from: Option<PathBuf>,
    /// Search only this scope, such as a tenant, user or client
    #[arg(long)]
    pub scope: Option<String>,
    /// Look up each payment at the provider first (it is only read; nothing is stored). This is the
    /// default when the answer is printed as text to a terminal
    #[arg(long)]
    pub lookup: bool,
    #[command(flatten)]
    pub form: TriageFormatArgs,
    /// Write the evidence to this new file as a JSON bundle, with customer data masked
    #[arg(long, value_name = "BUNDLE")]
    pub export: Option<PathBuf>,
    /// List other orders affected by the same cause, instead of this order's verdict
    #[arg(long, visible_alias = "same-cause")]
    pub others: bool,
    /// Ask the provider about all orders affected by the same cause, and write the charges that
    /// should be refunded to this new CSV file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["from", "others", "json", "md", "svg", "export"])]
    pub refunds: Option<PathBuf>,
    /// How far back to search for other affected orders: a duration (7d), a date or a time
    #[arg(long, value_name = "TIME", default_value = "7d", value_parser = since)]
    pub since: TimeRangeStart,
    /// The language of the reply to the customer
    #[arg(long, value_name = "LANGUAGE", default_value = "en")]
    pub language: String,
}

/// The output format of `triage`. The default is plain text.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
#[group(multiple = false)]
pub struct TriageFormatArgs {
    /// Print the verdict as one JSON object; unknown values are null
    #[arg(long)]
    pub json: bool,
    /// Print the whole result as Markdown
    #[arg(long, visible_alias = "markdown")]
    pub md: bool,
    /// Print a diagram of what happened, as SVG
    #[arg(long)]
    pub svg: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct AuditArgs {
    #[command(subcommand)]
    pub what: AuditCommand,
}

/// The subcommands of `audit`. Only `read-back` and `dispute` write, and only to schema `unstuck`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum AuditCommand {
    /// Check the audit log's hash chain and name the first broken row (exit 0 intact, 1 broken, 3
    /// not known)
    Verify(VerifyArgs),
    /// Print the audit log for a report or an archive, and check its hash chain
    Export(ExportArgs),
    /// Find and log the outcome of actions that were logged as started but never as finished, and
    /// cancel those that never reached the database (exit 0 all resolved, 3 not known)
    #[command(visible_alias = "resolve")]
    ReadBack(ResolveUnfinishedActionsArgs),
    /// Mark a stored lookup at the provider as untrustworthy and escalate its record (needs --act,
    /// and a database user other than the one who stored the lookup)
    Dispute(DisputeLookupArgs),
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct DisputeLookupArgs {
    /// The scope of the idempotency record
    pub scope: String,
    /// The idempotency key
    pub key: String,
    /// The id of the lookup, as unstuck show prints it (ev_17)
    #[arg(value_name = "LOOKUP", value_parser = parse_lookup_id)]
    pub look_up: EvidenceId,
    /// Why the lookup should not be trusted
    #[arg(long, value_name = "TEXT")]
    pub reason: String,
    /// The incident or ticket in which the case will be decided
    #[arg(long, value_name = "TICKET")]
    pub ticket: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct ResolveUnfinishedActionsArgs {
    /// Audit log ids (au_17) of the actions to resolve, whatever their age [default: all unfinished
    /// actions older than a minute]
    #[arg(value_name = "INTENT", value_parser = parse_audit_log_id)]
    pub intents: Vec<LogId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct VerifyArgs {
    /// A hash that an earlier run printed as "head"; detects rows that were removed from the end of
    /// the log since then
    #[arg(long, visible_alias = "latest-hash", value_name = "HASH", value_parser = AuditChainHeadHash::parse)]
    pub head: Option<AuditChainHeadHash>,
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct ExportArgs {
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "ndjson")]
    pub format: AuditExportFormat,
    /// Only rows written since this date or time (2026-07-01 12:00Z) or within this duration (2h)
    #[arg(long, value_name = "WHEN", value_parser = since)]
    pub since: Option<TimeRangeStart>,
    /// Only rows of this incident or ticket
    #[arg(long, value_name = "TICKET")]
    pub ticket: Option<String>,
    /// Only rows about this scope
    #[arg(long, value_name = "SCOPE")]
    pub scope: Option<String>,
    /// Only rows about this key in the scope
    #[arg(long, value_name = "KEY", requires = "scope")]
    pub key: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum AuditExportFormat {
    /// One JSON object per line: a header, every row with all its fields, and a footer
    Ndjson,
    /// A table for an incident report, with one line per action
    Markdown,
}

#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum LabCommand {
    /// Send the same requests to a naive and a correct payment service, and compare the results with
    /// the expected ones (exit 0 as expected, 1 different, 3 not known)
    #[command(visible_alias = "run")]
    Verify {
        /// Print the results as one JSON object
        #[arg(long)]
        json: bool,
    },
}
