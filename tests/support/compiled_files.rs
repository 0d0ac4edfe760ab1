//! `autotests` is off, so a test file that no module declares would silently not run.

use std::path::Path;

use super::source::files;

/// The names in `tests` that belong to another binary than `main`.
const OTHER_BINARIES: [&str; 3] = ["deep", "fuzz", "release"];

fn binary_of(path: &str) -> &str {
    let name = path.split(['/', '.']).nth(1).unwrap();
    if OTHER_BINARIES.contains(&name) {
        name
    } else {
        "main"
    }
}

/// The compiler lists the files that it has read in a `.d` file beside the binary.
#[test]
fn every_file_of_this_test_binary_is_compiled() {
    let list = std::env::current_exe().unwrap().with_extension("d");
    let list = std::fs::read_to_string(list).unwrap();
    let compiled: Vec<&str> = list.split_whitespace().collect();
    let mut paths = files(Path::new(env!("CARGO_MANIFEST_DIR")), "tests", "rs");
    paths.retain(|path| binary_of(path) == env!("CARGO_CRATE_NAME"));
    assert!(!paths.is_empty());
    paths.retain(|path| !compiled.contains(&path.as_str()));
    assert!(paths.is_empty(), "no module declares {paths:?}");
}
