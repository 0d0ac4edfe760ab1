//! The guarded functions: the complete list of calls that can change a database.

use super::statement::Checked;

/// The names of the guarded database functions. Each takes one `jsonb` argument and returns one row.
pub const GUARDED_FUNCTIONS: &[&str] = &[
    "do_intent",
    "do_evidence",
    "do_adopt",
    "do_fail",
    "do_reverse",
    "do_not_charged",
    "do_resume_together",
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
    "do_document",
    "do_close",
    "do_settle",
    "do_acknowledge",
    "do_save_live_state",
    "do_save_open_items",
];

/// Returns the SQL statement that calls one of the guarded database functions.
pub fn guarded_function_statement(name: &str) -> Result<Checked, String> {
    if !GUARDED_FUNCTIONS.contains(&name) {
        return Err(format!(
            "{name} is not one of the functions in schema unstuck that make changes."
        ));
    }
    let answer = "SELECT d.outcome, d.why, d.log_id, d.version, d.read_back";
    Ok(Checked::from_generated_sql(
        name,
        format!("{answer} FROM unstuck.{name}($1::jsonb) AS d"),
        "$1",
    ))
}
