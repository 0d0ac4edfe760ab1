//! Updates charges from the provider's events and settlement reports.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::{
    ChargeStatusClass, DisputeState, Evidence, LookupOutcome, ObservedCharge, RefundState,
};
use crate::ids::ProviderRef;
use crate::time::Instant;
use crate::timeline::{TimelineEntry, TimelineEvent};

/// The change to a charge that an event reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChargeChangeKind {
    Taken,
    RefundStarted,
    Refunded,
    /// A refund failed or was cancelled, so the merchant keeps the money.
    RefundFailed,
    /// The customer has disputed the charge with the bank.
    Disputed,
    /// The bank charged the payment back.
    ChargedBack,
    /// The dispute ended in our favour.
    DisputeWon,
}

/// Maps keywords in webhook event names (lower case, with underscores) to the change of a charge that they report. The
/// first match wins.
const CHARGE_CHANGE_BY_WEBHOOK_KEYWORD: &[(&[&str], Option<ChargeChangeKind>)] = &[
    (
        &[
            "payout",
            "transfer",
            "setup",
            "capturable",
            "uncaptured",
            "not_",
            "capture_failed",
            "refund_refused",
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
        Some(ChargeChangeKind::RefundFailed),
    ),
    (
        &[
            "dispute.won",
            "funds_reinstated",
            "chargeback_reversed",
            "chargeback.reversed",
        ],
        Some(ChargeChangeKind::DisputeWon),
    ),
    (
        &["funds_withdrawn", "dispute.lost", "chargeback.lost"],
        Some(ChargeChangeKind::ChargedBack),
    ),
    (
        &[
            "dispute",
            "notification_of_chargeback",
            "request_for_information",
            "inquiry",
            "retrieval",
        ],
        Some(ChargeChangeKind::Disputed),
    ),
    (&["chargeback"], Some(ChargeChangeKind::ChargedBack)),
    (
        &[
            "refunded",
            "refund.succeeded",
            "refund.completed",
            "refund_completed",
        ],
        Some(ChargeChangeKind::Refunded),
    ),
    (&["refund"], Some(ChargeChangeKind::RefundStarted)),
    (
        &["succeeded", "captured", "capture.completed", "settled"],
        Some(ChargeChangeKind::Taken),
    ),
];

/// Returns the kind of change to a charge, such as a capture or a refund, that is indicated by a webhook event's name.
pub fn charge_change_from_webhook_name(kind: &str) -> Option<ChargeChangeKind> {
    let kind = kind.to_ascii_lowercase().replace([' ', '-'], "_");
    if kind == "capture" {
        return Some(ChargeChangeKind::Taken);
    }
    CHARGE_CHANGE_BY_WEBHOOK_KEYWORD
        .iter()
        .find(|(words, _)| words.iter().any(|word| kind.contains(word)))
        .and_then(|(_, says)| *says)
}

/// Converts the kind of a settlement report line, such as `refund`, into the change to the charge that the line
/// reports.
pub(crate) fn charge_change_for_report_line(kind: &str) -> Option<ChargeChangeKind> {
    match kind.to_ascii_lowercase().as_str() {
        "charge" => Some(ChargeChangeKind::Taken),
        "refund" => Some(ChargeChangeKind::Refunded),
        "chargeback" => Some(ChargeChangeKind::ChargedBack),
        _ => None,
    }
}

/// A change to a charge, such as a refund, that a webhook event or a settlement report reported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportedChargeChange {
    /// The provider's id for the charge, which may be its main id or an alias.
    pub provider_ref: ProviderRef,
    pub says: ChargeChangeKind,
    pub at: Instant,
}

/// The fields of a settlement report line that affect the state of a charge.
#[derive(Debug, Clone)]
pub struct ChargeSettlementLine<'a> {
    pub provider_ref: ProviderRef,
    /// The kind of settlement report line: `charge`, `refund` or `chargeback`.
    pub kind: &'a str,
    /// The line's amount in minor units, with the sign that it has in the settlement report.
    pub amount: Option<i64>,
    pub at: Instant,
}

impl ReportedChargeChange {
    /// Converts settlement report lines into changes. A line that cancels out the earlier lines of its kind is a failed
    /// refund or a won dispute.
    pub fn from_report_lines<'a>(
        lines: impl IntoIterator<Item = ChargeSettlementLine<'a>>,
    ) -> Vec<Self> {
        let mut lines: Vec<ChargeSettlementLine<'a>> = lines.into_iter().collect();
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
            let says = match charge_change_for_report_line(line.kind) {
                Some(ChargeChangeKind::Refunded) if cancels => ChargeChangeKind::RefundFailed,
                Some(ChargeChangeKind::ChargedBack) if cancels => ChargeChangeKind::DisputeWon,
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

    /// Extracts the changes to charges that the webhook events and settlement report lines in a record's timeline
    /// report. Events with an invalid signature are left out.
    pub fn from_payment_timeline(entries: &[TimelineEntry]) -> Vec<Self> {
        let events = entries.iter().filter_map(|entry| {
            let Some(TimelineEvent::Webhook {
                name,
                is_verified: true,
            }) = &entry.event
            else {
                return None;
            };
            Some(Self {
                provider_ref: ProviderRef::new(entry.reference.as_deref()?),
                says: charge_change_from_webhook_name(name.as_deref()?)?,
                at: entry.at,
            })
        });
        let lines = entries.iter().filter_map(|entry| {
            let Some(TimelineEvent::Settled { movement }) = &entry.event else {
                return None;
            };
            Some(ChargeSettlementLine {
                provider_ref: ProviderRef::new(entry.reference.as_deref()?),
                kind: movement,
                amount: entry.money.as_ref().map(|money| money.minor),
                at: entry.at,
            })
        });
        events.chain(Self::from_report_lines(lines)).collect()
    }
}

/// Updates the charges of provider lookups with webhook events and settlement report lines. These can be newer than
/// the lookup, and many providers report disputes and refunds only in events.
pub fn apply_webhook_and_settlement_changes<'a>(
    evidence: &'a [Evidence],
    reported: &[ReportedChargeChange],
) -> Cow<'a, [Evidence]> {
    if reported.is_empty() {
        return Cow::Borrowed(evidence);
    }
    let mut reported: Vec<&ReportedChargeChange> = reported.iter().collect();
    reported.sort_by_key(|one| one.at);
    let mut evidence = evidence.to_vec();
    for one in &mut evidence {
        if let LookupOutcome::Found { observed, .. } = &mut one.outcome {
            for hit in observed {
                hit.class = charge_state_after_reported_changes(hit, one.started_at, &reported);
            }
        }
    }
    Cow::Owned(evidence)
}

