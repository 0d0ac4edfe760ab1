//! The cause of an incident whose payments are finished.

use super::{LEAD, MAX_CAUSES_SHOWN, SummaryBuilder, truncate_database_text};
use crate::data::ConsoleData;
use crate::ui::{Line, StyleRole};
use monitor::alarm::Alarm;
use monitor::incident::Incident;

/// Whether the causes that this console has seen still belong below the headline. They say nothing about a new alarm.
pub fn is_cause_known(data: &ConsoleData, headline: Option<&Alarm>, list: &Incident) -> bool {
    let Some((_, assessment)) = data.snapshot_with_alarms() else {
        return false;
    };
    list.lines.is_empty()
        && headline.is_none_or(|alarm| alarm.is_rate_of_incident(assessment.finished_at))
        && !data.seen_causes.explanations().is_empty()
}

impl SummaryBuilder {
    pub(super) fn add_past_causes(&mut self, data: &ConsoleData) {
        let causes = data.seen_causes.explanations();
        for (place, (count, description)) in causes.into_iter().take(MAX_CAUSES_SHOWN).enumerate() {
            let label = if place == 0 { "Cause" } else { "" };
            let were = if count == 1 {
                "payment was"
            } else {
                "payments were"
            };
            let lead = format!("{label:<LEAD$}{count} {were} stuck: ");
            let line = Line::new(StyleRole::Heading, lead)
                .append_plain(truncate_database_text(description));
            self.add_wrapped_line(&line, LEAD, None);
        }
    }
}
