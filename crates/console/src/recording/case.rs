//! Removes customer identities from a support case, for recordings.
//!
//! The verdict compares customers, so different customers get different placeholders.

use super::typed::masked_text;
use crate::msg::TicketScreenResponse;
use triage::candidates::MatchedField;
use triage::case::SupportCase;
use triage::search_result::SearchResult;

/// Removes free text from a response for the ticket screen.
pub(super) fn mask_ticket_response(response: &mut TicketScreenResponse) {
    match response {
        TicketScreenResponse::Found(
            _,
            Ok(SearchResult {
                matches: candidates,
                ..
            }),
        )
        | TicketScreenResponse::Customer(_, Ok(candidates)) => {
            for candidate in candidates {
                if let MatchedField::Other(words) = &mut candidate.field {
                    *words = mask_search_match_explanation(words);
                }
                (candidate.names.email, candidate.names.customer_id) = (None, None);
            }
        }
        TicketScreenResponse::Case(_, Ok(Some(case))) => mask_support_case(case),
        TicketScreenResponse::Found(_, Err(_))
        | TicketScreenResponse::Case(_, Ok(None) | Err(_))
        | TicketScreenResponse::LookedUp(..)
        | TicketScreenResponse::Customer(_, Err(_))
        | TicketScreenResponse::Others(..)
        | TicketScreenResponse::Refunds(..) => {}
    }
}

/// Masks the text that says why a payment matched a search, except for its first word. The rest may repeat what the
/// customer wrote.
fn mask_search_match_explanation(why: &str) -> String {
    match why.split_once(' ') {
        Some((what, rest)) => format!("{what} {}", masked_text(rest)),
        None => why.to_owned(),
    }
}

fn mask_support_case(case: &mut SupportCase) {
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