/// Returns true if the lookup already shows how a reported dispute or refund ended: the dispute was won, the refund
/// failed, or the "refund" is the part of a hold that was not captured.
fn is_change_explained_by_lookup(hit: &ObservedCharge, says: ChargeChangeKind) -> bool {
    match says {
        ChargeChangeKind::Disputed | ChargeChangeKind::ChargedBack => {
            hit.details.dispute == Some(DisputeState::Won)
        }
        ChargeChangeKind::RefundStarted | ChargeChangeKind::Refunded => {
            let refunds = &hit.details.refunds;
            let captured = hit.money.captured;
            refunds.iter().any(|one| one.state == RefundState::Failed)
                || (says == ChargeChangeKind::Refunded
                    && captured.is_some_and(|part| part < hit.money.amount))
        }
        ChargeChangeKind::Taken | ChargeChangeKind::RefundFailed | ChargeChangeKind::DisputeWon => {
            false
        }
    }
}

/// What a reported change does to the status of a charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeEffect {
    None,
    Becomes(ChargeStatusClass),
    /// The lookup should have shown the change, and does not. The status is the safer of the two.
    Contradicts(ChargeStatusClass),
}

/// Whether a change was reported before a charge was read, so that the reading has to show it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeTiming {
    BeforeReading,
    AfterReading,
}

impl ChargeChangeKind {
    /// Returns the effect on a charge that was read as `read`, and whose status has since become `status`.
    pub fn effect_on(
        self,
        read: &ObservedCharge,
        status: ChargeStatusClass,
        timing: ChangeTiming,
    ) -> ChangeEffect {
        use ChargeStatusClass::{
            Authorised, ChargedBack, Disputed, Failed, Open, Pending, Refunding, Succeeded,
            Unrecognised,
        };
        let is_newer = timing == ChangeTiming::AfterReading;
        if !is_newer && is_change_explained_by_lookup(read, self) {
            return ChangeEffect::None;
        }
        // The provider's refunded amount includes completed refunds, but may omit one that was only requested.
        let shows_no_refund = read.refunded_minor() == 0;
        match (self, status) {
            (Self::Taken, Authorised | Open | Pending | Unrecognised) if is_newer => {
                ChangeEffect::Becomes(Succeeded)
            }
            (Self::Taken, Authorised | Open | Pending | Unrecognised | Failed) => {
                ChangeEffect::Contradicts(Pending)
            }
            (Self::Refunded, Succeeded) if shows_no_refund && !is_newer => {
                ChangeEffect::Contradicts(Refunding)
            }
            (Self::RefundStarted | Self::Refunded, Succeeded) if shows_no_refund => {
                ChangeEffect::Becomes(Refunding)
            }
            (Self::Disputed, Succeeded | Refunding) => ChangeEffect::Becomes(Disputed),
            (Self::ChargedBack, Succeeded | Refunding | Disputed) => {
                ChangeEffect::Becomes(ChargedBack)
            }
            // An older event does not override the status that was read.
            (Self::RefundFailed, Refunding) | (Self::DisputeWon, Disputed | ChargedBack)
                if read.class == Succeeded || is_newer =>
            {
                ChangeEffect::Becomes(Succeeded)
            }
            _ => ChangeEffect::None,
        }
    }
}

/// Returns the state of a charge after applying all reported changes in time order.
fn charge_state_after_reported_changes(
    hit: &ObservedCharge,
    asked_at: Instant,
    reported: &[&ReportedChargeChange],
) -> ChargeStatusClass {
    let own = reported
        .iter()
        .filter(|one| hit.is_known_by_id(&one.provider_ref));
    own.fold(hit.class, |class, one| {
        let timing = if one.at > asked_at {
            ChangeTiming::AfterReading
        } else {
            ChangeTiming::BeforeReading
        };
        match (one.says.effect_on(hit, class, timing), one.says) {
            (ChangeEffect::None, _) => class,
            // A resume needs the provider's own word for a capture, so the next lookup has to confirm it.
            (_, ChargeChangeKind::Taken)
                if timing == ChangeTiming::BeforeReading
                    || class == ChargeStatusClass::Unrecognised =>
            {
                class
            }
            (_, ChargeChangeKind::Taken) => ChargeStatusClass::Pending,
            (ChangeEffect::Becomes(next) | ChangeEffect::Contradicts(next), _) => next,
        }
    })
}
