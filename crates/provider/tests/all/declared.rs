//! Declared files (TOML), read so that every mistake is found in one go, each with its line.

use payments::time::Seconds;
use provider::declared::*;

#[test]
fn every_mistake_is_found_with_its_line() {
    let text = "name = 5\ntime = \"soon\"\nnmae = \"x\"\n\n[below]\nodd = true\nmany = [1]\n";
    let reading = TomlReader::new(text);
    let mut top = reading.root_table();
    assert!(top.read_required_string("name").is_none());
    assert!(top.read_duration("time").is_none());
    assert!(top.read_required_string("other").is_none());
    let mut below = top.read_subtable("below").unwrap();
    assert!(below.read_string_list("many").is_none());
    below.report_unknown_keys();
    top.report_unknown_keys();
    let reported: Vec<String> = reading
        .into_errors()
        .iter()
        .map(TomlFileError::to_string)
        .collect();
    assert_eq!(
        reported,
        [
            "line 1: `name` must be a string in quotes, not integer",
            "line 1: `other` is missing",
            "line 2: `time`: must be a duration such as \"90s\", \"5m\" or \"24h\"",
            "line 3: unknown key `nmae` at the top of the file; did you mean `name`?",
            "line 6: unknown key `odd` in [below]; the valid keys are: many",
            "line 7: `below.many` must be a list of strings, not array",
        ]
    );
}

#[test]
fn a_file_that_does_not_parse_still_reports_the_rest() {
    let reading = TomlReader::new("a = \nb = 3\n[c\nd = 1\n");
    let mut top = reading.root_table();
    assert!(top.read_string("b").is_none());
    top.report_unknown_keys();
    let lines: Vec<usize> = reading.into_errors().iter().map(|m| m.line).collect();
    assert!(
        lines.contains(&1) && lines.contains(&2) && lines.contains(&3),
        "{lines:?}"
    );
}

#[test]
fn lengths_are_whole_seconds() {
    assert_eq!(parse_duration("1h 30m"), Ok(Seconds(5_400)));
    assert!(parse_duration("10ms").is_err());
    assert!(parse_duration("5").is_err());
}
