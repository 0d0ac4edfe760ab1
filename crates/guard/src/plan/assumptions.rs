//! Describes what a plan tells its operator besides its lines: what it relies on, what it will not do, and its warnings.

use super::expect::{PlanAssumptions, RetriedPurchase};
use super::{planned_external_command, planned_resend, planned_writes, redelivers};
use crate::action::GuardedChange;
use crate::plan_line::{PlanLine, retries_by_command};
use crate::record_history::{RecordWithHistory, UNSTORED_LOOK_UP_ID};
use payments::application::{Redelivery, ResumeCommand};
use payments::evidence::{ObservedCharge, RepeatedPurchase};
use payments::payment::PaymentStatus;
use payments::pool::StatementRow;
use payments::record::OtherPurchases;
use payments::resume::ResumeKind;
use payments::terms::{Placeholder, SecondDelivery};
use payments::time;

pub(super) fn describe_assumptions(
    change: &GuardedChange,
    promises: &[PlanLine],
    history: &RecordWithHistory,
) -> PlanAssumptions {
    let record = &history.detail.record;
    let mut relies_on = vec![format!(
        "record at version {}",
        record.version.short_version_hash()
    )];
    if let Some(lookup) = history.newest_provider_look_up() {
        let name = match lookup.id {
            Some(UNSTORED_LOOK_UP_ID) => "this plan's lookup".to_owned(),
            Some(id) => id.to_string(),
            None => "a lookup that is not stored".to_owned(),
        };
        let age = time::format_duration(time::age(lookup.started_at, history.at));
        relies_on.push(format!("{name} ({}, {age} old)", lookup.label()));
    }
    let reported = if matches!(change, GuardedChange::Withdraw { .. })
        && history.resume_request_awaiting_service().is_some()
    {
        [
            "no charge, no refund, no change to the record or payment",
            "deciding again needs a new lookup and a new plan",
            "the decision is unchanged; check its state again",
        ]
    } else {
        describe_guarantees(change, promises)
    };
    let [will_not, cannot_undo, if_it_fails] = reported.map(ToOwned::to_owned);
    PlanAssumptions {
        relies_on,
        will_not,
        cannot_undo,
        if_it_fails,
        writes: planned_writes(change, promises, record, &history.detail.rows),
        retried: retries_by_command(promises).then(|| retried_purchase(history)),
        unusual_values: unusual_values(change, promises, history),
        warning: warning(change, promises, history),
        stated: change.statement().and_then(|_| statement_row(history)),
    }
}

fn statement_row(history: &RecordWithHistory) -> Option<Box<StatementRow>> {
    let (record, checked) = (&history.detail.record, history.checked_statement()?);
    let code = history.detail.rows.step_facts.order_code.as_deref();
    let charge = checked.charge.as_ref();
    Some(Box::new(StatementRow {
        began: record.created_at,
        label: record.label(code),
        money: record.money.clone(),
        statement: checked.statement.clone(),
        delay: charge.and_then(|charge| StatementRow::delay_of(charge, record.created_at)),
        doubt: checked.doubt.clone(),
        late_until: checked.late_until,
    }))
}

fn warning(
    change: &GuardedChange,
    promises: &[PlanLine],
    record: &RecordWithHistory,
) -> Option<String> {
    if retries_by_command(promises) {
        return Some(retry_warning(record));
    }
    let unattended = &record.detail.mapping.unattended;
    let kind = change.as_str().parse().ok();
    let mut warnings = Vec::from_iter(kind.and_then(|kind| unattended.warning(kind)));
    if redelivers(promises) {
        warnings.push(Redelivery::WARNING.to_owned());
    }
    warnings.extend(repeat_warning(change, record));
    warnings.extend(served_order_warning(change, record));
    warnings.extend(kind.and_then(|kind| ignored_order_warning(kind, record)));
    warnings.extend(webhook_warning(change, record));
    warnings.extend(kind.and_then(|_| accepted_differences_warning(record)));
    (!warnings.is_empty()).then(|| warnings.join(" "))
}

