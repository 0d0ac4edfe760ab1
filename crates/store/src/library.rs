//! The SQL that is built in. Tests read every file of it: at run time nothing is looked at again.

// `const FILES: &[(&str, &str)]`, written by build.rs: every file below queries/, by its path there.
include!(concat!(env!("OUT_DIR"), "/queries.rs"));

/// The text of a file, by its path below `queries/`.
pub fn text(path: &str) -> Option<&'static str> {
    FILES.iter().find(|(known, _)| *known == path).map(|(_, text)| *text)
}

/// The text of a question over mapped relations, by its name without `.sql`.
pub(crate) fn mapped(name: &str) -> Option<&'static str> {
    text(&format!("mapped/{name}.sql"))
}

/// Parts of the install script, one after another.
pub(crate) fn install(parts: &[&str]) -> String {
    parts.iter().filter_map(|part| text(&format!("install/{part}.sql"))).collect::<Vec<_>>().join("\n")
}

/// The rules of a folder, with the names of their files.
pub(crate) fn rules(folder: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
    FILES
        .iter()
        .copied()
        .filter(move |(path, _)| path.strip_prefix(folder).is_some_and(|inside| inside.starts_with("/rules/")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::question::Question;

    #[test]
    fn every_question_has_its_file_and_every_file_is_used() {
        let known: Vec<&str> = Question::all().map(Question::word).collect();
        for word in &known {
            assert!(text(&format!("reference/{word}.sql")).is_some(), "queries/reference/{word}.sql is missing");
        }
        let pieces = ["schema", "indexes", "payment_columns", "key_columns"];
        for (path, _) in FILES {
            let Some(stem) = path.rsplit('/').next().and_then(|name| name.strip_suffix(".sql")) else { continue };
            let other = path.contains("/rules/") || path.starts_with("install/") || path.contains("/install/");
            assert!(other || pieces.contains(&stem) || known.contains(&stem), "queries/{path} is no question");
        }
    }
}
