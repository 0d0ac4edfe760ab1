//! Updates charges from the provider's events and settlement reports.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::{Class, DisputeState, Evidence, LookupOutcome, Observed, RefundState};
use crate::ids::ProviderRef;
use crate::time::Instant;
use crate::timeline::TimelineEntry;

/// The change to a charge that an event reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Says {
    Taken,
    RefundStarted,
    Refunded,
    /// A refund failed or was cancelled, so the merchant keeps the money.
    RefundFailed,
    /// The customer has disputed it with the bank.
    Disputed,
    /// The bank charged the payment back.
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

/// Returns the change that an event with this name reports.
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

/// Returns the change that a settlement report line of this kind reports.
pub fn change_in_report_line(kind: &str) -> Option<Says> {
    match kind.to_ascii_lowercase().as_str() {
        "charge" => Some(Says::Taken),
        "refund" => Some(Says::Refunded),
        "chargeback" => Some(Says::ChargedBack),
        _ => None,
    }
}

/// One reported change to a charge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportedChange {
    /// The charge, by any of its ids.
    pub provider_ref: ProviderRef,
    pub says: Says,
    pub at: Instant,
}

/// The fields of a settlement report line that affect the state of a charge.
#[derive(Debug, Clone)]
pub struct ReportLine<'a> {
    pub provider_ref: ProviderRef,
    /// `charge`, `refund` or `chargeback`.
    pub kind: &'a str,
    /// In minor units, with the report's sign.
    pub amount: Option<i64>,
    pub at: Instant,
}

impl ReportedChange {
    /// Reads report lines. A line that cancels the earlier ones of its kind is a failed refund or a won dispute.
    pub fn in_report<'a>(lines: impl IntoIterator<Item = ReportLine<'a>>) -> Vec<Self> {
        let mut lines: Vec<ReportLine<'a>> = lines.into_iter().collect();
        lines.sort_by_key(|line| line.at);
        let mut sums: BTreeMap<(ProviderRef, &str), i64> = BTreeMap::new();
        let mut reported = Vec::new();
        for line in lines {
            let amount = line.amount.unwrap_or(0);
            let sum = sums
                .entry((line.provider_ref.clone(), line.kind))
                .or_default();
            *sum = sum.saturating_add(amount);
            let cancels = amount != 0 && *sum == 0;
            let says = match change_in_report_line(line.kind) {
                Some(Says::Refunded) if cancels => Says::RefundFailed,
                Some(Says::ChargedBack) if cancels => Says::DisputeWon,
                Some(says) => says,
                None => continue,
            };
            reported.push(Self {
                provider_ref: line.provider_ref,
                says,
                at: line.at,
            });
        }
        reported
    }

    /// Reads events and settlement lines out of a record's timeline. Events with a wrong signature are left out.
    pub fn in_timeline(entries: &[TimelineEntry]) -> Vec<Self> {
        let forged = |entry: &TimelineEntry| {
            entry
                .detail
                .as_ref()
                .is_some_and(|text| text.contains("signature not valid"))
        };
        let in_lane = |lane: &'static str| entries.iter().filter(move |entry| entry.lane == lane);
        let events = in_lane("webhook").filter(|entry| !forged(entry));
        let events = events.filter_map(|entry| {
            Some(Self {
                provider_ref: ProviderRef::new(entry.reference.as_deref()?),
                says: says(&entry.what)?,
                at: entry.at,
            })
        });
        let lines = in_lane("settlement").filter_map(|entry| {
            Some(ReportLine {
                provider_ref: ProviderRef::new(entry.reference.as_deref()?),
                kind: entry.what.trim_end_matches(" settled"),
                amount: entry.money.as_ref().map(|money| money.minor),
                at: entry.at,
            })
        });
        events.chain(Self::in_report(lines)).collect()
    }
}

/// Updates the charges of look-ups with events and report lines. These can be newer than the
/// look-up, and many providers report disputes and refunds only in events.
pub fn corrected<'a>(evidence: &'a [Evidence], reported: &[ReportedChange]) -> Cow<'a, [Evidence]> {
    if reported.is_empty() {
        return Cow::Borrowed(evidence);
    }
    let mut reported: Vec<&ReportedChange> = reported.iter().collect();
    reported.sort_by_key(|one| one.at);
    let mut evidence = evidence.to_vec();
    for one in &mut evidence {
        if let LookupOutcome::Found { observed, .. } = &mut one.outcome {
            for hit in observed {
                hit.class = class(hit, one.started_at, &reported);
            }
        }
    }
    Cow::Owned(evidence)
}

/// Whether the look-up already shows how this ended: the dispute was won, the refund failed, or the "refund" is the
/// part of a hold that was not captured.
fn is_explained(hit: &Observed, says: Says) -> bool {
    match says {
        Says::Disputed | Says::ChargedBack => hit.details.dispute == Some(DisputeState::Won),
        Says::RefundStarted | Says::Refunded => {
            let refunds = &hit.details.refunds;
            let captured = hit.money.captured;
            refunds.iter().any(|one| one.state == RefundState::Failed)
                || (says == Says::Refunded && captured.is_some_and(|part| part < hit.money.amount))
        }
        Says::Taken | Says::RefundFailed | Says::DisputeWon => false,
    }
}

/// Returns the state of a charge after applying all reported changes in time order.
fn class(hit: &Observed, asked_at: Instant, reported: &[&ReportedChange]) -> Class {
    let counts_refunds = hit.money.refunded.is_some_and(|back| back != 0);
    reported
        .iter()
        .filter(|one| hit.is(&one.provider_ref))
        .filter(|one| one.at > asked_at || !is_explained(hit, one.says))
        .fold(hit.class, |class, one| match (one.says, class) {
            // The capture was reported after the look-up. The next look-up has to confirm it.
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
            // An older event does not override the state that the look-up returned.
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
