//! What each state of a hand back looks like: on the record, in the list, on the Overview, and on its result page.

use std::fmt::Write as _;

use ::console::msg::Msg;
use guard::approval::ResumeRequestState;

use super::{console, finish, id, requested_retry, shows, turns, with};
use crate::support::approval::{APPROVE, asked_to_retry, meanwhile_lee};
use crate::support::console::Console;
use crate::support::rendered::rendered;

const STATES: [ResumeRequestState; 7] = [
    ResumeRequestState::Waiting,
    ResumeRequestState::Unanswered,
    ResumeRequestState::Taken,
    ResumeRequestState::Finished,
    ResumeRequestState::Refused,
    ResumeRequestState::Withdrawn,
    ResumeRequestState::Expired,
];

fn check(name: &str, examples: impl IntoIterator<Item = (String, Console)>) {
    let mut out = String::new();
    for (example, mut console) in examples {
        for (width, height) in [(80, 24), (120, 32)] {
            console.send(Msg::Resized(width, height));
            let rendered = rendered(&console.model, width, height, console.now);
            writeln!(out, "=== {example}, {width}x{height}\n{rendered}").expect("a string");
        }
    }
    insta::with_settings!({ prepend_module_to_snapshot => false, omit_expression => true }, {
        insta::assert_snapshot!(name, out);
    });
}

/// A console on which dana has just handed the record back, with lee's yes: the result page.
fn made() -> Console {
    let mut console = asked_to_retry();
    meanwhile_lee(&mut console, APPROVE);
    console.keys("<Enter>");
    assert_eq!(console.changes(), ["hand_back shop-eu/ord-88213-7Q4K91"]);
    let resumes = console.records[&id()].resumes.clone();
    console.poll(with(&resumes, console.now.0));
    console.settle();
    console
}

#[test]
fn the_record_in_every_state() {
    check(
        "service_retry_record",
        STATES.map(|state| {
            let mut console = console(state);
            if state == ResumeRequestState::Finished {
                finish(&mut console);
            }
            console.keys("2");
            console.model.data.records.clear();
            console.keys(":open shop-eu ord-88213-7Q4K91<Enter>");
            (format!("{state:?}"), console)
        }),
    );
}

#[test]
fn the_list_the_overview_and_the_audit_screen() {
    let examples = [
        ResumeRequestState::Waiting,
        ResumeRequestState::Unanswered,
        ResumeRequestState::Taken,
    ]
    .into_iter()
    .flat_map(|state| {
        [
            ("list", "2"),
            ("overview", "1"),
            ("audit", "8"),
            ("menu", "2<Enter>a"),
        ]
        .map(|(name, keys)| {
            let mut console = console(state);
            console.keys(keys);
            (format!("{name}, {state:?}"), console)
        })
    });
    check("service_retry_lists", examples);
}

#[test]
fn the_result_page_follows_to_the_end() {
    let page = |state: Option<ResumeRequestState>| {
        let mut console = made();
        console.wait(12);
        if state == Some(ResumeRequestState::Finished) {
            finish(&mut console);
        }
        if let Some(state) = state {
            turns(&mut console, state);
        }
        console.wait(1);
        (format!("result, {state:?}"), console)
    };
    let mut lost = made();
    for _ in 0..3 {
        lost.wait(2);
        lost.fail();
    }
    let examples = vec![
        page(None),
        page(Some(ResumeRequestState::Unanswered)),
        page(Some(ResumeRequestState::Taken)),
        page(Some(ResumeRequestState::Finished)),
        page(Some(ResumeRequestState::Refused)),
        page(Some(ResumeRequestState::Expired)),
        ("result, database lost".to_owned(), lost),
    ];
    check("service_retry_result", examples);
}

#[test]
fn withdrawing_page_by_page() {
    let page = |name: &str, keys: &str, words: &str, more: &str| {
        let mut console = console(ResumeRequestState::Unanswered);
        console.keys(keys).write(words).keys(more);
        (name.to_owned(), console)
    };
    let words = "the recoverer is switched off";
    let examples = vec![
        page("plan", "2<Enter>aw", "", ""),
        page("reason", "2<Enter>aw<Enter>", words, ""),
        page("result", "2<Enter>aw<Enter>", words, "<Enter>"),
    ];
    check("service_retry_withdraw", examples);
}

#[test]
fn the_page_reads_the_record_again_while_it_is_open() {
    let mut console = made();
    console.keys("<Esc>");
    shows(&console, "Released for retry");
    let (before, acts) = (console.effects.len(), console.acts);
    console.wait(7);
    console.poll(with(
        &[requested_retry(ResumeRequestState::Taken)],
        console.now.0,
    ));
    assert!(
        console
            .effects
            .split_at(before)
            .1
            .iter()
            .any(|e| e.starts_with("Open(")),
        "{:?}",
        console.effects
    );
    assert_eq!(console.acts, acts, "reading is all it does");
}
