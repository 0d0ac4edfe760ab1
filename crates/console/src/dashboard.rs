//! The links to charges in the provider's dashboard, as the screens show and copy them.

use crate::ui::{Line, Role};
use crate::world::World;
use payments::ids::RecordId;
use payments::text::safe_value;

/// The most links that a page shows. All of them are copied.
const MOST_SHOWN: usize = 3;

/// Returns the links to the charges of a record's newest look-up that found any, or else to those of
/// its findings.
pub fn of_record<'w>(world: &'w World, id: &RecordId) -> Vec<&'w str> {
    let stored = world.records.get(id).map(|facts| &facts.evidence);
    let evidence = stored.or_else(|| world.session_evidence.get(id));
    let with_charges = evidence
        .into_iter()
        .flatten()
        .filter(|one| !one.charges().is_empty());
    if let Some(newest) = with_charges.max_by_key(|one| one.started_at) {
        let charges = newest.charges().iter().filter(|one| !one.is_unattributed());
        return charges
            .filter_map(|one| one.details.dashboard.as_deref())
            .collect();
    }
    let summaries = world.snapshot().into_iter().flat_map(|seen| &seen.live);
    summaries
        .flat_map(|summary| &summary.findings)
        .filter(|finding| finding.record_id() == *id)
        .filter_map(|finding| finding.dashboard.as_deref())
        .collect()
}

pub fn lines(links: &[&str]) -> Vec<Line> {
    let shown = links.iter().take(MOST_SHOWN).enumerate();
    let line = |(nth, link): (usize, &&str)| {
        let line = Line::new(Role::Dim, "   dashboard ").then(safe_value(link).into_owned());
        match nth {
            0 => line.then("  ").and(Role::Key, "c").then(" copies"),
            _ => line,
        }
    };
    shown.map(line).collect()
}

/// Returns the text to copy, with one link on each line.
pub fn copied(links: &[&str]) -> Option<String> {
    let safe: Vec<_> = links.iter().map(|link| safe_value(link)).collect();
    (!safe.is_empty()).then(|| safe.join("\n"))
}
