//! Reads a case from an untrusted document.
//!
//! Errors name the table, row and field. Unknown names are reported, because a misspelt source
//! would otherwise count as missing.

use serde_ignored::Path;
use serde_json::Value;
use serde_path_to_error::{Deserializer, Track};

use super::Case;

/// The maximum number of rows in one table.
pub const MOST_ROWS: usize = 10_000;
/// The maximum length of one text in bytes. Ids and sentences are far shorter.
pub const LONGEST_TEXT: usize = 16 * 1024;
/// The maximum number of items in a list within a row, such as the aliases of a charge.
pub(super) const MOST_ITEMS: usize = 20;
/// The maximum number of unknown names that are reported individually.
const MOST_REPORTED: usize = 20;
const EVIDENCE: [&str; 7] = [
    "request",
    "record",
    "payment",
    "transition",
    "charge",
    "webhook",
    "settlement",
];

/// A case, and the unknown names in its document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FromFile {
    pub case: Case,
    /// A sentence for each name that was ignored, and for each class that is not known.
    pub passed_over: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoCase {
    #[error(
        "the bundle is empty: it has no evidence table ([[request]], [[payment]], \
         [[charge]], …){0}",
        .passed_over.first().map(|reported| format!(". {reported}")).unwrap_or_default()
    )]
    Empty {
        /// The names that were ignored. One may be a misspelt table.
        passed_over: Vec<String>,
    },
    /// A value has the wrong type or size.
    #[error("{place}: {why}")]
    Wrong {
        /// Table, row (counted from 1) and field.
        place: String,
        /// The expected and the actual value.
        why: String,
    },
}

/// Names the charges whose class is not known. They count as not final, which changes the verdict.
fn unknown_classes(document: &Value) -> Vec<String> {
    let charges = document.get("charge").and_then(Value::as_array);
    let unknown = |(nth, charge): (usize, &Value)| {
        let word = charge.get("class")?.as_str()?;
        super::serde_names::class::parse(word).is_none().then(|| {
            format!(
                "Not known: {} has the class {:?}, so it counts as not final. The classes are \
                 succeeded, authorised, pending, open, failed, reversed, refunding, disputed and \
                 charged_back.",
                place(&["charge", &nth.to_string()]),
                short(word)
            )
        })
    };
    let charges = charges.into_iter().flatten().enumerate();
    charges.filter_map(unknown).take(MOST_REPORTED).collect()
}

/// Reads a case from a document.
///
/// # Errors
/// Fails if the document has no evidence, or if a value has the wrong type or size.
pub fn from_value(mut document: Value) -> Result<FromFile, NoCase> {
    let Some(tables) = document.as_object_mut() else {
        return Err(NoCase::Wrong {
            place: place(&[]),
            why: "expected an object with named tables".to_owned(),
        });
    };
    // Test cases keep their expected result here. It is not evidence.
    tables.remove("expect");
    check_size(&document, &mut Vec::new())?;
    let has_evidence = EVIDENCE
        .iter()
        .any(|table| document.get(table).is_some_and(|rows| !rows.is_null()));
    let (mut passed_over, mut more) = (unknown_classes(&document), 0_usize);
    let mut track = Track::new();
    let read =
        serde_ignored::deserialize(Deserializer::new(document, &mut track), |path: Path<'_>| {
            if passed_over.len() < MOST_REPORTED {
                let path = path.to_string();
                let mut names: Vec<&str> = path.split('.').filter(|name| *name != "?").collect();
                let name = short(names.pop().unwrap_or_default());
                passed_over.push(format!(
                    "Ignored: {} has {name}, which is not a known name.",
                    place(&names)
                ));
            } else {
                more = more.saturating_add(1);
            }
        });
    let case = read.map_err(|error: serde_json::Error| {
        let path = track.path().to_string().replace(['[', ']'], ".");
        let names: Vec<&str> = path.split('.').filter(|name| !name.is_empty()).collect();
        let mut why = short(&error.to_string());
        // Only times are parsed from a text.
        if why.contains("input") {
            why.push_str(" (expected a time with its zone, such as 2026-03-02T09:00:00Z)");
        }
        NoCase::Wrong {
            place: place(&names),
            why,
        }
    })?;
    if more > 0 {
        passed_over.push(format!("Ignored: {more} more unknown names."));
    }
    if has_evidence {
        Ok(FromFile { case, passed_over })
    } else {
        Err(NoCase::Empty { passed_over })
    }
}

/// Rejects texts and lists that exceed the size limits.
fn check_size<'v>(
    value: &'v Value,
    path: &mut Vec<std::borrow::Cow<'v, str>>,
) -> Result<(), NoCase> {
    let refuse = |path: &[std::borrow::Cow<'v, str>], why: String| {
        let names: Vec<&str> = path.iter().map(AsRef::as_ref).collect();
        Err(NoCase::Wrong {
            place: place(&names),
            why,
        })
    };
    match value {
        Value::String(text) if text.len() > LONGEST_TEXT => refuse(
            path,
            format!(
                "the text is {} bytes long, and the limit is {LONGEST_TEXT}",
                text.len()
            ),
        ),
        Value::Array(items) => {
            let most = if path.len() > 1 {
                MOST_ITEMS
            } else {
                MOST_ROWS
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
                let checked = check_size(item, path);
                path.pop();
                checked
            })
        }
        Value::Object(fields) => fields.iter().try_for_each(|(name, field)| {
            path.push(name.as_str().into());
            let checked = check_size(field, path);
            path.pop();
            checked
        }),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Ok(()),
    }
}

/// Describes a position in the document, given the names and indexes that lead to it.
fn place(names: &[&str]) -> String {
    let row = |nth: &str| {
        nth.parse::<usize>()
            .map_or_else(|_| nth.to_owned(), |nth| nth.saturating_add(1).to_string())
    };
    match names {
        [] | ["?"] => "the whole document".to_owned(),
        [field] => format!("field {}", short(field)),
        [table, nth] => format!("[[{}]] row {}", short(table), row(nth)),
        [table, nth, field, ..] => format!(
            "[[{}]] row {}, field {}",
            short(table),
            row(nth),
            short(field)
        ),
    }
}

/// Truncates a text so that it fits into a message.
fn short(text: &str) -> String {
    let mut start: String = text.chars().take(160).collect();
    if start.len() < text.len() {
        start.push('…');
    }
    start
}

/// The case as JSON, customers masked. The same case gives the same text, and it ends with a line end.
pub fn to_json(case: &Case) -> Result<String, serde_json::Error> {
    serde_json::to_string_pretty(&case.clone().masked()).map(|text| text + "\n")
}
