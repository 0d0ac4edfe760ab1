//! `unstuck replay FILE`: plays a recording. It uses no database or provider, and offers no
//! actions.

use std::path::Path;

use super::args::Common;
use super::out::{CommandResult, ExitCode, Failure, Out};
use super::settings;
use crate::shell::film::{self, CannotPlay};
use crate::shell::replay;
use store::address::Variable;

/// Plays a recording until the user quits. Reads no configuration and no database address.
pub async fn run(
    file: &Path,
    common: &Common,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let look = settings::look(common, None, variable)?;
    let film = film::load(file).map_err(|refused| match refused {
        CannotPlay::Unreadable { .. } | CannotPlay::NoFile(_) => {
            Failure::not_known(refused.to_string())
        }
        CannotPlay::NoFilm(_) | CannotPlay::TooLarge(_) => Failure::finding(refused.to_string()),
    })?;
    let broken_at = film.broken_at;
    let played = replay::play(film, &look).await;
    played.map_err(|error| Failure::not_known(format!("The terminal cannot be used: {error}")))?;
    if let Some(line) = broken_at {
        out.line(&format!(
            "The recording is incomplete: line {line} cannot be read."
        ));
    }
    Ok(ExitCode::Ok)
}
