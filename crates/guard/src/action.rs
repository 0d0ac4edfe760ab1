//! The complete list of guarded actions. Nothing else can be done, and none of them deletes
//! anything.

use serde::{Deserialize, Serialize};

use payments::ids::{EvidenceId, PaymentId, ProviderRef, ResumeId};
use payments::money::Money;
use payments::recovery::Step;
use payments::time::Seconds;

/// An action that an operator can choose from the menu.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    Hash,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    strum::VariantArray,
)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Ask the provider what happened.
    LookUp,
    /// Continue from the recovery point, as the recovery table decides.
    Resume,
    /// Take an expired lease for a while, so that no background job or retry takes it.
    Hold,
    /// Release a hold.
    Release,
    /// Withdraw a retry request or decision before a recoverer claims it.
    Withdraw,
    Note,
    /// Assign an owner and put the record on the list of escalated records.
    #[serde(rename = "hand_over")]
    Escalate,
}

impl Request {
    /// Every request, in the order of the menu.
    pub const ALL: &[Self] = strum::VariantArray::VARIANTS;

    /// The verb in menus and dialog titles.
    pub fn title(self) -> &'static str {
        self.labels().0
    }

    /// Returns the description that the menu shows beside the title.
    pub fn does(self) -> &'static str {
        self.labels().1
    }

    /// Returns the database function that the action needs.
    pub fn function(self) -> Option<&'static str> {
        self.labels().2
    }

    fn labels(self) -> (&'static str, &'static str, Option<&'static str>) {
        match self {
            Self::LookUp => (
                "Provider look-up",
                "asks the provider. Charges and changes nothing.",
                None,
            ),
            Self::Resume => (
                "Resume",
                "continues from the last safe point.",
                Some("do_adopt"),
            ),
            Self::Hold => (
                "Hold",
                "pauses background jobs and retries for a while.",
                Some("do_hold"),
            ),
            Self::Release => ("Release the hold", "frees the lease.", Some("do_release")),
            Self::Withdraw => (
                "Withdraw the retry request",
                "your service can no longer claim the request.",
                Some("do_withdraw"),
            ),
            Self::Note => (
                "Add a note",
                "visible to everyone on this record.",
                Some("do_note"),
            ),
            Self::Escalate => (
                "Escalate to a person",
                "sets an owner; sends nothing to the provider.",
                Some("do_hand_over"),
            ),
        }
    }
}

/// Two stored look-ups that agree that there is no charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    pub first: EvidenceId,
    pub latest: EvidenceId,
}

/// The limits on using a provider key, as passed to the database function.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyTerms {
    /// The time for which the provider remembers a key.
    pub retention: Seconds,
    /// The time before the key's expiry in which it is no longer used.
    pub margin: Seconds,
    /// The longest time that a charge may take to appear, including clock skew.
    pub settle: Seconds,
}

/// The change a plan carries out: the request with everything the database function needs to re-check it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case", tag = "change")]
#[strum(serialize_all = "snake_case")]
pub enum Change {
    /// Look the payment up at its provider, and store one row of evidence.
    #[strum(serialize = "lookup")]
    LookUp,
    /// Mark the payment as paid with a charge that the provider reports.
    Adopt {
        evidence: EvidenceId,
        payment: Option<PaymentId>,
        provider_ref: ProviderRef,
        /// The amount on both sides.
        money: Money,
    },
    /// Mark the payment as failed, because the provider declined it.
    Fail {
        evidence: EvidenceId,
        payment: Option<PaymentId>,
        provider_ref: ProviderRef,
        reason: String,
    },
    /// Mark the payment as failed, because its charge was refunded and another payment paid the
    /// order.
    Reverse {
        evidence: EvidenceId,
        payment: Option<PaymentId>,
        /// The refunded charge, whose id stays stored.
        provider_ref: ProviderRef,
        money: Money,
    },
    /// Mark the payment as failed, because nothing was charged and the provider key has expired.
    NotCharged {
        proof: Proof,
        payment: Option<PaymentId>,
        money: Option<Money>,
        terms: KeyTerms,
    },
    /// Let the service's recoverer retry, which may charge with the same provider key.
    #[serde(rename = "hand_back")]
    #[strum(serialize = "hand_back")]
    LetRetry {
        /// The stored proof that nothing was charged yet.
        proof: Proof,
        payment: Option<PaymentId>,
        /// The payment's amount, where it is stored: what may be charged.
        money: Option<Money>,
        terms: KeyTerms,
    },
    /// Take an expired lease as an operator.
    Hold { length: Seconds },
    /// Release a hold.
    Release,
    /// Withdraw a retry request or decision that no recoverer has claimed.
    Withdraw { resume: ResumeId },
    /// Append a note to the audit log.
    Note,
    /// Append an owner and a note. The record is listed as escalated until someone claims it.
    #[serde(rename = "hand_over")]
    #[strum(serialize = "hand_over")]
    Escalate,
}

