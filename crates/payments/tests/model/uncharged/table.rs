//! Asks the product's `next_step` about a state of the model.

use std::collections::HashMap;
use std::sync::Mutex;

use payments::evidence::{AbsenceCertainty, LookupOutcome};
use payments::payment::PaymentStatus;
use payments::record::{RecordDetail, SiblingPayment};
use payments::resume::{NamedStep, UnchargedStep};
use payments::samples::charge_matching_order_only;
use payments::terms::{FinishCommandTemplate, UnchargedTerms};
use payments::time::Seconds;

use super::state::{Lookup, NewKey, State};
use super::{Fault, Shop};
use crate::decide::{self, Held, Next, Situation, TICK};
use crate::state::{Lease, LookUpResult, Point};

/// The answers for one shop, by what the console can read of a state and by the name of the requested step.
#[derive(Default)]
pub struct Table(Mutex<HashMap<(State, &'static str), Next>>);

impl Table {
    pub fn next(&self, shop: Shop, state: State, step: UnchargedStep) -> Next {
        let visible = State {
            point: state.point,
            lease: state.lease,
            quiet: state.quiet,
            key: state.key,
            new_key: state.new_key,
            lookups: state.lookups,
            ..State::FIRST_REQUEST
        };
        let mut answers = self.0.lock().expect("no search has panicked");
        *answers
            .entry((visible, step.kind().as_str()))
            .or_insert_with(|| ask(shop, visible, step))
    }
}

fn ask(shop: Shop, state: State, step: UnchargedStep) -> Next {
    let lookups: Vec<_> = [TICK + 1, 1]
        .into_iter()
        .zip(state.lookups)
        .filter_map(|(age, lookup)| Some(decide::asked(age, outcome(lookup?))))
        .collect();
    decide::ask(
        &detail(shop, state),
        &lookups,
        Some(NamedStep::Uncharged(step)),
    )
}

fn detail(shop: Shop, state: State) -> RecordDetail {
    let situation = Situation {
        point: state.point,
        held: if state.lease == Lease::Over {
            Held::Over
        } else {
            Held::ByAnother
        },
        quiet: state.quiet,
        latest: LookUpResult::None,
        before: LookUpResult::None,
        key: state.key,
        others: false,
    };
    let mut detail = decide::detail(shop.fence, situation);
    if state.point == Point::Called {
        // A killed worker marks nothing as UNKNOWN, so only the recovery point shows its call.
        detail.record.payment_status = Some(PaymentStatus::Pending);
    }
    if !shop.has(Fault::OtherPaymentsUnread) {
        detail.siblings.extend(payment_row(state.new_key));
    }
    detail.rows.plan_facts = Some(Box::default());
    detail.mapping.uncharged = UnchargedTerms {
        retry_command: Some(FinishCommandTemplate {
            program: "bin/resume".to_owned(),
            arguments: Vec::new(),
            timeout: Seconds(30),
        }),
        send: shop.send,
    };
    detail
}

fn payment_row(new_key: NewKey) -> Option<SiblingPayment> {
    let paid = decide::sibling();
    let (status, provider_ref) = match new_key {
        NewKey::Unused => return None,
        NewKey::Paid => return Some(paid),
        NewKey::Open | NewKey::Charged => (PaymentStatus::Pending, None),
        NewKey::Declined => (PaymentStatus::Failed, paid.provider_ref),
        NewKey::TimedOut | NewKey::ChargedAfterTimeout => (PaymentStatus::Failed, None),
    };
    Some(SiblingPayment {
        status,
        provider_ref,
        ..paid
    })
}

fn outcome(lookup: Lookup) -> LookupOutcome {
    let own = lookup.own.map(|class| decide::own(0, class));
    let other = lookup
        .of_new_key
        .map(|class| charge_matching_order_only("ch_other", class));
    let observed: Vec<_> = own.into_iter().chain(other).collect();
    if observed.is_empty() {
        return LookupOutcome::NotFound {
            absence: AbsenceCertainty::Consistent,
            why: "no such charge".to_owned(),
        };
    }
    LookupOutcome::Found {
        observed,
        unanswered: None,
        others: AbsenceCertainty::Consistent,
    }
}
