//! Reads the signal counts. While nobody uses the console, a poll first reads a cheap checksum of
//! the counted rows, and counts again only if that has changed.

use std::sync::Arc;
use std::time::Duration;

use monitor::snapshot::Attention;
use monitor::store_error::StoreError;
use payments::live::OpenPayments;
use tokio::time::Instant;

use super::lists::LONGEST_REUSE;
use crate::clock;
use crate::connect::{Asking, Bound};
use crate::options::StoreOptions;
use crate::reading::{Given, Request, only};
use crate::rows::Line;
use mapping::named_query::NamedQuery;

/// The checksum leaves out some details, such as the oldest open transaction, so the rows are
/// counted at least this often.
const RECOUNT_EVERY: Duration = Duration::from_secs(30);

/// A checksum is read only if counting takes less than this fraction of the time of a poll, because
/// a poll in which it has changed needs time for both.
const SHARE_OF_POLL: u32 = 4;

/// The counts as they were last read.
#[derive(Clone)]
pub(super) struct Counts {
    pub lines: Arc<[Line]>,
    pub checksum: Option<String>,
    parameters: [Given; 3],
    read_at: Instant,
    took: Duration,
}

pub(super) struct CountQuery {
    parameters: [Given; 3],
    /// The parameters of the checksum, if this poll reads one.
    checksum: Option<[Given; 3]>,
}

impl CountQuery {
    pub fn new(
        options: &StoreOptions,
        attention: Attention,
        last: Option<&Counts>,
        open_payments: Option<&OpenPayments>,
    ) -> Self {
        let stuck_after = options.policy.stuck_after.0;
        let late = Given::int(stuck_after);
        let outbox_limit = Given::int(options.policy.rules.outbox_limit_s.unwrap_or(60));
        let nearly_late = Given::int(stuck_after.saturating_sub(LONGEST_REUSE.as_secs()));
        let uses_checksum = attention == Attention::Unattended
            && last.is_some_and(|last| last.took < options.poll_within / SHARE_OF_POLL);
        Self {
            checksum: uses_checksum.then(|| [late.clone(), outbox_limit.clone(), nearly_late]),
            parameters: [late, outbox_limit, Given::json(&open_payments)],
        }
    }

    /// Returns the request that is sent with the start of the transaction.
    pub fn first_request(&self, bound: &Bound) -> Option<Request> {
        match &self.checksum {
            Some(parameters) => bound.request(NamedQuery::Checksum, parameters),
            None => bound.request(NamedQuery::Pulse, &self.parameters),
        }
    }

    pub async fn read(
        self,
        asking: &mut Asking<'_>,
        last: Option<Counts>,
    ) -> Result<Counts, StoreError> {
        let checksum = match &self.checksum {
            Some(parameters) => asking
                .ask(NamedQuery::Checksum, parameters)
                .await
                .and_then(only)
                .ok(),
            None => None,
        };
        if let Some(last) = last
            && checksum.is_some()
            && last.checksum == checksum
            && last.parameters == self.parameters
            && clock() < last.read_at + RECOUNT_EVERY
        {
            return Ok(last);
        }
        let before = asking.reading.spent;
        let lines: Vec<Line> = asking.ask(NamedQuery::Pulse, &self.parameters).await?;
        Ok(Counts {
            lines: lines.into(),
            checksum,
            parameters: self.parameters,
            read_at: clock(),
            took: asking.reading.spent.saturating_sub(before),
        })
    }
}
