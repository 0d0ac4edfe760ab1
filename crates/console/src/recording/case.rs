//! Removes customer identities from a support case, for recordings.
//!
//! The verdict compares customers, so different customers get different placeholders.

use super::typed::stand_in;
use crate::msg::TicketMsg;
use triage::case::Case;

/// Removes free text from a response for the ticket screen.
pub(super) fn mask_response(response: &mut TicketMsg) {
    match response {
        TicketMsg::Found(_, Ok(candidates)) | TicketMsg::Customer(_, Ok(candidates)) => {
            for candidate in candidates {
                candidate.why = matched(&candidate.why);
                (candidate.names.email, candidate.names.customer_id) = (None, None);
            }
        }
        TicketMsg::Case(_, Ok(Some(case))) => of_case(case),
        TicketMsg::Found(_, Err(_))
        | TicketMsg::Case(_, Ok(None) | Err(_))
        | TicketMsg::LookedUp(..)
        | TicketMsg::Customer(_, Err(_))
        | TicketMsg::Others(..) => {}
    }
}

/// Masks a match reason after its first word, because the rest may repeat the customer's input.
fn matched(why: &str) -> String {
    match why.split_once(' ') {
        Some((what, rest)) => format!("{what} {}", stand_in(rest)),
        None => why.to_owned(),
    }
}

fn of_case(case: &mut Case) {
    for words in [&mut case.about, &mut case.asked] {
        *words = words.as_deref().map(stand_in);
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
