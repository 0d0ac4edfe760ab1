//! Evidence bundles: a whole case in one TOML or JSON file. Their content is untrusted.
//!
//! The format is released and shared with other tools, so table and field names must not change. A bundle becomes a case
//! when it is read, and a case becomes a bundle when it is exported. Nothing is judged in its types.

use serde_json::{Number, Value};

use crate::case::SupportCase;
use strict::JsonWithUniqueKeys;

mod charge;
mod document;
mod import;
mod payment;
mod strict;
mod tables;

pub use charge::{ChargeRow, PayerRows};
pub use document::{
    MAX_ROWS_PER_TABLE, MAX_TEXT_BYTES, ParsedSupportCaseFile, SupportCaseParseError,
    parse_support_case_document,
};
pub use payment::{NearbyRow, PaymentRow};
pub use tables::Bundle;

/// The maximum size of an evidence bundle file, in bytes. Ten thousand rows of one kind need less than a tenth of it.
pub const MAX_EVIDENCE_BUNDLE_BYTES: u64 = 64 * 1024 * 1024;

/// The maximum total number of values, rows and lists in a bundle. They are counted before parsing,
/// because a million empty rows are small in a file and large in memory.
pub const MAX_EVIDENCE_BUNDLE_VALUES: usize = 1_000_000;

/// The maximum length of a parse error in characters. Parsers often quote the whole line.
const MAX_PARSE_ERROR_CHARS: usize = 600;

#[derive(Debug, thiserror::Error)]
pub enum EvidenceBundleReadError {
    /// The file cannot be opened or read.
    #[error("{file} cannot be read: {why}")]
    Unreadable { file: String, why: std::io::Error },
    /// The path is a folder, a pipe or a device.
    #[error("{0} is not a regular file. To read from a pipe, run unstuck triage --from -")]
    NoFile(String),
    /// The file exceeds the size limit of an evidence bundle.
    #[error("the bundle is larger than {} MiB. Reduce it to the rows of one support question", MAX_EVIDENCE_BUNDLE_BYTES / 1024 / 1024)]
    TooLarge,
    #[error("the bundle is not a text file: byte {0} is not valid UTF-8")]
    NoText(usize),
    /// The file is neither TOML nor JSON.
    #[error("the bundle is not valid TOML or JSON: {0}")]
    NoDocument(String),
    /// The file does not describe a valid support case, because a field has the wrong type or exceeds a size limit.
    #[error(transparent)]
    NoCase(#[from] SupportCaseParseError),
    /// The evidence bundle has more values than the limit allows.
    #[error(
        "the bundle has more than {MAX_EVIDENCE_BUNDLE_VALUES} values. Reduce it to the rows of one support \
     question"
    )]
    TooMuch,
}

pub fn parse_evidence_bundle_bytes(
    bytes: &[u8],
) -> Result<ParsedSupportCaseFile, EvidenceBundleReadError> {
    if u64::try_from(bytes.len()).unwrap_or(u64::MAX) > MAX_EVIDENCE_BUNDLE_BYTES {
        return Err(EvidenceBundleReadError::TooLarge);
    }
    let (text, _, has_invalid_bytes) = encoding_rs::UTF_8.decode(bytes);
    if has_invalid_bytes {
        return Err(EvidenceBundleReadError::NoText(
            encoding_rs::Encoding::utf8_valid_up_to(bytes),
        ));
    }
    parse_evidence_bundle(&text)
}

/// Parses a support case from the text of an evidence bundle, as JSON if it begins like JSON and otherwise as TOML.
pub fn parse_evidence_bundle(text: &str) -> Result<ParsedSupportCaseFile, EvidenceBundleReadError> {
    if value_count_upper_bound(text) > MAX_EVIDENCE_BUNDLE_VALUES {
        return Err(EvidenceBundleReadError::TooMuch);
    }
    let document = match EvidenceBundleFormat::detect(text) {
        EvidenceBundleFormat::Json => serde_json::from_str(text)
            .map(|JsonWithUniqueKeys(document)| document)
            .map_err(|why| bundle_syntax_error(&why))?,
        EvidenceBundleFormat::Toml => {
            let table: toml::Table = toml::from_str(&safetext::convert_cr_line_endings(text))
                .map_err(|why| bundle_syntax_error(&why))?;
            toml_to_json(toml::Value::Table(table)).map_err(|why| bundle_syntax_error(&why))?
        }
    };
    Ok(parse_support_case_document(document)?)
}

/// Returns the support case as a JSON bundle, with customers masked and a final newline. The same case always gives
/// the same text.
pub fn case_to_masked_json(case: &SupportCase) -> Result<String, serde_json::Error> {
    let bundle = Bundle::from(case.clone().with_personal_data_masked());
    serde_json::to_string_pretty(&bundle).map(|text| text + "\n")
}

fn convert_rows<T, U: From<T>>(rows: Vec<T>) -> Vec<U> {
    rows.into_iter().map(U::from).collect()
}

fn bundle_syntax_error(why: &dyn std::fmt::Display) -> EvidenceBundleReadError {
    let why = why.to_string();
    let mut short: String = why.trim_end().chars().take(MAX_PARSE_ERROR_CHARS).collect();
    if short.len() < why.trim_end().len() {
        short.push('…');
    }
    EvidenceBundleReadError::NoDocument(short)
}

/// Returns an upper bound on the number of values in a JSON or TOML text. Each value but the first follows an opening
/// brace or bracket, a comma or an equals sign.
fn value_count_upper_bound(text: &str) -> usize {
    text.bytes()
        .filter(|byte| matches!(byte, b'{' | b'[' | b',' | b'='))
        .count()
}

enum EvidenceBundleFormat {
    Json,
    Toml,
}

impl EvidenceBundleFormat {
    /// Detects whether a text is JSON or TOML. A TOML bundle never begins with a brace, and it may begin with
    /// `[[request]]`, which no JSON does.
    fn detect(text: &str) -> Self {
        let start = text.trim_start();
        let list = start.strip_prefix('[').map(str::trim_start);
        let json_list = list.is_some_and(|rest| rest.starts_with(['{', ']', '"', '-']));
        if start.starts_with('{') || json_list {
            Self::Json
        } else {
            Self::Toml
        }
    }
}

/// Converts TOML to JSON. Unquoted TOML times become strings.
fn toml_to_json(value: toml::Value) -> Result<Value, String> {
    Ok(match value {
        toml::Value::String(text) => Value::String(text),
        toml::Value::Integer(number) => Value::from(number),
        toml::Value::Float(number) => Number::from_f64(number)
            .map(Value::Number)
            .ok_or_else(|| format!("{number} is not a number"))?,
        toml::Value::Boolean(truth) => Value::Bool(truth),
        toml::Value::Datetime(at) => Value::String(at.to_string()),
        toml::Value::Array(all) => Value::Array(
            all.into_iter()
                .map(toml_to_json)
                .collect::<Result<_, _>>()?,
        ),
        toml::Value::Table(all) => Value::Object(
            all.into_iter()
                .map(|(name, value)| Ok((name, toml_to_json(value)?)))
                .collect::<Result<_, String>>()?,
        ),
    })
}
