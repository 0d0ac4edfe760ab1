//! Why payments wait: only what the evidence proves is called a cause.

use monitor::cause::{self, RecordsWithSameCause, change_events_before_incident};
use monitor::locks::{RowLock, Session, TableLock};
use monitor::snapshot::{ChangeEvent, ProviderHealth, Signal, Snapshot};
use payments::answer::DatabaseQueryOutcome;
use payments::ids::{Holder, ProviderName};
use payments::money::ExactOrCappedCount;
use payments::payment::PaymentStatus;
use payments::query::TimeWindow;
use payments::record::{Lease, Record, RecoveryPoint};
use payments::time::Seconds;
use reconcile::{
    LiveReconciliationStatus, LiveReconciliationSummary, PartialReconciliationPolicy,
    reconciliation_rule_reports,
};

use crate::support::console::Console;
use crate::support::rendered::{draw, words};
use crate::support::samples::{ago, healthy, noon, record};

const LATE: Seconds = Seconds(60);

/// Payments of one pod, and what is known to have changed.
fn snapshot_with(records: Vec<Record>, changes: &[(u64, &str, &str)]) -> Snapshot {
    let changes = changes.iter().map(|(seconds, kind, what)| ChangeEvent {
        at: ago(*seconds),
        kind: (*kind).to_owned(),
        what: (*what).to_owned(),
        who: None,
    });
    Snapshot {
        stuck: DatabaseQueryOutcome::known(records, noon()).into(),
        unknown: DatabaseQueryOutcome::known(Vec::new(), noon()).into(),
        providers: DatabaseQueryOutcome::known(Vec::new(), noon()),
        changes: DatabaseQueryOutcome::known(changes.collect(), noon()),
        ..healthy()
    }
}

fn held_by(pod: &str, key: &str, old: u64) -> Record {
    let lease = Lease {
        until: Some(ago(old - 30)),
        holder: Some(Holder::new(pod)),
    };
    Record {
        lease,
        ..record(
            "shop-eu",
            key,
            key,
            1_000,
            old,
            RecoveryPoint::ProviderCalled,
        )
    }
}

fn groups(snapshot: &Snapshot) -> Vec<RecordsWithSameCause> {
    cause::group_records_by_cause(
        snapshot,
        &cause::unresolved_records_by_index(
            snapshot,
            &cause::unresolved_record_list_indexes(snapshot, LATE),
        ),
    )
}

fn reported(groups: &[RecordsWithSameCause]) -> Vec<(usize, String)> {
    groups
        .iter()
        .map(|group| (group.records.len(), group.cause.to_string()))
        .collect()
}

#[test]
fn a_worker_that_died_with_the_lease_is_the_cause_of_all_it_held() {
    let records = vec![
        held_by("pod-b", "a", 100),
        held_by("pod-b", "b", 95),
        held_by("pod-a", "c", 95),
    ];
    let changes = [
        (80, "deploy", "pod-b was killed: out of memory"),
        (120, "deploy", "payments 2.14.0"),
    ];
    let snapshot = snapshot_with(records, &changes);
    let groups = groups(&snapshot);
    let why = "pod-b was killed: out of memory, after calling acme-psp";
    assert_eq!(
        reported(&groups),
        [(2, why.to_owned()), (1, cause::Cause::Stopped.to_string())]
    );
    let before: Vec<_> = change_events_before_incident(groups[0].since, &snapshot)
        .iter()
        .map(|change| &change.what)
        .collect();
    assert_eq!(
        before,
        ["payments 2.14.0"],
        "what came later is not among them"
    );
}

#[test]
fn without_the_events_no_cause_is_invented() {
    let records = vec![held_by("pod-b", "a", 100), held_by("pod-b", "b", 95)];
    let snapshot = snapshot_with(
        records,
        &[(300, "deploy", "pod-b was killed: out of memory")],
    );
    assert_eq!(
        reported(&groups(&snapshot)),
        [(2, cause::Cause::Stopped.to_string())],
        "it was killed before"
    );
}

