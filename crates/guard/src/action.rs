//! The closed list of guarded actions. Nothing outside this list can be done; a removal is not in it.

use serde::{Deserialize, Serialize};

use payments::ids::{EvidenceId, PaymentId, ProviderRef, ResumeId};
use payments::money::Money;
use payments::recovery::Step;
use payments::time::Seconds;

/// What a person can ask for from the action menu.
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
    /// Go on from the recovery point, by the recovery table.
    Resume,
    /// Take an expired lease for a while, so that no sweeper or retry does.
    Hold,
    /// Give the lease back.
    Release,
    /// Take a hand back back, before a recoverer takes it up.
    Withdraw,
    Note,
    /// Name an owner and put the record on the list of handed-over ones.
    HandOver,
}

impl Request {
    /// Every request, in the order of the menu.
    pub const ALL: &[Self] = strum::VariantArray::VARIANTS;

    /// The verb in menus and dialog titles.
    pub fn title(self) -> &'static str {
        self.words().0
    }

    /// What the menu says beside it.
    pub fn does(self) -> &'static str {
        self.words().1
    }

    /// A function of the database without which it cannot succeed.
    pub fn function(self) -> Option<&'static str> {
        self.words().2
    }

    fn words(self) -> (&'static str, &'static str, Option<&'static str>) {
        match self {
            Self::LookUp => (
                "Provider look-up",
                "asks what happened. No charge, no change of state.",
                None,
            ),
            Self::Resume => (
                "Resume",
                "goes on from the last safe point.",
                Some("do_adopt"),
            ),
            Self::Hold => (
                "Hold",
                "keeps sweepers and retries off for a while.",
                Some("do_hold"),
            ),
            Self::Release => (
                "Release the hold",
                "gives the lease back.",
                Some("do_release"),
            ),
            Self::Withdraw => (
                "Withdraw the service retry",
                "no recoverer takes it up any more.",
                Some("do_withdraw"),
            ),
            Self::Note => (
                "Add a note",
                "visible to everyone on this record.",
                Some("do_note"),
            ),
            Self::HandOver => (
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

/// How long a key is relied on, as the database function is told.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyTerms {
    /// How long the provider remembers a key.
    pub retention: Seconds,
    /// How close to its end it is not relied on any more.
    pub margin: Seconds,
    /// How long a charge may take to show up, clocks that differ included.
    pub settle: Seconds,
}

/// The change a plan carries out: the request with everything the database function needs to re-check it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case", tag = "change")]
#[strum(serialize_all = "snake_case")]
pub enum Change {
    /// GET at the provider; one row of evidence, no state.
    #[strum(serialize = "lookup")]
    LookUp,
    /// Finish as SUCCEEDED with a charge the provider reports.
    Adopt {
        evidence: EvidenceId,
        payment: Option<PaymentId>,
        provider_ref: ProviderRef,
        /// The amount on both sides.
        money: Money,
    },
    /// Finish as FAILED with the provider's final no.
    Fail {
        evidence: EvidenceId,
        payment: Option<PaymentId>,
        provider_ref: ProviderRef,
        reason: String,
    },
    /// Finish as FAILED: the charge was given back, and another payment paid the order.
    Reverse {
        evidence: EvidenceId,
        payment: Option<PaymentId>,
        /// The charge that was given back; it stays stored.
        provider_ref: ProviderRef,
        money: Money,
    },
    /// Finish as FAILED: nothing was charged, and the provider has forgotten the key.
    NotCharged {
        proof: Proof,
        payment: Option<PaymentId>,
        money: Option<Money>,
        terms: KeyTerms,
    },
    /// Give the record back to the service's recoverer, which may charge with the same provider key.
    HandBack {
        /// The stored proof that nothing was charged yet.
        proof: Proof,
        payment: Option<PaymentId>,
        /// The payment's amount, where it is stored: what may be charged.
        money: Option<Money>,
        terms: KeyTerms,
    },
    /// Take an expired lease as a person.
    Hold { length: Seconds },
    /// Give the lease back.
    Release,
    /// Take a hand back back that no recoverer took up.
    Withdraw { resume: ResumeId },
    /// Append a note to the log.
    Note,
    /// Append an owner and a note: the record stands on the handed-over list until someone takes it.
    HandOver,
}

/// What a change decides about a payment, and on which word of the provider.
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

/// When a second person has to agree.
#[derive(Debug, Clone, Copy)]
pub enum SecondPerson {
    Never,
    /// For a large amount in production, and where the evidence is in doubt.
    ByRisk,
    /// With the reason.
    Always(&'static str),
}

impl Change {
    pub fn word(&self) -> &'static str {
        self.into()
    }

    /// `None`: it decides nothing about money.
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
            | Self::HandBack {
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
            | Self::HandOver => None,
        }
    }

    /// The charge that it ends a payment with.
    pub fn charge(&self) -> Option<&ProviderRef> {
        if let Basis::Charge(_, charge) = self.claim()?.basis {
            Some(charge)
        } else {
            None
        }
    }

    pub fn second_person(&self) -> SecondPerson {
        match self {
            Self::HandBack { .. } => SecondPerson::Always("A charge may be made"),
            Self::Reverse { .. } | Self::NotCharged { .. } => {
                SecondPerson::Always("It ends a payment without the provider's no")
            }
            Self::Adopt { .. } | Self::Fail { .. } => SecondPerson::ByRisk,
            Self::LookUp
            | Self::Hold { .. }
            | Self::Release
            | Self::Withdraw { .. }
            | Self::Note
            | Self::HandOver => SecondPerson::Never,
        }
    }

    /// How much a person has to do before it runs.
    pub fn ladder(&self) -> ConfirmLevel {
        match self {
            Self::LookUp => ConfirmLevel::PlanLine,
            // Withdrawing can only prevent a charge: it must be quick.
            Self::Note | Self::HandOver | Self::Withdraw { .. } => ConfirmLevel::Reason,
            Self::Adopt { .. }
            | Self::Fail { .. }
            | Self::Reverse { .. }
            | Self::NotCharged { .. }
            | Self::HandBack { .. }
            | Self::Hold { .. }
            | Self::Release => ConfirmLevel::Phrase,
        }
    }

    /// What is approved: everything about the change but which row of evidence it rests on, so that a look-up
    /// made again, saying the same, leads to the same plan.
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
            | Self::HandBack {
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
            Self::LookUp | Self::Release | Self::Note | Self::HandOver => vec![],
        }
    }
}

/// The rungs of the guard ladder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfirmLevel {
    /// A plan line and Enter.
    PlanLine,
    /// A plan, then a reason.
    Reason,
    /// A plan, a reason with a ticket, then the typed phrase.
    Phrase,
}

/// The name of a step in menus, what a resume would come to; and its short word.
fn names(step: &Step) -> (&'static str, &'static str) {
    match step {
        Step::Adopt { .. } => ("adopt the charge, no new charge", "adopt"),
        Step::FinishAsFailed { .. } => ("finish as failed", "fail"),
        Step::FinishAsReversed { .. } => ("finish as reversed", "reversed"),
        Step::FinishAsNotCharged => ("finish as not charged", "not charged"),
        Step::HandBack => ("let the service retry (may charge)", "retry"),
        Step::LookUpFirst { .. } => ("look up first", "lookup"),
        Step::Wait { .. } => ("wait", "wait"),
        Step::NothingToDo => ("nothing to do", "-"),
        Step::Refuse(_) => ("not possible", "escalate"),
    }
}

/// The name of a step in menus: what a resume would come to.
pub fn resume_title(step: &Step) -> &'static str {
    names(step).0
}

/// The short word for the NEXT column.
pub fn next_word(step: &Step) -> &'static str {
    names(step).1
}
