//! Lists the query files for `crates/mapping/src/library.rs`, so that a new invariant is one file and nothing else.

use std::path::{Path, PathBuf};
use std::{env, fs};

/// Writes `queries.rs`: every file below `queries/`, by its path there, with its text.
fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=../../queries");
    let root = PathBuf::from(env::var("CARGO_MANIFEST_DIR")?).join("../../queries");
    let (mut folders, mut files) = (vec![root.clone()], Vec::new());
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|kind| kind == "sql") {
                let (name, place) = (
                    path.strip_prefix(&root)?.to_string_lossy(),
                    path.to_string_lossy(),
                );
                files.push(format!("({name:?}, include_str!({place:?})),\n"));
            }
        }
    }
    files.sort();
    let list = format!("const FILES: &[(&str, &str)] = &[\n{}];\n", files.concat());
    Ok(fs::write(
        Path::new(&env::var("OUT_DIR")?).join("queries.rs"),
        list,
    )?)
}
