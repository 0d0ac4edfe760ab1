//! Reads a case from an untrusted document.
//!
//! Errors name the table, row and field. Unknown names are reported, because a misspelt source
//! would otherwise count as missing.

use serde_ignored::Path;
use serde_json::Value;
use serde_path_to_error::{Deserializer, Track};

use super::Bundle;
use super::charge::parse_class;
use crate::case::SupportCase;

/// The maximum number of rows in one table of an evidence bundle.
pub const MAX_ROWS_PER_TABLE: usize = 10_000;
/// The maximum length of one string in an evidence bundle, in bytes. Ids and sentences are far shorter.
pub const MAX_TEXT_BYTES: usize = 16 * 1024;
/// The maximum number of items in a list within a row, such as the aliases of a charge.
pub(super) const MAX_LIST_ITEMS_PER_ROW: usize = 20;
/// The maximum number of unknown table and field names in an evidence bundle that are reported individually.
const MAX_REPORTED_UNKNOWN_NAMES: usize = 20;
const CASE_FILE_TABLE_NAMES: [&str; 7] = [
    "request",
    "record",
    "payment",
    "transition",
    "charge",
    "webhook",
    "settlement",
];

/// A parsed support case, and warnings about the unknown names in its file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParsedSupportCaseFile {
    pub case: SupportCase,
    /// A warning for each table or field name that was ignored, and for each charge state that is not known.
    pub passed_over: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SupportCaseParseError {
    #[error(
        "the bundle is empty: it has no evidence table ([[request]], [[payment]], \
         [[charge]], …){0}",
        .passed_over.first().map_or_default(|reported| format!(". {reported}"))
    )]
    Empty {
        /// The unknown table and field names that were ignored. One may be a misspelt table.
        passed_over: Vec<String>,
    },
    /// A value in the support case file has the wrong type or size.
    #[error("{place}: {why}")]
    Wrong {
        /// The location of the invalid value in the case file: its table, its row (counted from 1) and its field.
        place: String,
        /// A description of the value that was expected and the value that was found.
        why: String,
    },
}

/// Returns a warning for each charge whose `class` is not a known state. Such charges count as not final, which changes
/// the verdict.
fn unknown_charge_state_warnings(document: &Value) -> Vec<String> {
    let charges = document.get("charge").and_then(Value::as_array);
    let unknown = |(nth, charge): (usize, &Value)| {
        let word = charge.get("class")?.as_str()?;
        parse_class(word).is_none().then(|| {
            format!(
                "Not known: {} has the class {:?}, so it counts as not final. The classes are \
                 succeeded, authorised, pending, open, failed, reversed, refunding, disputed and \
                 charged_back.",
                describe_document_position(&["charge", &nth.to_string()]),
                truncate_for_message(word)
            )
        })
    };
    let charges = charges.into_iter().flatten().enumerate();
    charges
        .filter_map(unknown)
        .take(MAX_REPORTED_UNKNOWN_NAMES)
        .collect()
}

