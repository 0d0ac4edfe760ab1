//! What happened, drawn as a sequence.

use payments::text::glyphs::Charset;
use payments::timeline::TimelineEntry;
use triage::sequence::*;

fn entry(second: i64, lane: &str, what: &str, detail: &str) -> TimelineEntry {
    TimelineEntry {
        at: chrono::DateTime::from_timestamp(second, 0).unwrap(),
        lane: lane.to_owned(),
        what: what.to_owned(),
        detail: Some(detail.to_owned()),
        reference: None,
        money: None,
        is_unverified: false,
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
    let entries = [
        entry(0, "record", "lease taken, attempt 1", "by pod-b, for 10 s"),
        entry(
            0,
            "provider",
            "charge sent",
            "labpay, key k1, time-out 2000 ms, pod-b",
        ),
        entry(2, "provider", "charge timeout", "labpay"),
        entry(3, "client", "sent POST /payments", ""),
        entry(3, "api", "answered 409", "pod-a, 0 ms"),
        entry(4, "client", "sent POST /payments", ""),
        entry(4, "api", "answered 409", "pod-a, 0 ms"),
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
