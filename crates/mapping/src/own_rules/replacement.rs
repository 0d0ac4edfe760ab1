//! Files of `--queries` that replace the built-in query or rule of the same name.
//!
//! A file must pass the gate and return the columns and documents that this release reads. Otherwise it is
//! left out with a warning, and the built-in one is used.

use super::{CustomRule, RuleFileError, documents, parse_rule_query, statement};
use crate::Schema;
use crate::database::{Database, ResultColumnTypes};
use crate::gate::{self, UserSqlKind};
use crate::library;
use crate::named_query::NamedQuery;
use crate::profile::{self, PreparedRule, QueryProfile};
use crate::statement::Checked;
use reconcile::rule::RuleMetadata;

/// A file in the folder that `--queries` names, or in a subfolder. It is meant to replace a built-in query or rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplacementQueryFile {
    /// The file's path as messages show it.
    pub shown: String,
    /// The file's path below the folder of `--queries`, as folder names followed by the file name.
    pub path: Vec<String>,
    /// The file's text, or the reason why it could not be read.
    pub text: Result<String, String>,
}

/// Whether a file of `--queries` was used or left out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum QueryFileOutcome {
    Used { file: String },
    LeftOut { file: String, why: String },
}

impl QueryFileOutcome {
    pub fn unused_file_warning(&self) -> Option<String> {
        match self {
            Self::Used { .. } => None,
            Self::LeftOut { file, why } => Some(format!(
                "--queries: {file} is not used: {}",
                why.trim_end_matches('.')
            )),
        }
    }
}

impl QueryProfile {
    pub fn unused_query_file_warnings(&self) -> impl Iterator<Item = String> {
        self.replacements
            .iter()
            .filter_map(QueryFileOutcome::unused_file_warning)
    }
}

pub(super) async fn apply_query_files(
    files: &[ReplacementQueryFile],
    schema: &Schema,
    profile: &mut QueryProfile,
    reading: &mut impl Database,
) {
    for file in files {
        let result = apply_query_file(file, schema, profile, reading).await;
        let file = file.shown.clone();
        profile.replacements.push(match result {
            Ok(()) => QueryFileOutcome::Used { file },
            Err(why) => QueryFileOutcome::LeftOut { file, why },
        });
    }
}

async fn apply_query_file(
    file: &ReplacementQueryFile,
    schema: &Schema,
    profile: &mut QueryProfile,
    reading: &mut impl Database,
) -> Result<(), String> {
    let text = file.text.as_ref().map_err(Clone::clone)?;
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let path: Vec<&str> = file.path.iter().map(String::as_str).collect();
    // The first release had one folder for each mapping.
    let path = path.strip_prefix(&[profile.name.as_str()]).unwrap_or(&path);
    let built_in_is_used =
        |why: String| format!("{}. The built-in one is used", why.trim_end_matches('.'));
    match *path {
        ["rules", name] => {
            let (rule, needs) = built_in_rule(name).ok_or(
                "no built-in rule has that name. Put a rule of your own into the folder of [rules]",
            )?;
            let own =
                parse_replacement_rule(&file.shown, text, rule, needs).map_err(built_in_is_used)?;
            replace_rule(own, profile, reading)
                .await
                .map_err(built_in_is_used)
        }
        [name] | ["questions", name] => {
            let query = NamedQuery::all()
                .find(|query| name.strip_suffix(".sql") == Some(query.as_str()))
                .ok_or("no built-in query has that name")?;
            let built_in = profile.query_statement(query).map_err(|why| {
                format!("that query is off, so its columns are not known ({why})")
            })?;
            let checked =
                check_replacement_query(query, &file.shown, text, built_in, reading).await;
            let checked = checked.map_err(built_in_is_used)?;
            documents::check(query, &checked, schema, reading)
                .await
                .map_err(|why| built_in_is_used(why.to_string()))?;
            profile.queries.insert(query, Ok(checked));
            Ok(())
        }
        _ => Err(format!(
            "only the files in the folder itself and in {0}/, rules/ and {0}/rules/ are read. To \
             describe other tables, run unstuck init",
            profile.name
        )),
    }
}

