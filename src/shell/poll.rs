//! Starts the engine's poller for a console, and turns its events into messages.

use tokio::sync::mpsc;

use console::Msg;
use engine::watch::observer::Observer;
use engine::watch::poller;
use engine::watch::poller::PollerEvent;
pub use engine::watch::poller::PollerHandle;
use payments::time::Seconds;

const POLLING_RESTARTED_MESSAGE: &str =
    "Polling crashed and was restarted. For details, see the log file (--log FILE).";

/// Polls a database until the returned handle is dropped.
pub fn start_polling(observer: Observer, every: Seconds, msgs: mpsc::Sender<Msg>) -> PollerHandle {
    let (events, mut received) = mpsc::channel(1);
    tokio::spawn(async move {
        while let Some(event) = received.recv().await {
            let msg = match event {
                PollerEvent::Connected(server) => Msg::Connected(server),
                PollerEvent::Restarted => Msg::Notice(POLLING_RESTARTED_MESSAGE.to_owned()),
            };
            // This fails only when the console has ended.
            let _ = msgs.send(msg).await;
        }
    });
    poller::start_polling(observer, every, events)
}
