//! Offers `init` to somebody who opens the console on a database that has no mapping.

use std::io::{self, IsTerminal as _};
use std::time::Duration;

use config::settings::Settings;
use engine::clock;
use monitor::store_error::StoreError;
use pgconnect::EnvVarReader;

use crate::cli::args::{CommonArgs, InitArgs};
use crate::cli::connect;
use crate::cli::init::{self, Ending, PromptInputReader};
use crate::cli::out::{Failure, Out};

/// How long the console's start may be delayed. It reports a slower database on its own screen.
const PATIENCE: Duration = Duration::from_secs(3);

const UNKNOWN: &str = "unstuck does not know the tables of this database yet.";

/// Whether the database answers, and neither the configuration nor a built-in mapping describes it.
pub async fn is_unknown(settings: &Settings) -> bool {
    let (None, Ok(store)) = (&settings.mapping, connect::build_store(settings)) else {
        return false;
    };
    let inspected = clock::with_timeout(PATIENCE, store.inspect_before_poll()).await;
    matches!(inspected, Some(Err(StoreError::CannotAnswer { .. })))
}

/// Runs `init` if a person agrees.
pub async fn run(
    common: &CommonArgs,
    settings: &Settings,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> Result<Ending, Failure> {
    let mut input = io::BufReader::new(io::stdin());
    let mut answers = PromptInputReader { input: &mut input };
    let question = format!(
        "{UNKNOWN} Run unstuck init now? It changes nothing in the database without asking."
    );
    if !has_terminal() || answers.confirm(&question, "yes", out) != Some(true) {
        return Err(Failure::with_not_known_exit_code(format!(
            "{UNKNOWN} Run unstuck init."
        )));
    }
    Box::pin(init::run(
        &InitArgs::default(),
        common,
        settings,
        variable,
        out,
    ))
    .await
}

/// Whether a person who has read the end of `init` goes on to the console.
pub fn is_console_wanted(ending: Ending, out: &mut Out<'_>) -> bool {
    let question = match ending {
        Ending::Written => "Open the console now?",
        Ending::Installed => {
            "Open the console with --act now? There, F plans to finish the stuck payments."
        }
    };
    let mut input = io::BufReader::new(io::stdin());
    let mut answers = PromptInputReader { input: &mut input };
    has_terminal() && answers.confirm(question, "yes", out) == Some(true)
}

fn has_terminal() -> bool {
    io::stdin().is_terminal() && io::stdout().is_terminal()
}
