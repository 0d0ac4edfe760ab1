//! The built-in SQL files. Tests validate each of them, so they are not checked again at run time.

// `const FILES: &[(&str, &str)]`, written by build.rs: every file below queries/, by its path there.
include!(concat!(env!("OUT_DIR"), "/queries.rs"));

/// The text of a file, by its path below `queries/`.
pub fn text(path: &str) -> Option<&'static str> {
    FILES
        .iter()
        .find(|(known, _)| *known == path)
        .map(|(_, text)| *text)
}

/// The same with the files of `questions/parts` put in where a line names one: `{its_payment}`.
pub(crate) fn with_parts(path: &str) -> Option<String> {
    let part = |line: &str| {
        with_parts(&format!(
            "questions/parts/{}.sql",
            line.trim().strip_prefix('{')?.strip_suffix('}')?
        ))
    };
    Some(
        text(path)?
            .split_inclusive('\n')
            .map(|line| part(line).unwrap_or_else(|| line.to_owned()))
            .collect(),
    )
}

/// Parts of the install script, one after another.
pub fn install(parts: &[&str]) -> String {
    parts
        .iter()
        .filter_map(|part| text(&format!("install/{part}.sql")))
        .collect::<Vec<_>>()
        .join("\n")
}

/// The rules, with the names of their files.
pub(crate) fn rules() -> impl Iterator<Item = (&'static str, &'static str)> {
    FILES
        .iter()
        .copied()
        .filter(|(path, _)| path.starts_with("rules/"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::named_query::NamedQuery;

    #[test]
    fn every_query_has_its_file_and_every_file_is_used() {
        let known: BTreeSet<String> = NamedQuery::all()
            .map(|one| format!("questions/{}.sql", one.as_str()))
            .collect();
        let files = FILES
            .iter()
            .map(|(path, _)| (*path).to_owned())
            .filter(|path| path.starts_with("questions/get_"));
        assert_eq!(known, files.collect());
    }
}
