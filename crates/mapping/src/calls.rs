//! The guarded functions: the complete list of calls that can change a database.

use super::statement::Checked;

/// Each takes one order, a `jsonb`, and answers with one row.
pub const CALLS: &[&str] = &[
    "do_intent",
    "do_evidence",
    "do_adopt",
    "do_fail",
    "do_reverse",
    "do_not_charged",
    "do_hand_back",
    "do_ask",
    "do_decide",
    "do_withdraw",
    "do_hold",
    "do_release",
    "do_note",
    "do_hand_over",
    "do_dispute",
    "do_command",
    "do_contradiction",
    "do_refusal",
    "do_close",
    "do_settle",
    "do_acknowledge",
    "do_save_live_state",
];

/// The statement that calls a function.
pub fn call(name: &str) -> Result<Checked, String> {
    if !CALLS.contains(&name) {
        return Err(format!(
            "{name} is not one of the functions in schema unstuck that make changes."
        ));
    }
    let answer = "SELECT d.outcome, d.why, d.log_id, d.version, d.read_back";
    Ok(Checked::written(
        name,
        format!("{answer} FROM unstuck.{name}($1::jsonb) AS d"),
        "$1",
    ))
}