/// The payment and amount that a change decides about, and the evidence for it.
#[derive(Debug, Clone, Copy)]
pub struct Claim<'c> {
    /// `None`: the operation has no payment row.
    pub payment: Option<&'c PaymentId>,
    /// `None`: the record's own amount.
    pub money: Option<&'c Money>,
    pub basis: Basis<'c>,
}

#[derive(Debug, Clone, Copy)]
pub enum Basis<'c> {
    Charge(EvidenceId, &'c ProviderRef),
    NoCharge(Proof, KeyTerms),
}

/// The conditions under which a change needs approval.
#[derive(Debug, Clone, Copy)]
pub enum SecondPerson {
    Never,
    /// For a large amount in production, and where the evidence is in doubt.
    ByRisk,
    /// Always, for this reason.
    Always(&'static str),
}

impl Change {
    /// Whether a plan for many payments may make this change. Each of these records a charge that
    /// the provider has shown, and none can lead to a new one.
    pub fn can_be_batched(&self) -> bool {
        matches!(
            self,
            Self::Adopt { .. } | Self::Fail { .. } | Self::Reverse { .. }
        )
    }

    pub fn as_str(&self) -> &'static str {
        self.into()
    }

    /// Returns what the change decides about a payment, or `None` if it does not affect money.
    pub fn claim(&self) -> Option<Claim<'_>> {
        match self {
            Self::Adopt {
                evidence,
                payment,
                provider_ref,
                money,
            }
            | Self::Reverse {
                evidence,
                payment,
                provider_ref,
                money,
            } => Some(Claim {
                payment: payment.as_ref(),
                money: Some(money),
                basis: Basis::Charge(*evidence, provider_ref),
            }),
            Self::Fail {
                evidence,
                payment,
                provider_ref,
                ..
            } => Some(Claim {
                payment: payment.as_ref(),
                money: None,
                basis: Basis::Charge(*evidence, provider_ref),
            }),
            Self::NotCharged {
                proof,
                payment,
                money,
                terms,
            }
            | Self::LetRetry {
                proof,
                payment,
                money,
                terms,
            } => Some(Claim {
                payment: payment.as_ref(),
                money: money.as_ref(),
                basis: Basis::NoCharge(*proof, *terms),
            }),
            Self::LookUp
            | Self::Hold { .. }
            | Self::Release
            | Self::Withdraw { .. }
            | Self::Note
            | Self::Escalate => None,
        }
    }

    /// Returns the charge with which the change finishes the payment.
    pub fn charge(&self) -> Option<&ProviderRef> {
        if let Basis::Charge(_, charge) = self.claim()?.basis {
            Some(charge)
        } else {
            None
        }
    }

    pub fn second_person(&self) -> SecondPerson {
        match self {
            Self::LetRetry { .. } => SecondPerson::Always("This may charge the customer"),
            Self::Reverse { .. } | Self::NotCharged { .. } => {
                SecondPerson::Always("This fails a payment that the provider did not decline")
            }
            Self::Adopt { .. } | Self::Fail { .. } => SecondPerson::ByRisk,
            Self::LookUp
            | Self::Hold { .. }
            | Self::Release
            | Self::Withdraw { .. }
            | Self::Note
            | Self::Escalate => SecondPerson::Never,
        }
    }

    /// Returns the confirmation that the change needs.
    pub fn ladder(&self) -> ConfirmLevel {
        match self {
            Self::LookUp => ConfirmLevel::PlanLine,
            // Withdrawing can only prevent a charge, so it has to be quick.
            Self::Note | Self::Escalate | Self::Withdraw { .. } => ConfirmLevel::Reason,
            Self::Adopt { .. }
            | Self::Fail { .. }
            | Self::Reverse { .. }
            | Self::NotCharged { .. }
            | Self::LetRetry { .. }
            | Self::Hold { .. }
            | Self::Release => ConfirmLevel::Phrase,
        }
    }

    /// Returns the parts of the change that go into the plan's hash. The ids of look-ups are left
    /// out, so that a repeated look-up with the same result gives the same plan. The texts must not
    /// change.
    pub fn parts(&self) -> Vec<String> {
        let key = |terms: &KeyTerms| {
            format!(
                "{} {} {}",
                terms.retention.0, terms.margin.0, terms.settle.0
            )
        };
        let id = |payment: &Option<PaymentId>| {
            payment
                .as_ref()
                .map_or_else(|| "no payment row".to_owned(), ToString::to_string)
        };
        let sum = |money: &Money| format!("{} {}", money.minor, money.currency);
        match self {
            Self::Adopt {
                evidence: _,
                payment,
                provider_ref,
                money,
            }
            | Self::Reverse {
                evidence: _,
                payment,
                provider_ref,
                money,
            } => {
                vec![id(payment), provider_ref.to_string(), sum(money)]
            }
            Self::Fail {
                evidence: _,
                payment,
                provider_ref,
                reason,
            } => {
                vec![id(payment), provider_ref.to_string(), reason.clone()]
            }
            Self::NotCharged {
                proof: _,
                payment,
                money,
                terms,
            }
            | Self::LetRetry {
                proof: _,
                payment,
                money,
                terms,
            } => {
                vec![
                    id(payment),
                    money
                        .as_ref()
                        .map_or_else(|| "amount not known".to_owned(), sum),
                    key(terms),
                ]
            }
            Self::Hold { length } => vec![length.0.to_string()],
            Self::Withdraw { resume } => vec![resume.to_string()],
            Self::LookUp | Self::Release | Self::Note | Self::Escalate => vec![],
        }
    }
}

