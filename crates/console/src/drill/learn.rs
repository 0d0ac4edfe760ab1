//! The `:learn` page, which lists the drills and explains how to start one.

use crate::data::ApproverConsoleAvailability;
use crate::data::ConsoleData;
use crate::dialog::reader::ReadOnlyPage;
use crate::ui::{Line, StyleRole};

/// Builds the `:learn` page. It starts no drill, because a drill runs in its own temporary database.
pub(crate) fn drill_list_page(data: &ConsoleData) -> ReadOnlyPage {
    let practice = &data.setup.practice;
    let program = if practice.program.is_empty() {
        "unstuck"
    } else {
        practice.program.as_str()
    };
    let here = match (&practice.lesson, &data.setup.second) {
        (Some(lesson), _) => format!(
            "This is the drill {}. Press q to end it with a debrief.",
            lesson.name
        ),
        (None, ApproverConsoleAvailability::Free(_) | ApproverConsoleAvailability::Here) => {
            "This is a demo without a coach. Press q to quit, then start a drill:".to_owned()
        }
        (None, ApproverConsoleAvailability::None) => {
            "A drill uses its own temporary database. Start one in another terminal:".to_owned()
        }
    };
    let mut lines = vec![
        Line::plain(here),
        Line::empty(),
        Line::new(StyleRole::Key, format!("  {program} demo --drill NAME")),
        Line::empty(),
        Line::plain("A drill has a coach that suggests the next step, a timer and a debrief."),
        Line::empty(),
        Line::new(StyleRole::Heading, "NAME is one of these:"),
    ];
    for drill in &practice.drills {
        lines.push(
            Line::new(StyleRole::Key, format!("  {:<18} ", drill.name))
                .append_plain(drill.sentence.clone()),
        );
    }
    if practice.drills.is_empty() {
        lines.push(Line::new(
            StyleRole::Dim,
            "  (run unstuck demo --drill to list the names)",
        ));
    }
    ReadOnlyPage::new("Drills", lines)
}
