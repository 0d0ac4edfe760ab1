//! What happened, drawn as a sequence.

use payments::timeline::{TimelineEntry, TimelineEvent};
use safetext::glyphs::Charset;
use triage::sequence::*;

fn entry(second: i64, what: &str, event: TimelineEvent) -> TimelineEntry {
    TimelineEntry {
        at: chrono::DateTime::from_timestamp(second, 0).unwrap(),
        lane: String::new(),
        what: what.to_owned(),
        detail: None,
        reference: None,
        money: None,
        event: Some(event),
    }
}

fn charge_sent(pod: &str) -> TimelineEvent {
    TimelineEvent::CallSent {
        purpose: "charge".into(),
        key: Some("k1".into()),
        pod: Some(pod.into()),
    }
}

fn charge_ended(status: &str, pod: &str) -> TimelineEvent {
    TimelineEvent::CallEnded {
        status: Some(status.into()),
        pod: Some(pod.into()),
    }
}

fn drawn(sequence: &SequenceDiagram, width: usize) -> String {
    let rows = sequence.draw(width, Charset::Unicode);
    let row = |row: &DiagramRow| {
        row.iter()
            .map(|(_, text)| text.as_str())
            .collect::<String>()
            .trim_end()
            .to_owned()
    };
    rows.iter().map(row).collect::<Vec<_>>().join("\n")
}

#[test]
fn a_lost_answer_a_dead_pod_and_retries_are_drawn_as_they_were() {
    let request = TimelineEvent::Request {
        target: "POST /payments".into(),
        pod: Some("pod-a".into()),
    };
    let conflict = TimelineEvent::Response {
        status: Some(409),
        is_replayed: false,
        pod: Some("pod-a".into()),
    };
    let lease = TimelineEvent::LeaseTaken {
        attempt: Some(1),
        worker: Some("pod-b".into()),
    };
    let entries = [
        entry(0, "lease taken, attempt 1", lease),
        entry(0, "charge sent", charge_sent("pod-b")),
        entry(2, "charge timeout", charge_ended("timeout", "pod-b")),
        entry(3, "sent POST /payments", request.clone()),
        entry(3, "answered 409", conflict.clone()),
        entry(4, "sent POST /payments", request),
        entry(4, "answered 409", conflict),
    ];
    let killed = (
        chrono::DateTime::from_timestamp(2, 500_000_000).unwrap(),
        "pod-b".to_owned(),
        "killed".to_owned(),
    );
    let sequence = SequenceDiagram::from_timeline(&entries, "labpay", &[killed]);
    let wanted = [
        "      s  client             pod-a              pod-b              record             labpay",
        "    0.0  │                  │                  ├─────────────────▶│ lease, attempt 1 │",
        "         │                  │                  ├── charge, key k1 ──────────────────▶│",
        "    2.0  │                  │                  │✗╌ charge timeout ╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌┤",
        "    2.5  │                  │                  ✗ killed           │                  │",
        "    3.0  ├─────────────────▶│ POST /payments  ×2                  │                  │",
        "         │◀─ 409  ×2 ───────┤                                     │                  │",
    ];
    assert_eq!(drawn(&sequence, 104), wanted.join("\n"));
}

#[test]
fn an_answer_returns_to_the_pod_that_called_when_two_calls_overlap() {
    let entries = [
        entry(0, "charge sent", charge_sent("pod-a")),
        entry(1, "charge sent", charge_sent("pod-b")),
        entry(2, "charge ok", charge_ended("ok", "pod-a")),
    ];
    let diagram = drawn(&SequenceDiagram::from_timeline(&entries, "labpay", &[]), 80);
    assert!(diagram.contains("2.0  │◀─ charge ok"), "{diagram}");
}
