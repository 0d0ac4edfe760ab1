//! Fault injection for tests. It exists only in debug builds.
//!
//! `UNSTUCK_FAULT_LINE` holds a local TCP address. At each step of an action (see
//! [`payments::fault`]), the program sends `at MOMENT WHAT ABOUT` there and waits. The reply `go`
//! continues to the next step, and `run` continues to the end of the action. A test can therefore
//! kill the program, or cut its connections, at an exact step.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::sync::Mutex;

use futures_util::future::BoxFuture;
use payments::fault::{Moment, watch};

/// The environment variable that holds the test's address.
const LINE: &str = "UNSTUCK_FAULT_LINE";

/// True while an action still pauses at each step. All tasks of one action share it.
type Asks = Arc<AtomicBool>;

tokio::task_local! {
    /// Set only in the tasks of an action, so that polls and other reads never pause.
    static IN_ACTION: Asks;
}

/// Marks a future as part of the current task's action, or as a new action if there is none.
pub fn action<F: Future>(work: F) -> impl Future<Output = F::Output> {
    let asks = IN_ACTION
        .try_with(Arc::clone)
        .unwrap_or_else(|_| Arc::new(AtomicBool::new(true)));
    IN_ACTION.scope(asks, work)
}

/// Installs the hook that pauses actions, if a test has set the variable.
pub fn listen() {
    if std::env::var_os(LINE).is_some() {
        watch(hook);
    }
}

/// The connection to the test. It is `None` before the first step and after the test disconnects.
static OPEN: Mutex<Option<BufReader<TcpStream>>> = Mutex::const_new(None);

fn hook(moment: Moment, what: &str, about: &str) -> Option<BoxFuture<'static, ()>> {
    let asks = IN_ACTION
        .try_with(Arc::clone)
        .ok()
        .filter(|asks| asks.load(Ordering::SeqCst))?;
    let said = format!("at {} {what} {about}", moment.word());
    Some(Box::pin(async move {
        match report(&said).await {
            Ok(Answer::Go) => {}
            Ok(Answer::Run) => asks.store(false, Ordering::SeqCst),
            // A broken connection means that the test has ended, so the action continues.
            Err(error) => tracing::debug!(%error, "the test is no longer connected"),
        }
    }))
}

/// The test's reply at a step.
enum Answer {
    /// Continue to the next step.
    Go,
    /// Continue to the end of the action.
    Run,
}

/// Reports the current step to the test, and waits for its reply.
async fn report(said: &str) -> std::io::Result<Answer> {
    let mut open = OPEN.lock().await;
    let mut line = match open.take() {
        Some(line) => line,
        None => BufReader::new(TcpStream::connect(std::env::var(LINE).unwrap_or_default()).await?),
    };
    line.write_all(format!("{}\n", said.trim_end()).as_bytes())
        .await?;
    let mut answer = String::new();
    if line.read_line(&mut answer).await? > 0 {
        *open = Some(line);
    }
    Ok(if answer.trim_end() == "run" {
        Answer::Run
    } else {
        Answer::Go
    })
}
