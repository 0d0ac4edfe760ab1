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
use payments::fault::{PausePoint, set_fault_injection_hook};

/// The environment variable that holds the TCP address on which the test listens.
const TEST_ADDRESS_VARIABLE: &str = "UNSTUCK_FAULT_LINE";

/// A flag that is true while an action should pause for the test at each step. All tasks of one
/// action share it.
type PauseFlag = Arc<AtomicBool>;

tokio::task_local! {
    /// The pause flag of the running action. Other tasks do not have it, so polls and other reads
    /// never pause.
    static ACTION_PAUSE_FLAG: PauseFlag;
}

/// Wraps a future so that a test can pause it. A nested call shares the pause flag of the outer call,
/// and an outermost call gets a new flag.
pub fn pausable_action<F: Future>(work: F) -> impl Future<Output = F::Output> {
    let is_pausing = ACTION_PAUSE_FLAG
        .try_with(Arc::clone)
        .unwrap_or_else(|_| Arc::new(AtomicBool::new(true)));
    ACTION_PAUSE_FLAG.scope(is_pausing, work)
}

/// Installs the hook that pauses actions, if a test has set `UNSTUCK_FAULT_LINE`.
pub fn install_pause_hook() {
    if std::env::var_os(TEST_ADDRESS_VARIABLE).is_some() {
        set_fault_injection_hook(pause_hook);
    }
}

/// The connection to the test. It is `None` before the first step and after the test disconnects.
static TEST_CONNECTION: Mutex<Option<BufReader<TcpStream>>> = Mutex::const_new(None);

fn pause_hook(moment: PausePoint, what: &str, about: &str) -> Option<BoxFuture<'static, ()>> {
    let is_pausing = ACTION_PAUSE_FLAG
        .try_with(Arc::clone)
        .ok()
        .filter(|is_pausing| is_pausing.load(Ordering::SeqCst))?;
    let message = format!("at {} {what} {about}", moment.as_str());
    Some(Box::pin(async move {
        match report_step_and_wait(&message).await {
            Ok(PauseReply::Go) => {}
            Ok(PauseReply::Run) => is_pausing.store(false, Ordering::SeqCst),
            // A broken connection means that the test has ended, so the action continues.
            Err(error) => tracing::debug!(%error, "the test is no longer connected"),
        }
    }))
}

/// The reply with which the test releases a paused action.
enum PauseReply {
    /// The paused action continues to its next pause point.
    Go,
    /// Continue to the end of the action without pausing again.
    Run,
}

/// Reports the current step to the test, and waits for its reply.
async fn report_step_and_wait(message: &str) -> std::io::Result<PauseReply> {
    let mut open = TEST_CONNECTION.lock().await;
    let mut line = match open.take() {
        Some(line) => line,
        None => BufReader::new(
            TcpStream::connect(std::env::var(TEST_ADDRESS_VARIABLE).unwrap_or_default()).await?,
        ),
    };
    line.write_all(format!("{}\n", message.trim_end()).as_bytes())
        .await?;
    let mut answer = String::new();
    if line.read_line(&mut answer).await? > 0 {
        *open = Some(line);
    }
    Ok(if answer.trim_end() == "run" {
        PauseReply::Run
    } else {
        PauseReply::Go
    })
}
