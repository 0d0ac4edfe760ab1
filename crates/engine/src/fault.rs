//! Fault injection for tests. It exists only in debug builds.
//!
//! `UNSTUCK_FAULT_LINE` holds a local TCP address. At each step of an action (see
//! [`failpoint`]), the program sends `at MOMENT WHAT ABOUT` there and waits. The reply `go`
//! continues to the next step, and `run` continues to the end of the action. A test can therefore
//! kill the program, or cut its connections, at an exact step.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::sync::Mutex;

use failpoint::{PausePoint, set_fault_injection_hook};
use futures_util::future::BoxFuture;

/// The environment variable that holds the TCP address on which a fault-injection test listens.
const FAULT_INJECTION_ADDRESS_ENV_VAR: &str = "UNSTUCK_FAULT_LINE";

/// A flag that is true while an action should pause for the test at each step. All tasks of one
/// action share it.
type PauseFlag = Arc<AtomicBool>;

tokio::task_local! {
    /// The pause flag of the running action. Other tasks do not have it, so polls and other reads
    /// never pause.
    static ACTION_PAUSE_FLAG: PauseFlag;
}

/// Wraps the future of an action so that a fault-injection test can pause it. An outermost call creates a new pause
/// flag, and nested calls share that flag.
pub fn make_pausable_by_test<F: Future>(work: F) -> impl Future<Output = F::Output> {
    let is_pausing = ACTION_PAUSE_FLAG
        .try_with(Arc::clone)
        .unwrap_or_else(|_| Arc::new(AtomicBool::new(true)));
    ACTION_PAUSE_FLAG.scope(is_pausing, work)
}

/// Installs the hook that pauses actions, if a test has set `UNSTUCK_FAULT_LINE`.
pub fn install_pause_hook() {
    if std::env::var_os(FAULT_INJECTION_ADDRESS_ENV_VAR).is_some() {
        set_fault_injection_hook(pause_hook);
    }
}

/// The TCP connection to the test that injects faults. It is `None` until an action reaches its first fault injection
/// point, and after the test disconnects.
static FAULT_INJECTION_CONNECTION: Mutex<Option<BufReader<TcpStream>>> = Mutex::const_new(None);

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

/// Tells the fault-injection test which pause point the action has reached, and waits for the test's reply.
async fn report_step_and_wait(message: &str) -> std::io::Result<PauseReply> {
    let mut open = FAULT_INJECTION_CONNECTION.lock().await;
    let mut line = match open.take() {
        Some(line) => line,
        None => BufReader::new(
            TcpStream::connect(std::env::var(FAULT_INJECTION_ADDRESS_ENV_VAR).unwrap_or_default())
                .await?,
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
