//! What a provider tells of a charge without being asked: its events and the lines of its settlement reports.

use std::borrow::Cow;

use super::{Class, Evidence, LookupOutcome, Observed};
use crate::ids::ProviderRef;
use crate::time::Instant;
use crate::timeline::TimelineEntry;

/// What an event says became of a charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Says {
    Taken,
    RefundStarted,
    Refunded,
    /// A refund failed or was cancelled: the money stays.
    RefundFailed,
    /// The customer disputes it with the bank.
    Disputed,
    /// The bank gave the money back to the customer.
    ChargedBack,
    /// The dispute ended in our favour.
    DisputeWon,
}

/// Parts of event names, lower case with underscores, and what they mean. The first match wins.
const WORDS: &[(&[&str], Option<Says>)] = &[
    (
        &[
            "payout",
            "transfer",
            "setup",
            "capturable",
            "uncaptured",
            "not_",
            "capture_failed",
        ],
        None,
    ),
    (
        &[
            "refund_failed",
            "refund.failed",
            "refund.cancel",
            "refund_cancel",
            "refund.declined",
        ],
        Some(Says::RefundFailed),
    ),
    (
        &[
            "dispute.won",
            "funds_reinstated",
            "chargeback_reversed",
            "chargeback.reversed",
        ],
        Some(Says::DisputeWon),
    ),
    (
        &["funds_withdrawn", "dispute.lost", "chargeback.lost"],
        Some(Says::ChargedBack),
    ),
    (
        &[
            "dispute",
            "notification_of_chargeback",
            "request_for_information",
            "inquiry",
            "retrieval",
        ],
        Some(Says::Disputed),
    ),
    (&["chargeback"], Some(Says::ChargedBack)),
    (
        &[
            "refunded",
            "refund.succeeded",
            "refund.completed",
            "refund_completed",
        ],
        Some(Says::Refunded),
    ),
    (&["refund"], Some(Says::RefundStarted)),
    (
        &["succeeded", "captured", "capture.completed", "settled"],
        Some(Says::Taken),
    ),
];

/// Returns what an event's name says of the money of its charge.
pub fn says(kind: &str) -> Option<Says> {
    let kind = kind.to_ascii_lowercase().replace([' ', '-'], "_");
    if kind == "capture" {
        return Some(Says::Taken);
    }
    WORDS
        .iter()
        .find(|(words, _)| words.iter().any(|word| kind.contains(word)))
        .and_then(|(_, says)| *says)
}

/// Returns what a line of a settlement report says of the money of its charge: `charge`, `refund` or `chargeback`.
pub fn line_says(kind: &str) -> Option<Says> {
    match kind.to_ascii_lowercase().as_str() {
        "charge" => Some(Says::Taken),
        "refund" => Some(Says::Refunded),
        "chargeback" => Some(Says::ChargedBack),
        _ => None,
    }
}

/// One thing the provider told of a charge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Told {
    /// The charge, by any of its ids.
    pub provider_ref: ProviderRef,
    pub says: Says,
    pub at: Instant,
}

impl Told {
    /// Reads events and settlement lines out of a record's timeline. Events with a wrong signature are left out.
    pub fn in_timeline(entries: &[TimelineEntry]) -> Vec<Self> {
        let forged = |entry: &TimelineEntry| {
            entry
                .detail
                .as_ref()
                .is_some_and(|text| text.contains("signature not valid"))
        };
        let meaning = |entry: &TimelineEntry| match entry.lane.as_str() {
            "webhook" if !forged(entry) => says(&entry.what),
            "settlement" => line_says(entry.what.trim_end_matches(" settled")),
            _ => None,
        };
        let told = entries.iter().filter_map(|entry| {
            let provider_ref = ProviderRef::new(entry.reference.as_deref()?);
            Some(Self {
                provider_ref,
                says: meaning(entry)?,
                at: entry.at,
            })
        });
        told.collect()
    }
}

/// Corrects what look-ups said of charges by what the provider told since, and by what a look-up cannot see: many
/// providers tell of disputes and refunds in events only.
pub fn corrected<'a>(evidence: &'a [Evidence], told: &[Told]) -> Cow<'a, [Evidence]> {
    if told.is_empty() {
        return Cow::Borrowed(evidence);
    }
    let mut told: Vec<&Told> = told.iter().collect();
    told.sort_by_key(|one| one.at);
    let mut evidence = evidence.to_vec();
    for one in &mut evidence {
        if let LookupOutcome::Found { observed, .. } = &mut one.outcome {
            for hit in observed {
                hit.class = class(hit, one.started_at, &told);
            }
        }
    }
    Cow::Owned(evidence)
}

/// What a charge is, after everything that was told of it, in time order.
fn class(hit: &Observed, asked_at: Instant, told: &[&Told]) -> Class {
    let counts_refunds = hit.money.refunded.is_some_and(|back| back != 0);
    told.iter()
        .filter(|one| hit.is(&one.provider_ref))
        .fold(hit.class, |class, one| match (one.says, class) {
            // Taken after the look-up, or denied by it: the next look-up tells.
            (Says::Taken, Class::Authorised | Class::Open | Class::Failed) if one.at > asked_at => {
                Class::Pending
            }
            (Says::RefundStarted | Says::Refunded, Class::Succeeded) if !counts_refunds => {
                Class::Refunding
            }
            (Says::Disputed, Class::Succeeded | Class::Refunding) => Class::Disputed,
            (Says::ChargedBack, Class::Succeeded | Class::Refunding | Class::Disputed) => {
                Class::ChargedBack
            }
            // What the look-up itself said is not taken back by an event.
            (Says::RefundFailed, Class::Refunding)
            | (Says::DisputeWon, Class::Disputed | Class::ChargedBack)
                if hit.class == Class::Succeeded || one.at > asked_at =>
            {
                Class::Succeeded
            }
            (
                Says::Taken
                | Says::RefundStarted
                | Says::Refunded
                | Says::RefundFailed
                | Says::Disputed
                | Says::ChargedBack
                | Says::DisputeWon,
                class,
            ) => class,
        })
}
