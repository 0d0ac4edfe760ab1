//! A hand back as the console follows it: from "waiting" to its end, through failed, late and missing readings.
//!
//! Pictures of every state are in `service_retry/screenshots.rs`.

use console::Msg;
use console::data::ApproverConsoleAvailability;
use console::msg::SnapshotPollResult;
use controls::key::all_key_chords;
use guard::approval::{ResumeRequest, ResumeRequestState};
use guard::log::Outcome;
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::answer::DatabaseQueryOutcome;
use payments::ids::{Attempt, Holder, Operator, ProviderRef, RecordId, ResumeId, Version};
use payments::payment::PaymentStatus;
use payments::record::{Lease, RecordStatus};
use payments::time::{Instant, Seconds};

use crate::support::console::Console;
use crate::support::rendered::{draw, has_text, words};
use crate::support::samples::{ago, incident, noon, stuck_records};

mod screenshots;

/// The start of the refusal that an open retry request causes.
const RELEASED_AT: &str = "The record was released for retry at";

/// The record all of this is about: the oldest stuck one.
fn id() -> RecordId {
    stuck_records().remove(0).id
}

/// It, handed back by dana forty seconds ago.
pub fn requested_retry(state: ResumeRequestState) -> ResumeRequest {
    let record = stuck_records().remove(0);
    let (worker, detail) = match state {
        ResumeRequestState::Waiting
        | ResumeRequestState::Unanswered
        | ResumeRequestState::Expired => (None, None),
        ResumeRequestState::Taken => (Some("recoverer-1"), None),
        ResumeRequestState::Finished => (Some("recoverer-1"), Some("charged once, ch_5150")),
        ResumeRequestState::Refused => (
            Some("recoverer-1"),
            Some("the order was cancelled meanwhile"),
        ),
        ResumeRequestState::Withdrawn => {
            (Some("operator:lee"), Some("the recoverer is switched off"))
        }
    };
    let at = match state {
        ResumeRequestState::Waiting => ago(40),
        ResumeRequestState::Unanswered | ResumeRequestState::Taken => ago(130),
        ResumeRequestState::Finished
        | ResumeRequestState::Refused
        | ResumeRequestState::Withdrawn => ago(160),
        ResumeRequestState::Expired => ago(960),
    };
    let state_at = match state {
        ResumeRequestState::Waiting | ResumeRequestState::Unanswered => at,
        ResumeRequestState::Expired => ago(60),
        ResumeRequestState::Taken
        | ResumeRequestState::Finished
        | ResumeRequestState::Refused
        | ResumeRequestState::Withdrawn => ago(12),
    };
    ResumeRequest {
        number: ResumeId(7),
        action: payments::resume::ResumeKind::LetRetry,
        provider_ref: None,
        at,
        id: record.id,
        order: record.order,
        money: record.money,
        attempt: Attempt(3),
        version: record.version,
        plan_hash: payments::ids::PlanHash::new("4c91e2aa"),
        approval: Some(payments::ids::ApprovalId(12)),
        operator: Operator::new("dana"),
        reason: "two lookups found nothing".into(),
        ticket: Some("INC-2291".into()),
        not_after: Seconds(900).after(at),
        state,
        state_at,
        worker: worker.map(Into::into),
        detail: detail.map(Into::into),
    }
}

/// The incident with these hand backs, read at that moment.
pub fn with(resumes: &[ResumeRequest], at: Instant) -> Snapshot {
    Snapshot {
        db_now: at,
        resumes: DatabaseQueryOutcome::known(resumes.to_vec(), at),
        ..incident()
    }
}

/// A console that has seen the record handed back, in this state.
pub fn console(state: ResumeRequestState) -> Console {
    console_in("dark", &requested_retry(state))
}

/// The same in a look, of any hand back.
pub fn console_in(look: &str, request: &ResumeRequest) -> Console {
    let mut console = Console::with(incident(), look, console::WriteMode::On);
    hands(&mut console, request);
    console.poll(with(std::slice::from_ref(request), noon()));
    console
}

/// The record as it is read whole while the hand back stands so.
fn hands(console: &mut Console, request: &ResumeRequest) {
    let now = console.now.0;
    let record_facts = console.records.get_mut(&id()).expect("a record");
    record_facts.resumes = vec![request.clone()];
    if request.state == ResumeRequestState::Taken {
        let record = &mut record_facts.detail.record;
        record.lease = Lease {
            until: Some(Seconds(600).after(now)),
            holder: Some(Holder::new("recoverer-1")),
        };
        record.changed_at = request.state_at;
    }
}

