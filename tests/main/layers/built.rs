//! Every test and example is built. Cargo skips without a word those of a crate that turns them off, and any file that
//! no module declares.

use toml::{Table, Value};

use super::root;
use super::rules::pattern;
use crate::support::source::{files, read};

/// Whether the documentation in a file has a block of Rust.
fn has_example(text: &str) -> bool {
    let fences = pattern(r"(?m)^\s*//[/!] ```(\w*)");
    let mut openings = fences.captures_iter(text).step_by(2);
    openings.any(|fence| {
        matches!(
            &fence[1],
            "" | "rust" | "no_run" | "ignore" | "should_panic" | "compile_fail"
        )
    })
}

#[test]
fn no_crate_turns_off_a_test_or_an_example_that_it_has() {
    let mut manifests = files(&root(), "crates", "toml");
    manifests.retain(|path| path.ends_with("/Cargo.toml"));
    manifests.push("Cargo.toml".to_owned());
    for path in manifests {
        let manifest: Table = read(&root(), &path).parse().unwrap();
        let is_off = |key| manifest["lib"].get(key) == Some(&Value::Boolean(false));
        for file in files(&root(), &path.replace("Cargo.toml", "src"), "rs") {
            let text = read(&root(), &file);
            assert!(
                !(is_off("test") && text.contains("#[cfg(test)]")),
                "{path} has test = false, so the tests in {file} never run"
            );
            assert!(
                !(is_off("doctest") && has_example(&text)),
                "{path} has doctest = false, so the example in {file} is never built"
            );
        }
    }
}

#[test]
fn only_a_block_of_rust_is_an_example() {
    assert!(has_example("//! ```no_run\n//! open();\n//! ```\n"));
    assert!(has_example("    /// ```\n    /// open();\n    /// ```\n"));
    assert!(!has_example("//! ```text\n//! a -> b\n//! ```\n"));
}

#[test]
fn every_file_is_declared_as_a_module() {
    for file in ["src", "crates", "tests"]
        .iter()
        .flat_map(|folder| files(&root(), folder, "rs"))
    {
        let (folder, name) = file.strip_suffix(".rs").unwrap().rsplit_once('/').unwrap();
        // Cargo finds these itself, or a Cargo.toml names them.
        if matches!(name, "lib" | "main" | "build")
            || folder == "tests"
            || folder.starts_with("tests/fuzz")
        {
            continue;
        }
        let parents = [".rs", "/lib.rs", "/main.rs"].map(|ending| format!("{folder}{ending}"));
        let declares = |parent: &String| {
            root().join(parent).exists() && read(&root(), parent).contains(&format!("mod {name};"))
        };
        assert!(parents.iter().any(declares), "no module declares {file}");
    }
}
