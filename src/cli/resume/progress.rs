//! Shows a progress bar on stderr while a large group of payments is processed, and why a provider keeps it waiting.

use std::time::Duration;

use crate::cli::out::Out;
use document::plan::MAX_PAYMENTS_DESCRIBED;
use engine::act::session::OperatorSession;
use engine::clock;
use guard::saved_plan::BulkTaskProgress;

const OUTAGE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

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

/// Awaits work that asks the providers, and shows their failures in the meantime.
pub async fn showing_outages<T>(
    session: &OperatorSession,
    work: impl Future<Output = T>,
    out: &mut Out<'_>,
) -> T {
    let mut work = std::pin::pin!(work);
    let mut shown = String::new();
    loop {
        if let Some(result) = clock::with_timeout(OUTAGE_CHECK_INTERVAL, &mut work).await {
            return result;
        }
        let reason = session.providers.iter().find_map(|account| {
            let outage = account.provider().outage()?;
            Some(format!("Waiting for {}: {}", account.name(), outage.why))
        });
        if let Some(reason) = reason.filter(|reason| *reason != shown) {
            out.print_progress(&reason);
            shown = reason;
        }
    }
}