#[test]
fn open_payments_without_a_known_error_are_one_group_and_old_ones_another() {
    let open = |key: &str, old: u64, provider: &str| Record {
        provider: Some(ProviderName::new(provider)),
        payment_status: Some(PaymentStatus::Pending),
        ..record("payment", key, key, 500, old, RecoveryPoint::ProviderCalled)
    };
    let mut records: Vec<Record> = (0..5)
        .map(|n| open(&n.to_string(), 600 + n, "stripe"))
        .collect();
    records.extend([
        open("old", 200_000, "stripe"),
        open("other", 700, "adyen"),
        open("young", 35, "stripe"),
    ]);
    let mut snapshot = Snapshot {
        unknown: DatabaseQueryOutcome::known(records, noon()).into(),
        ..snapshot_with(Vec::new(), &[])
    };
    snapshot.signals_off.insert(
        Signal::Pending,
        "open payments count as unknown outcomes".to_owned(),
    );
    let expected = [
        (6, "stopped without a known error"),
        (1, "open for more than a day"),
    ]
    .map(|(count, cause)| (count, cause.to_owned()));
    assert_eq!(reported(&groups(&snapshot)), expected);
    let unlinked = Record {
        payment: None,
        payment_status: None,
        ..record(
            "shop",
            "a key of one of them",
            "0",
            500,
            600,
            RecoveryPoint::ProviderCalled,
        )
    };
    snapshot.stuck = DatabaseQueryOutcome::known(vec![unlinked], noon()).into();
    assert_eq!(
        reported(&groups(&snapshot)),
        expected,
        "a table of keys hides none and doubles none"
    );
}

#[test]
fn open_payments_of_a_team_have_their_bars_and_an_unfinished_comparison_names_its_window() {
    let open = |nth: u64| Record {
        payment_status: Some(PaymentStatus::Pending),
        ..record(
            "payment",
            &nth.to_string(),
            "o",
            500,
            600 * nth,
            RecoveryPoint::ProviderCalled,
        )
    };
    let mut pulse = healthy().signals.value().unwrap().clone();
    pulse
        .iter_mut()
        .find(|one| one.signal == Signal::Unknown)
        .unwrap()
        .count = ExactOrCappedCount::Exactly(4);
    let live = vec![LiveReconciliationSummary {
        compared: Some(TimeWindow {
            from: ago(600),
            to: noon(),
        }),
        ..LiveReconciliationSummary::without_reconciliation(
            ProviderName::new("labpay"),
            LiveReconciliationStatus::CatchingUp,
        )
    }];
    let snapshot = Snapshot {
        signals: DatabaseQueryOutcome::known(pulse, noon()),
        unknown: DatabaseQueryOutcome::known((1..=4).map(open).collect(), noon()).into(),
        rules: reconciliation_rule_reports(&live, PartialReconciliationPolicy::HoldsSoFar, noon()),
        live,
        signals_off: [(Signal::Pending, String::new())].into(),
        ..healthy()
    };
    let screenshots = [("ascii", 80, 24), ("dark", 130, 36)].map(|(look, width, height)| {
        let console = Console::with(snapshot.clone(), look, console::WriteMode::Off);
        words(&draw(&console.model, width, height, console.now))
    });
    insta::assert_snapshot!("payments_only", screenshots.join("\n"));
}

#[test]
fn the_same_lists_are_judged_anew_when_a_change_is_learned() {
    let before = snapshot_with(vec![held_by("pod-b", "a", 100)], &[]);
    let mut console = Console::showing(before.clone());
    assert_eq!(
        console.model.data.payments_grouped_by_cause()[0].cause,
        cause::Cause::Stopped
    );
    console.poll(Snapshot {
        changes: snapshot_with(Vec::new(), &[(90, "pod", "pod-b was killed")]).changes,
        ..before
    });
    assert!(
        console.model.data.payments_grouped_by_cause()[0]
            .cause
            .to_string()
            .starts_with("pod-b was killed")
    );
}

