//! The times that a few records ask about, in the provider's own time, those that overlap as one: a list by time is
//! then read once for all of them.

use payments::query::{Query, Window};
use payments::time::Seconds;

/// How far the provider's clock may be from ours.
const SKEW: Seconds = Seconds(300);

/// One stretch of time, and how many records ask about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    pub window: Window,
    pub records: usize,
}

/// The stretches of some records, none of which overlap.
#[derive(Debug, Default)]
pub struct Spans(Vec<Span>);

impl Spans {
    /// Of all these records. `settle` is how long after a call a charge may still appear.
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

    /// The stretch that holds all the time of a record; `None` when nobody knows its time.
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
