//! The command line: one file per subcommand, and the connections they share.
//!
//! [`run`] is the program's entry point. It parses the arguments, starts the command and returns
//! the exit code.

pub mod args;
pub mod audit;
pub mod check;
pub mod connect;
pub mod console;
pub mod doctor;
pub mod findings;
mod help;
pub mod init;
pub mod install;
pub mod list;
pub mod log;
mod order_number;
pub mod out;
pub mod provider;
pub mod reconcile;
mod refund_file;
pub mod rehearse;
pub mod replay;
mod report;
pub mod resume;
pub mod several;
pub mod show;
pub mod triage;

use crate::shell::signals;
use std::ffi::OsString;
use std::path::PathBuf;

use ::controls::team::ConsoleUserRole;
use clap::error::ErrorKind;
use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

use args::{
    AuditArgs, CheckArgs, CommonArgs, DemoArgs, InitArgs, InstallArgs, LabCommand, ReconcileArgs,
    ShowArgs, TriageArgs, UninstallArgs,
};
use config::ConfigSearchLocations;
use config::settings::Settings;
use out::{CommandResult, ExitCode, Failure, Out};
use payments::time::format_timestamp;
use pgconnect::EnvVarReader;

/// The console for stuck payments: it monitors them, looks them up at the provider and resumes
/// them. It cannot delete a record.
#[derive(Debug, Clone, PartialEq, Eq, Parser)]
#[command(
    name = "unstuck",
    // build.rs adds the commit.
    version = env!("UNSTUCK_VERSION"),
    about,
    after_help = "Without a command, unstuck opens the console.\nExit codes of check: 0 ok, 1 warning, 2 \
     critical, 3 not known.\nExit codes of the other commands: 0 done, 1 a problem was found \
     or the request was refused, 3 the result is not known.\nA usage error always exits with \
     3."
)]
pub struct Cli {
    #[command(flatten)]
    pub common: CommonArgs,
    /// The command to run. Without one, the console opens.
    #[command(subcommand)]
    pub command: Option<Command>,
}

/// The subcommands.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum Command {
    /// Find your payment tables, write the configuration, and offer to install
    Init(InitArgs),
    /// Try the configuration on payments that your service has finished, and name each difference;
    /// nothing is changed
    Rehearse(rehearse::RehearseArgs),
    /// Practise on a simulated incident in a temporary database
    Demo(DemoArgs),
    /// Print a one-line status for monitoring; it exits with 0, 1, 2 or 3
    Check(CheckArgs),
    /// Show one payment or idempotency record, with its lookups, timeline and next step
    Show(ShowArgs),
    /// List stuck records or payments with unknown outcome, each with its next step
    List(list::ListArgs),
    /// Resume stuck payments; look them up and make a plan, or apply or approve one
    Resume(resume::ResumeArgs),
    /// Write the report of an incident as Markdown or JSON, and check whether it is closed
    Report(report::ReportArgs),
    /// Find out whether a customer was charged twice and why, with the evidence and a reply to send
    Triage(TriageArgs),
    /// Open only the ticket screen, for support staff; it writes no files and changes no payments
    #[command(visible_alias = "support")]
    Ticket,
    /// Load settlement reports and list where they differ from your database
    Reconcile(ReconcileArgs),
    /// List the differences between the provider's charges and your payments
    Findings(findings::FindingsArgs),
    /// Stop a finding from raising an alarm, and log the reason
    Acknowledge(findings::AcknowledgeArgs),
    /// Check the set-up and say how to fix each problem
    Doctor,
    /// List or print the built-in provider adapters
    #[command(subcommand)]
    Provider(provider::ProviderCommand),
    /// Verify or export the audit log, resolve its unfinished actions, or dispute a lookup
    Audit(AuditArgs),
    /// Compare a naive and a correct payment service in a temporary database
    #[command(subcommand, visible_alias = "experiment")]
    Lab(LabCommand),
    /// Print or apply the SQL that installs schema unstuck, which is needed to make changes with
    /// --act
    Install(InstallArgs),
    /// Print the SQL that removes schema unstuck
    Uninstall(UninstallArgs),
    /// Print the JSON Schema of unstuck.toml, with which editors complete and check the file
    ConfigSchema {
        /// Print the schema of an adapter file instead
        #[arg(long)]
        adapter: bool,
    },
    /// Print a shell completion script
    Completions {
        /// The shell to write the script for
        shell: clap_complete::Shell,
    },
    /// Play a recording of the console; no database is needed
    Replay {
        /// The recording that unstuck --record FILE wrote
        file: PathBuf,
    },
}

