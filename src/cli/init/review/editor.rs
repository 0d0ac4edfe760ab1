//! Lets a person edit the draft in their own editor.

use std::fs;
use std::process::Command;

use crate::cli::out::Failure;
use pgconnect::EnvVarReader;

/// Returns the text as the editor has saved it. The configuration file itself is written only when `init` ends.
pub fn edit(text: &str, variable: EnvVarReader<'_>) -> Result<String, Failure> {
    let mut named = ["VISUAL", "EDITOR"].into_iter().filter_map(variable);
    let editor = named.find(|editor| !editor.trim().is_empty());
    let editor = editor.unwrap_or_else(|| "vi".to_owned());
    let failure = |why: &dyn std::fmt::Display| {
        Failure::problem_or_refusal(format!(
            "The editor {editor} {why}. Set EDITOR to the one that you use, or accept the mapping and edit the file afterwards."
        ))
    };
    let words = shlex::split(&editor).unwrap_or_default();
    let Some((program, arguments)) = words.split_first() else {
        return Err(failure(&"has a quote that is not closed"));
    };
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("unstuck.toml");
    fs::write(&file, text)?;
    let status = Command::new(program).args(arguments).arg(&file).status();
    let status = status.map_err(|why| failure(&format!("could not be started ({why})")))?;
    if !status.success() {
        return Err(failure(&format!("ended with {status}")));
    }
    Ok(fs::read_to_string(&file)?)
}