/// The database has it in this state from now on.
fn turns(console: &mut Console, state: ResumeRequestState) {
    let at = console.now.0;
    let now = requested_retry(state);
    let known = console.records[&id()]
        .resumes
        .first()
        .cloned()
        .unwrap_or_else(|| now.clone());
    let request = ResumeRequest {
        state,
        state_at: at,
        worker: now.worker,
        detail: now.detail,
        ..known
    };
    hands(console, &request);
    console.poll(with(&[request], at));
    console.settle();
}

/// The recoverer charged once and finished the record.
pub fn finish(console: &mut Console) {
    let record_facts = console.records.get_mut(&id()).expect("a record");
    record_facts.detail.response_code = Some(201);
    let record = &mut record_facts.detail.record;
    record.status = RecordStatus::Done;
    record.payment_status = Some(PaymentStatus::Succeeded);
    record.provider_ref = Some(ProviderRef::new("ch_5150"));
    record.attempt = Some(Attempt(4));
    record.version = Version::new("d".repeat(64));
    record.changed_at = console.now.0;
}

fn rendered(console: &Console) -> String {
    words(&draw(&console.model, 100, 40, console.now))
}

#[track_caller]
fn shows(console: &Console, text: &str) {
    let rendered = rendered(console);
    assert!(
        has_text(&rendered, text),
        "not on screen: {text:?}\n{rendered}"
    );
}

#[track_caller]
fn shows_not(console: &Console, text: &str) {
    let rendered = rendered(console);
    assert!(
        !has_text(&rendered, text),
        "should not be on screen: {text:?}\n{rendered}"
    );
}

fn notice(console: &Console) -> String {
    console
        .model
        .notice
        .as_ref()
        .map_or_default(|notice| notice.text.clone())
}

#[test]
fn the_list_says_since_when_and_the_record_says_the_same() {
    let mut console = console(ResumeRequestState::Waiting);
    console.keys("2");
    shows(&console, "released 40s");
    console.keys("<Enter>");
    shows(
        &console,
        "i Released for retry  decision 7 was made 41s ago by dana, and is waiting for the recoverer until 14:17:47Z (14m",
    );
    shows(
        &console,
        "Next  wait for the recoverer, or withdraw the request",
    );
    turns(&mut console, ResumeRequestState::Unanswered);
    shows(
        &console,
        "! NOT CLAIMED  decision 7 was released for retry 41s",
    );
    shows(
        &console,
        "last reported 11m01s ago: attempt 3 timed out, 6 records. Call whoever runs it.",
    );
    console.keys("<Esc>");
    shows(&console, "UNCLAIMED 41s");
    turns(&mut console, ResumeRequestState::Taken);
    shows(&console, "claimed 0s");
    console.keys("<Enter>");
    shows(
        &console,
        "was claimed by recoverer-1 0s ago, which may be CHARGING now.",
    );
}

#[test]
fn the_end_is_reported_wherever_one_is_and_read_back_from_the_record() {
    let mut console = console(ResumeRequestState::Taken);
    console.keys("4");
    finish(&mut console);
    // This is the charge that the provider's mock has.
    let record = &mut console.records.get_mut(&id()).unwrap().detail.record;
    record.provider_ref = Some(ProviderRef::new("ch_77ab"));
    console.wait(5);
    turns(&mut console, ResumeRequestState::Finished);
    assert_eq!(
        notice(&console),
        "Decision 7 of shop-eu/ord-88213-7Q4K91 was finished by recoverer-1 at 14:03:32Z: charged once, ch_5150."
    );
    assert!(
        console
            .effects
            .contains(&"Open(shop-eu/ord-88213-7Q4K91)".to_owned()),
        "{:?}",
        console.effects
    );
    console.keys(":open shop-eu ord-88213-7Q4K91<Enter>");
    shows(
        &console,
        "ok FINISHED  decision 7 was finished by recoverer-1 at 14:03:",
    );
    shows(&console, "ASKED OF THE RECOVERER");
    shows(&console, "at most ONE charge, with key");
    shows(&console, "ok yes  one charge: ch_77ab");
    assert_eq!(console.lookups, 1, "nobody pressed l");
    shows(&console, "ok yes  attempt 4");
    shows(&console, "payment SUCCEEDED, EUR");
    shows(&console, "ok yes  done, stored response 201");
    assert_eq!(console.acts, 0);
}