fn accepted_differences_warning(record: &RecordWithHistory) -> Option<String> {
    let accepted = &record
        .detail
        .rows
        .plan_facts
        .as_ref()?
        .finish
        .accepted_differences;
    (!accepted.is_empty()).then(|| {
        format!(
            "Your team has accepted that a resume writes {} differently from your service.",
            accepted.join(", ")
        )
    })
}

/// Code that fails a payment usually cancels its order too, which is wrong if another payment pays that order.
fn ignored_order_warning(step: ResumeKind, record: &RecordWithHistory) -> Option<String> {
    let detail = &record.detail;
    if step == ResumeKind::Adopt
        || detail.rows.order.is_none()
        || detail.ends_order(&PaymentStatus::Failed)
    {
        return None;
    }
    let order = detail.record.order.as_ref()?;
    let subject =
        format!("Order {order} does not wait for this payment alone, and has to stay as it is.");
    if let Some(command) = detail.mapping.fail.command() {
        return (!command.uses(&Placeholder::EndsOrder)).then(|| format!("{subject} fail_command is not given {{ends_order}}, so check that it leaves the order alone."));
    }
    let values = &detail.rows.plan_facts.as_ref()?.finish.fail;
    (values.sql.is_some() && !values.sql_asks_about_order).then(|| {
        format!(
            "{subject} Your SQL has no {{ends_order}}, and is rolled back if it changes the order."
        )
    })
}

fn repeat_warning(change: &GuardedChange, record: &RecordWithHistory) -> Option<String> {
    if !matches!(change, GuardedChange::Adopt { .. }) {
        return None;
    }
    let charge = charge_of_change(change, record)?;
    let RepeatedPurchase::With(again) = charge.details.repeated.as_ref()? else {
        return None;
    };
    Some(format!(
        "The customer of {} has paid the same amount again with {again}. Ask whether both purchases are wanted.",
        charge.provider_ref
    ))
}

fn unusual_values(
    change: &GuardedChange,
    promises: &[PlanLine],
    record: &RecordWithHistory,
) -> Vec<String> {
    let (Some(ResumeCommand::Team(_)), Ok(step)) =
        (planned_external_command(promises), change.as_str().parse())
    else {
        return Vec::new();
    };
    (record.detail).unusual_command_values(step, charge_of_change(change, record))
}

fn charge_of_change<'r>(
    change: &GuardedChange,
    record: &'r RecordWithHistory,
) -> Option<&'r ObservedCharge> {
    let id = change.charge_id()?;
    let mut charges = record.newest_provider_look_up()?.charges().iter();
    charges.find(|charge| charge.is_known_by_id(id))
}

fn retry_warning(record: &RecordWithHistory) -> String {
    let charged = "The customer will be CHARGED, and only a refund undoes that.";
    match record.describe_other_purchase() {
        Some(other) => format!("{other} {charged}"),
        None => charged.to_owned(),
    }
}

fn retried_purchase(record: &RecordWithHistory) -> RetriedPurchase {
    let detail = &record.detail;
    let table = if detail.rows.order.is_some() {
        "orders"
    } else if detail.record.payment.is_some() {
        "payments"
    } else {
        "idempotency_keys"
    };
    let lacks_payer = detail.rows.other_purchases == OtherPurchases::PayerNotKnown;
    RetriedPurchase {
        age: time::age(detail.record.created_at, record.at),
        table_without_payer: lacks_payer.then(|| table.to_owned()),
    }
}

fn served_order_warning(change: &GuardedChange, record: &RecordWithHistory) -> Option<String> {
    if !matches!(change, GuardedChange::Adopt { .. }) {
        return None;
    }
    let status = record.order_served_without_event()?.status_label();
    Some(format!(
        "The order is {status} already. The event of this payment may serve it again, or set it back."
    ))
}

