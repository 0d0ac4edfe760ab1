//! Exports of a case: the facts for engineering and the evidence files. Customers are masked in all
//! of them.

use super::judge::Answered;
use crate::effect::ExportFile;
use payments::mask::Masks;
use payments::text::safe_text;
use payments::time::{Instant, Now};
use triage::lanes::Lanes;
use triage::page::answer;
use triage::page::svg::svg;
use triage::reply::{self, Language};
use triage::verdict::judge;

/// The maximum length of the part of a file name that comes from an order or a key.
const LONGEST_NAME: usize = 40;

/// Returns the command that opens this case again.
fn link(answered: &Answered) -> String {
    let link = format!(
        "unstuck triage {} --scope {}",
        answered.id.key, answered.id.scope
    );
    Masks::default().hide_in_id(&link).into_owned()
}

/// The message for payments on-call: what is asked of them, and the facts.
pub fn facts(answered: &Answered, weakness: Option<&str>, now: Now) -> String {
    let masked = answered.case.clone().masked();
    let triage = judge(&masked);
    let opening = match weakness {
        Some(weakness) => Some(format!("{weakness}: this may be another customer.")),
        None => reply::request_for_on_call(&triage),
    };
    let facts = reply::engineering(&masked, &triage, &link(answered), now.0);
    let text = opening.map(|line| line + "\n").unwrap_or_default() + &facts;
    text.lines().map(safe_text).collect::<Vec<_>>().join("\n")
}

/// The evidence, the answer and the timeline.
pub fn export(answered: &Answered, language: &Language, now: Now) -> Vec<ExportFile> {
    let masked = answered.case.clone().masked();
    let triage = judge(&masked);
    let name = format!(
        "ticket-{}-{}",
        plain(answered.id.key.as_str()),
        stamp(now.0)
    );
    let file = |ending: &str, text: String| ExportFile {
        name: format!("{name}.{ending}"),
        text,
    };
    vec![
        // A case is plain data, so serialising it cannot fail.
        file(
            "json",
            serde_json::to_string_pretty(&masked).unwrap_or_default(),
        ),
        file(
            "md",
            answer(&masked, &triage, language, &link(answered)).markdown(),
        ),
        file(
            "svg",
            svg(
                &Lanes::from_case(&masked),
                &answered.id.to_string(),
                triage.verdict.as_str(),
            ),
        ),
    ]
}

/// Formats a time for use in a file name.
pub fn stamp(at: Instant) -> String {
    at.format("%Y%m%dT%H%M%SZ").to_string()
}

/// Replaces every character that is special to a file system or a shell.
pub fn plain(text: &str) -> String {
    let safe = text.chars().map(|c| {
        if c.is_ascii_alphanumeric() || c == '-' {
            c
        } else {
            '_'
        }
    });
    let name: String = safe.take(LONGEST_NAME).collect();
    name.trim_start_matches('-').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_stays_in_its_folder() {
        assert_eq!(plain("../../etc/passwd"), "______etc_passwd");
        assert_eq!(plain("-rf ~"), "rf__");
        assert_eq!(plain("\u{202e}\u{1b}[2J"), "___2J");
        assert_eq!(plain(&"k".repeat(500)).len(), LONGEST_NAME);
    }
}