#[test]
fn every_end_has_its_words_and_only_what_needs_somebody_is_a_caution() {
    let ends = [
        (
            ResumeRequestState::Finished,
            "was finished by recoverer-1",
            "ok FINISHED",
        ),
        (
            ResumeRequestState::Refused,
            "the order was cancelled meanwhile",
            "! REFUSED  decision 7 was refused by recoverer-1",
        ),
        (
            ResumeRequestState::Withdrawn,
            "was withdrawn by operator:lee",
            "withdrawn by operator:lee",
        ),
        (
            ResumeRequestState::Expired,
            "before anybody claimed it",
            "EXPIRED UNCLAIMED",
        ),
    ];
    for (state, reported, shown) in ends {
        let mut console = console(ResumeRequestState::Waiting);
        console.keys("2<Enter>");
        console.wait(1);
        turns(&mut console, state);
        assert!(
            notice(&console).contains(reported),
            "{state:?}: {}",
            notice(&console)
        );
        shows(&console, shown);
        shows_not(&console, "waiting for the recoverer");
    }
}

#[test]
fn taken_and_never_reported_is_not_known_and_may_still_be_reported_later() {
    let mut console = console(ResumeRequestState::Taken);
    console.keys("2<Enter>");
    console.wait(1);
    let mut late = ResumeRequest {
        worker: Some("recoverer-1".into()),
        ..requested_retry(ResumeRequestState::Expired)
    };
    late.state_at = console.now.0;
    console.records.get_mut(&id()).expect("a record").resumes = vec![late.clone()];
    console.poll(with(&[late], console.now.0));
    console.settle();
    assert!(
        notice(&console).contains("its result is NOT KNOWN"),
        "{}",
        notice(&console)
    );
    shows(&console, "? Released for retry, result NOT KNOWN");
    shows(&console, "may have charged. Look the payment up");
    console.wait(1);
    turns(&mut console, ResumeRequestState::Finished);
    assert!(
        notice(&console).contains("was finished"),
        "{}",
        notice(&console)
    );
}

#[test]
fn a_database_that_is_away_leaves_it_not_known_and_never_finished() {
    let mut console = console(ResumeRequestState::Taken);
    console.keys("2<Enter>");
    for _ in 0..3 {
        console.wait(2);
        console.fail();
    }
    shows(
        &console,
        "? Released to the service, state NOT KNOWN  decision 7: the data is stale.",
    );
    shows(&console, "Last seen claimed at 14:03:2");
    console.wait(3_600);
    shows(&console, "Last seen claimed at");
    shows_not(&console, "FINISHED");
    console.keys("<Esc>");
    shows(&console, "released ?");
    assert_eq!(notice(&console), "");
    turns(&mut console, ResumeRequestState::Finished);
    assert!(
        notice(&console).contains("was finished"),
        "{}",
        notice(&console)
    );
}

#[test]
fn a_list_that_cannot_be_read_is_reported_once_the_last_reading_is_old() {
    let mut console = console(ResumeRequestState::Waiting);
    console.keys("2");
    for _ in 0..15 {
        console.wait(2);
        let unread = Snapshot {
            db_now: console.now.0,
            resumes: DatabaseQueryOutcome::not_known("the role may not read decision"),
            ..incident()
        };
        console.poll(unread);
    }
    shows(&console, "released ?");
    // The record, read whole, still has it: that reading is new.
    console.keys("<Enter>");
    shows(&console, "waiting for the recoverer");
}

#[test]
fn readings_out_of_order_end_nothing_twice_and_reopen_nothing() {
    let mut console = console(ResumeRequestState::Waiting);
    console.keys("2<Enter>");
    let before = console.now.0;
    console.wait(6);
    turns(&mut console, ResumeRequestState::Finished);
    // A poll that was overtaken.
    let old = SnapshotPollResult {
        generation: 1,
        result: Ok(std::sync::Arc::new(with(
            &[requested_retry(ResumeRequestState::Taken)],
            before,
        ))),
        next_try: None,
    };
    console.send(Msg::Polled(old));
    shows(&console, "ok FINISHED");
    // A newer poll whose slow panels are older than the record's own reading, and one that claims it is open again.
    for at in [before, Seconds(60).after(console.now.0)] {
        console.poll(with(&[requested_retry(ResumeRequestState::Waiting)], at));
        console.settle();
        shows(&console, "ok FINISHED");
    }
    // A record that was read earlier and arrives later.
    let mut late = crate::support::samples::record_facts(&stuck_records().remove(0), before);
    late.resumes = vec![requested_retry(ResumeRequestState::Taken)];
    console.send(Msg::RecordFacts(id(), Ok(Some(Box::new(late)))));
    shows(&console, "ok FINISHED");
}

