//! An operator at the real console who presses only the key that "Next" names, while the polls keep running.
//!
//! She fills in the dialogs and lets a second person approve. The test fails if a named key does nothing, or if the same
//! advice comes back without progress. [`obey_commands`] does the same work without a terminal, for a twin of the service.

mod screen;

use std::collections::HashSet;
use std::thread::sleep;
use std::time::Duration;

use console::texts::CONFIRMATION_PHRASE_MATCHES_HINT;
use regex::Regex;
use serde_json::Value;
use sqlx::{AssertSqlSafe, PgConnection};

use super::command::Place;
use super::keys::Key;
use super::pty::Pty;
use super::{PATIENCE, now};
use screen::{Advice, Page};

/// A page takes a key only after it was on screen for a moment.
const READING: Duration = Duration::from_millis(700);

/// Advice counts once it has outlasted a poll, because it may still be that of the last step.
const SETTLING: Duration = Duration::from_millis(1_500);

const REASON: &str = "Workers were killed";
const TICKET: &str = "INC-7";

/// What other people did at the provider and in the application, while the operator had nothing to press.
#[derive(Debug, PartialEq, Eq)]
pub enum Outside {
    Worked,
    NothingToDo,
}

pub struct ObedientOperator {
    pty: Pty,
    owner: PgConnection,
    /// The advice that she has followed, each with the state of the database at that time.
    followed: HashSet<(String, Vec<String>)>,
    /// The same advice in order, for the message of a failure.
    story: Vec<String>,
    /// What the provider's portal shows for each amount or order: a charge's id, or `none`.
    portal: Vec<(&'static str, &'static str)>,
}

impl ObedientOperator {
    /// Opens the console. `owner` is a connection that can read every table.
    pub fn sit_down(machine: &Place, owner: PgConnection) -> Self {
        let console = machine.in_terminal(&["--act", "--poll", "1"]);
        let mut pty = console.size(110, 50).start();
        pty.wait_for("compared .* ago|state the charge|state what");
        Self {
            pty,
            owner,
            followed: HashSet::new(),
            story: Vec::new(),
            portal: Vec::new(),
        }
    }

    pub fn with_portal(self, portal: &[(&'static str, &'static str)]) -> Self {
        let portal = portal.to_vec();
        Self { portal, ..self }
    }

    /// Obeys until the rows are those of the twin and nothing is left to press. `outside` is what other people do
    /// whenever she pauses.
    pub async fn obey_until_rows_are(
        &mut self,
        twin: &[String],
        approver: &Place,
        mut outside: impl AsyncFnMut() -> Outside,
    ) {
        let mut deadline = now() + PATIENCE;
        loop {
            let steps_before = self.story.len();
            self.obey(approver).await;
            if self.story.len() > steps_before {
                deadline = now() + PATIENCE;
                continue;
            }
            let rows = service_rows(&mut self.owner).await;
            if outside().await == Outside::NothingToDo && rows == twin {
                return;
            }
            if now() > deadline {
                let (ours, theirs) = (missing_from(twin, &rows), missing_from(&rows, twin));
                self.fail(&format!(
                    "the console leaves {ours:#?}, and the commands leave {theirs:#?}"
                ));
            }
        }
    }

    /// Obeys until the report says Closed.
    pub async fn obey_until_closed(&mut self, approver: &Place) {
        let deadline = now() + PATIENCE;
        while !self.pty.screen().contains("says Closed") {
            if now() > deadline {
                self.fail("the report is not closed");
            }
            self.obey(approver).await;
        }
    }

