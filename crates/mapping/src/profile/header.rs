//! Parses the header of a built-in rule: its comment lines of the form `-- key: value`.

use super::UniqueIndexEnforcingRule;
use payments::time::Seconds;
use reconcile::rule::RuleMetadata;

/// Parses a built-in rule's header into the rule and the unique index that enforces it. Returns `None` if the header is incomplete.
pub(crate) fn parse_built_in_rule_header(
    file: &str,
    text: &str,
) -> Option<(RuleMetadata, Option<UniqueIndexEnforcingRule>)> {
    let describe = |word: &str| {
        text.lines().find_map(|line| {
            line.strip_prefix("-- ")?
                .strip_prefix(word)?
                .strip_prefix(": ")
        })
    };
    let owned = |word: &str| describe(word).map(str::to_owned);
    let severity = describe("severity")?.parse().ok()?;
    let (id, sentence, next) = (owned("id")?, owned("sentence")?, owned("next")?);
    let cadence = Seconds(describe("cadence")?.strip_suffix('s')?.parse().ok()?);
    let rule = RuleMetadata {
        id,
        sentence,
        severity,
        cadence,
        next,
        file: file.to_owned(),
    };
    let proof = match describe("proof") {
        Some(proof) => Some(parse_enforcing_index(proof)?),
        None => None,
    };
    Some((rule, proof))
}

/// Returns the setting in a rule's line `needs`, unless that line names a role which replaces it and is mapped.
pub(crate) fn needed_settings(text: &str, is_mapped: impl Fn(&str) -> bool) -> Vec<String> {
    let Some(needs) = sqltext::header(text, "-- needs: ") else {
        return Vec::new();
    };
    match needs.split_once(" unless ") {
        Some((_, role)) if is_mapped(role) => Vec::new(),
        Some((setting, _)) => vec![setting.to_owned()],
        None => vec![needs.to_owned()],
    }
}

/// Parses an index that is written as `table (column, …) WHERE condition`.
fn parse_enforcing_index(text: &str) -> Option<UniqueIndexEnforcingRule> {
    let (index, only) = text.split_once(" WHERE ")?;
    let (table, columns) = index.strip_suffix(')')?.split_once(" (")?;
    let columns = columns.split(", ").map(str::to_owned).collect();
    Some(UniqueIndexEnforcingRule {
        table: table.to_owned(),
        columns,
        only: only.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::library;
    use payments::policy::RuleParameters;

    #[test]
    fn every_built_in_rule_has_a_valid_header() {
        let policy = serde_json::to_value(RuleParameters::default()).unwrap();
        for (file, text) in library::built_in_rule_files() {
            let needs = needed_settings(text, |_| false);
            let (rule, _) = parse_built_in_rule_header(file, text)
                .unwrap_or_else(|| panic!("the header of {file}"));
            assert!(
                needs.iter().all(|need| policy.get(need).is_some()),
                "{file}: {needs:?}"
            );
            assert!(rule.cadence > Seconds(0), "{file}");
        }
    }
}