/// Runs a command line and returns its exit code.
pub fn run(words: impl IntoIterator<Item = OsString>) -> ExitCode {
    // The order matters: the second hook restores the terminal before the first one prints the
    // panic.
    let _ = color_eyre::install();
    crate::shell::terminal::install_panic_hook();
    let (mut plain, mut errors) = (std::io::stdout(), std::io::stderr());
    let mut out = Out::new(&mut plain, &mut errors);
    let matches = help::arrange(Cli::command()).try_get_matches_from(words);
    match matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => {
            out.detect_terminal(cli.common.extent());
            let ended = run_in_async_runtime(&cli, &mut out);
            out.finish_command(ended)
        }
        Err(error) => print_help_or_usage_error(&error, &mut out),
    }
}

/// Prints help, the version or a usage error. A usage error exits with 3, because clap's usual 2
/// would page somebody.
fn print_help_or_usage_error(error: &clap::Error, out: &mut Out<'_>) -> ExitCode {
    let text = error.render().to_string();
    if matches!(
        error.kind(),
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
    ) {
        out.detect_terminal(document::Extent::Details);
        out.print_wrapped(&text);
        ExitCode::Ok
    } else {
        out.print_error(&text);
        ExitCode::NotKnown
    }
}

/// Starts the async runtime and runs the command in it.
fn run_in_async_runtime(cli: &Cli, out: &mut Out<'_>) -> CommandResult {
    if let Some(file) = &cli.common.log {
        let cannot = |error| {
            Failure::with_not_known_exit_code(format!(
                "--log: {} cannot be written: {error}",
                file.display()
            ))
        };
        log::start_file_logging(file).map_err(cannot)?;
    }
    if cli.common.record.is_some() && !matches!(cli.command, None | Some(Command::Demo(_))) {
        return Err(Failure::with_not_known_exit_code(
            "--record works only with the console and the demo. Use unstuck --record FILE or \
             unstuck demo --record FILE.",
        ));
    }
    // The console mostly waits for IO. The demo also runs a service and a provider, so it gets a
    // second thread.
    let threads = if matches!(cli.command, Some(Command::Demo(_) | Command::Lab { .. })) {
        2
    } else {
        1
    };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(threads)
        .enable_all()
        .build();
    let runtime = runtime.map_err(|error| {
        Failure::with_not_known_exit_code(format!("Worker threads could not be started: {error}"))
    })?;
    runtime.block_on(Box::pin(dispatch_command(cli, out)))
}

/// Reads the configuration again, since `init` has just written it.
async fn open_console_after_init(
    ending: init::Ending,
    common: &CommonArgs,
    out: &mut Out<'_>,
) -> CommandResult {
    if !console::offer::is_console_wanted(ending, out) {
        return Ok(ExitCode::Ok);
    }
    let mut common = common.clone();
    common.act |= ending == init::Ending::Installed;
    let cli = Cli {
        common,
        command: None,
    };
    Box::pin(dispatch_command(&cli, out)).await
}