    /// Obeys until the advice names no key.
    async fn obey(&mut self, approver: &Place) {
        let mut deadline = now() + PATIENCE;
        loop {
            let advice = self.settled_advice();
            let Some(key) = advice.key else {
                return;
            };
            let state = self.state_of_database().await;
            if !self.followed.insert((advice.text.clone(), state)) {
                if now() > deadline {
                    self.fail("the same advice has come back without progress");
                }
                continue;
            }
            self.story.push(advice.text.clone());
            self.pty.press(key);
            self.wait(
                "the named key does nothing",
                |page| !matches!(page, Page::Overview(shown) if *shown == advice),
            );
            self.go_back_to_overview(approver);
            // The lists and findings take a while to show what was done.
            let _ = self.pty.wait_until(PATIENCE / 6, |view| {
                (Page::read(&view.text()) != Page::Overview(advice.clone())).then_some(())
            });
            deadline = now() + PATIENCE;
        }
    }

    fn settled_advice(&mut self) -> Advice {
        loop {
            let page = self.wait("the Overview gives no advice", |page| {
                matches!(page, Page::Overview(_))
            });
            let changed = self.pty.wait_until(SETTLING, |view| {
                (Page::read(&view.text()) != page).then_some(())
            });
            if let (Page::Overview(advice), Err(_)) = (page, changed) {
                return advice;
            }
        }
    }

    /// Does what each page asks for.
    fn go_back_to_overview(&mut self, approver: &Place) {
        let deadline = now() + PATIENCE * 3;
        let mut has_acted_on_purchase = false;
        loop {
            self.wait("the console stays busy", |page| *page != Page::Busy);
            sleep(READING);
            if now() > deadline {
                self.fail("the pages lead nowhere");
            }
            let page = Page::read(&self.pty.screen());
            if matches!(page, Page::Purchase(_)) {
                // A failed test shows this, and its last screen is only the Overview.
                println!("{}", self.pty.screen());
            }
            match &page {
                Page::Overview(_) => return,
                Page::Busy => continue,
                Page::Plan | Page::Approved => self.pty.press(Key::Enter),
                Page::Statements(_) => self.state_charges(),
                Page::Nothing => self.fail("the named key leads to nothing that can be done"),
                Page::Reason { is_escalation } => self.give_reason(*is_escalation),
                Page::Phrase(phrase) => self.type_phrase(phrase),
                Page::Awaiting(plan) => {
                    let ran = approver.run(&["resume", "--approve", plan, "--act"]);
                    assert_ne!(ran.code, 3, "{ran:?}");
                    self.wait("the approval is not noticed", |next| *next != page);
                }
                Page::Result => {
                    if self.pty.screen().contains("The run stopped") {
                        self.fail("nobody has stopped this run");
                    }
                    self.pty.press(Key::Escape);
                }
                Page::Purchase(keys) if !keys.is_empty() && !has_acted_on_purchase => {
                    has_acted_on_purchase = true;
                    for key in keys {
                        self.pty.press(*key);
                        sleep(READING);
                    }
                }
                Page::Report(None) => self.fail("the report cannot be made"),
                Page::Refunds(Some(key)) | Page::Report(Some(key)) => self.pty.press(*key),
                Page::Purchase(_) | Page::Refunds(None) => self.pty.press(Key::Escape),
            }
            // A key that came too early is pressed again in the next round.
            let _ = self.pty.wait_until(READING * 4, |view| {
                (Page::read(&view.text()) != page).then_some(())
            });
        }
    }

    /// Types what the portal shows for each payment of the dialog.
    fn state_charges(&mut self) {
        for _ in 0..self.portal.len() {
            let page = Page::read(&self.pty.screen());
            let mut known = self.portal.iter();
            let is_chosen =
                |amount| matches!(&page, Page::Statements(line) if line.contains(amount));
            let Some((_, charge)) = known.find(|(amount, _)| is_chosen(*amount)) else {
                self.fail("the dialog asks about a payment that the portal does not show");
            };
            self.pty.press(Key::Ctrl('u'));
            self.pty.type_text(charge);
            self.pty.press(Key::Tab);
            // The cursor stays on the last payment.
            let _ = self.pty.wait_until(READING * 4, |view| {
                (Page::read(&view.text()) != page).then_some(())
            });
        }
        self.pty.press(Key::Enter);
    }