/// Reads a case from a document.
///
/// # Errors
/// Fails if the document has no evidence, or if a value has the wrong type or size.
pub fn parse_support_case_document(
    mut document: Value,
) -> Result<ParsedSupportCaseFile, SupportCaseParseError> {
    let Some(tables) = document.as_object_mut() else {
        return Err(SupportCaseParseError::Wrong {
            place: describe_document_position(&[]),
            why: "expected an object with named tables".to_owned(),
        });
    };
    // Test cases keep their expected result here. It is not evidence.
    tables.remove("expect");
    check_size_limits(&document, &mut Vec::new())?;
    let has_evidence = CASE_FILE_TABLE_NAMES
        .iter()
        .any(|table| document.get(table).is_some_and(|rows| !rows.is_null()));
    let (mut passed_over, mut more) = (unknown_charge_state_warnings(&document), 0_usize);
    let mut track = Track::new();
    let read =
        serde_ignored::deserialize(Deserializer::new(document, &mut track), |path: Path<'_>| {
            if passed_over.len() < MAX_REPORTED_UNKNOWN_NAMES {
                let path = path.to_string();
                let mut names: Vec<&str> = path.split('.').filter(|name| *name != "?").collect();
                let name = truncate_for_message(names.pop().unwrap_or_default());
                passed_over.push(format!(
                    "Ignored: {} has {name}, which is not a known name.",
                    describe_document_position(&names)
                ));
            } else {
                more = more.saturating_add(1);
            }
        });
    let bundle: Bundle = read.map_err(|error: serde_json::Error| {
        let path = track.path().to_string().replace(['[', ']'], ".");
        let names: Vec<&str> = path.split('.').filter(|name| !name.is_empty()).collect();
        let mut why = truncate_for_message(&error.to_string());
        // Only times are parsed from a text.
        if why.contains("input") {
            why.push_str(" (expected a time with its zone, such as 2026-03-02T09:00:00Z)");
        }
        SupportCaseParseError::Wrong {
            place: describe_document_position(&names),
            why,
        }
    })?;
    if more > 0 {
        passed_over.push(format!("Ignored: {more} more unknown names."));
    }
    if has_evidence {
        Ok(ParsedSupportCaseFile {
            case: bundle.into(),
            passed_over,
        })
    } else {
        Err(SupportCaseParseError::Empty { passed_over })
    }
}

/// Rejects texts and lists that exceed the size limits.
fn check_size_limits<'v>(
    value: &'v Value,
    path: &mut Vec<std::borrow::Cow<'v, str>>,
) -> Result<(), SupportCaseParseError> {
    let refuse = |path: &[std::borrow::Cow<'v, str>], why: String| {
        let names: Vec<&str> = path.iter().map(AsRef::as_ref).collect();
        Err(SupportCaseParseError::Wrong {
            place: describe_document_position(&names),
            why,
        })
    };
    match value {
        Value::String(text) if text.len() > MAX_TEXT_BYTES => refuse(
            path,
            format!(
                "the text is {} bytes long, and the limit is {MAX_TEXT_BYTES}",
                text.len()
            ),
        ),
        Value::Array(items) => {
            let most = if path.len() > 1 {
                MAX_LIST_ITEMS_PER_ROW
            } else {
                MAX_ROWS_PER_TABLE
            };
            if items.len() > most {
                return refuse(
                    path,
                    format!(
                        "{} rows, and the limit is {most}. Reduce the bundle to one support \
                         question",
                        items.len()
                    ),
                );
            }
            items.iter().enumerate().try_for_each(|(nth, item)| {
                path.push(nth.to_string().into());
                let checked = check_size_limits(item, path);
                path.pop();
                checked
            })
        }
        Value::Object(fields) => fields.iter().try_for_each(|(name, field)| {
            path.push(name.as_str().into());
            let checked = check_size_limits(field, path);
            path.pop();
            checked
        }),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Ok(()),
    }
}

/// Describes a position in the document, given the names and indexes that lead to it.
fn describe_document_position(names: &[&str]) -> String {
    let row = |nth: &str| {
        nth.parse::<usize>()
            .map_or_else(|_| nth.to_owned(), |nth| nth.saturating_add(1).to_string())
    };
    match names {
        [] | ["?"] => "the whole document".to_owned(),
        [field] => format!("field {}", truncate_for_message(field)),
        [table, nth] => format!("[[{}]] row {}", truncate_for_message(table), row(nth)),
        [table, nth, field, ..] => format!(
            "[[{}]] row {}, field {}",
            truncate_for_message(table),
            row(nth),
            truncate_for_message(field)
        ),
    }
}

/// Truncates a text so that it fits into a message.
fn truncate_for_message(text: &str) -> String {
    let mut start: String = text.chars().take(160).collect();
    if start.len() < text.len() {
        start.push('…');
    }
    start
}
