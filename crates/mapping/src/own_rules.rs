//! A team's own rules, and the built-in rules that it switched off.
//!
//! A rule file is read in two steps. [`OwnRule::parse`] checks the header and passes the query through the gate, without
//! a database. On connecting, `statement` checks its functions and columns against the server. A rule that fails the
//! second step is reported as NOT KNOWN with the reason.

mod header;
mod replacement;
mod statement;

pub use replacement::{QueryFile, Replacement};

use crate::database::Database;
use crate::gate::{self, Form, Passed};
use crate::library;
use crate::profile::{self, Coverage, Profile, RuleFile};
use crate::statement::Checked;
use payments::policy::RulePolicy;
use payments::rule::Rule;

/// The `[rules]` section of the configuration, with the files of its folder.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RuleSettings {
    pub own: Vec<OwnRule>,
    pub off: Vec<SwitchedOff>,
    /// The files of `--queries`.
    pub replacements: Vec<QueryFile>,
}

/// A rule that the configuration switches off.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SwitchedOff {
    pub id: String,
    /// Shown beside the rule; it names the line of the configuration.
    pub reason: String,
}

/// A rule file whose header is complete and whose query passed the gate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnRule {
    pub rule: Rule,
    /// The line of `-- id:`.
    pub id_line: usize,
    /// The keys of `[policy.rules]` that it cannot be checked without.
    needs: Vec<String>,
    query: Passed,
    /// The file as it was written, for line numbers in messages.
    text: String,
}

/// Something wrong in a rule file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleMistake {
    /// Counted from 1.
    pub line: usize,
    /// Says what is wrong and what to write instead.
    pub message: String,
}

impl OwnRule {
    /// Reads a rule file. `file` is its name in messages.
    ///
    /// # Errors
    /// Every mistake in the header, and the first one in the query.
    pub fn parse(file: &str, text: &str) -> Result<Self, Vec<RuleMistake>> {
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let (header, query) = match (header::parse(file, text), parse_query(text)) {
            (Ok(header), Ok(query)) => (header, query),
            (header, query) => {
                let in_header = header.err().into_iter().flatten();
                return Err(in_header.chain(query.err()).collect());
            }
        };
        Self::new(header.rule, header.id_line, header.needs, query, text)
    }

    fn new(
        rule: Rule,
        id_line: usize,
        mut needs: Vec<String>,
        query: Passed,
        text: &str,
    ) -> Result<Self, Vec<RuleMistake>> {
        // A missing policy value is NULL in the query. Comparing with it finds no row, which would look like a pass.
        for key in policy_keys_read(&query.text) {
            if !policy_keys().contains(&key) {
                let known = policy_keys().join(", ");
                return Err(vec![RuleMistake {
                    line: line_of(text, &key),
                    message: format!(
                        "$3 has no key '{key}'. It holds the rule settings, so use one of \
                         {known}"
                    ),
                }]);
            }
            if !needs.contains(&key) {
                needs.push(key);
            }
        }
        Ok(Self {
            rule,
            id_line,
            needs,
            query,
            text: text.to_owned(),
        })
    }

    fn coverage(&self) -> Coverage {
        if self.query.parameters.contains(&1) {
            Coverage::Window
        } else {
            Coverage::AllRows
        }
    }
}

/// The ids of the rules in `queries/rules`.
pub fn built_in_ids() -> Vec<String> {
    library::rules()
        .filter_map(|(file, text)| profile::header::parse(file, text))
        .map(|(rule, ..)| rule.id)
        .collect()
}

/// Adds the team's rules to a profile, and moves the rules that are switched off to its list of those.
pub async fn apply(settings: &RuleSettings, profile: &mut Profile, reading: &mut impl Database) {
    Box::pin(replacement::apply(&settings.replacements, profile, reading)).await;
    let is_off = |rule: &Rule| settings.off.iter().any(|off| off.id == rule.id);
    for own in &settings.own {
        if is_off(&own.rule) {
            profile.rules_off.push((own.rule.clone(), String::new()));
            continue;
        }
        let (checked, unfit) = match statement::prepare(own, reading).await {
            Ok(checked) => (checked, None),
            // The query was not accepted, so none of its text is kept where it could be sent.
            Err(error) => (
                Checked::written(&own.rule.file, String::new(), ""),
                Some(error),
            ),
        };
        profile.rules.push(RuleFile {
            rule: own.rule.clone(),
            needs: own.needs.clone(),
            checked,
            proof: None,
            coverage: own.coverage(),
            unfit,
        });
    }
    let switched_off = profile.rules.extract_if(.., |file| is_off(&file.rule));
    profile
        .rules_off
        .extend(switched_off.map(|file| (file.rule, String::new())));
    for (rule, reason) in &mut profile.rules_off {
        if let Some(off) = settings.off.iter().find(|off| off.id == rule.id) {
            reason.clone_from(&off.reason);
        }
    }
}

fn parse_query(text: &str) -> Result<Passed, RuleMistake> {
    if query_lines(text).next().is_none() {
        return Err(RuleMistake {
            line: text.lines().count().max(1),
            message:
                "the file has no query. Below the header, write one SELECT that returns the rows \
             that violate the rule"
                    .to_owned(),
        });
    }
    gate::read(Form::Rule, text).map_err(|refused| RuleMistake {
        line: usize::try_from(refused.at.line).unwrap_or(1),
        message: refused.why,
    })
}

/// The keys of the JSON document in `$3`.
fn policy_keys() -> Vec<String> {
    let policy = serde_json::json!(RulePolicy::default());
    let keys = policy.as_object().into_iter().flat_map(|keys| keys.keys());
    keys.cloned().collect()
}

/// The keys that a query reads with `$3 ->> 'key'`. The gate has written the parameter as `$3::jsonb`.
fn policy_keys_read(sql: &str) -> Vec<String> {
    let key_at_start = |rest: &str| {
        let (operator, rest) = rest.split_once('\'')?;
        let mut operator = operator.to_lowercase().replace("::jsonb", "");
        operator.retain(|c| !c.is_whitespace() && c != ')');
        let (key, _) = rest.split_once('\'')?;
        matches!(operator.as_str(), "->" | "->>").then(|| key.to_owned())
    };
    sql.split("$3::jsonb")
        .skip(1)
        .filter_map(key_at_start)
        .collect()
}

/// The numbered lines of a file that are neither empty nor a comment.
fn query_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    (1..)
        .zip(text.lines().map(str::trim))
        .filter(|(_, line)| !line.is_empty() && !line.starts_with("--"))
}

/// The first line of the query that has this name, or else the line on which the query begins.
fn line_of(text: &str, name: &str) -> usize {
    let has_name = |line: &str| {
        line.split(|c: char| !c.is_alphanumeric() && c != '_')
            .any(|word| !word.is_empty() && word.eq_ignore_ascii_case(name))
    };
    query_lines(text)
        .find(|(_, line)| has_name(line))
        .or_else(|| query_lines(text).next())
        .map_or(1, |(number, _)| number)
}
