//! `unstuck provider`: prints the built-in adapters, because the packages hold no source files.

use clap::Subcommand;

use super::out::{CommandResult, ExitCode, Failure, Out};
use ::provider::{BUILT_IN_ADAPTERS, built_in_adapter};

#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum ProviderCommand {
    /// List the built-in adapters, with the variables that hold their credentials
    List,
    /// Print the file of a built-in adapter, to read it or to start your own from it
    Show {
        /// The adapter's name, as unstuck provider list prints it
        name: String,
    },
}

pub fn run(command: &ProviderCommand, out: &mut Out<'_>) -> CommandResult {
    match command {
        ProviderCommand::List => list_built_in_adapters(out),
        ProviderCommand::Show { name } => out.print_lines(built_in_adapter_text(name)?),
    }
    Ok(ExitCode::Ok)
}

fn list_built_in_adapters(out: &mut Out<'_>) {
    let mut row = |name: &str, secret: &str, user: &str, address: &str| {
        out.print_line(&format!("{name:<13}{secret:<27}{user:<29}{address}"));
    };
    row("adapter", "secret_env", "user_env", "base_url");
    for adapter in BUILT_IN_ADAPTERS
        .iter()
        .filter_map(|(name, _)| built_in_adapter(name))
    {
        let auth = adapter.auth.as_ref();
        let user = auth.and_then(|auth| auth.user_variable.as_deref());
        row(
            &adapter.kind,
            auth.map_or("-", |auth| &auth.variable),
            user.unwrap_or("-"),
            adapter.address.as_deref().unwrap_or("(you must set it)"),
        );
    }
}

fn built_in_adapter_text(name: &str) -> Result<&'static str, Failure> {
    let found = BUILT_IN_ADAPTERS.iter().find(|(known, _)| *known == name);
    found.map(|(_, text)| *text).ok_or_else(|| {
        let known: Vec<&str> = BUILT_IN_ADAPTERS.iter().map(|(known, _)| *known).collect();
        Failure::with_not_known_exit_code(format!(
            "There is no built-in adapter {name:?}. Choose one of: {}.",
            known.join(", ")
        ))
    })
}
