//! Removes customer identities from a support case, for recordings.
//!
//! The verdict compares customers, so different customers get different placeholders.

use super::typed::masked_text;
use crate::msg::SupportScreenResponse;
use triage::case::Case;

/// Removes free text from a response for the ticket screen.
pub(super) fn mask_ticket_response(response: &mut SupportScreenResponse) {
    match response {
        SupportScreenResponse::Found(_, Ok(candidates))
        | SupportScreenResponse::Customer(_, Ok(candidates)) => {
            for candidate in candidates {
                candidate.why = mask_search_match_reason(&candidate.why);
                (candidate.names.email, candidate.names.customer_id) = (None, None);
            }
        }
        SupportScreenResponse::Case(_, Ok(Some(case))) => mask_support_case(case),
        SupportScreenResponse::Found(_, Err(_))
        | SupportScreenResponse::Case(_, Ok(None) | Err(_))
        | SupportScreenResponse::LookedUp(..)
        | SupportScreenResponse::Customer(_, Err(_))
        | SupportScreenResponse::Others(..) => {}
    }
}

/// Masks the explanation of a search match after its first word, because the rest may repeat the customer's input.
fn mask_search_match_reason(why: &str) -> String {
    match why.split_once(' ') {
        Some((what, rest)) => format!("{what} {}", masked_text(rest)),
        None => why.to_owned(),
    }
}

fn mask_support_case(case: &mut Case) {
    for words in [&mut case.about, &mut case.asked] {
        *words = words.as_deref().map(masked_text);
    }
    let mut met: Vec<String> = Vec::new();
    for payment in case.payments.iter_mut().flatten() {
        let Some(customer) = &mut payment.customer else {
            continue;
        };
        let nth = met
            .iter()
            .position(|known| known == customer)
            .unwrap_or_else(|| {
                met.push(customer.clone());
                met.len().saturating_sub(1)
            });
        *customer = format!("<customer {}>", nth.saturating_add(1));
    }
}
