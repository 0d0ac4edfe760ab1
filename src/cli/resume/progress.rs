//! Shows a progress bar on stderr while a large group of payments is processed, and why a provider keeps it waiting.

use std::convert::Infallible;
use std::ops::ControlFlow;
use std::time::Duration;

use crate::cli::out::Out;
use document::plan::MAX_PAYMENTS_DESCRIBED;
use engine::act::session::OperatorSession;
use engine::clock;
use guard::saved_plan::BulkTaskProgress;

/// Starts a progress bar, and returns a function to call after each batch with the number of payments in that batch.
pub fn start_progress_bar(
    doing: &'static str,
    all: usize,
    out: &mut Out<'_>,
) -> impl FnMut(usize, &mut Out<'_>) + use<> {
    let mut progress = BulkTaskProgress::with_total(all);
    let elapsed = clock::stopwatch();
    let mut before = Duration::ZERO;
    let show = move |progress: BulkTaskProgress, out: &mut Out<'_>| {
        if all > MAX_PAYMENTS_DESCRIBED {
            out.print_progress(&format!("{doing} {progress}"));
        } else {
            out.show_activity(doing);
        }
    };
    show(progress, out);
    move |count, out| {
        let now = elapsed();
        progress.record_completed_batch(
            count,
            now.saturating_sub(std::mem::replace(&mut before, now)),
        );
        show(progress, out);
    }
}

/// Awaits work that asks the providers. Meanwhile it shows their failures, and a terminal sees the requests counted.
pub async fn while_asking<T>(
    doing: &str,
    session: &OperatorSession,
    work: impl Future<Output = T>,
    out: &mut Out<'_>,
) -> T {
    let mut shown = String::new();
    let watcher = |progress: BulkTaskProgress| {
        let outage = session.providers.iter().find_map(|account| {
            let outage = account.provider().outage()?;
            Some(format!("Waiting for {}: {}", account.name(), outage.why))
        });
        match outage {
            Some(reason) if reason != shown => {
                out.print_progress(&reason);
                shown = reason;
            }
            None if progress.all > MAX_PAYMENTS_DESCRIBED && Out::is_stderr_terminal() => {
                out.print_progress(&format!("{doing} {progress}"));
            }
            Some(_) | None => {}
        }
        ControlFlow::<Infallible>::Continue(())
    };
    let ControlFlow::Continue(result) = session.watch_lookups(work, watcher).await;
    result
}
