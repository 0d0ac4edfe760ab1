//! The guarded functions: the closed list of what can change anything in a database.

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
    "do_refusal",
    "do_close",
    "do_settle",
];

/// Functions that are not called on some tables, and why.
pub(super) type CallsOff = (&'static [&'static str], &'static str);

pub(super) const MAPPED: CallsOff = (
    &["do_hold", "do_release", "do_settle"],
    "Holds and settlement reports need the reference tables.",
);

pub(super) const REMOTE: CallsOff = (
    &[
        "do_adopt",
        "do_fail",
        "do_reverse",
        "do_not_charged",
        "do_hand_back",
        "do_ask",
        "do_hold",
        "do_release",
    ],
    "The tables are on other servers, where a change and its row in the log are not one commit.",
);

pub(super) const CITUS: CallsOff = (
    &[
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
        "do_settle",
    ],
    "On Citus nothing is decided and no report is loaded: our functions cannot check the rows of other servers. Escalate it.",
);

/// The statement that calls a function, or why it is not called.
pub(super) fn call(name: &str, off: Option<CallsOff>) -> Result<Checked, String> {
    let answer = "SELECT d.outcome, d.why, d.log_id, d.version, d.read_back";
    match off {
        Some((names, why)) if names.contains(&name) => Err(why.to_owned()),
        _ if !CALLS.contains(&name) => Err(format!("{name} is no guarded function.")),
        _ => Ok(Checked::written(
            name,
            format!("{answer} FROM unstuck.{name}($1::jsonb) AS d"),
            "$1",
        )),
    }
}
