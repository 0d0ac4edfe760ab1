//! Every template is compiled in, so its placeholders and conditions are checked here, in all of its branches.
//!
//! At run time, a misspelt condition would only be false, and a misspelt role would lose its cast.

use super::*;
use crate::built_in::reference_schema;

/// The conditions that are not roles are those that this page explains.
const README: &str = include_str!("../../../../queries/README.md");

/// These are parts of the install script, and not templates of queries.
const SCRIPTS: [&str; 3] = [
    "install/service/accepted.sql",
    "install/service/granted.sql",
    "install/service/revoke.sql",
];

fn is_role(name: &str) -> bool {
    let Some((relation, role)) = name.split_once('.') else {
        return false;
    };
    let Ok(relation) = relation.parse::<Relation>() else {
        return false;
    };
    relation
        .column_roles()
        .iter()
        .any(|(known, ..)| *known == role)
}

fn is_condition(condition: &str) -> bool {
    if let Some((left, right)) = condition.split_once(" or ") {
        return is_condition(left) && is_condition(right);
    }
    let name = condition.trim_start_matches("not ");
    let general = match name.split_once('.') {
        Some((relation, property)) if relation.parse::<Relation>().is_ok() => {
            format!("RELATION.{property}")
        }
        _ => name.to_owned(),
    };
    let (_, explained) = README.split_once("## Conditions").unwrap();
    let (explained, _) = explained.split_once("## Placeholders").unwrap();
    name.parse::<Relation>().is_ok()
        || is_role(name)
        || explained.contains(&format!("`{name}`"))
        || explained.contains(&format!("`{general}`"))
}

fn is_placeholder(templates: &QueryTemplates<'_>, place: &str) -> bool {
    if let Some(condition) = place.strip_prefix("has ") {
        return is_condition(condition);
    }
    if templates.expand_cast_placeholder(place).is_some() {
        let (_, role) = place.rsplit_once(' ').unwrap();
        let is_derived = role.ends_with(".changed_at") || role == "payments.idempotency_key";
        return is_role(role) || is_derived;
    }
    Subset::parse(place).is_some() || templates.expand_placeholder(place).is_some()
}

/// Returns the placeholders and conditions of a template that mean nothing.
fn unknown_in<'t>(templates: &QueryTemplates<'_>, text: &'t str) -> Vec<&'t str> {
    let mut unknown = Vec::new();
    for line in text.lines().map(str::trim) {
        if let Some(conditions) = line
            .strip_prefix("-- if ")
            .or(line.strip_prefix("-- roles: "))
        {
            unknown.extend(
                conditions
                    .split(", ")
                    .filter(|condition| !is_condition(condition)),
            );
        }
        if line.starts_with("--") {
            continue;
        }
        for (start, _) in line.match_indices('{') {
            let (before, rest) = line.split_at(start + 1);
            let is_in_string = before.matches('\'').count() % 2 == 1;
            let place = rest.split('}').next().unwrap();
            if !is_in_string && !is_placeholder(templates, place) {
                unknown.push(place);
            }
        }
    }
    unknown
}

#[test]
fn every_placeholder_and_condition_is_known() {
    let schema = reference_schema();
    let templates = QueryTemplates::new(&schema, SchemaInstallLevel::Current);
    let mut mistakes = Vec::new();
    for folder in [
        "questions/",
        "rules/",
        "rehearsal/",
        "working_set/",
        "install/service/",
    ] {
        assert!(library::files_in(folder).next().is_some(), "{folder}");
        for (file, _) in library::files_in(folder).filter(|(file, _)| !SCRIPTS.contains(file)) {
            let text = library::sql_file_with_includes(file).unwrap();
            for unknown in unknown_in(&templates, &text) {
                mistakes.push(format!("queries/{file}: {unknown}"));
            }
        }
    }
    assert!(
        mistakes.is_empty(),
        "queries/README.md does not explain these: {mistakes:#?}"
    );
}

#[test]
fn misspellings_are_found_and_the_braces_of_sql_are_not() {
    let schema = reference_schema();
    let templates = QueryTemplates::new(&schema, SchemaInstallLevel::Current);
    let text = "-- if distributed, not payments.onec
        {its_paymnet}
        -- end
        SELECT '{a,b}', {worker life}, {has outbx}, {$1 as payments.id}, {$1 as payments.di}";
    assert_eq!(
        unknown_in(&templates, text),
        [
            "not payments.onec",
            "its_paymnet",
            "has outbx",
            "$1 as payments.di"
        ]
    );
}