fn built_in_rule(name: &str) -> Option<(RuleMetadata, Vec<String>)> {
    let (file, text) = library::built_in_rule_files()
        .find(|(file, _)| file.strip_prefix("rules/") == Some(name))?;
    profile::header::parse_built_in_rule_header(file, text).map(|(rule, needs, _)| (rule, needs))
}

/// Parses a rule file that replaces a built-in rule and keeps that rule's id. A complete header replaces the built-in
/// wording.
fn parse_replacement_rule(
    file: &str,
    text: &str,
    built_in: RuleMetadata,
    needs: Vec<String>,
) -> Result<CustomRule, String> {
    let id = built_in.id.clone();
    let (rule, needs) = profile::header::parse_built_in_rule_header(file, text)
        .map_or((built_in, needs), |(rule, needs, _)| (rule, needs));
    let rule = RuleMetadata {
        id,
        file: file.to_owned(),
        ..rule
    };
    // In the first release the policy was the second parameter.
    let text = text.replace("$2::jsonb", "$3::jsonb");
    let describe = |mistake: &RuleFileError| format!("line {}: {}", mistake.line, mistake.message);
    let query = parse_rule_query(&text).map_err(|mistake| describe(&mistake))?;
    CustomRule::new(rule, 1, needs, query, &text)
        .map_err(|mistakes| mistakes.iter().map(describe).collect::<Vec<_>>().join("; "))
}

async fn replace_rule(
    own: CustomRule,
    profile: &mut QueryProfile,
    reading: &mut impl Database,
) -> Result<(), String> {
    let checked = statement::prepare_custom_rule(&own, reading)
        .await
        .map_err(|why| why.to_string())?;
    profile.rules_off.retain(|(rule, _)| rule.id != own.rule.id);
    let file = PreparedRule {
        coverage: own.rows_checked_per_run(),
        rule: own.rule,
        needs: own.needs,
        checked,
        proof: None,
        unfit: None,
    };
    match profile
        .rules
        .iter_mut()
        .find(|known| known.rule.id == file.rule.id)
    {
        Some(built_in) => *built_in = file,
        None => profile.rules.push(file),
    }
    Ok(())
}

async fn check_replacement_query(
    query: NamedQuery,
    file: &str,
    text: &str,
    built_in: &Checked,
    reading: &mut impl Database,
) -> Result<Checked, String> {
    let passed = gate::validate_sql(UserSqlKind::Query, text)
        .map_err(|refused| format!("line {}: {}", refused.at.line, refused.why))?;
    let volatile = statement::find_volatile_call(&passed.calls, reading).await;
    if let Some(call) = volatile.map_err(|why| why.to_string())? {
        return Err(format!(
            "line {}: {}() is volatile, so it may change data",
            call.at.line, call.name
        ));
    }
    let checked = built_in.with_other_file_and_sql(file, passed.text.trim());
    let mut wanted = reading
        .describe(built_in)
        .await
        .map_err(|why| why.to_string())?;
    // Planning binds the built-in query's parameters, and so finds a file that needs more.
    reading
        .plan(&checked)
        .await
        .map_err(|why| why.to_string())?;
    let found = reading
        .describe(&checked)
        .await
        .map_err(|why| why.to_string())?;
    wanted.retain(|name, _| {
        found.contains_key(name) || !query.optional_columns().contains(&name.as_str())
    });
    match missing_or_mistyped_columns(&wanted, &found).as_slice() {
        [] => Ok(checked),
        [only] => Err(format!("it does not return the column {only}")),
        [first, more @ ..] => Err(format!(
            "it does not return the columns {first} and {} more",
            more.len()
        )),
    }
}

/// Returns the expected result columns that a query lacks or returns with another type, each with its expected type.
fn missing_or_mistyped_columns(
    wanted: &ResultColumnTypes,
    found: &ResultColumnTypes,
) -> Vec<String> {
    let is_text = |kind: &str| ["text", "varchar", "name"].contains(&kind);
    let fits = |name: &str, kind: &str| {
        found
            .get(name)
            .is_some_and(|other| other == kind || (is_text(other) && is_text(kind)))
    };
    wanted
        .iter()
        .filter(|(name, kind)| !fits(name, kind))
        .map(|(name, kind)| format!("{name} ({kind})"))
        .collect()
}
