//! The header of a team's rule file: the `-- key: value` lines above the query.

use std::collections::BTreeMap;

use super::{RuleFileError, rule_setting_keys};
use payments::time::Seconds;
use reconcile::rule::{RuleMetadata, Severity};

/// The keys that every header needs, each with an example of its value.
const REQUIRED_HEADER_KEYS: &[(&str, &str)] = &[
    ("id", "T1"),
    ("sentence", "No refund is larger than its payment."),
    ("severity", "critical"),
    ("cadence", "60s"),
    ("next", "what the person on call should do"),
];

/// The header keys that only built-in rules can have, each with the reason.
const BUILT_IN_ONLY_KEYS: &[(&str, &str)] = &[
    ("proof", "your rule's query always runs"),
    ("roles", "your rule reads tables by their own names"),
];

const MAX_RULE_INTERVAL: Seconds = Seconds(3_600);

pub(super) struct CustomRuleHeader {
    pub(super) rule: RuleMetadata,
    pub(super) id_line: usize,
    pub(super) needs: Vec<String>,
}

/// The values in a rule file's header, each with its line number, and the errors that were found in it so far.
struct RuleHeaderFields<'t> {
    values: BTreeMap<&'t str, (usize, &'t str)>,
    mistakes: Vec<RuleFileError>,
}

pub(super) fn parse_custom_rule_header(
    file: &str,
    text: &str,
) -> Result<CustomRuleHeader, Vec<RuleFileError>> {
    let mut fields = RuleHeaderFields::from_header_comments(text);
    let id_line = fields.values.get("id").map_or(1, |(line, _)| *line);
    let id = fields.parse_field("id", parse_rule_id);
    let sentence = fields.parse_field("sentence", |text| Ok(text.to_owned()));
    let severity = fields.parse_field("severity", parse_severity);
    let cadence = fields.parse_field("cadence", parse_rule_interval);
    let next = fields.parse_field("next", |text| Ok(text.to_owned()));
    let needs = fields
        .parse_field("needs", parse_required_rule_settings)
        .unwrap_or_default();
    match (id, sentence, severity, cadence, next) {
        (Some(id), Some(sentence), Some(severity), Some(cadence), Some(next))
            if fields.mistakes.is_empty() =>
        {
            let rule = RuleMetadata {
                id,
                sentence,
                severity,
                cadence,
                next,
                file: file.to_owned(),
            };
            Ok(CustomRuleHeader {
                rule,
                id_line,
                needs,
            })
        }
        _ => Err(fields.mistakes),
    }
}

impl<'t> RuleHeaderFields<'t> {
    /// Parses the `-- key: value` comment lines above the query in a rule file. Lines without a known key are treated
    /// as ordinary comments.
    fn from_header_comments(text: &'t str) -> Self {
        let mut fields = Self {
            values: BTreeMap::new(),
            mistakes: Vec::new(),
        };
        let comments = (1..)
            .zip(text.lines().map(str::trim))
            .filter(|(_, line)| !line.is_empty())
            .map_while(|(number, line)| Some((number, line.strip_prefix("--")?)));
        for (line, comment) in comments {
            if let Some((key, value)) = comment.split_once(':') {
                fields.add_field(line, key.trim(), value.trim());
            }
        }
        for (key, example) in REQUIRED_HEADER_KEYS {
            if !fields.values.contains_key(key) {
                let message = format!(
                    "the header has no `{key}`. Above the query, add a line such as: -- {key}: {example}"
                );
                fields.add_mistake(1, message);
            }
        }
        fields
    }

    fn add_field(&mut self, line: usize, key: &'t str, value: &'t str) {
        if let Some((_, why)) = BUILT_IN_ONLY_KEYS.iter().find(|(name, _)| *name == key) {
            let message = format!("`{key}` is for built-in rules only; {why}. Remove this line");
            self.add_mistake(line, message);
        }
        let is_known = key == "needs" || REQUIRED_HEADER_KEYS.iter().any(|(name, _)| *name == key);
        if !is_known || value.is_empty() {
            return;
        }
        if let Some((first, _)) = self.values.insert(key, (line, value)) {
            let message = format!("`{key}` is already set on line {first}. Remove one of the two");
            self.add_mistake(line, message);
        }
    }

    /// Parses the value of one header key. For a wrong value, `parse` returns advice on what to write instead.
    fn parse_field<T>(
        &mut self,
        key: &str,
        parse: impl Fn(&str) -> Result<T, InvalidHeaderValueHint>,
    ) -> Option<T> {
        let (line, value) = *self.values.get(key)?;
        parse(value)
            .map_err(|InvalidHeaderValueHint(advice)| {
                self.add_mistake(line, format!("`{key}: {value}` {advice}"));
            })
            .ok()
    }

    fn add_mistake(&mut self, line: usize, message: String) {
        self.mistakes.push(RuleFileError { line, message });
    }
}

/// The advice about a wrong header value. It completes a sentence that begins by quoting the wrong line.
struct InvalidHeaderValueHint(String);

impl InvalidHeaderValueHint {
    fn new(text: &str) -> Self {
        Self(text.to_owned())
    }
}

fn parse_rule_id(id: &str) -> Result<String, InvalidHeaderValueHint> {
    match id.as_bytes() {
        [b'I' | b'P', b'0'..=b'9', ..] => Err(InvalidHeaderValueHint::new(
            "is reserved, because ids that start with I or P belong to the built-in rules. \
             Use another letter, such as T1",
        )),
        [b'A'..=b'Z', b'0'..=b'9'] | [b'A'..=b'Z', b'0'..=b'9', b'0'..=b'9'] => Ok(id.to_owned()),
        _ => Err(InvalidHeaderValueHint::new(
            "is not a rule id. Write one capital letter and a number up to 99, such as T1",
        )),
    }
}

fn parse_severity(word: &str) -> Result<Severity, InvalidHeaderValueHint> {
    word.parse().map_err(|_| {
        InvalidHeaderValueHint::new("is not a severity. Write critical, caution or unclear")
    })
}

fn parse_rule_interval(text: &str) -> Result<Seconds, InvalidHeaderValueHint> {
    let in_unit = |(unit, seconds): (char, u64)| {
        let number: u64 = text.strip_suffix(unit)?.parse().ok()?;
        number.checked_mul(seconds).map(Seconds)
    };
    [('s', 1), ('m', 60), ('h', 3_600)]
        .into_iter()
        .find_map(in_unit)
        .filter(|cadence| (Seconds(1)..=MAX_RULE_INTERVAL).contains(cadence))
        .ok_or_else(|| {
            InvalidHeaderValueHint::new(
                "is not a duration from 1s to 1h. Write a value such as 60s or 5m",
            )
        })
}

/// Parses the comma-separated names of the settings that a custom rule needs. A name may be spelled as in
/// `[policy.rules]` (`retention`) or as in the query parameter `$3` (`retention_s`).
fn parse_required_rule_settings(list: &str) -> Result<Vec<String>, InvalidHeaderValueHint> {
    let known = rule_setting_keys();
    let find = |name: &str| {
        known
            .iter()
            .find(|key| *key == name || key.strip_suffix("_s") == Some(name))
            .cloned()
    };
    let needs: Option<Vec<String>> = list.split(',').map(str::trim).map(find).collect();
    needs.ok_or_else(|| {
        InvalidHeaderValueHint(format!(
            "names a value that [policy.rules] does not have. Choose from {}",
            known.join(", ")
        ))
    })
}
