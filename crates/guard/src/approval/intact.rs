//! Checks that a stored plan matches its hash, word for word.
//!
//! Any operator can store any plan. The text that an approver reads must therefore follow from the
//! hashed parts, or it could describe one change and carry out another.

use super::request::{ApprovalRequest, StoredPlan};
use crate::action::Change;
use crate::plan::{
    COMMAND_PART, binding_parts, command_part, describe_limits, finished, finished_uncharged,
    hash_of, order_part, written_order,
};
use crate::plan_line::PlanLine;
use payments::ids::ProviderRef;
use payments::payment::PaymentStatus;
use payments::terms::OperationTerms;

/// The number of parts at the start of every plan's hash. Scope and key are among them, and may be any text.
const FIXED_PARTS: usize = 10;

impl StoredPlan {
    /// Whether the hash covers the plan's content, the plan is for this record, amount and action,
    /// and its text is that of its change.
    pub(super) fn is_intact(&self, request: &ApprovalRequest, terms: &OperationTerms) -> bool {
        let parts: Vec<&str> = self.hashed.iter().map(String::as_str).collect();
        let attempt = request
            .attempt
            .map_or_else(|| "?".to_owned(), |attempt| attempt.0.to_string());
        let named = [
            request.id.scope.as_str(),
            request.id.key.as_str(),
            request.version.as_str(),
            &attempt,
            &request.action,
        ];
        let record = &self.record;
        hash_of(&parts) == request.plan_hash
            && self.hash == request.plan_hash
            && parts.starts_with(&named)
            && self.change.as_str() == request.action
            && self.action == request.action
            && self.hashed.ends_with(&self.change.parts())
            && (&record.id, &record.version, record.attempt)
                == (&request.id, &request.version, request.attempt)
            && order_part(record).is_none_or(|order| self.hashed.contains(&order) && record.order == request.order)
 // Where the rows have no amount, the request has that of the charge.
 && (record.money == request.money || (record.money.is_none() && self.change.charge().is_some()))
            && self.binding_is_hashed()
            && self.command_is_hashed()
            && self.text_matches_change(terms)
    }

    /// Whether the hash and the database's checks cover the mapping and the order that the approver reads.
    fn binding_is_hashed(&self) -> bool {
        let mapping = self.mapping.iter().map(|mark| format!("mapping {mark}"));
        let mut parts = mapping.chain(binding_parts(None, &self.promises));
        parts.all(|part| self.hashed.contains(&part))
            && self.expect.order_version.as_ref() == written_order(&self.promises)
    }

    /// Whether the command that the approver reads is the one that the hash covers, and there is no other.
    fn command_is_hashed(&self) -> bool {
        let hashed = self.hashed.iter().skip(FIXED_PARTS);
        let commands = hashed.filter(|part| part.starts_with(COMMAND_PART));
        commands.eq(&command_part(&self.promises))
    }

    /// Whether the text that the approver reads belongs to the change.
    fn text_matches_change(&self, terms: &OperationTerms) -> bool {
        let wording = &self.wording;
        let message = [
            wording.will_not.as_str(),
            &wording.cannot_undo,
            &wording.if_it_fails,
        ];
        message == describe_limits(&self.change, &self.promises) && self.promises_fit(terms)
    }

    /// Whether the promises are those that a plan makes for this change. Only the provider's
    /// response is free text.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "what is not listed cannot be approved"
    )]
    fn promises_fit(&self, terms: &OperationTerms) -> bool {
        let newest = self.promises.iter().find_map(|line| match line {
            PlanLine::Decided { newest, .. } => *newest,
            _ => None,
        });
        let promises = match (&self.change, self.promises.as_slice()) {
            (Change::Adopt { .. }, [before @ .., PlanLine::RunCommand { .. }]) => before,
            (_, all) => all,
        };
        let ends = |status: PaymentStatus, charge: &ProviderRef| {
            let names = |line: &&PlanLine| matches!(line, PlanLine::NoCharge { provider_ref, .. } if provider_ref == charge);
            let found = self.promises.iter().find(names).cloned();
            found.is_some_and(|found| {
                promises == finished(&self.record, terms, found, status, charge, newest)
            })
        };
        match &self.change {
            Change::Adopt { provider_ref, .. } => ends(PaymentStatus::Succeeded, provider_ref),
            Change::Fail { provider_ref, .. } | Change::Reverse { provider_ref, .. } => {
                ends(PaymentStatus::Failed, provider_ref)
            }
            Change::NotCharged { .. } => {
                self.promises == finished_uncharged(&self.record, terms, newest)
            }
            Change::LetRetry { .. } => {
                matches!(self.promises.as_slice(), [PlanLine::RetryRequested { .. }])
            }
            _ => false,
        }
    }
}
