//! Answers one support question: the search term, the case, the verdict, the cause, the reply and
//! the timeline.
//!
//! [`inquiry`] is the entry point. It takes the rows and the lookups, and returns the verdict.
//!
//! A new cause of double charges is a file in `verdict/cause`, and a `get_others_….sql` in `queries/questions` finds its other
//! customers. A new reply language is a file in `replies` and a line in `reply/language.rs`.

pub mod bundle;
pub mod candidates;
pub mod case;
pub mod inquiry;
pub mod lanes;
pub mod matched_order;
pub mod next;
pub mod others;
pub mod page;
pub mod refunds;
pub mod reply;
pub mod search_result;
pub mod search_term;
pub mod sequence;
pub mod verdict;
pub mod zone;
