//! Evidence bundles: a whole case in one TOML or JSON file. Their content is untrusted.

use serde_json::{Number, Value};

use crate::case::file::{self, FromFile, NoCase};
use strict::Strict;

mod strict;

/// The largest bundle that is read, in bytes. Ten thousand rows of a kind need less than a tenth of it.
pub const LARGEST: u64 = 64 * 1024 * 1024;

/// The maximum total number of values, rows and lists in a bundle. They are counted before parsing,
/// because a million empty rows are small in a file and large in memory.
pub const MOST_PIECES: usize = 1_000_000;

/// The maximum length of a parse error in characters. Parsers often quote the whole line.
const LONGEST_WHY: usize = 600;

#[derive(Debug, thiserror::Error)]
pub enum NoBundle {
    /// The file cannot be opened or read.
    #[error("{file} cannot be read: {why}")]
    Unreadable { file: String, why: std::io::Error },
    /// The path is a folder, a pipe or a device.
    #[error("{0} is not a regular file. To read from a pipe, run unstuck triage --from -")]
    NoFile(String),
    /// The file is larger than any case.
    #[error("the bundle is larger than {} MiB. Reduce it to the rows of one support question", LARGEST / 1024 / 1024)]
    TooLarge,
    #[error("the bundle is not a text file: byte {0} is not valid UTF-8")]
    NoText(usize),
    /// The file is neither TOML nor JSON.
    #[error("the bundle is not valid TOML or JSON: {0}")]
    NoDocument(String),
    /// A field has the wrong type or exceeds a size limit.
    #[error(transparent)]
    NoCase(#[from] NoCase),
    /// The bundle has too many values.
    #[error(
        "the bundle has more than {MOST_PIECES} values. Reduce it to the rows of one support \
     question"
    )]
    TooMuch,
}

pub fn from_bytes(bytes: Vec<u8>) -> Result<FromFile, NoBundle> {
    if u64::try_from(bytes.len()).unwrap_or(u64::MAX) > LARGEST {
        return Err(NoBundle::TooLarge);
    }
    let text = String::from_utf8(bytes)
        .map_err(|error| NoBundle::NoText(error.utf8_error().valid_up_to()))?;
    parse(&text)
}

/// Reads a case from its text: JSON when it begins like JSON, else TOML.
pub fn parse(text: &str) -> Result<FromFile, NoBundle> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    if pieces(text) > MOST_PIECES {
        return Err(NoBundle::TooMuch);
    }
    let document = match Form::detect(text) {
        Form::Json => serde_json::from_str(text)
            .map(|Strict(document)| document)
            .map_err(|why| not(&why))?,
        Form::Toml => {
            let table: toml::Table =
                toml::from_str(&payments::text::with_line_feeds(text)).map_err(|why| not(&why))?;
            from_toml(toml::Value::Table(table)).map_err(|why| not(&why))?
        }
    };
    Ok(file::from_value(document)?)
}

fn not(why: &dyn std::fmt::Display) -> NoBundle {
    let why = why.to_string();
    let mut short: String = why.trim_end().chars().take(LONGEST_WHY).collect();
    if short.len() < why.trim_end().len() {
        short.push('…');
    }
    NoBundle::NoDocument(short)
}

/// Returns an upper bound on the number of values: each but the first follows one of these
/// characters.
fn pieces(text: &str) -> usize {
    text.bytes()
        .filter(|byte| matches!(byte, b'{' | b'[' | b',' | b'='))
        .count()
}

enum Form {
    Json,
    Toml,
}

impl Form {
    /// A TOML bundle never begins with a brace; it may begin with `[[request]]`, which no JSON does.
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
fn from_toml(value: toml::Value) -> Result<Value, String> {
    Ok(match value {
        toml::Value::String(text) => Value::String(text),
        toml::Value::Integer(number) => Value::from(number),
        toml::Value::Float(number) => Number::from_f64(number)
            .map(Value::Number)
            .ok_or_else(|| format!("{number} is not a number"))?,
        toml::Value::Boolean(truth) => Value::Bool(truth),
        toml::Value::Datetime(at) => Value::String(at.to_string()),
        toml::Value::Array(all) => {
            Value::Array(all.into_iter().map(from_toml).collect::<Result<_, _>>()?)
        }
        toml::Value::Table(all) => Value::Object(
            all.into_iter()
                .map(|(name, value)| Ok((name, from_toml(value)?)))
                .collect::<Result<_, String>>()?,
        ),
    })
}