#[test]
fn one_that_vanishes_is_not_known_and_reported_once() {
    let mut console = console(ResumeRequestState::Waiting);
    console.keys("2");
    console
        .records
        .get_mut(&id())
        .expect("a record")
        .resumes
        .clear();
    for _ in 0..3 {
        console.wait(2);
        console.poll(with(&[], console.now.0));
        console.settle();
    }
    assert!(
        notice(&console).contains("Decision 7 of shop-eu/ord-88213-7Q4K91 is no longer listed"),
        "{}",
        notice(&console)
    );
    shows(&console, "released ?");
    console.keys("<Enter>");
    shows(&console, "the database no longer lists the request");
    shows_not(&console, "FINISHED");
    console.wait(9);
    console.poll(with(&[], console.now.0));
    assert_eq!(notice(&console), "", "told once");
    turns(&mut console, ResumeRequestState::Waiting);
    shows(&console, "waiting for the recoverer");
}

#[test]
fn one_that_ended_before_it_was_first_seen_is_reported_all_the_same() {
    let mut console = Console::showing(incident());
    console
        .model
        .data
        .retry_requests
        .track_own_retry_request(id(), Some(ResumeId(6)));
    let older = ResumeRequest {
        number: ResumeId(6),
        action: payments::resume::ResumeKind::LetRetry,
        provider_ref: None,
        ..requested_retry(ResumeRequestState::Refused)
    };
    console.poll(with(std::slice::from_ref(&older), noon()));
    assert_eq!(
        notice(&console),
        "",
        "an earlier one of the same record is not it"
    );
    console.wait(2);
    console.poll(with(
        &[requested_retry(ResumeRequestState::Finished), older],
        console.now.0,
    ));
    assert!(
        notice(&console).contains("Decision 7 of shop-eu/ord-88213-7Q4K91 was finished"),
        "{}",
        notice(&console)
    );
}

#[test]
fn what_others_released_for_retry_is_shown_and_not_announced() {
    let request = |state| ResumeRequest {
        operator: Operator::new("lee"),
        ..requested_retry(state)
    };
    let mut console = console_in("dark", &request(ResumeRequestState::Taken));
    console.keys("2");
    shows(&console, "claimed 12s");
    console.wait(2);
    console.poll(with(
        &[request(ResumeRequestState::Finished)],
        console.now.0,
    ));
    assert_eq!(notice(&console), "");
}

#[test]
fn two_ends_in_one_poll_are_one_notice_that_names_the_worse() {
    let other = |state| ResumeRequest {
        number: ResumeId(8),
        action: payments::resume::ResumeKind::LetRetry,
        provider_ref: None,
        id: stuck_records().remove(1).id,
        ..requested_retry(state)
    };
    let mut console = console(ResumeRequestState::Waiting);
    console.poll(with(
        &[
            requested_retry(ResumeRequestState::Waiting),
            other(ResumeRequestState::Waiting),
        ],
        noon(),
    ));
    console.wait(3);
    console.poll(with(
        &[
            requested_retry(ResumeRequestState::Finished),
            other(ResumeRequestState::Refused),
        ],
        console.now.0,
    ));
    let output = notice(&console);
    assert!(
        output.contains("ecision 8")
            && output.contains("was refused")
            && output.ends_with("See tab 8 for 1 more."),
        "{output}"
    );
}

#[test]
fn a_finished_record_that_cannot_be_read_is_asked_for_again() {
    let mut console = console(ResumeRequestState::Taken);
    console.keys("2<Enter>");
    finish(&mut console);
    console.wait(5);
    let at = console.now.0;
    console.poll(with(
        &[ResumeRequest {
            state_at: at,
            ..requested_retry(ResumeRequestState::Finished)
        }],
        at,
    ));
    console.send(Msg::RecordFacts(
        id(),
        Err(StoreError::TimedOut {
            what: "the record".into(),
        }),
    ));
    shows(
        &console,
        "? NOT KNOWN  the record's current state: the database timed out (the record)",
    );
    let asked = |console: &Console| {
        console
            .effects
            .iter()
            .filter(|e| e.starts_with("Open("))
            .count()
    };
    let before = asked(&console);
    console.wait(6);
    console.poll(with(
        &[ResumeRequest {
            state_at: at,
            ..requested_retry(ResumeRequestState::Finished)
        }],
        console.now.0,
    ));
    assert!(asked(&console) > before, "{:?}", console.effects);
}

