//! Exports of a case: the facts for engineering and the evidence files. Customers are masked in all
//! of them.

use super::judge::SupportCaseWithVerdict;
use crate::effect::ExportFile;
use crate::screen::ticket::Identity;
use document::purchase::{for_on_call, ticket};
use payments::command_line::CommandLine;
use payments::time::{Instant, Now};
use safetext::mask::SensitiveDataMasker;
use safetext::safe_text;
use triage::bundle::case_to_masked_json;
use triage::lanes::CaseTimeline;
use triage::page::svg::render_timeline_svg;
use triage::reply::{self, ReplyLanguage};
use triage::verdict::decide_support_case_verdict;

/// The maximum length of the part of a file name that comes from an order or a key.
const MAX_FILE_NAME_PART_CHARS: usize = 40;

/// Returns the shell command that opens this support case again.
fn reopen_case_command(answered: &SupportCaseWithVerdict) -> String {
    let command = answered.id.as_charge().map_or_else(
        || CommandLine::triage_record(&answered.id),
        |charge| CommandLine::triage(charge.as_str()),
    );
    let link = command.with_lookup().to_string();
    SensitiveDataMasker::default()
        .mask_personal_data_in_id(&link)
        .into_owned()
}

/// Returns the message for the payments on-call engineer: what is asked of them, and a summary of the support case.
pub fn on_call_message(answered: &SupportCaseWithVerdict, identity: Identity) -> String {
    let masked = answered.case.clone().with_personal_data_masked();
    let triage = decide_support_case_verdict(&masked);
    let request = reply::message_to_on_call_engineer(&triage);
    let opening: Vec<String> = match identity {
        Identity::Certain => request.into_iter().collect(),
        Identity::InDoubt(doubt) => vec![doubt.to_string()],
        Identity::Confirmed => {
            let basis = "The search had no exact match, and support has confirmed the customer.";
            request.into_iter().chain([basis.to_owned()]).collect()
        }
    };
    let facts = for_on_call(&masked, &triage, &reopen_case_command(answered)).to_plain_text();
    let lines = opening.iter().map(String::as_str).chain(facts.lines());
    lines.map(safe_text).collect::<Vec<_>>().join("\n")
}

/// Returns the export files of a support case: its evidence as JSON, its verdict page as Markdown and its timeline as
/// SVG.
pub fn support_case_export_files(
    answered: &SupportCaseWithVerdict,
    language: &ReplyLanguage,
    now: Now,
) -> Vec<ExportFile> {
    let masked = answered.case.clone().with_personal_data_masked();
    let triage = decide_support_case_verdict(&masked);
    let name = format!(
        "ticket-{}-{}",
        sanitize_file_name(answered.id.key.as_str()),
        file_name_timestamp(now.0)
    );
    let file = |ending: &str, text: String| ExportFile {
        name: format!("{name}.{ending}"),
        text,
    };
    vec![
        // A case is plain data, so serialising it cannot fail.
        file("json", case_to_masked_json(&masked).unwrap_or_default()),
        file(
            "md",
            ticket(&masked, &triage, language, &reopen_case_command(answered)).to_markdown(),
        ),
        file(
            "svg",
            render_timeline_svg(
                &CaseTimeline::from_case(&masked),
                &answered.id.to_string(),
                triage.verdict.as_str(),
            ),
        ),
    ]
}

/// Formats a time for use in a file name.
pub fn file_name_timestamp(at: Instant) -> String {
    at.format("%Y%m%dT%H%M%SZ").to_string()
}

/// Replaces every character that is special to a file system or a shell.
pub fn sanitize_file_name(text: &str) -> String {
    let safe = text.chars().map(|c| {
        if c.is_ascii_alphanumeric() || c == '-' {
            c
        } else {
            '_'
        }
    });
    let name: String = safe.take(MAX_FILE_NAME_PART_CHARS).collect();
    name.trim_start_matches('-').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sanitized_file_name_cannot_escape_its_folder() {
        assert_eq!(sanitize_file_name("../../etc/passwd"), "______etc_passwd");
        assert_eq!(sanitize_file_name("-rf ~"), "rf__");
        assert_eq!(sanitize_file_name("\u{202e}\u{1b}[2J"), "___2J");
        assert_eq!(
            sanitize_file_name(&"k".repeat(500)).len(),
            MAX_FILE_NAME_PART_CHARS
        );
    }
}
