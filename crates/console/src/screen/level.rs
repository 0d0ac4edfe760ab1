//! How the level of an alarm looks.

use crate::ui::widgets::tabs::TabSign;
use crate::ui::{Line, StyleRole};
use monitor::alarm::Level;

pub(crate) fn style_for_alarm_level(level: Level) -> StyleRole {
    match level {
        Level::Critical => StyleRole::Critical,
        Level::Caution => StyleRole::Caution,
        Level::NotKnown => StyleRole::Unknown,
        Level::Ok => StyleRole::Good,
    }
}

/// Returns a text behind the sign of its level. An alarm colours both, and `ok` only itself.
pub fn signed(level: Level, text: impl Into<String>) -> Line {
    let role = style_for_alarm_level(level);
    let sign = if level == Level::Ok {
        StyleRole::Ok
    } else {
        role
    };
    Line::new(sign, format!("{} ", level.line_marker())).append_styled(role, text)
}

pub fn tab_sign(level: Level) -> TabSign {
    if level == Level::Ok {
        return TabSign::Calm;
    }
    TabSign::Alarm(
        level.line_marker().trim_start(),
        style_for_alarm_level(level),
    )
}