async fn dispatch_command(cli: &Cli, out: &mut Out<'_>) -> CommandResult {
    let variable: EnvVarReader<'_> = &|name| std::env::var(name).ok();
    let common = &cli.common;
    signals::catch_file_size_limit_signal()?;
    // These commands run without resolved settings. `install` reads the configuration itself.
    match &cli.command {
        Some(Command::Demo(args)) => {
            return Box::pin(crate::demo::run(args, common, variable, out)).await;
        }
        Some(Command::Lab(command)) => return crate::demo::lab::run(command, out).await,
        Some(Command::Install(args)) => return install::run(args, common, variable, out).await,
        Some(Command::Uninstall(_)) => {
            out.print_lines(include_str!("cli/uninstall.sql"));
            return Ok(ExitCode::Ok);
        }
        Some(Command::Provider(command)) => return provider::run(command, out),
        Some(Command::ConfigSchema { adapter }) => {
            let schema = if *adapter {
                ::provider::adapter_json_schema()
            } else {
                config::json_schema()
            };
            out.print_lines(&schema);
            return Ok(ExitCode::Ok);
        }
        Some(Command::Completions { shell }) => {
            let mut script = Vec::new();
            clap_complete::generate(*shell, &mut Cli::command(), "unstuck", &mut script);
            out.print_lines(&String::from_utf8_lossy(&script));
            return Ok(ExitCode::Ok);
        }
        Some(Command::Replay { file }) => return replay::run(file, common, variable, out).await,
        Some(_) | None => {}
    }
    let config = config::load_config(
        common.config.as_deref(),
        &ConfigSearchLocations::with_default_folders(variable),
    )
    .map_err(Failure::from);
    if let Some(Command::Triage(args)) = &cli.command
        && let Some(file) = &args.from
    {
        return triage::print_verdict_for_bundle(args, file, &config?.team.languages, out);
    }
    let (all, config) = config
        .and_then(|config| {
            let all = Settings::resolve_selected_environments(
                &common.config_overrides(),
                &config,
                variable,
            )?;
            Ok((all, config))
        })
        .inspect_err(|_| {
            // Monitoring reads one line from stdout whatever went wrong. The full list of errors
            // goes to stderr.
            if let Some(Command::Check(args)) = &cli.command {
                check::report_unusable_configuration(args, out);
            }
        })?;
    let record = common.record.as_deref();
    match (&cli.command, all.as_slice()) {
        (None, [only]) if Box::pin(console::offer::is_unknown(only)).await => {
            let ending = Box::pin(console::offer::run(common, only, variable, out)).await?;
            Box::pin(open_console_after_init(ending, common, out)).await
        }
        (None, _) => console::run(&all, ConsoleUserRole::OnCall, record, variable, out).await,
        (Some(Command::Check(args)), _) => Ok(check::run(args, &all, variable, out).await),
        (Some(Command::Findings(args)), _) => {
            Box::pin(findings::list_findings(args, &all, variable, out)).await
        }
        (Some(Command::Acknowledge(args)), _) => {
            Box::pin(findings::acknowledge_finding(args, &all, variable, out)).await
        }
        (Some(Command::Show(args)), _) => Box::pin(show::run(args, &all, variable, out)).await,
        (Some(Command::Triage(args)), _) => Box::pin(triage::run(args, &all, variable, out)).await,
        (Some(Command::Ticket), [_]) => {
            console::run(&all, ConsoleUserRole::Support, record, variable, out).await
        }
        (Some(Command::Init(args)), [one]) => {
            match Box::pin(init::run(args, common, one, variable, out)).await? {
                init::Ending::Written => Ok(ExitCode::Ok),
                ending @ init::Ending::Installed => {
                    Box::pin(open_console_after_init(ending, common, out)).await
                }
            }
        }
        (Some(Command::Audit(args)), [one]) => Box::pin(audit::run(args, one, out)).await,
        (Some(Command::Reconcile(args)), [one]) => Box::pin(reconcile::run(args, one, out)).await,
        (Some(Command::List(args)), [one]) => Box::pin(list::run(args, one, variable, out)).await,
        (Some(Command::Resume(args)), [one]) => resume::run(args, one, variable, out).await,
        (Some(Command::Report(args)), [one]) => {
            Box::pin(report::run(args, one, &config, variable, out)).await
        }
        (Some(Command::Rehearse(args)), [one]) => {
            Box::pin(rehearse::run(args, one, variable, out)).await
        }
        (Some(Command::Doctor), [settings]) => {
            Ok(Box::pin(doctor::run(settings, common.extent(), variable, out)).await)
        }
        (
            Some(
                Command::Demo(_)
                | Command::Lab(_)
                | Command::Install(_)
                | Command::Uninstall(_)
                | Command::Provider(_)
                | Command::ConfigSchema { .. }
                | Command::Completions { .. }
                | Command::Replay { .. },
            ),
            _,
        )
        | (Some(_), [] | [_, _, ..]) => Err(Failure::with_not_known_exit_code(
            "This command works on one database at a time. Choose one with -e NAME.",
        )),
    }
}
