//! Provider lookups, and those that the console keeps in memory.

use console::WriteMode;
use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;
use payments::evidence::Evidence;
use payments::ids::RecordId;
use payments::record::RecoveryPoint;
use payments::time::Seconds;

use crate::support::assertions::shows;
use crate::support::console::Console;
use crate::support::samples::{incident, noon, record, record_facts};

#[test]
fn without_act_a_look_up_is_kept_for_the_session() {
    let mut console = Console::with(incident(), "dark", WriteMode::Off);
    console.keys("2<Enter>al");
    shows(&console, "not stored");
    shows(&console, "CAPTURED");
    assert_eq!((console.acts, console.lookups), (0, 1));
}

#[test]
fn a_look_up_that_fails_stops_no_other() {
    let all: Vec<_> = (0..30)
        .map(|nth| {
            record(
                "s",
                &format!("key-{nth}"),
                "o",
                100,
                900 - nth,
                RecoveryPoint::Created,
            )
        })
        .collect();
    let mut console = Console::showing(Snapshot {
        stuck: DatabaseQueryOutcome::known(all.clone(), noon()).into(),
        ..incident()
    });
    console.records.extend(
        all.iter()
            .map(|one| (one.id.clone(), record_facts(one, noon()))),
    );
    console.records.remove(&all[3].id);
    assert_eq!(console.keys("2L").shows("29 of 30").lookups, 1);
}

#[test]
fn look_ups_that_are_not_stored_are_kept_up_to_a_limit() {
    let mut console = Console::with(incident(), "dark", WriteMode::Off);
    console.keys("2<enter>l").settle();
    let data = &mut console.model.data;
    let (id, first) = data
        .session_evidence
        .pop_first()
        .map(|(id, mut own)| (id, own.remove(0)))
        .unwrap();
    let at = |second| Evidence {
        started_at: Seconds(second).after(noon()),
        ..first.clone()
    };
    (0..60).for_each(|second| data.keep_look_up_in_memory(id.clone(), at(second)));
    assert_eq!(
        data.session_evidence[&id],
        (10..60).map(at).collect::<Vec<_>>()
    );
    (100..1_100).for_each(|second| {
        data.keep_look_up_in_memory(RecordId::new("shop", second.to_string()), at(second));
    });
    assert!(data.session_evidence.len() == 1_000 && !data.session_evidence.contains_key(&id));
}
