//! The links to charges in the provider's dashboard, as the screens show and copy them.

use crate::data::ConsoleData;
use crate::ui::{Line, StyleRole};
use payments::ids::RecordId;
use safetext::safe_truncated_text;

/// The maximum number of provider dashboard links that a page shows. Copying includes all links.
const MAX_LINKS_SHOWN: usize = 3;

/// Returns the provider dashboard links to the charges of the record's newest lookup that found any, or else the links
/// of the record's reconciliation findings.
pub fn record_dashboard_links<'w>(data: &'w ConsoleData, id: &RecordId) -> Vec<&'w str> {
    let stored = data.records.get(id).map(|record| &record.evidence);
    let evidence = stored.or_else(|| data.session_evidence.get(id));
    let with_charges = evidence
        .into_iter()
        .flatten()
        .filter(|one| !one.charges().is_empty());
    if let Some(newest) = with_charges.max_by_key(|one| one.started_at) {
        let charges = newest
            .charges()
            .iter()
            .filter(|one| !one.is_matched_only_by_amount_and_time());
        return charges
            .filter_map(|one| one.details.dashboard.as_deref())
            .collect();
    }
    let summaries = data.snapshot().into_iter().flat_map(|seen| &seen.live);
    summaries
        .flat_map(|summary| &summary.findings)
        .filter(|finding| finding.operation() == *id)
        .filter_map(|finding| finding.dashboard.as_deref())
        .collect()
}

pub fn dashboard_link_lines(links: &[&str]) -> Vec<Line> {
    let shown = links.iter().take(MAX_LINKS_SHOWN).enumerate();
    let line = |(nth, link): (usize, &&str)| {
        let line = Line::new(StyleRole::Dim, "   dashboard ")
            .append_plain(safe_truncated_text(link).into_owned());
        match nth {
            0 => line
                .append_plain("  ")
                .append_styled(StyleRole::Key, "c")
                .append_plain(" copies"),
            _ => line,
        }
    };
    shown.map(line).collect()
}

/// Returns the text to copy, with one link on each line.
pub fn links_clipboard_text(links: &[&str]) -> Option<String> {
    let safe: Vec<_> = links.iter().map(|link| safe_truncated_text(link)).collect();
    (!safe.is_empty()).then(|| safe.join("\n"))
}
