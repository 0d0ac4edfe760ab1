//! The incidents that `demo.tape` and `docs/tour.tape` show, played against the real binary in a terminal.

use std::time::Duration;

use tempfile::TempDir;

use crate::support::demo::DemoFolder;
use crate::support::keys::Key;
use crate::support::launch::Launch;
use crate::support::pty::{Ended, Pty};
use crate::support::terminal::step;

/// This only catches a hang. On a busy machine, a debug build needs minutes for 400 resumes.
const PATIENCE: Duration = Duration::from_mins(10);

/// A demo, and the screens that it has shown.
struct Tour {
    pty: Pty,
    screens: Vec<String>,
    home: DemoFolder,
    _files: TempDir,
}

impl Tour {
    fn start(incident: &str) -> Self {
        Self::launch(|home| home.demo(incident))
    }

    fn launch(demo: impl FnOnce(&DemoFolder) -> Launch) -> Self {
        let (home, files) = (DemoFolder::new(), tempfile::tempdir().expect("a folder"));
        let launch = demo(&home).env("UNSTUCK_OPERATOR", "kim");
        let mut pty = launch.folder(files.path()).size(110, 32).start();
        pty.wait_for_within("1 Overview", PATIENCE);
        Self {
            pty,
            screens: Vec::new(),
            home,
            _files: files,
        }
    }

    #[track_caller]
    fn see(&mut self, pattern: &str) {
        self.pty.wait_for_within(pattern, PATIENCE);
        step(&mut self.pty, pattern);
        self.pty.wait_quiet(Duration::from_millis(250));
        self.screens.push(self.pty.screen());
    }

    #[track_caller]
    fn press(&mut self, key: Key, pattern: &str) {
        self.pty.press(key);
        self.see(pattern);
    }

    /// Goes from a plan through the reason and the phrase to its run.
    #[track_caller]
    fn confirm(&mut self, phrase: &str) {
        self.press(Key::Enter, r"Reason \(what you saw");
        self.pty.type_text("pod died after the charge");
        self.pty.press(Key::Tab);
        self.pty.type_text("INC-1");
        self.press(Key::Enter, "more to type");
        self.pty.type_text(phrase);
        self.see("matches: Enter");
        self.pty.press(Key::Enter);
    }

    #[track_caller]
    fn quit(mut self) -> Vec<String> {
        self.pty.press(Key::Char('q'));
        assert_eq!(
            self.pty.wait_exit(),
            Ended::Code(0),
            "{}",
            self.pty.screen()
        );
        assert!(self.pty.view().modes.restored(), "{}", self.pty.screen());
        self.home.assert_nothing_left();
        self.screens
    }
}

fn resume_the_oldest_record() -> Vec<String> {
    let mut tour = Tour::start("oom-kill");
    // Until the Overview offers to resume, the screen depends on which background lookups have returned.
    tour.pty.wait_for_within("!! 6 record", PATIENCE);
    tour.pty.wait_for_within("1 +no charge found", PATIENCE);
    tour.see("F +resume 5:");
    tour.press(Key::Char('2'), r"\[2 Stuck");
    tour.press(Key::Delete, "Deleting is not possible here");
    tour.press(Key::Escape, r"\[2 Stuck");
    tour.press(
        Key::Enter,
        "(?s)due EUR 75.95 +recorded nothing +captured less refunds EUR 75.95.*Next +resume",
    );
    tour.press(Key::Char('a'), "Actions for");
    tour.press(Key::Char('r'), "NO new charge");
    tour.confirm("demo shop-eu 6KWSAW EUR 75.95");
    tour.see("(?s)ok DONE.*Verified: [^\n]*SUCCEEDED");
    tour.pty.press(Key::Enter);
    tour.press(Key::Char('1'), "(?s)!! 5 record.*Done +1 marked");
    tour.quit()
}

#[test]
fn one_record_is_resumed_and_the_same_seed_shows_the_same_screens() {
    let [first, second] = std::thread::scope(|scope| {
        let tours = [(); 2].map(|()| scope.spawn(resume_the_oldest_record));
        tours.map(|tour| {
            tour.join()
                .unwrap_or_else(|why| std::panic::resume_unwind(why))
        })
    });
    for (first, second) in first.iter().zip(&second) {
        let (left, right) = (timeless(first), timeless(second));
        let lines = left.lines().zip(right.lines());
        let differing: Vec<_> = lines.filter(|(left, right)| left != right).collect();
        assert!(differing.is_empty(), "{differing:#?}\n{first}\n{second}");
    }
}

