//! Rehearses `[finish] resend`: the event of each recent paid payment has to be found. Nothing is sent.

use payments::evidence::{ChargeEvents, EndpointState, EventSearch};

use crate::report::RehearsalReportBuilder;

pub struct RehearsedEvents {
    /// The payment's position in the sample.
    pub operation: usize,
    pub found: ChargeEvents,
}

impl RehearsalReportBuilder<'_> {
    pub fn add_resend(&mut self, endpoint: &str, payments: &[RehearsedEvents]) {
        let route = payments
            .first()
            .and_then(|first| first.found.route.as_ref());
        let state = route.map_or(EndpointState::Ready, |route| route.endpoint);
        if let Some(obstacle) = state.obstacle(endpoint) {
            let difference = self.build_provider_look_up_difference(obstacle.why, obstacle.way_out);
            self.add_difference(payments.iter().map(|payment| payment.operation), difference);
            return;
        }
        let missing: Vec<usize> = payments
            .iter()
            .filter(|payment| {
                matches!(
                    payment.found.id,
                    EventSearch::NotListed | EventSearch::Forbidden
                )
            })
            .map(|payment| payment.operation)
            .collect();
        if !missing.is_empty() {
            let difference = self.build_provider_look_up_difference(
                format!("No success event that {endpoint} takes was found, so nothing could be resent."),
                "Check the endpoint's events, `event` in [finish], and that the API key may read events.".to_owned(),
            );
            self.add_difference(missing.into_iter(), difference);
        }
        let found = payments
            .iter()
            .filter(|payment| payment.found.likeliest_id().is_some())
            .count();
        self.add_inconclusive_note(format!(
            "your webhook handler, because a rehearsal sends nothing. The event to resend was found for {found} of {} recent paid payments",
            payments.len()
        ));
    }
}
