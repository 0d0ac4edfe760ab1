//! The header of a team's rule file: the `-- key: value` lines above the query.

use std::collections::BTreeMap;

use super::{RuleMistake, policy_keys};
use payments::rule::{Rule, Severity};
use payments::time::Seconds;

/// The keys that every header needs, each with an example of its value.
const REQUIRED: &[(&str, &str)] = &[
    ("id", "T1"),
    ("sentence", "No refund is larger than its payment."),
    ("severity", "critical"),
    ("cadence", "60s"),
    ("next", "what the person on call should do"),
];

/// Keys that only built-in rules can have, and why.
const BUILT_IN_ONLY: &[(&str, &str)] = &[
    ("proof", "your rule's query always runs"),
    ("roles", "your rule reads tables by their own names"),
];

const LONGEST_CADENCE: Seconds = Seconds(3_600);

pub(super) struct Header {
    pub(super) rule: Rule,
    pub(super) id_line: usize,
    pub(super) needs: Vec<String>,
}

/// The header's values with their line numbers, and the mistakes found so far.
struct Fields<'t> {
    values: BTreeMap<&'t str, (usize, &'t str)>,
    mistakes: Vec<RuleMistake>,
}

pub(super) fn parse(file: &str, text: &str) -> Result<Header, Vec<RuleMistake>> {
    let mut fields = Fields::collect(text);
    let id_line = fields.values.get("id").map_or(1, |(line, _)| *line);
    let id = fields.parse("id", parse_id);
    let sentence = fields.parse("sentence", |text| Ok(text.to_owned()));
    let severity = fields.parse("severity", parse_severity);
    let cadence = fields.parse("cadence", parse_cadence);
    let next = fields.parse("next", |text| Ok(text.to_owned()));
    let needs = fields.parse("needs", parse_needs).unwrap_or_default();
    match (id, sentence, severity, cadence, next) {
        (Some(id), Some(sentence), Some(severity), Some(cadence), Some(next))
            if fields.mistakes.is_empty() =>
        {
            let rule = Rule {
                id,
                sentence,
                severity,
                cadence,
                next,
                file: file.to_owned(),
            };
            Ok(Header {
                rule,
                id_line,
                needs,
            })
        }
        _ => Err(fields.mistakes),
    }
}

impl<'t> Fields<'t> {
    /// Reads the comment lines above the query. Those without a known key are ordinary comments.
    fn collect(text: &'t str) -> Self {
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
                fields.add(line, key.trim(), value.trim());
            }
        }
        for (key, example) in REQUIRED {
            if !fields.values.contains_key(key) {
                let message = format!(
                    "the header has no `{key}`. Above the query, add a line such as: -- {key}: {example}"
                );
                fields.reject(1, message);
            }
        }
        fields
    }

    fn add(&mut self, line: usize, key: &'t str, value: &'t str) {
        if let Some((_, why)) = BUILT_IN_ONLY.iter().find(|(name, _)| *name == key) {
            let message = format!("`{key}` is for built-in rules only; {why}. Remove this line");
            self.reject(line, message);
        }
        let is_known = key == "needs" || REQUIRED.iter().any(|(name, _)| *name == key);
        if !is_known || value.is_empty() {
            return;
        }
        if let Some((first, _)) = self.values.insert(key, (line, value)) {
            let message = format!("`{key}` is already set on line {first}. Remove one of the two");
            self.reject(line, message);
        }
    }

    /// Parses one value. `parse` returns the advice for a wrong one.
    fn parse<T>(&mut self, key: &str, parse: impl Fn(&str) -> Result<T, Advice>) -> Option<T> {
        let (line, value) = *self.values.get(key)?;
        parse(value)
            .map_err(|Advice(advice)| self.reject(line, format!("`{key}: {value}` {advice}")))
            .ok()
    }

    fn reject(&mut self, line: usize, message: String) {
        self.mistakes.push(RuleMistake { line, message });
    }
}

/// The end of a sentence that begins with the wrong line.
struct Advice(String);

impl Advice {
    fn new(text: &str) -> Self {
        Self(text.to_owned())
    }
}

fn parse_id(id: &str) -> Result<String, Advice> {
    match id.as_bytes() {
        [b'I' | b'P', b'0'..=b'9', ..] => Err(Advice::new(
            "is reserved, because ids that start with I or P belong to the built-in rules. \
             Use another letter, such as T1",
        )),
        [b'A'..=b'Z', b'0'..=b'9'] | [b'A'..=b'Z', b'0'..=b'9', b'0'..=b'9'] => Ok(id.to_owned()),
        _ => Err(Advice::new(
            "is not a rule id. Write one capital letter and a number up to 99, such as T1",
        )),
    }
}

fn parse_severity(word: &str) -> Result<Severity, Advice> {
    word.parse()
        .map_err(|_| Advice::new("is not a severity. Write critical, caution or unclear"))
}

fn parse_cadence(text: &str) -> Result<Seconds, Advice> {
    let in_unit = |(unit, seconds): (char, u64)| {
        let number: u64 = text.strip_suffix(unit)?.parse().ok()?;
        number.checked_mul(seconds).map(Seconds)
    };
    [('s', 1), ('m', 60), ('h', 3_600)]
        .into_iter()
        .find_map(in_unit)
        .filter(|cadence| (Seconds(1)..=LONGEST_CADENCE).contains(cadence))
        .ok_or_else(|| {
            Advice::new("is not a duration from 1s to 1h. Write a value such as 60s or 5m")
        })
}

/// Accepts a key as `[policy.rules]` spells it, `retention`, and as `$3` does, `retention_s`.
fn parse_needs(list: &str) -> Result<Vec<String>, Advice> {
    let known = policy_keys();
    let find = |name: &str| {
        known
            .iter()
            .find(|key| *key == name || key.strip_suffix("_s") == Some(name))
            .cloned()
    };
    let needs: Option<Vec<String>> = list.split(',').map(str::trim).map(find).collect();
    needs.ok_or_else(|| {
        Advice(format!(
            "names a value that [policy.rules] does not have. Choose from {}",
            known.join(", ")
        ))
    })
}
