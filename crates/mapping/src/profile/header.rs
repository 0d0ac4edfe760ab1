//! Parses the header of a built-in rule: its comment lines of the form `-- key: value`.

use super::Proof;
use payments::rule::Rule;
use payments::time::Seconds;

/// What a rule's header says: the rule, the policy values it cannot be judged without, and the index that proves it.
pub(crate) type Header = (Rule, Vec<String>, Option<Proof>);

/// Reads a rule's header; `None` when it is not whole.
pub(crate) fn parse(file: &str, text: &str) -> Option<Header> {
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
    let rule = Rule {
        id,
        sentence,
        severity,
        cadence,
        next,
        file: file.to_owned(),
    };
    let needs = describe("needs")
        .map(|needs| needs.split(", ").map(str::to_owned).collect())
        .unwrap_or_default();
    let proof = match describe("proof") {
        Some(proof) => Some(index(proof)?),
        None => None,
    };
    Some((rule, needs, proof))
}

/// `table (column, …) WHERE condition`.
fn index(text: &str) -> Option<Proof> {
    let (index, only) = text.split_once(" WHERE ")?;
    let (table, columns) = index.strip_suffix(')')?.split_once(" (")?;
    let columns = columns.split(", ").map(str::to_owned).collect();
    Some(Proof {
        table: table.to_owned(),
        columns,
        only: only.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::library;
    use payments::policy::RulePolicy;

    #[test]
    fn the_header_of_every_shipped_rule_is_whole() {
        let policy = serde_json::to_value(RulePolicy::default()).unwrap();
        for (file, text) in library::rules() {
            let (rule, needs, _) =
                parse(file, text).unwrap_or_else(|| panic!("the header of {file}"));
            assert!(
                needs.iter().all(|need| policy.get(need).is_some()),
                "{file}: {needs:?}"
            );
            assert!(rule.cadence > Seconds(0), "{file}");
        }
    }
}
