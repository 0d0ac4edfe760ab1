//! Lists the sources that a case lacks, and what each would show.

use crate::case::SupportCase;

/// Returns a sentence for each source of evidence that the support case lacks. An empty source is not missing.
pub(super) fn describe_missing_sources(case: &SupportCase) -> Vec<String> {
    let table = [
        (
            case.charges.is_none(),
            "the provider's charges. A lookup would show whether the customer was charged, \
             and how often",
        ),
        (
            case.payments.is_none(),
            "our payment rows. They would show what our database says about each charge",
        ),
        (
            case.records.is_none(),
            "the idempotency records. They would show whether a record was lost or its lease \
             was taken twice",
        ),
        (
            case.requests.is_none(),
            "the client's requests. They would show whether the client used a new key, and \
             which responses it got",
        ),
        (
            case.transitions.is_none(),
            "the payments' status history. It would show who marked a payment failed, and \
             when",
        ),
        (
            case.webhooks.is_none(),
            "the webhooks that our service stored. They would show what the provider reported to it",
        ),
        (
            case.settlements.is_none(),
            "the settlement report. It would show what was paid out, refunded and charged \
             back",
        ),
    ];
    table
        .into_iter()
        .filter(|(missing, _)| *missing)
        .map(|(_, what)| format!("We do not have {what}."))
        .collect()
}
