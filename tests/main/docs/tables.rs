//! The lists of keys, incidents and crates in the manual are complete.

use controls::keymap;

use super::pages::{generated, page, root};

#[test]
fn the_table_of_keys_is_current() {
    generated("docs/reference/keys.md", "keys", &keymap::keymap_markdown());
}

#[test]
fn the_table_of_incidents_is_current() {
    generated(
        "docs/start/first-incident.md",
        "stories",
        &demo::incident::incidents_markdown_table(),
    );
}

#[test]
fn architecture_names_every_crate() {
    let architecture = page("ARCHITECTURE.md");
    for entry in std::fs::read_dir(root().join("crates")).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        let forms = [
            format!(" {name} "),
            format!("`{name}`"),
            format!("crates/{name}"),
        ];
        assert!(
            forms.iter().any(|form| architecture.contains(form)),
            "ARCHITECTURE.md does not name the crate {name}"
        );
    }
}