/// The levels of confirmation, from the lightest to the strictest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfirmLevel {
    /// A plan line and Enter.
    PlanLine,
    /// A plan, then a reason.
    Reason,
    /// A plan, a reason with a ticket, then the typed phrase.
    Phrase,
}

/// Returns the title of a step for menus, and its short name.
fn names(step: &Step) -> (&'static str, &'static str) {
    match step {
        Step::Adopt { .. } => ("mark as paid, no new charge", "adopt"),
        Step::FinishAsFailed { .. } => ("mark as failed", "fail"),
        Step::FinishAsReversed { .. } => ("mark as reversed", "reversed"),
        Step::FinishAsNotCharged => ("mark as not charged", "not charged"),
        Step::LetRetry => ("let the service retry (may charge)", "retry"),
        Step::LookUpFirst { .. } => ("look up first", "lookup"),
        Step::Wait { .. } => ("wait", "wait"),
        Step::NothingToDo => ("nothing to do", "-"),
        Step::Refuse(_) => ("not possible", "escalate"),
    }
}

/// Returns the title of the step that a resume would take.
pub fn resume_title(step: &Step) -> &'static str {
    names(step).0
}

/// Returns the short name of a step in JSON and in exported files.
pub fn next_step_label(step: &Step) -> &'static str {
    names(step).1
}

/// Returns the words for a step that a plan, the audit log or [`next_step_label`] names.
pub fn step_label(name: &str) -> &str {
    match name {
        "adopt" => "mark as paid",
        "fail" => "mark as failed",
        "reverse" | "reversed" => "mark as reversed",
        "not_charged" | "not charged" => "mark as not charged",
        "hand_back" | "retry" => "let the service retry",
        "lookup" => "look up",
        "hand_over" => "escalate",
        "nothing" => "nothing to do",
        other => other,
    }
}
