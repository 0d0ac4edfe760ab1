//! A record's history as a sequence diagram.

use crate::data::ConsoleData;
use crate::ui::widgets::lanes;
use crate::ui::{Line, StyleRole};
use monitor::cause;
use payments::ids::RecordId;
use triage::sequence::SequenceDiagram;
use triage::zone::ShopTimeZone;

/// Returns the sequence diagram with its heading, or `None` if there is nothing to draw or no room.
pub(crate) fn sequence_diagram_lines(
    data: &ConsoleData,
    id: &RecordId,
    zone: Option<&ShopTimeZone>,
    width: usize,
) -> Option<Vec<Line>> {
    let record = data.records.get(id)?;
    let entries = record.timeline.value()?;
    let provider = record
        .detail
        .record
        .provider
        .as_ref()
        .map_or("provider", |name| name.as_str());
    let deaths = data
        .snapshot()
        .map_or_default(cause::worker_exit_times_and_reasons);
    let sequence = SequenceDiagram::from_timeline(entries, provider, &deaths);
    let mut lines =
        lanes::sequence_diagram_lines(&sequence, zone, width, data.setup.look.charset())?;
    if let Some(off) = cause::recovery_worker_off_event(data.snapshot()?) {
        let who = off
            .who
            .as_ref()
            .map_or_else(String::new, |who| format!("{who}, "));
        lines.push(
            Line::new(StyleRole::Dim, "   no recovery   ").append_plain(format!(
                "{} ({who}{})",
                off.what,
                lanes::time_of_day(zone, off.at)
            )),
        );
    }
    Some(lines)
}
