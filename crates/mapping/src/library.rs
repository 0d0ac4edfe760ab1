//! The built-in SQL files. Tests validate each of them, so they are not checked again at run time.

// `const FILES: &[(&str, &str)]`, written by build.rs: every file below queries/, by its path there.
include!(concat!(env!("OUT_DIR"), "/queries.rs"));

/// Returns the text of a built-in SQL file, given its path relative to `queries/`.
pub fn sql_file_text(path: &str) -> Option<&'static str> {
    FILES
        .iter()
        .find(|(known, _)| *known == path)
        .map(|(_, text)| *text)
}

/// Returns the text of a built-in SQL file with its includes expanded: a line such as `{its_payment}` is replaced by
/// the file of that name in `questions/parts`.
pub(crate) fn sql_file_with_includes(path: &str) -> Option<String> {
    Some(sqltext::include_parts(sql_file_text(path)?, &|name| {
        sql_file_with_includes(&format!("questions/parts/{name}.sql"))
    }))
}

/// Returns the named parts of the install script, joined in the given order.
pub fn install_script_parts(parts: &[&str]) -> String {
    parts
        .iter()
        .filter_map(|part| sql_file_text(&format!("install/{part}.sql")))
        .collect::<Vec<_>>()
        .join("\n")
}

/// Returns the file name and the text of each built-in rule.
pub(crate) fn built_in_rule_files() -> impl Iterator<Item = (&'static str, &'static str)> {
    files_in("rules/")
}

/// Returns the path and the text of each file below a folder, whose name must end with a slash.
pub(crate) fn files_in(folder: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
    FILES
        .iter()
        .copied()
        .filter(move |(path, _)| path.starts_with(folder))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::named_query::NamedQuery;

    #[test]
    fn named_queries_and_sql_files_match_one_to_one() {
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
