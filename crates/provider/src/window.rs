//! The periods that are listed for a set of records. Overlapping periods are merged, so that a list
//! by time is read once for all of them.

use payments::query::{Query, Window};
use payments::time::Seconds;

/// The assumed maximum difference between the provider's clock and ours.
const SKEW: Seconds = Seconds(300);

/// One period, and the number of records that it covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    pub window: Window,
    pub records: usize,
}

/// The periods of a set of records. They do not overlap.
#[derive(Debug, Default)]
pub struct Spans(Vec<Span>);

impl Spans {
    /// Returns the periods that cover these records. A charge may still appear up to `settle` after
    /// its request.
    pub fn covering(queries: &[Query], settle: Seconds) -> Self {
        let mut windows: Vec<Window> = queries
            .iter()
            .filter_map(|query| around(query, settle))
            .collect();
        windows.sort_by_key(|window| window.from);
        let mut spans: Vec<Span> = Vec::new();
        for window in windows {
            match spans
                .last_mut()
                .filter(|last| window.from <= last.window.to)
            {
                Some(last) => {
                    last.window.to = last.window.to.max(window.to);
                    last.records = last.records.saturating_add(1);
                }
                None => spans.push(Span { window, records: 1 }),
            }
        }
        Self(spans)
    }

    /// Returns the period that covers a record, or `None` if the record's time is not known.
    pub fn holding(&self, query: &Query) -> Option<Span> {
        let from = query.window?.from;
        self.0
            .iter()
            .find(|span| span.window.from <= from && from <= span.window.to)
            .copied()
    }
}

fn around(query: &Query, settle: Seconds) -> Option<Window> {
    let Window { from, to } = query.window?;
    Some(Window {
        from: SKEW.before(from),
        to: SKEW.after(settle.after(to.max(from))),
    })
}
