//! Rewords serde's messages, which quote the value that was found and name Rust's types.

use serde_path_to_error::{Error, Segment};

use crate::Place;

pub(crate) fn report(error: &Error<toml::de::Error>, top: Place<'_>) {
    let (mut table, mut place, mut key) = (top.clone(), top, "");
    for segment in error.path() {
        let name = match segment {
            Segment::Map { key } => Some(key.as_str()),
            // The path lacks a key that is read as an enum.
            Segment::Unknown => inner_key(error, &place),
            Segment::Seq { index } => {
                place = place.item(*index);
                None
            }
            Segment::Enum { .. } => None,
        };
        if let Some(name) = name {
            (key, table, place) = (name, place.clone(), place.key(name));
        }
    }
    let message = error.inner().message();
    let expected = message
        .rsplit_once(", expected ")
        .map_or("", |(_, expected)| expected);
    let names: Vec<&str> = expected.split('`').skip(1).step_by(2).collect();
    let named = message.split('`').nth(1).unwrap_or_default();
    match message.splitn(3, ' ').collect::<Vec<_>>().as_slice() {
        ["missing", "field", _] => place.report_missing(named),
        ["duplicate", "field", _] => place
            .key(named)
            .report("is also set under its second name. Remove one of them"),
        ["unknown", "field", _] => table.report_unknown(key, &names),
        ["unknown", "variant", _] if named == key => table.report_unknown(key, &names),
        // A name with a dot in it makes a table.
        ["unknown", "variant", _] if inner_key(error, &place).is_some() => {
            place.report("must not be a table. Put a name with a dot in quotes");
        }
        ["unknown", "variant", _] => place.report(format!("must be one of: {}", names.join(", "))),
        ["invalid", ..] => place.report(format!("must be {}", in_toml_words(expected))),
        ["wanted", ..] => place.report("must be a string in quotes"),
        _ => place.report(message),
    }
}

/// Returns the key of the table at `place` that the error points to.
fn inner_key<'t>(error: &Error<toml::de::Error>, place: &Place<'t>) -> Option<&'t str> {
    place.key_around(&error.inner().span()?)
}

fn in_toml_words(expected: &str) -> &str {
    match expected {
        "a string" => "a string in quotes",
        "a boolean" => "true or false",
        "a sequence" => "a list, in [brackets]",
        "u16" => "a whole number from 0 to 65535",
        "u32" | "u64" | "usize" | "i64" => "a whole number of 0 or more",
        _ if expected == "a map" || expected.starts_with("struct ") => "a table",
        _ => expected,
    }
}

impl Place<'_> {
    pub fn report_missing(&self, key: &str) {
        self.report_on_line(self.line(), format!("`{}` is missing", self.key(key).path));
    }

    pub fn report_unknown(&self, key: &str, valid: &[&str]) {
        let typed = key.to_lowercase().replace('-', "_");
        let advice = match valid
            .iter()
            .find(|name| strsim::osa_distance(name, &typed) <= 1)
        {
            Some(name) => format!("did you mean `{name}`?"),
            None => format!("the valid keys are: {}", valid.join(", ")),
        };
        let table = match self.path.as_str() {
            "" => "at the top of the file".to_owned(),
            path => format!("in [{path}]"),
        };
        self.report_on_line(
            self.key(key).line(),
            format!("unknown key `{key}` {table}; {advice}"),
        );
    }
}
