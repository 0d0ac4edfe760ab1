//! Searches and edits the text of SQL templates and statements. It knows nothing about tables.
//!
//! Every command does this to some hundred kilobytes when it connects, which takes most of an unoptimised build's time.
//! This crate is small so that every profile can optimise it. Its public functions are not generic, because a generic
//! function is compiled with the settings of its caller.

use std::collections::HashSet;

/// The names and keywords that occur in some SQL.
#[derive(Debug, Default)]
pub struct Words<'s>(HashSet<&'s str>);

impl<'s> Words<'s> {
    pub fn add(&mut self, sql: &'s str) {
        self.0.extend(split_sql_words(sql));
    }

    pub fn contains(&self, word: &str) -> bool {
        self.0.contains(word)
    }
}

fn split_sql_words(sql: &str) -> impl Iterator<Item = &str> {
    sql.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_')
        .filter(|word| !word.is_empty())
}

/// Returns the rest of the first line that begins with `prefix`.
pub fn header<'t>(text: &'t str, prefix: &str) -> Option<&'t str> {
    text.lines().find_map(|line| line.strip_prefix(prefix))
}

/// Replaces each line of the form `{name}` with the text that `part` returns for that name, if any.
pub fn include_parts(text: &str, part: &dyn Fn(&str) -> Option<String>) -> String {
    let mut whole = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let name = line
            .trim()
            .strip_prefix('{')
            .and_then(|rest| rest.strip_suffix('}'));
        whole.push_str(name.and_then(part).as_deref().unwrap_or(line));
    }
    whole
}

/// Returns the text without comments, and keeps only those branches of `-- if`, `-- else` and `-- end` whose conditions
/// hold.
pub fn apply_conditional_blocks(text: &str, holds: &dyn Fn(&str) -> bool) -> String {
    let mut open = Vec::<bool>::new();
    let mut kept = String::with_capacity(text.len());
    for line in text.lines() {
        match (
            line.trim().strip_prefix("--").map(str::trim),
            open.as_mut_slice(),
        ) {
            (Some("end"), _) => drop(open.pop()),
            (Some("else"), [.., last]) => *last = !*last,
            (Some(comment), _) => open.extend(
                comment
                    .strip_prefix("if ")
                    .map(|all| all.split(", ").all(holds)),
            ),
            (None, open) if open.contains(&false) => {}
            (None, _) => kept.extend([line, "\n"]),
        }
    }
    kept
}

/// Replaces each reference to a CTE such as `near_payments` or `near_payments_by_ref` with the plain relation name,
/// here `payments`, if the query does not define that CTE.
pub fn replace_undefined_cte_names(query: &str, is_relation: &dyn Fn(&str) -> bool) -> String {
    let mut plain = query.to_owned();
    for name in split_sql_words(query) {
        let Some(rest) = name.strip_prefix("near_") else {
            continue;
        };
        let relation = rest
            .split_once("_by_")
            .map_or(rest, |(relation, _)| relation);
        if is_relation(relation) && !query.contains(&format!("{name} AS ")) {
            plain = plain.replace(&format!("{name} "), &format!("{relation} "));
        }
    }
    plain
}

/// Renames a relation wherever it follows FROM or JOIN and precedes an alias.
pub fn rename_relation(sql: &mut String, old: &str, new: &str) {
    for keyword in ["FROM", "JOIN"] {
        let reference = format!("{keyword} {old} ");
        // Most queries read few relations, and `contains` is much faster than `replace`.
        if sql.contains(&reference) {
            *sql = sql.replace(&reference, &format!("{keyword} {new} "));
        }
    }
}

/// Returns the highest of the parameters `$1` to `$9` that occurs, or 0.
pub fn parameter_count(sql: &str) -> u16 {
    (1..=9)
        .rev()
        .find(|number| sql.contains(&format!("${number}")))
        .unwrap_or(0)
}

/// Returns a query without its comment lines, or `None` if it must not be part of a batch.
///
/// A query with a semicolon is sent alone, with the protocol that refuses a second statement. The
/// only semicolons of a batch are therefore our separators, whatever a mapping contains.
pub fn sql_if_safe_to_batch(sql: &str) -> Option<String> {
    let mut text = String::with_capacity(sql.len());
    let mut is_quoted = false;
    for line in sql.split_inclusive('\n') {
        if is_quoted || !line.trim_start().starts_with("--") {
            is_quoted ^= line.matches('\'').count() % 2 == 1;
            text.push_str(line);
        }
    }
    let start = text.trim_start();
    let is_query = start.starts_with("SELECT") || start.starts_with("WITH");
    // Two searches for one character are much faster than one search for either.
    (is_query && !text.contains(';') && !text.contains('\0')).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_queries_without_a_semicolon_can_be_batched() {
        let kept = sql_if_safe_to_batch("-- a; b's\nSELECT '\n-- text'\n");
        assert_eq!(kept.as_deref(), Some("SELECT '\n-- text'\n"));
        for alone in ["SELECT ';'", "SELECT 1; COMMIT", "SET LOCAL jit = off"] {
            assert_eq!(sql_if_safe_to_batch(alone), None, "{alone}");
        }
    }
}
