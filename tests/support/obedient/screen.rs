//! Reads from the console's screen which page it shows, and what that page asks for.

use std::sync::LazyLock;

use regex::Regex;

use crate::support::keys::Key;

/// The Overview's line "Next". It is empty where there is none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Advice {
    pub key: Option<Key>,
    pub text: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Page {
    Overview(Advice),
    /// The console is working, and will go on by itself.
    Busy,
    /// The dialog for statements, with the line of the payment that has the cursor.
    Statements(String),
    Plan,
    /// A plan without a step, or a refusal.
    Nothing,
    Reason {
        is_escalation: bool,
    },
    Phrase(String),
    /// The request for this plan waits for an approver.
    Awaiting(String),
    Approved,
    Result,
    /// The page of a purchase, with the keys that its next step names.
    Purchase(Vec<Key>),
    Refunds(Option<Key>),
    /// The summary of the report, with the key that writes it.
    Report(Option<Key>),
}

const BUSY_WORDS: [&str; 9] = [
    "wait for the first poll",
    "wait for the next poll",
    "wait while unstuck asks",
    "wait for the plan to",
    "Asking the provider",
    "ASKING THE PROVIDER",
    "Reading the open payments",
    "loading the record",
    "The rows and their charges are read again",
];

fn pattern(text: &str) -> Regex {
    Regex::new(text).unwrap()
}

static STEP: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"\[\d (Plan|Reason|Type to confirm|Approval|Result)\]"));
static NEXT: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?m)\bNext {2,}([^│\n]*)"));
static PHRASE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"type this line:.*\n.*\n.*?│ +([^│]*)│"));
static STATED_PAYMENT: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"(?s)State the charges on.*?│ *▌ *([^│]*)│"));
static PLAN_ID: LazyLock<Regex> = LazyLock::new(|| pattern(r"--approve[\s│]+(\w+)"));
static NAMED_KEYS: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"[Pp]ress (\w+)(?:, then (\w))?|\b(E) opens"));

impl Page {
    pub fn read(screen: &str) -> Self {
        if BUSY_WORDS.iter().any(|words| screen.contains(words)) {
            return Self::Busy;
        }
        if let Some(step) = STEP.captures(screen) {
            return Self::of_dialog(&step[1], screen);
        }
        if let Some(chosen) = STATED_PAYMENT.captures(screen) {
            return Self::Statements(chosen[1].trim().to_owned());
        }
        let next = NEXT.captures(screen);
        let next = next.as_ref().map_or("", |found| found[1].trim());
        if screen.contains("Refund list on") {
            return Self::Refunds(named_keys(next).first().copied());
        }
        if screen.contains("Incident report on") {
            return Self::Report(named_keys(next).first().copied());
        }
        if screen.contains("Overview >") {
            // A long step names its keys in its second line.
            let lines = screen.lines().skip_while(|line| !NEXT.is_match(line));
            let words = lines.take(2).flat_map(str::split_whitespace);
            let words: Vec<&str> = words
                .map(|word| word.trim_matches('│'))
                .filter(|word| !word.is_empty())
                .collect();
            return Self::Purchase(named_keys(&words.join(" ")));
        }
        if !screen.contains("1 Overview") {
            return Self::Busy;
        }
        Self::Overview(Advice {
            key: next.split_once("  ").and_then(|(name, _)| key_named(name)),
            text: next.to_owned(),
        })
    }

    fn of_dialog(step: &str, screen: &str) -> Self {
        let has = |words| screen.contains(words);
        match step {
            _ if has("None of these") || has("REFUSED") => Self::Nothing,
            "Plan" if has("WHAT WILL HAPPEN") => Self::Plan,
            "Reason" => Self::Reason {
                is_escalation: has("Escalate to"),
            },
            "Type to confirm" if let Some(phrase) = PHRASE.captures(screen) => {
                Self::Phrase(phrase[1].trim().to_owned())
            }
            "Approval" if has("ok APPROVED") => Self::Approved,
            "Approval" if let Some(plan) = PLAN_ID.captures(screen) => {
                Self::Awaiting(plan[1].to_owned())
            }
            "Result" if has("Enter close") => Self::Result,
            _ => Self::Busy,
        }
    }
}

fn named_keys(advice: &str) -> Vec<Key> {
    let Some(found) = NAMED_KEYS.captures(advice) else {
        return Vec::new();
    };
    let names = found.iter().skip(1).flatten();
    names.filter_map(|name| key_named(name.as_str())).collect()
}

fn key_named(name: &str) -> Option<Key> {
    match name {
        "Enter" => Some(Key::Enter),
        "Esc" => Some(Key::Escape),
        _ => name.parse().ok().map(Key::Char),
    }
}
