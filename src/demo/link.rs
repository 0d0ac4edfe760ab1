//! What a demo tells its console, and the refunds that it makes for the learner.

use futures_util::{StreamExt as _, stream};
use tokio::sync::mpsc;

use crate::shell::open::DemoLink;
use console::Msg;
use demo::world::DemoEnvironment;
use payments::ids::ProviderRef;

pub fn connect(world: &DemoEnvironment) -> DemoLink<'_> {
    let unfolded = stream::once(async {
        // An incident that the learner has cut short has no further events either.
        let _ = world.wait_until_incident_set_up().await;
        Msg::IncidentUnfolded
    });
    let (refunds, mut sheets) = mpsc::unbounded_channel();
    let refunded = stream::poll_fn(move |task| sheets.poll_recv(task))
        .then(move |charges| refund(world, charges));
    DemoLink {
        events: stream::select(unfolded, refunded).boxed(),
        refunds,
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
