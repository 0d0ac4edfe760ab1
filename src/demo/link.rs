//! What a demo tells its console, and the other people's parts that it plays for the learner.

use futures_util::{StreamExt as _, stream};
use tokio::sync::mpsc;

use super::approver::SimulatedApprover;
use crate::shell::open::DemoLink;
use console::Msg;
use console::effect::Simulation;
use demo::world::DemoEnvironment;
use payments::ids::ProviderRef;

pub fn connect<'d>(world: &'d DemoEnvironment, approver: &'d SimulatedApprover) -> DemoLink<'d> {
    let unfolded = stream::once(async {
        // An incident that the learner has cut short has no further events either.
        let _ = world.wait_until_incident_set_up().await;
        Msg::IncidentUnfolded
    });
    let (simulations, mut parts) = mpsc::unbounded_channel();
    let played = stream::poll_fn(move |task| parts.poll_recv(task))
        .then(move |part| play(world, approver, part));
    DemoLink {
        events: stream::select(unfolded, played).boxed(),
        simulations,
    }
}

async fn play(world: &DemoEnvironment, approver: &SimulatedApprover, part: Simulation) -> Msg {
    match part {
        Simulation::Refunds(charges) => refund(world, charges).await,
        Simulation::Approval(subject) => {
            Msg::Notice(match Box::pin(approver.approve(&subject)).await {
                Ok(()) => "The simulated approver has approved the plan.".to_owned(),
                Err(why) => format!("The simulated approver did not approve everything: {why}"),
            })
        }
    }
}

async fn refund(world: &DemoEnvironment, charges: Vec<ProviderRef>) -> Msg {
    for charge in &charges {
        if let Err(error) = world.refund(charge.as_str()).await {
            return Msg::Notice(format!("The refunds stopped at {charge}: {error}."));
        }
    }
    let plural = if charges.len() == 1 { "" } else { "s" };
    Msg::Notice(format!(
        "The demo's provider has refunded {} charge{plural}.",
        charges.len()
    ))
}