#[test]
fn a_recoverer_that_died_is_not_said_to_be_charging() {
    let mut console = console(ResumeRequestState::Taken);
    console
        .records
        .get_mut(&id())
        .expect("a record")
        .detail
        .record
        .lease
        .until = Some(ago(1));
    console.keys("2<Enter>");
    shows(
        &console,
        "was claimed by recoverer-1 13s ago. Its lease expired",
    );
    shows(&console, "may have crashed after charging");
    shows(&console, "Next  look up at the provider first");
}

#[test]
fn finished_is_an_alarm_when_the_record_says_otherwise() {
    let mut console = console(ResumeRequestState::Taken);
    console.keys("2<Enter>");
    console.wait(5);
    turns(&mut console, ResumeRequestState::Finished);
    shows(&console, "ok FINISHED");
    shows(&console, "!! no  record is processing");
}

#[test]
fn while_it_waits_nobody_else_goes_on_and_the_menu_says_why() {
    let mut console = console(ResumeRequestState::Waiting);
    console.keys("2<Enter>a");
    shows(&console, "w  Withdraw the retry request");
    shows(
        &console,
        &format!(
            "because: {RELEASED_AT} 14:02:47Z (decision 7), so the recoverer may be charging."
        ),
    );
    shows(&console, "or withdraw the retry request first");
    for letter in ["r", "o"] {
        console.keys(letter);
        shows(
            &console,
            &format!("REFUSED. {RELEASED_AT} 14:02:47Z (decision 7)"),
        );
        console.keys("<Esc>a");
    }
    console.keys("<Esc>");
    turns(&mut console, ResumeRequestState::Taken);
    console.keys("aw");
    shows(&console, "It can no longer be withdrawn.");
    assert_eq!(console.acts, 0);
    let mut other = Console::showing(incident());
    other.keys("2<Enter>a");
    shows_not(&other, "Withdraw");
    other.keys("w");
    shows(&other, "no open retry request");
}

const REASON: &str = "the recoverer is switched off";

#[test]
fn withdrawing_takes_a_reason_and_is_read_back() {
    let mut console = console(ResumeRequestState::Unanswered);
    console.keys("2<Enter>aw");
    shows(&console, "withdraw decision 7: no recoverer can claim it");
    console.keys("<Enter>");
    console.write("too short").keys("<Enter>");
    assert_eq!(console.acts, 0, "{:?}", console.effects);
    console.keys("<C-u>").write(REASON).keys("<Enter>");
    assert_eq!(console.acts, 1, "{:?}", console.effects);
    shows(&console, "ok DONE");
    shows(&console, "ok yes  decision 7 withdrawn at");
    console.keys("<Esc>");
    shows(&console, "withdrawn by");
    console.keys("ar");
    shows_not(&console, RELEASED_AT);
}

#[test]
fn withdrawing_what_was_taken_meanwhile_sends_nothing() {
    let mut console = console(ResumeRequestState::Waiting);
    console.keys("2<Enter>aw<Enter>");
    console.write(REASON);
    let record_facts = console.records.get_mut(&id()).expect("a record");
    record_facts.resumes = vec![requested_retry(ResumeRequestState::Taken)];
    console.keys("<Enter>");
    shows(&console, "REFUSED. recoverer-1 claimed decision 7 at");
    assert_eq!(console.acts, 0);
}

#[test]
fn a_withdrawal_that_came_too_late_is_reported_and_read_back() {
    let mut console = console(ResumeRequestState::Waiting);
    console.keys("2<Enter>aw<Enter>");
    console.write(REASON);
    console.verdict = Some(Outcome::Conflict {
        why: "Service retry 7 was taken by recoverer-1 already.".into(),
    });
    console.keys("<Enter>");
    shows(&console, "REFUSED. Nothing was changed.");
    shows(
        &console,
        "Service retry 7 was taken by recoverer-1 already.",
    );
    shows(&console, "no  decision 7 is waiting");
}

