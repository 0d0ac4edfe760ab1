//! `fail` is drafted from declined payments, and it also ends payments that nobody declined. Their rows and stored
//! responses must not give a decline as the reason.

use serde_json::Value;
use vocabulary::{Topic, mentions, split_name_into_words};

use super::sql;
use crate::sample::catalogue::quote_sql_literal;

/// Whether a text is a reason or a sentence that says more than "the payment failed". `path` is the column's name,
/// followed by the JSON keys that lead to the text.
pub(super) fn explains_failure(path: &[&str], text: &str) -> bool {
    let is_reason = path.iter().any(|name| mentions(name, &[Topic::Reason]));
    let is_neutral =
        |word: &String| word == "failed" || mentions(word, &[Topic::Payment, Topic::Reason]);
    (is_reason || text.contains(' ')) && !split_name_into_words(text).iter().all(is_neutral)
}

/// Returns the value that is `words` after a decline, and the SQL `otherwise` for any other failed payment.
pub(super) fn only_for_declines(words: &str, otherwise: &str) -> Value {
    sql::sql_expression_value(&format!(
        "CASE WHEN {{reason}} IN ('not_charged', 'reversed') THEN {otherwise} ELSE {} END",
        quote_sql_literal(words)
    ))
}
