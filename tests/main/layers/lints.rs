//! Clippy reads only the nearest `clippy.toml`, so each one has to repeat the rules of the one above it.

use toml::{Table, Value};

use super::root;
use crate::support::source::{files, read};

#[test]
fn no_clippy_configuration_drops_a_rule_of_its_parent() {
    let parse = |path: &str| read(&root(), path).parse::<Table>().unwrap();
    let mut paths = files(&root(), "crates", "toml");
    paths.retain(|path| path.ends_with("/clippy.toml"));
    assert!(!paths.is_empty());
    for path in paths {
        let parent = match path.as_str() {
            "crates/clippy.toml" => "clippy.toml",
            _ => "crates/clippy.toml",
        };
        let own = parse(&path);
        for (key, inherited) in &parse(parent) {
            if let (Some(Value::Array(rules)), Value::Array(wanted)) = (own.get(key), inherited) {
                for rule in wanted {
                    assert!(rules.contains(rule), "{path} lacks {rule:?}");
                }
            } else {
                assert_eq!(own.get(key), Some(inherited), "{path}: {key}");
            }
        }
    }
}
