//! Shows a progress bar on stderr while a large group of payments is processed.

use std::time::Duration;

use crate::cli::out::Out;
use engine::clock;
use guard::saved_plan::BulkTaskProgress;

/// The maximum number of payments that are printed one by one. A larger group gets a progress bar instead.
pub const MAX_PAYMENTS_PRINTED_SINGLY: usize = 25;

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
        if all > MAX_PAYMENTS_PRINTED_SINGLY {
            out.print_progress(&format!("{doing} {progress}"));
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
