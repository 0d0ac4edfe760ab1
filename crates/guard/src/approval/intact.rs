//! Checks that a stored plan matches its hash, word for word.
//!
//! Any operator can store any plan. The text that an approver reads must therefore follow from the
//! hashed parts, or it could describe one change and carry out another.

use super::request::{ApprovalRequest, StoredPlan};
use crate::action::GuardedChange;
use crate::plan::{
    COMMAND_HASH_PREFIX, Finishing, describe_guarantees, expected_order_version, hash_plan_parts,
    order_id_hash_input, plan_hash_inputs_for_mapping_and_order,
    plan_hash_part_for_external_command, planned_writes,
};
use crate::plan_line::{CorrectionNotice, PlanLine, planned_statement};
use payments::ids::ProviderRef;
use payments::payment::PaymentStatus;
use payments::record::RecordDetail;

/// The number of inputs with which every plan's hash begins. They include the idempotency scope and key, which may be
/// any text.
const COMMON_PLAN_HASH_INPUT_COUNT: usize = 10;

impl StoredPlan {
    /// Returns true if the hash covers the plan's content, the plan is for the approval request's record, amount and
    /// action, and the plan's text describes its actual change.
    pub(super) fn is_intact(&self, request: &ApprovalRequest, detail: &RecordDetail) -> bool {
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
        let is_hashed = hash_plan_parts(&self.hashed) == request.plan_hash
            && self.hash == request.plan_hash
            && parts.starts_with(&named)
            && self.hashed.ends_with(&self.change.plan_hash_inputs());
        is_hashed
            && self.is_for(request)
            && self.expect.correction == self.change.correction()
            && self.expect.statement.as_ref() == self.change.statement()
            && planned_statement(&self.promises) == self.change.statement()
            && self.wording.stated.as_ref().map(|row| &row.statement) == self.change.statement()
            && self.binds_table_mapping_and_order()
            && self.is_shown_command_the_hashed_one()
            && self.description_matches_planned_change(detail)
    }

    /// Whether the plan has the request's action, record, order and amount.
    fn is_for(&self, request: &ApprovalRequest) -> bool {
        let record = &self.record;
        let has_order = order_id_hash_input(record)
            .is_none_or(|order| self.hashed.contains(&order) && record.order == request.order);
        // Where the rows have no amount, the request has that of the charge.
        let has_amount = record.money == request.money
            || (record.money.is_none() && self.change.charge_id().is_some());
        self.change.as_str() == request.action
            && self.action == request.action
            && record.id == request.id
            && record.version == request.version
            && record.attempt == request.attempt
            && has_order
            && has_amount
    }

    /// Returns true if the table mapping and the order version that the approver is shown are among the inputs of the
    /// plan's hash, and the database will check that same order version.
    fn binds_table_mapping_and_order(&self) -> bool {
        let mapping = self.mapping.iter().map(|mark| format!("mapping {mark}"));
        let mut parts = mapping.chain(plan_hash_inputs_for_mapping_and_order(None, &self.promises));
        parts.all(|part| self.hashed.contains(&part))
            && self.expect.order_version.as_ref() == expected_order_version(&self.promises)
    }

    /// Whether the external command that is shown to the approver is exactly the one that the plan's hash covers, and
    /// the hash covers no other command.
    fn is_shown_command_the_hashed_one(&self) -> bool {
        let hashed = self.hashed.iter().skip(COMMON_PLAN_HASH_INPUT_COUNT);
        let commands = hashed.filter(|part| part.starts_with(COMMAND_HASH_PREFIX));
        commands.eq(&plan_hash_part_for_external_command(&self.promises))
    }

    /// Returns true if the plan text that the approver reads describes the change that the plan makes.
    fn description_matches_planned_change(&self, detail: &RecordDetail) -> bool {
        let wording = &self.wording;
        let message = [
            wording.will_not.as_str(),
            &wording.cannot_undo,
            &wording.if_it_fails,
        ];
        message == describe_guarantees(&self.change, &self.promises)
            && self.plan_lines_match_change(detail)
            && wording.writes
                == planned_writes(&self.change, &self.promises, &self.record, &detail.rows)
    }

    /// Whether the effects that the stored plan lists are the ones that planning its change would produce. Only the
    /// text of the provider's response may be arbitrary.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "what is not listed cannot be approved"
    )]
    fn plan_lines_match_change(&self, detail: &RecordDetail) -> bool {
        let newest = self.promises.iter().find_map(|line| match line {
            PlanLine::Decided { newest, .. } => *newest,
            _ => None,
        });
        let promises = match self.promises.as_slice() {
            [PlanLine::Stated(_), rest @ ..] => rest,
            all => all,
        };
        let promises = match promises {
            [before @ .., PlanLine::RunCommand { .. }] => before,
            all => all,
        };
        let promises = match (self.change.correction(), promises) {
            (None, all) => all,
            (Some(correction), [PlanLine::Correction(shown), rest @ ..])
                if *shown == CorrectionNotice::new(correction, detail) =>
            {
                rest
            }
            (Some(_), _) => return false,
        };
        let finishing = Finishing {
            record: &self.record,
            mapping: &detail.mapping,
            rows: &detail.rows,
            newest_request: newest,
        };
        let ends = |status: PaymentStatus, charge: &ProviderRef| {
            let report = self.promises.iter().find(
                |line| matches!(line, PlanLine::NoCharge { provider_ref, .. } if provider_ref == charge),
            );
            report.is_some_and(|report| {
                promises == finishing.lines_with_charge(report.clone(), status, charge)
            })
        };
        match &self.change {
            GuardedChange::Adopt { provider_ref, .. } => {
                ends(PaymentStatus::Succeeded, provider_ref)
            }
            GuardedChange::Fail { provider_ref, .. }
            | GuardedChange::Reverse { provider_ref, .. } => {
                ends(PaymentStatus::Failed, provider_ref)
            }
            GuardedChange::NotCharged { .. } => promises == finishing.lines_without_charge(),
            GuardedChange::LetRetry { .. } => {
                matches!(
                    self.promises.as_slice(),
                    [PlanLine::RetryRequested { .. }]
                        | [PlanLine::RetryByCommand { .. }, PlanLine::RunCommand { .. }]
                )
            }
            _ => false,
        }
    }
}