#[test]
fn the_first_demo_goes_from_its_alarm_to_a_closed_report() {
    let mut tour = Tour::launch(|home| home.at_home(Launch::unstuck(&["demo"])));
    tour.see("(?s)!! 5 payments stuck.*F +resume 5:.*pod-b was killed");
    tour.press(Key::Char('F'), "4 +mark as paid");
    tour.confirm("demo 5 EUR 605.75");
    tour.see("5 +done");
    tour.press(Key::Enter, "(?s)All clear.*e +write the incident report");
    tour.press(Key::Char('e'), r"Status +Closed\.");
    tour.press(
        Key::Char('e'),
        "(?s)All clear.*says Closed.*Cause +5 payments were stuck: pod-b was killed",
    );
    for screen in tour.quit() {
        assert!(!screen.contains("[normal]"), "{screen}");
    }
}

#[test]
fn double_charges_go_on_a_sheet_and_are_refunded() {
    let mut tour = Tour::start("key-per-attempt");
    tour.see(r"Enter +list the refunds of \d+ double charges");
    tour.see("!! [4-9] record");
    tour.press(Key::Enter, "Press e to write the refund sheet");
    tour.press(Key::Char('e'), "Press r to make these refunds");
    tour.press(Key::Char('r'), "provider has refunded");
    tour.quit();
}

#[test]
fn one_plan_finishes_four_hundred_payments_and_the_report_closes() {
    let mut tour = Tour::start("flash-sale");
    tour.see("!! 400 record");
    tour.see("F +resume 400:");
    tour.press(Key::Char('F'), "360 +mark as paid");
    tour.confirm("demo 400 EUR 53529.00");
    tour.see("400 +done");
    tour.press(Key::Enter, "ok 0 records");
    tour.see("e +write the incident report");
    tour.press(Key::Char('e'), r"Status +Closed\.");
    tour.press(Key::Char('e'), r"i Closed\.");
    tour.quit();
}

/// A screen without what a clock decides: times, ages, numbers that count what happened so far, and hashes over them.
fn timeless(screen: &str) -> String {
    let moving = [
        // Invariants and rates are read in their own turn, and so are their tiles and the signs on their tabs.
        (r"╭─ Stuck ─+╮╭[^╰]*╰.*", ""),
        (r"(Invariants|409/422)[!?]+", "$1"),
        (r"\bsince [^╮\n]*╮", ""),
        // The panels below the checklist show live traffic.
        (r"(?s)╭─ (Payments per minute|Responses).*", ""),
        // Before the ages: a hash may look like one (`12345d`).
        (r"\b(plan|version|on|->)\s+[0-9a-f]{6}\b", "$1 H"),
        // Whether the list behind a dialog was polled since its record left it.
        (r"\d+ of \d+ +J/K next", ""),
        (r"\d\d:\d\d(:\d\d(\.\d+)?)?Z?", "T"),
        (r"\+?\b\d+(\.\d+)?(ms|s|m|h|d)(\d+(s|m))?\b", "A"),
        (
            r"\bdata \d+ s old|\(\d+ (s|min)\)|\b\d+ (s|min) earlier|just before",
            "A",
        ),
        (r"unstuck_lab_\w+", "D"),
        // The line about the provider is read less often than the counts above it.
        (r"(!!|[ !]!)? *\blabpay  +unknown.*", "N"),
        (r"\bconsole_\w+", "L"),
        // The provider's list and calls are read in their own turn.
        (
            r"\b(read|compared) \d+ s ago|\blabpay +\d+ +\d+|\bresponses/min +\S+",
            "N",
        ),
        // Seconds in front of a drawing whose head is covered.
        (r"(?m)^[ │]+\d+\.\d  ", ""),
        // The drawing of what happened: the client's retries race with the kill, and equal neighbours are one line.
        (r"(?s)\bs +client +pod-.*", ""),
        // What the traffic beside the story came to so far.
        (
            r"\d+(\.\d+)?%|\bof \d+\b|\b\d+ (ms|queries)\b|\btransaction \w+|(!!|!|ok) +(409|422)\b",
            "N",
        ),
        // Trends move, and borders are as long as the titles leave room for.
        (r"[▁▂▃▄▅▆▇█─]+", " "),
    ];
    let mut text = screen.to_owned();
    for (pattern, word) in moving {
        text = regex::Regex::new(pattern)
            .expect("a pattern")
            .replace_all(&text, word)
            .into_owned();
    }
    // Columns are as wide as what stands in them, and what happened in the same millisecond has no order of its own.
    let mut rows: Vec<String> = text
        .lines()
        .map(|row| row.split_whitespace().collect::<Vec<_>>().join(" "))
        .collect();
    rows.sort();
    rows.join("\n")
}

#[test]
fn a_warning_about_the_provider_makes_no_other_screen() {
    let warned = "at risk\n\n !! labpay   unknown 12% of 8\nquiet";
    assert_eq!(
        timeless(warned),
        timeless("at risk\n\n    labpay   unknown 0% of 9\nquiet")
    );
}
