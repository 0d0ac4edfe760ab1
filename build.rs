//! Adds the commit to `unstuck --version`. Debug builds leave it out, or every commit would rebuild
//! the tests.

use std::process::Command;

fn main() {
    let git = |words: &[&str]| {
        let ran = Command::new("git")
            .args(words)
            .output()
            .ok()
            .filter(|ran| ran.status.success())?;
        Some(String::from_utf8(ran.stdout).ok()?.trim().to_owned())
    };
    let mut built_from = "debug build".to_owned();
    if std::env::var("PROFILE").is_ok_and(|profile| profile == "release") {
        built_from =
            git(&["rev-parse", "--short", "HEAD"]).unwrap_or_else(|| "commit not known".to_owned());
        if let Some(moves) = git(&["rev-parse", "--git-path", "logs/HEAD"]) {
            println!("cargo::rerun-if-changed={moves}");
        }
    }
    println!("cargo::rerun-if-changed=build.rs");
    println!(
        "cargo::rustc-env=UNSTUCK_VERSION={} ({built_from})",
        env!("CARGO_PKG_VERSION")
    );
}
