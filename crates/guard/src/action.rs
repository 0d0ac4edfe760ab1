//! The complete list of guarded actions. Nothing else can be done, and none of them deletes
//! anything.

use payments::resume::{Correction, ResumeKind};
use serde::{Deserialize, Serialize};

use payments::evidence::Statement;
use payments::ids::{EvidenceId, PaymentId, ProviderRef, ResumeId};
use payments::money::Money;
pub use payments::recovery::NoChargeProof;
use payments::recovery::RecoveryStep;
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
pub enum RequestedAction {
    /// Ask the provider what happened.
    LookUp,
    /// Continues the payment from its recovery point, with the step that the recovery decision table chooses.
    Resume,
    /// Takes over the expired lease of an idempotency record for a while, so that no background job or retry can take
    /// it.
    Hold,
    /// Releases an operator's hold on the idempotency record, which frees its lease.
    Release,
    /// Withdraw a retry request or decision before a recoverer claims it.
    Withdraw,
    Note,
    /// Assign an owner and put the record on the list of escalated records.
    #[serde(rename = "hand_over")]
    Escalate,
}

impl RequestedAction {
    /// Every action that an operator can request, in the order of the menu.
    pub const ALL: &[Self] = strum::VariantArray::VARIANTS;

    /// Returns the action's title, which is the verb in menus and dialog titles.
    pub fn title(self) -> &'static str {
        self.label_help_and_sql_function().0
    }

    /// Returns the description that the menu shows beside the title.
    pub fn menu_description(self) -> &'static str {
        self.label_help_and_sql_function().1
    }

    /// Returns the name of the SQL function in schema `unstuck` that this action needs, or `None` if it needs none.
    pub fn database_function(self) -> Option<&'static str> {
        self.label_help_and_sql_function().2
    }

    fn label_help_and_sql_function(self) -> (&'static str, &'static str, Option<&'static str>) {
        match self {
            Self::LookUp => (
                "Provider lookup",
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

/// The time limits for reusing an idempotency key at the provider, as they are passed to the database function.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderKeyLimits {
    /// The time for which the provider remembers an idempotency key.
    pub retention: Seconds,
    /// The safety margin before the provider's idempotency key expires. Within this margin the key is no longer used.
    pub margin: Seconds,
    /// The longest time that a charge may take to appear, including clock skew.
    pub settle: Seconds,
}

/// The change that a plan carries out. It consists of the requested action and everything that the database function
/// needs to check that action again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case", tag = "change")]
#[strum(serialize_all = "snake_case")]
pub enum GuardedChange {
    /// Look the payment up at its provider, and store one row of evidence.
    #[strum(serialize = "lookup")]
    LookUp,
    /// Mark the payment as paid with a charge that the provider reports.
    Adopt {
        evidence: EvidenceId,
        payment: Option<PaymentId>,
        provider_ref: ProviderRef,
        /// The amount, which is the same in our database and at the provider.
        money: Money,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        correction: Option<Correction>,
        /// The statement that ties the charge to the payment, where no id does.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        statement: Option<Statement>,
    },
    /// Mark the payment as failed, because the provider declined it.
    Fail {
        evidence: EvidenceId,
        payment: Option<PaymentId>,
        provider_ref: ProviderRef,
        reason: String,
        /// The statement that rules out a further charge, where no lookup can.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        statement: Option<Statement>,
    },
    /// Mark the payment as failed, because its charge was refunded. Unless this is a correction, another payment paid
    /// the order.
    Reverse {
        evidence: EvidenceId,
        payment: Option<PaymentId>,
        /// The provider's id of the refunded charge. The id stays stored after the payment is marked as failed.
        provider_ref: ProviderRef,
        money: Money,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        correction: Option<Correction>,
    },
    /// Mark the payment as failed, because nothing was charged.
    NotCharged {
        proof: NoChargeProof,
        payment: Option<PaymentId>,
        money: Option<Money>,
        terms: ProviderKeyLimits,
        /// The statement that takes the place of a proof. Both lookups of `proof` are then the one that carries it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        statement: Option<Statement>,
    },
    /// Let the service retry, which may charge with the same provider key.
    #[serde(rename = "hand_back")]
    #[strum(serialize = "hand_back")]
    LetRetry {
        /// The stored proof that the provider has not charged this payment yet.
        proof: NoChargeProof,
        payment: Option<PaymentId>,
        /// The amount that the retry may charge, which is the payment's amount if one is stored.
        money: Option<Money>,
        terms: ProviderKeyLimits,
    },
    /// The operator takes over the idempotency record's expired lease, for the duration `length`.
    Hold { length: Seconds },
    /// Releases an operator's hold on the idempotency record.
    Release,
    /// Withdraws a retry request or resume decision that no recovery worker has claimed yet.
    Withdraw { resume: ResumeId },
    /// Append a note to the audit log.
    Note,
    /// Escalate the record by logging an owner and a note. The record is listed as escalated until someone claims it.
    #[serde(rename = "hand_over")]
    #[strum(serialize = "hand_over")]
    Escalate,
}

/// The payment and amount that a guarded change applies to, and the provider's evidence for that change.
#[derive(Debug, Clone, Copy)]
pub struct PaymentWithEvidence<'c> {
    /// The payment's id, or `None` if the operation has no payment row.
    pub payment: Option<&'c PaymentId>,
    /// The payment's amount, or `None` if the idempotency record's own amount applies.
    pub money: Option<&'c Money>,
    pub basis: ChargeOrNoChargeProof<'c>,
}

#[derive(Debug, Clone, Copy)]
pub enum ChargeOrNoChargeProof<'c> {
    Charge(EvidenceId, &'c ProviderRef),
    NoCharge(NoChargeProof, ProviderKeyLimits),
}

/// The conditions under which a change needs approval.
#[derive(Debug, Clone, Copy)]
pub enum ApprovalRule {
    Never,
    /// Approval is needed for a large amount in production, and where the evidence is in doubt.
    ByRisk,
    /// The change always needs approval. The text gives the reason.
    Always(&'static str),
}

impl GuardedChange {
    /// Returns true if this change may be sent together with others. It then cannot lead to a new charge.
    pub fn can_be_batched(&self) -> bool {
        matches!(
            self,
            Self::Adopt { .. } | Self::Fail { .. } | Self::Reverse { .. } | Self::NotCharged { .. }
        )
    }

    pub fn as_str(&self) -> &'static str {
        self.into()
    }

    /// Returns the payment, amount and provider evidence that this change applies to, or `None` if the change does not
    /// affect money.
    pub fn affected_payment_and_evidence(&self) -> Option<PaymentWithEvidence<'_>> {
        match self {
            Self::Adopt {
                evidence,
                payment,
                provider_ref,
                money,
                ..
            }
            | Self::Reverse {
                evidence,
                payment,
                provider_ref,
                money,
                ..
            } => Some(PaymentWithEvidence {
                payment: payment.as_ref(),
                money: Some(money),
                basis: ChargeOrNoChargeProof::Charge(*evidence, provider_ref),
            }),
            Self::Fail {
                evidence,
                payment,
                provider_ref,
                ..
            } => Some(PaymentWithEvidence {
                payment: payment.as_ref(),
                money: None,
                basis: ChargeOrNoChargeProof::Charge(*evidence, provider_ref),
            }),
            Self::NotCharged {
                proof,
                payment,
                money,
                terms,
                ..
            }
            | Self::LetRetry {
                proof,
                payment,
                money,
                terms,
            } => Some(PaymentWithEvidence {
                payment: payment.as_ref(),
                money: money.as_ref(),
                basis: ChargeOrNoChargeProof::NoCharge(*proof, *terms),
            }),
            Self::LookUp
            | Self::Hold { .. }
            | Self::Release
            | Self::Withdraw { .. }
            | Self::Note
            | Self::Escalate => None,
        }
    }

    /// Returns the id of the provider's charge with which this change marks the payment as paid or failed.
    pub fn charge_id(&self) -> Option<&ProviderRef> {
        if let ChargeOrNoChargeProof::Charge(_, charge) =
            self.affected_payment_and_evidence()?.basis
        {
            Some(charge)
        } else {
            None
        }
    }

    pub fn correction(&self) -> Option<Correction> {
        if let Self::Adopt { correction, .. } | Self::Reverse { correction, .. } = self {
            *correction
        } else {
            None
        }
    }

    pub fn statement(&self) -> Option<&Statement> {
        if let Self::Adopt { statement, .. }
        | Self::Fail { statement, .. }
        | Self::NotCharged { statement, .. } = self
        {
            statement.as_ref()
        } else {
            None
        }
    }

    /// Whether the change may be made without approval when no approver responds.
    pub(crate) fn allows_break_glass(&self) -> bool {
        matches!(
            self,
            Self::Adopt {
                correction: None,
                statement: None,
                ..
            }
        )
    }

    pub(crate) fn approval_rule(&self) -> ApprovalRule {
        match self {
            _ if self.statement().is_some() => {
                ApprovalRule::Always("This rests on a person's statement that unstuck cannot prove")
            }
            _ if self.correction().is_some() => {
                ApprovalRule::Always("This corrects a state on which your shop may have acted")
            }
            Self::LetRetry { .. } => ApprovalRule::Always("This may charge the customer"),
            Self::Reverse { .. } | Self::NotCharged { .. } => {
                ApprovalRule::Always("This fails a payment that the provider did not decline")
            }
            Self::Adopt { .. } | Self::Fail { .. } => ApprovalRule::ByRisk,
            Self::LookUp
            | Self::Hold { .. }
            | Self::Release
            | Self::Withdraw { .. }
            | Self::Note
            | Self::Escalate => ApprovalRule::Never,
        }
    }

    /// Returns the confirmation that the change needs.
    pub(crate) fn required_confirmation_level(&self) -> ConfirmationLevel {
        match self {
            Self::LookUp => ConfirmationLevel::PlanLine,
            // Withdrawing can only prevent a charge, so it has to be quick.
            Self::Note | Self::Escalate | Self::Withdraw { .. } => ConfirmationLevel::Reason,
            Self::Adopt { .. }
            | Self::Fail { .. }
            | Self::Reverse { .. }
            | Self::NotCharged { .. }
            | Self::LetRetry { .. }
            | Self::Hold { .. }
            | Self::Release => ConfirmationLevel::Phrase,
        }
    }

    /// Returns the parts of the change that go into the plan's hash. The ids of provider lookups are left out, so that
    /// a repeated lookup with the same result gives the same plan.
    pub(crate) fn plan_hash_inputs(&self) -> Vec<String> {
        let mut inputs = self.hash_inputs_of_step();
        inputs.extend(
            self.statement()
                .map(|statement| format!("stated that {statement}")),
        );
        inputs
    }

    fn hash_inputs_of_step(&self) -> Vec<String> {
        let key = |terms: &ProviderKeyLimits| {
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
                correction,
                statement: _,
            }
            | Self::Reverse {
                evidence: _,
                payment,
                provider_ref,
                money,
                correction,
            } => {
                let mut inputs = vec![id(payment), provider_ref.to_string(), sum(money)];
                inputs.extend(correction.map(|one| format!("correction {}", one.as_str())));
                inputs
            }
            Self::Fail {
                evidence: _,
                payment,
                provider_ref,
                reason,
                statement: _,
            } => {
                vec![id(payment), provider_ref.to_string(), reason.clone()]
            }
            Self::NotCharged {
                proof: _,
                payment,
                money,
                terms,
                statement: _,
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
pub enum ConfirmationLevel {
    /// The operator confirms by pressing Enter on a one-line plan.
    PlanLine,
    /// The operator reviews the plan, and must enter a reason to confirm it.
    Reason,
    /// The operator sees the plan, enters a reason with a ticket, and then types the confirmation phrase.
    Phrase,
}

/// Returns the title of the recovery step that resuming the payment would take.
pub fn recovery_step_title(step: &RecoveryStep) -> &'static str {
    match step {
        RecoveryStep::Adopt { .. } => "mark as paid, no new charge",
        RecoveryStep::FinishAsFailed { .. } => ResumeKind::Fail.label(),
        RecoveryStep::FinishAsReversed { .. } => ResumeKind::Reverse.label(),
        RecoveryStep::FinishAsNotCharged => ResumeKind::NotCharged.label(),
        RecoveryStep::Correct { correction, .. } => correction.title(),
        RecoveryStep::LetRetry => "let the service retry (may charge)",
        RecoveryStep::LookUpFirst { .. } => "look up first",
        RecoveryStep::Wait { .. } => "wait",
        RecoveryStep::NothingToDo => "nothing to do",
        RecoveryStep::Refuse(_) => "not possible",
    }
}

/// An action of the audit log, as far as its readers tell them apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoggedAction {
    Resume(ResumeKind),
    LookUp,
    Escalate,
    Acknowledge,
    Other,
}

impl LoggedAction {
    /// Reads the stored name of an action. A later release may have written it.
    pub fn parse(name: &str) -> Self {
        match name {
            "lookup" => Self::LookUp,
            "hand_over" => Self::Escalate,
            "acknowledge" => Self::Acknowledge,
            _ => name.parse().map_or(Self::Other, Self::Resume),
        }
    }
}

/// Returns the display text, such as "mark as paid", for the stored name of an action.
pub fn action_label(name: &str) -> &str {
    match LoggedAction::parse(name) {
        LoggedAction::Resume(kind) => kind.label(),
        LoggedAction::LookUp => "look up",
        LoggedAction::Escalate => "escalate",
        LoggedAction::Acknowledge | LoggedAction::Other => name,
    }
}