#[test]
fn a_short_terminal_drops_the_oldest_changes_from_the_activity() {
    let changes = [
        (50, "deploy", "release 1"),
        (40, "deploy", "release 2"),
        (30, "deploy", "release 3"),
        (20, "deploy", "release 4"),
        (10, "deploy", "release 5"),
    ];
    let console = Console::showing(snapshot_with(
        crate::support::samples::stuck_records(),
        &changes,
    ));
    let shortest = (10..60)
        .map(|height| words(&draw(&console.model, 130, height, console.now)))
        .find(|screen| screen.contains("─ Activity"))
        .unwrap();
    let activity = shortest.split_once("─ Activity").unwrap().1;
    assert!(activity.contains("release 5"), "{shortest}");
    assert!(!activity.contains("release 1"), "{shortest}");
}

#[test]
fn errors_are_a_cause_only_for_the_records_that_stopped_at_their_time() {
    let stopped = |key, old| Record {
        changed_at: ago(old),
        ..held_by("pod-a", key, old)
    };
    let mut snapshot = snapshot_with(
        vec![stopped("a", 100), stopped("b", 1_800), stopped("c", 3_000)],
        &[],
    );
    snapshot.rates = crate::signals::responding(1, |age| {
        if (1_780..1_800).contains(&age) {
            500
        } else {
            201
        }
    })
    .rates;
    let health = ProviderHealth {
        provider: ProviderName::new("acme-psp"),
        calls: 40,
        timeouts: 0,
        errors: 9,
        p95_ms: None,
        unknown: 0,
    };
    snapshot.providers = DatabaseQueryOutcome::known(vec![health], noon());
    let causes: Vec<String> = groups(&snapshot)
        .into_iter()
        .map(|group| group.description)
        .collect();
    assert_eq!(
        causes,
        [
            "calls to acme-psp failed at that time",
            "the service responded with 5xx at that time; stopped at 13:33:27Z, at provider_called",
            "stopped at 13:13:27Z, at provider_called",
        ]
    );
}

#[test]
fn a_held_row_comes_first_and_is_forgotten_with_its_lock() {
    let free = crate::support::samples::incident();
    let mut held = free.clone();
    held.locks.rows.push(RowLock {
        id: free.stuck.value().unwrap()[0].id.clone(),
        holder: Session {
            pid: Some(4_711),
            login: None,
            application: Some("billing".to_owned()),
            since: Some(ago(1_500)),
        },
    });
    assert_eq!(
        groups(&held)[0].description,
        "row locked by process 4711 (billing), in a transaction for 25 min"
    );
    let mut console = Console::showing(held);
    console.shows("process 4711");
    console.poll(free);
    console.shows_not("process 4711");
}

#[test]
fn a_lock_is_the_cause_only_of_the_payments_that_it_can_have_stopped() {
    let records = vec![
        held_by("pod-a", "k1", 1_800),
        held_by("pod-b", "k2", 1_700),
        held_by("pod-c", "k3", 200),
    ];
    let mut snapshot = snapshot_with(records, &[(1_790, "pod", "pod-a was killed")]);
    let mut locked_keys = |since| {
        snapshot.locks.table = Some(TableLock {
            table: "payments".to_owned(),
            holder: Session {
                pid: Some(4_711),
                login: None,
                application: None,
                since,
            },
            waiter: None,
        });
        let mut locked = groups(&snapshot);
        locked.retain(|group| matches!(group.cause, cause::Cause::LockedTable(_)));
        let ids = locked.iter().flat_map(|group| &group.records);
        ids.map(|id| id.key.to_string()).collect::<Vec<_>>()
    };
    assert_eq!(locked_keys(Some(ago(2_000))), ["k1", "k2", "k3"]);
    assert_eq!(locked_keys(Some(ago(300))), ["k3"]);
    assert!(locked_keys(Some(ago(5))).is_empty());
    assert_eq!(locked_keys(None), ["k2", "k3"]);
    assert_eq!(
        groups(&snapshot)[1].description,
        "pod-a was killed, after calling acme-psp; table payments is now also locked by process 4711"
    );
}
