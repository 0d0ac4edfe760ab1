//! What can be typed, and what cannot.

use clap::{CommandFactory as _, Parser as _};
use unstuck::cli::Cli;

#[test]
fn the_definition_is_sound() {
    Cli::command().debug_assert();
}

#[test]
fn global_options_may_stand_anywhere() {
    let before = Cli::try_parse_from(["unstuck", "--environment", "prod", "check"]).unwrap();
    let after = Cli::try_parse_from(["unstuck", "check", "--environment", "prod"]).unwrap();
    assert_eq!(before, after);
    assert!(Cli::try_parse_from(["unstuck"]).unwrap().command.is_none());
}

#[test]
fn there_is_no_way_to_ask_for_a_removal() {
    for word in ["delete", "remove", "drop", "clean", "purge", "unlock", "rm"] {
        assert!(Cli::try_parse_from(["unstuck", word]).is_err(), "{word}");
    }
    let mut command = Cli::command();
    let help = command.render_long_help().to_string();
    for sub in command.get_subcommands_mut() {
        assert_ne!(sub.get_name(), "delete");
    }
    assert!(!help.contains("--force"), "{help}");
}

#[test]
fn install_wants_to_be_told_which() {
    for bad in [
        vec!["install"],
        vec!["install", "--print", "--apply", "--kind", "demo"],
        vec!["install", "--apply", "--kind", "prod"],
    ] {
        let all = std::iter::once("unstuck").chain(bad.iter().copied());
        assert!(Cli::try_parse_from(all).is_err(), "{bad:?}");
    }
}
