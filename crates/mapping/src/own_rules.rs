//! A team's own rules, and the built-in rules that it switched off.
//!
//! A rule file is read in two steps. [`CustomRule::parse`] checks the header and passes the query through the gate, without
//! a database. On connecting, `statement` checks its functions and columns against the server. A rule that fails the
//! second step is reported as NOT KNOWN with the reason.

mod header;
mod statement;

use crate::database::Database;
use crate::gate::{self, UserSqlKind, ValidatedSql};
use crate::library;
use crate::profile::{self, PreparedRule, QueryProfile, RowsCheckedPerRuleRun};
use crate::statement::Checked;
use payments::policy::RuleParameters;
use reconcile::rule::RuleMetadata;

/// The `[rules]` section of the configuration, together with the rule files from the folder that it names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RuleSettings {
    pub own: Vec<CustomRule>,
    pub off: Vec<DisabledRule>,
}

/// A rule that the configuration switches off.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DisabledRule {
    pub id: String,
    /// The explanation that is shown beside the disabled rule. It names the configuration line that switches the rule
    /// off.
    pub reason: String,
}

/// A team's own rule file, whose header is complete and whose query has passed SQL validation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CustomRule {
    pub rule: RuleMetadata,
    /// The line number of `-- id:` in the rule file.
    pub id_line: usize,
    /// The keys that must be set in `[policy.rules]` before this rule can be checked.
    needs: Vec<String>,
    query: ValidatedSql,
    /// The original text of the rule file, which is kept so that error messages can give line numbers.
    text: String,
}

/// A mistake in a team's own rule file, with its line number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleFileError {
    /// The line of the mistake, counted from 1.
    pub line: usize,
    /// The error message, which says what is wrong in the rule file and what to write instead.
    pub message: String,
}

impl CustomRule {
    /// Reads a rule file. `file` is its name in messages.
    ///
    /// # Errors
    /// Every mistake in the header, and the first one in the query.
    pub fn parse(file: &str, text: &str) -> Result<Self, Vec<RuleFileError>> {
        let (header, query) = match (
            header::parse_custom_rule_header(file, text),
            parse_rule_query(text),
        ) {
            (Ok(header), Ok(query)) => (header, query),
            (header, query) => {
                let in_header = header.err().into_iter().flatten();
                return Err(in_header.chain(query.err()).collect());
            }
        };
        let mut needs = header.needs;
        // A missing policy value is NULL in the query. Comparing with it finds no row, which would look like a pass.
        for key in rule_setting_keys_in_query(&query.text) {
            if !rule_setting_keys().contains(&key) {
                let known = rule_setting_keys().join(", ");
                return Err(vec![RuleFileError {
                    line: line_number_of_sql_name(text, &key),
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
            rule: header.rule,
            id_line: header.id_line,
            needs,
            query,
            text: text.to_owned(),
        })
    }

    fn rows_checked_per_run(&self) -> RowsCheckedPerRuleRun {
        if self.query.parameters.contains(&1) {
            RowsCheckedPerRuleRun::Window
        } else {
            RowsCheckedPerRuleRun::AllRows
        }
    }
}

/// The ids of the rules in `queries/rules`.
pub fn built_in_rule_ids() -> Vec<String> {
    library::built_in_rule_files()
        .filter_map(|(file, text)| profile::header::parse_built_in_rule_header(file, text))
        .map(|(rule, _)| rule.id)
        .collect()
}

/// Adds the team's own rules to a database's query profile, and moves the rules that are switched off to its list of
/// disabled rules.
pub async fn apply_rule_settings(
    settings: &RuleSettings,
    profile: &mut QueryProfile,
    reading: &mut impl Database,
) {
    let is_off = |rule: &RuleMetadata| settings.off.iter().any(|off| off.id == rule.id);
    for own in &settings.own {
        if is_off(&own.rule) {
            profile.rules_off.push((own.rule.clone(), String::new()));
            continue;
        }
        let (checked, unfit) = match statement::prepare_custom_rule(own, reading).await {
            Ok(checked) => (checked, None),
            // The query was not accepted, so none of its text is kept where it could be sent.
            Err(error) => (
                Checked::from_generated_sql(&own.rule.file, String::new(), ""),
                Some(error),
            ),
        };
        profile.rules.push(PreparedRule {
            rule: own.rule.clone(),
            needs: own.needs.clone(),
            checked,
            proof: None,
            coverage: own.rows_checked_per_run(),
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

fn parse_rule_query(text: &str) -> Result<ValidatedSql, RuleFileError> {
    if numbered_sql_lines(text).next().is_none() {
        return Err(RuleFileError {
            line: text.lines().count().max(1),
            message:
                "the file has no query. Below the header, write one SELECT that returns the rows \
             that violate the rule"
                    .to_owned(),
        });
    }
    gate::validate_sql(UserSqlKind::Rule, text).map_err(|refused| RuleFileError {
        line: usize::try_from(refused.at.line).unwrap_or(1),
        message: refused.why,
    })
}

/// Returns the keys of the JSON document of rule settings, which a rule's query gets as `$3`.
fn rule_setting_keys() -> Vec<String> {
    let policy = serde_json::json!(RuleParameters::default());
    let keys = policy.as_object().into_iter().flat_map(|keys| keys.keys());
    keys.cloned().collect()
}

/// Returns the keys of the rule settings that a query reads with `$3 ->> 'key'`. SQL validation has rewritten the
/// parameter as `$3::jsonb`.
fn rule_setting_keys_in_query(sql: &str) -> Vec<String> {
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
fn numbered_sql_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    (1..)
        .zip(text.lines().map(str::trim))
        .filter(|(_, line)| !line.is_empty() && !line.starts_with("--"))
}

/// Returns the number of the first line of a rule's query that contains the identifier `name`, or else of the line on
/// which the query begins.
fn line_number_of_sql_name(text: &str, name: &str) -> usize {
    let has_name = |line: &str| {
        line.split(|c: char| !c.is_alphanumeric() && c != '_')
            .any(|word| !word.is_empty() && word.eq_ignore_ascii_case(name))
    };
    numbered_sql_lines(text)
        .find(|(_, line)| has_name(line))
        .or_else(|| numbered_sql_lines(text).next())
        .map_or(1, |(number, _)| number)
}
