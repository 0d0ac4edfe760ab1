//! Tests of the key table.

use std::collections::HashSet;

use controls::key::Chord;
use controls::keymap::*;

#[test]
fn every_guarded_action_has_a_key_in_the_menu() {
    for request in guard::action::RequestedAction::ALL {
        let has_key = KEYMAP
            .iter()
            .any(|row| row.scope == KeyBindingScope::Menu && row.command == Command::Ask(*request));
        assert!(
            has_key,
            "{request:?} needs a row in crates/controls/src/keymap/table.rs"
        );
    }
}

#[test]
fn no_two_bindings_clash() {
    let mut seen = HashSet::new();
    for binding in KEYMAP {
        assert!(!binding.chords.is_empty());
        for chord in binding.chords {
            assert!(
                seen.insert((binding.scope, *chord)),
                "{:?} {chord} is bound twice",
                binding.scope
            );
        }
    }
}

#[test]
fn scopes_that_are_in_force_together_do_not_hide_each_other() {
    // Screens add List, Record or Lost to Global; nothing in them may take a key of Global.
    for inner in [
        KeyBindingScope::List,
        KeyBindingScope::Find,
        KeyBindingScope::Purchase,
        KeyBindingScope::Lost,
        KeyBindingScope::Moving,
    ] {
        for binding in KEYMAP.iter().filter(|b| b.scope == inner) {
            for chord in binding.chords {
                // Binding a key to the same command again does not hide it.
                let hidden = command_for_key(&[KeyBindingScope::Global], *chord)
                    .filter(|hidden| *hidden != binding.command);
                assert_eq!(hidden, None, "{inner:?} hides {chord}");
            }
        }
    }
}

#[test]
fn every_binding_is_described_and_every_scope_is_used() {
    for binding in KEYMAP {
        assert!(binding.says.len() > 1, "{binding:?}");
    }
    for scope in KeyBindingScope::ALL {
        assert!(KEYMAP.iter().any(|b| b.scope == *scope), "{scope:?}");
    }
}

#[test]
fn keys_that_belong_to_others_are_never_bound() {
    for taken in ['a', 'b', 's', 'q', 'z', '\\', 'w'] {
        for binding in KEYMAP {
            assert!(
                !binding.chords.contains(&Chord::ctrl(taken)),
                "Ctrl-{taken}"
            );
        }
    }
    for binding in KEYMAP {
        assert!(
            binding
                .chords
                .iter()
                .all(|c| c.held != controls::key::KeyModifier::Alt)
        );
    }
}

#[test]
fn no_letter_outside_the_menu_prepares_an_action() {
    for binding in KEYMAP {
        let prepares = match binding.command {
            Command::Ask(_) | Command::StateCharge | Command::StateNoCharge => true,
            Command::Go
            | Command::Ticket(_)
            | Command::Row(_)
            | Command::App(_)
            | Command::Guard(_)
            | Command::Replay(_) => false,
        };
        assert!(
            !prepares
                || matches!(
                    binding.scope,
                    KeyBindingScope::Menu | KeyBindingScope::Marked | KeyBindingScope::NoDelete
                ),
            "{binding:?}"
        );
    }
}

#[test]
fn the_readme_table_has_every_binding() {
    let table = keymap_markdown();
    for binding in KEYMAP {
        assert!(
            table.contains(&format!("| {} |", binding.says)),
            "{}",
            binding.says
        );
    }
    assert!(table.starts_with("**Everywhere**"));
}