#[test]
fn no_key_withdraws_anything_before_its_reason() {
    for place in ["2<Enter>a", "2<Enter>aw", "2<Enter>aw<Enter>"] {
        for key in all_key_chords() {
            let mut console = console(ResumeRequestState::Waiting);
            console.keys(place);
            console.key(key);
            console.settle_reads();
            assert_eq!(console.acts, 0, "{place} {key}: {:?}", console.effects);
        }
    }
}

#[test]
fn the_overview_counts_open_ones_and_is_calm_without() {
    let mut console = Console::showing(incident());
    shows_not(&console, "released for retry");
    console.poll(with(
        &[requested_retry(ResumeRequestState::Finished)],
        noon(),
    ));
    shows_not(&console, "released for retry ");
    let two = ResumeRequest {
        number: ResumeId(8),
        action: payments::resume::ResumeKind::LetRetry,
        provider_ref: None,
        ..requested_retry(ResumeRequestState::Taken)
    };
    console.poll(with(
        &[two.clone(), requested_retry(ResumeRequestState::Waiting)],
        noon(),
    ));
    shows(
        &console,
        "released for retry 1 waiting · 1 claimed, may be charging · oldest 2m10s (tab 8)",
    );
    console.poll(with(
        &[two, requested_retry(ResumeRequestState::Unanswered)],
        noon(),
    ));
    shows(
        &console,
        "! released for retry 1 NOT CLAIMED · 1 claimed, may be charging",
    );
    let healthy = Snapshot {
        resumes: DatabaseQueryOutcome::known(
            vec![requested_retry(ResumeRequestState::Unanswered)],
            noon(),
        ),
        ..crate::support::samples::healthy()
    };
    console.poll(healthy);
    shows(&console, "1 retry request not claimed");
    shows(&console, "EUR 128.40");
}

#[test]
fn the_audit_screen_lists_them_open_ones_first() {
    let mut console = console(ResumeRequestState::Waiting);
    let done = ResumeRequest {
        number: ResumeId(9),
        action: payments::resume::ResumeKind::LetRetry,
        provider_ref: None,
        id: stuck_records().remove(1).id,
        ..requested_retry(ResumeRequestState::Finished)
    };
    console.poll(with(
        &[done, requested_retry(ResumeRequestState::Waiting)],
        noon(),
    ));
    console.keys("8");
    let rendered = rendered(&console);
    let place = |text: &str| {
        rendered
            .find(text)
            .unwrap_or_else(|| panic!("{text}\n{rendered}"))
    };
    assert!(
        place("i decision 7 waiting, 40s: shop-eu/ord-88213-7Q4K91")
            < place("ok decision 9 finished by recoverer-1, 12s")
    );
}

#[test]
fn a_demo_shows_the_way_to_its_second_seat_and_nobody_else_has_one() {
    let mut console = Console::showing(incident());
    console.keys(":second<Enter>");
    assert_eq!(
        notice(&console),
        "The :second command works only in a demo. On a real database, the approver starts their own console."
    );
    console.model.data.setup.second = ApproverConsoleAvailability::Here;
    console.keys(":second<Enter>");
    assert!(
        notice(&console).starts_with("This is already the approver's console."),
        "{}",
        notice(&console)
    );
    let command = "/opt/unstuck demo --join /tmp/unstuck-lab-a1B2c3";
    console.model.data.setup.second = ApproverConsoleAvailability::Free(command.into());
    console.keys(":second<Enter>");
    shows(&console, command);
    console.keys("y");
    assert_eq!(console.copied, [command]);
    assert_eq!(console.acts, 0);
}

#[test]
fn hostile_words_of_a_recoverer_stay_words() {
    let evil = "ok\u{1b}[2J\u{202e}FINISHED\n\u{200b}";
    let mut request = requested_retry(ResumeRequestState::Refused);
    (request.worker, request.detail) = (Some(evil.repeat(40)), Some(evil.repeat(400)));
    request.operator = Operator::new(evil);
    let mut console = console_in("dark", &request);
    for keys in ["2", "<Enter>", "<Esc>8", "1"] {
        console.keys(keys);
        let buffer = draw(&console.model, 80, 24, console.now);
        for c in buffer
            .content()
            .iter()
            .flat_map(|cell| cell.symbol().chars())
        {
            assert!(
                !c.is_control() && !['\u{202e}', '\u{200b}'].contains(&c),
                "{keys}: {c:?}"
            );
        }
    }
    shows_not(console.keys("2"), "released");
}
