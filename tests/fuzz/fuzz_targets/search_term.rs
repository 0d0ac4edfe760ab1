//! A customer's message gives a bounded number of search terms.

#![no_main]

use triage::search_term::SearchTermQueue;

libfuzzer_sys::fuzz_target!(|text: &str| {
    let mut terms = SearchTermQueue::from_text(text, "2026-12-01T05:00:00Z".parse().unwrap());
    assert!(std::iter::from_fn(|| terms.next(0)).count() <= 50);
});
