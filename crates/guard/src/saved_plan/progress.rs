//! How far the work on a group of payments has got.

use std::fmt;

use serde::{Deserialize, Serialize};

use payments::time::{self, Seconds};

/// The number of characters in the progress bar.
const PROGRESS_BAR_WIDTH: usize = 24;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BulkTaskProgress {
    pub done: usize,
    pub all: usize,
    /// The estimated time that the remaining payments will take. It is known only after a batch has been timed.
    pub left: Option<Seconds>,
    /// The requests to providers since the work began. They show progress within a batch, which can take minutes.
    pub requests: u64,
}

impl BulkTaskProgress {
    pub fn with_total(all: usize) -> Self {
        Self {
            all,
            ..Self::default()
        }
    }

    /// Adds a finished batch of `count` payments to the progress, and estimates the remaining time from the speed of
    /// that batch.
    pub fn record_completed_batch(&mut self, count: usize, took: std::time::Duration) {
        self.done = self.done.saturating_add(count).min(self.all);
        let [rest, count] =
            [self.all - self.done, count].map(|n| u32::try_from(n).unwrap_or(u32::MAX));
        let left = took.saturating_mul(rest).checked_div(count);
        self.left = left
            .filter(|_| rest > 0)
            .map(|left| Seconds(left.as_secs().max(1)));
    }
}

impl fmt::Display for BulkTaskProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let filled = (self.done.saturating_mul(PROGRESS_BAR_WIDTH))
            .checked_div(self.all)
            .unwrap_or(PROGRESS_BAR_WIDTH);
        write!(
            f,
            "[{:.<PROGRESS_BAR_WIDTH$}] {} of {}",
            "#".repeat(filled.min(PROGRESS_BAR_WIDTH)),
            self.done,
            self.all
        )?;
        match self.left {
            Some(left) => write!(f, ", about {} left", time::format_duration(left))?,
            None if self.requests > 1 => write!(f, ", after {} requests", self.requests)?,
            None => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn remaining_time_is_estimated_from_the_last_batch() {
        let mut progress = BulkTaskProgress::with_total(400);
        progress.record_completed_batch(100, Duration::from_secs(10));
        assert_eq!(progress.left, Some(Seconds(30)));
        assert!(
            progress
                .to_string()
                .starts_with("[######..................] 100 of 400, about")
        );
        progress.record_completed_batch(300, Duration::from_secs(10));
        assert_eq!(
            progress.to_string(),
            "[########################] 400 of 400"
        );
    }
}