    fn give_reason(&self, is_escalation: bool) {
        // The console remembers the reason and the ticket of the last plan.
        if !self.pty.screen().contains(REASON) {
            let fields = if is_escalation {
                ["", REASON]
            } else {
                [REASON, TICKET]
            };
            for field in fields {
                self.pty.press(Key::Ctrl('u'));
                self.pty.type_text(field);
                self.pty.press(Key::Tab);
            }
            self.pty.press(Key::Tab);
        }
        self.pty.press(Key::Enter);
    }

    /// On a busy machine the keys may arrive together, and the console then clears the phrase.
    fn type_phrase(&mut self, phrase: &str) {
        self.pty.press(Key::Ctrl('u'));
        self.pty.type_text(phrase);
        let typed = self.pty.wait_until(READING * 4, |view| {
            let text = view.text();
            text.contains(CONFIRMATION_PHRASE_MATCHES_HINT)
                .then_some(())
        });
        if typed.is_ok() {
            self.pty.press(Key::Enter);
        }
    }

    fn wait(&mut self, failure: &str, is_wanted: impl Fn(&Page) -> bool) -> Page {
        let found = self.pty.wait_until(PATIENCE, |view| {
            Some(Page::read(&view.text())).filter(&is_wanted)
        });
        found.unwrap_or_else(|_| self.fail(failure))
    }

    /// Returns the service's rows, and how many changes the audit log has.
    async fn state_of_database(&mut self) -> Vec<String> {
        let logged = "SELECT count(*)::text FROM unstuck.action_log
            WHERE entry = 'outcome' AND result = 'done' AND action NOT IN ('lookup', 'ask', 'approve')";
        let mut state = service_rows(&mut self.owner).await;
        state.extend(texts(&mut self.owner, logged).await);
        state
    }

    fn fail(&self, why: &str) -> ! {
        panic!("{why}, after {:#?}\n{}", self.story, self.pty.screen())
    }
}

/// Plans, approves and applies each step that the commands have for all payments, as long as `check` has an alarm.
pub fn obey_commands(operator: &Place, approver: &Place) {
    let steps: [&[&str]; 3] = [&[], &["--step", "not_charged"], &["--step", "hand_back"]];
    for step in steps {
        if operator.run(&["check"]).code == 0 {
            return;
        }
        let words = [&["resume", "--all", "--act", "--json"], step].concat();
        let planned: Value = operator.run(&words).json();
        let Some(plan) = planned["plan"].as_str() else {
            continue;
        };
        let apply = [
            "resume", "--apply", plan, "--act", "--reason", REASON, "--ticket", TICKET,
        ];
        if operator.run(&apply).output.contains("--approve") {
            let approved = approver.run(&["resume", "--approve", plan, "--act"]);
            assert_eq!(approved.code, 0, "{approved:?}");
            operator.run(&apply);
        }
    }
}

/// Returns every row of the service's own tables. Times are left out, because twins do not share them.
pub async fn service_rows(owner: &mut PgConnection) -> Vec<String> {
    let tables = "SELECT format('%I.%I', schemaname, tablename) FROM pg_tables
        WHERE schemaname NOT IN ('pg_catalog', 'information_schema', 'unstuck', 'unstuck_lab')";
    let time = Regex::new(r"\d{4}-\d\d-\d\d[ T][\d:.]+").unwrap();
    let mut rows = Vec::new();
    for table in texts(owner, tables).await {
        for row in texts(owner, &format!("SELECT t::text FROM {table} t")).await {
            rows.push(format!("{table} {}", time.replace_all(&row, "TIME")));
        }
    }
    rows.sort();
    rows
}

async fn texts(owner: &mut PgConnection, query: &str) -> Vec<String> {
    let query = sqlx::query_scalar(AssertSqlSafe(query));
    query.fetch_all(owner).await.unwrap()
}

fn missing_from<'r>(these: &[String], rows: &'r [String]) -> Vec<&'r String> {
    rows.iter().filter(|row| !these.contains(row)).collect()
}