fn webhook_warning(change: &GuardedChange, record: &RecordWithHistory) -> Option<String> {
    let charge = charge_of_change(change, record)?;
    if let Some(facts) = &record.detail.rows.plan_facts
        && let Some(stored) = facts.webhook_warning(charge)
    {
        return Some(stored);
    }
    let event = charge.details.event.as_ref()?;
    let retry = event.describe_late_retry(record.at)?;
    if !matches!(change, GuardedChange::Adopt { .. }) {
        let consequence = "Your handler may then record the payment as paid after all.";
        return Some(format!("{retry} {consequence}"));
    }
    let consequence = match record.detail.mapping.second_delivery() {
        SecondDelivery::MayRepeatWork => {
            "Unless your handler skips a finished payment, that webhook will finish this one a second time."
        }
        SecondDelivery::ChangesNothing if record.detail.resends_to().is_some() => {
            "A resend does not stop that, so this plan relies on idempotent_handler."
        }
        SecondDelivery::ChangesNothing => return None,
    };
    Some(format!("{retry} {consequence}"))
}

/// Returns what will not happen, what cannot be undone, and what holds if a step fails.
///
/// An approver's console compares a stored plan with these texts. Changing one for a step that can
/// need approval makes the stored requests for that step fail the check.
pub(crate) fn describe_guarantees(
    change: &GuardedChange,
    promises: &[PlanLine],
) -> [&'static str; 3] {
    if planned_resend(promises).is_some() {
        return [
            "unstuck itself writes none of your rows; Stripe's CLI asks for the resend with its own login",
            "whatever your handler does with the event, including a refund",
            "the log has Stripe's response; no event is sent again without a new plan",
        ];
    }
    if retries_by_command(promises) {
        return [
            "no new key, no record removed; your own command charges, and unstuck itself does not",
            "the charge, except by a refund",
            "it counts as an attempt, and a further one needs a new proof and a new plan",
        ];
    }
    if planned_external_command(promises).is_some() {
        return [
            "unstuck itself sends nothing to the provider and writes none of your rows; the command is your own code",
            "whatever the command does, including a refund",
            "the log has the command's exit status; it is not run again without a new plan",
        ];
    }
    if promises.contains(&PlanLine::ApplicationMayRefund) {
        return [
            "unstuck itself sends nothing to the provider and writes none of your rows",
            "whatever your application does with the step, including a refund",
            "no decision is stored; safe to plan again",
        ];
    }
    match change {
        GuardedChange::LookUp => [
            "no charge, no refund, no change to the record or payment",
            "nothing to undo",
            "nothing is concluded; look up again",
        ],
        GuardedChange::Adopt { .. }
        | GuardedChange::Fail { .. }
        | GuardedChange::Reverse { .. }
        | GuardedChange::NotCharged { .. } => [
            "no charge, no refund, no record removed, no amount changed",
            "the final state: a wrong result is corrected by a refund or a new entry, never by erasing",
            "nothing is written: one transaction, all or none; safe to plan again",
        ],
        GuardedChange::LetRetry { .. } => [
            "no new key, no refund, no record removed; the console itself charges nothing",
            "a charge the recoverer makes is only given back by a refund",
            "the record stays as it is",
        ],
        GuardedChange::Withdraw { .. } => [
            "no charge, no refund, no change to the record or payment",
            "another retry request needs a new plan and approval",
            "the retry request is unchanged; check its state again",
        ],
        GuardedChange::Hold { .. } | GuardedChange::Release => [
            "no charge, no change to the payment, no record removed",
            "nothing: a hold expires by itself and can be released",
            "the lease is unchanged",
        ],
        GuardedChange::Note | GuardedChange::Escalate => [
            "nothing is sent to the provider; the record and payment are unchanged",
            "the text stays in the audit log permanently",
            "nothing is written",
        ],
    }
}
