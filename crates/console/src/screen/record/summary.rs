//! The sentences that explain a record's state and its next step.

use crate::data::ConsoleData;
use crate::ui::{Line, StyleRole};
use crate::{decision, retry_text};
use document::record::describe_lease;
use guard::approval::{ApprovalState, ResumeRequestState, newest_own_approval_request};
use guard::payment_state::PaymentState;
use payments::ids::RecordId;
use payments::next_step::{Advice, NextStep, Reason};
use payments::payment::PaymentStatus;
use payments::record::{Record, RecordStatus, RecoveryPoint};
use payments::recovery::RecoveryStep;
use payments::terms::OperatorHoldKind;
use payments::time::{Instant, Now, Seconds, format_duration, format_time_of_day, time_until};
use reconcile::rule::RuleViolation;
use safetext::wide::{EndKeptOnTruncation, truncate_to_width};

const RESPONSE_REPLAYED_TEXT: &str = "Retries receive the stored response.";
const HOLD_ENDS_TEXT: &str = "The hold expires by itself. To release it, press a, then u.";
const NO_MANUAL_CHARGE_WARNING: &str = "Do not charge again by hand.";

/// Describes the record's state in one sentence, and returns it with the sentences that say what follows from that
/// state.
pub(crate) fn describe_record_state(
    data: &ConsoleData,
    record: &Record,
    now: Now,
) -> (String, Vec<String>) {
    // Truncate long names, which would push the next step off the page. The facts show them in
    // full.
    let named = |name: String| {
        truncate_to_width(
            &name,
            40,
            EndKeptOnTruncation::Start,
            data.setup.look.charset(),
        )
    };
    let provider = record
        .provider
        .as_ref()
        .map_or_else(|| "a provider".to_owned(), |p| named(p.to_string()));
    let money = record
        .money
        .as_ref()
        .map_or_else(|| "an unknown amount".to_owned(), ToString::to_string);
    let at = data.database_time_for_ages(now);
    let here = payment_status_label(record);
    if record.status == RecordStatus::Done {
        let (message, more) = match (
            completed_record_warning(data, record),
            data.next_recovery_step(&record.id, now),
        ) {
            (_, Some(step)) if step != RecoveryStep::NothingToDo && !has_open_payment(record) => {
                (RESPONSE_REPLAYED_TEXT.to_owned(), NO_MANUAL_CHARGE_WARNING)
            }
            (Some(RecordWarning { message, more }), _) => (message, more),
            (None, _) => (
                RESPONSE_REPLAYED_TEXT.to_owned(),
                "There is nothing to do here.",
            ),
        };
        let payment = if record.payment.is_none() && record.payment_status.is_none() {
            "No payment row is linked to it".to_owned()
        } else {
            format!("Payment {here}, {money}")
        };
        return (format!("DONE. {payment}. {message}"), vec![more.into()]);
    }
    let is_held = record.lease.is_live(at);
    if let Some(decision) = decision::pending_resume_decision(data, &record.id).filter(|_| !is_held)
    {
        return (
            format!(
                "{here} in your database, and waiting for your service to {}.",
                decision.service_task_text()
            ),
            vec![format!(
                "The decision charges nothing. {NO_MANUAL_CHARGE_WARNING}"
            )],
        );
    }
    if let Some(sentences) = describe_holder(data, record, now) {
        return sentences;
    }
    if let Some(state) = data.payment_state_at_provider(record) {
        return describe_payment_state(state, &here, &money, &provider);
    }
    match (&record.recovery_point, &record.payment_status) {
        (Some(RecoveryPoint::Charged), _) => (
            format!(
                "{provider} has a charge of {money}. We stored its provider id, but did not \
                 finish the payment."
            ),
            vec![format!(
                "No new charge is needed. {NO_MANUAL_CHARGE_WARNING}"
            )],
        ),
        (Some(RecoveryPoint::Created), status) if *status != Some(PaymentStatus::Unknown) => (
            format!("Processing stopped before a request to {provider} for {money} was recorded."),
            vec![format!(
                "The request may still have been sent, because a worker can crash before it \
                 stores its last step. {NO_MANUAL_CHARGE_WARNING}"
            )],
        ),
        // Without a recovery point or an UNKNOWN payment, nothing shows that the provider was called.
        (None, status) if *status != Some(PaymentStatus::Unknown) => (
            format!(
                "The service may have asked {provider} to charge {money}. No outcome is stored."
            ),
            vec![format!(
                "The customer may or may not have been charged. {NO_MANUAL_CHARGE_WARNING}"
            )],
        ),
        (
            Some(
                RecoveryPoint::Created
                | RecoveryPoint::ProviderCalled
                | RecoveryPoint::Done
                | RecoveryPoint::Unrecognised(_),
            )
            | None,
            _,
        ) => (
            format!("We asked {provider} to charge {money}. The outcome is unknown."),
            vec![format!(
                "The customer may or may not have been charged. {NO_MANUAL_CHARGE_WARNING}"
            )],
        ),
    }
}

/// Explains a payment's state at the provider. The argument `here` is the status of our own payment row.
fn describe_payment_state(
    state: PaymentState,
    here: &str,
    money: &str,
    provider: &str,
) -> (String, Vec<String>) {
    let meaning = match state {
        PaymentState::Charged => format!("{provider} has charged the customer."),
        PaymentState::ChargedTwice => {
            format!("{provider} has more than one charge for this order.")
        }
        PaymentState::NotKnown => format!("{provider} has no final answer about {money}."),
        PaymentState::Held => {
            format!("{provider} has reserved the money, but has not captured it.")
        }
        PaymentState::Declined => format!("{provider} has declined {money}."),
        PaymentState::InCheckout | PaymentState::Abandoned => {
            format!("The customer began to pay {money} at {provider}, and has not finished.")
        }
        PaymentState::NoCharge => format!("{provider} shows no charge for {money}."),
        PaymentState::Refunded => {
            format!("{provider} has charged the customer and refunded all of it.")
        }
    };
    (
        format!("{here} in our database. {meaning}"),
        vec![NO_MANUAL_CHARGE_WARNING.into()],
    )
}

/// Says who holds the record's lease, while it is live.
pub fn describe_holder(
    data: &ConsoleData,
    record: &Record,
    now: Now,
) -> Option<(String, Vec<String>)> {
    if record.status == RecordStatus::Done
        || !record.lease.is_live(data.database_time_for_ages(now))
    {
        return None;
    }
    let until = format_time_of_day(record.lease.until?);
    describe_operator_hold(data, record).or_else(|| {
        Some(match &record.lease.holder {
            Some(holder) if *holder == data.setup.context.operator_as_lease_holder() => (
                format!("You hold this record until {until}, which blocks sweepers and retries."),
                vec![format!("{NO_MANUAL_CHARGE_WARNING} {HOLD_ENDS_TEXT}")],
            ),
            holder => {
                let holder = (holder.as_ref())
                    .map_or_else(|| "Another worker".to_owned(), ToString::to_string);
                (
                    format!("{holder} holds the lease until {until} and may be working on it."),
                    vec![NO_MANUAL_CHARGE_WARNING.into()],
                )
            }
        })
    })
}

/// Describes the hold that an operator has put on the idempotency record. Returns `None` if there is none, or if the
/// hold is known to be written into the payment service's own lease.
fn describe_operator_hold(data: &ConsoleData, record: &Record) -> Option<(String, Vec<String>)> {
    let holder = record
        .lease
        .holder
        .as_ref()
        .filter(|one| one.is_operator())?;
    let until = format_time_of_day(record.lease.until?);
    let held = if *holder == data.setup.context.operator_as_lease_holder() {
        format!("You hold this record until {until}")
    } else {
        format!("{holder} holds this record until {until}")
    };
    let release = format!("{NO_MANUAL_CHARGE_WARNING} {HOLD_ENDS_TEXT}");
    let kind = data
        .records
        .get(&record.id)
        .map(|history| history.detail.mapping.hold);
    match kind {
        Some(OperatorHoldKind::Lease) => None,
        Some(OperatorHoldKind::Advisory { .. }) => Some((
            format!(
                "{held}. The hold is advisory: your service's workers can still claim the record."
            ),
            vec![
                "It blocks other operators. Only a mapping with [finish.hold] blocks workers \
                 too."
                    .to_owned(),
                release,
            ],
        )),
        None => Some((format!("{held}."), vec![release])),
    }
}

/// A problem with a completed idempotency record, and the advice for it.
struct RecordWarning<'m> {
    message: String,
    more: &'m str,
}

fn has_open_payment(record: &Record) -> bool {
    matches!(
        record.payment_status,
        Some(PaymentStatus::Created | PaymentStatus::Pending | PaymentStatus::Unknown)
    )
}

/// Returns a warning if a completed idempotency record has an open payment or violates a rule.
fn completed_record_warning<'m>(
    data: &'m ConsoleData,
    record: &Record,
) -> Option<RecordWarning<'m>> {
    if has_open_payment(record) {
        return Some(RecordWarning {
            message: "That payment has no final status in our database.".to_owned(),
            more: "The customer may have been charged. Its page asks the provider.",
        });
    }
    let named = |breach: &&RuleViolation| {
        breach.scope.as_ref() == Some(&record.id.scope)
            && breach.key.as_ref() == Some(&record.id.key)
    };
    let rules = &data.snapshot()?.rules;
    let broken = rules
        .iter()
        .find(|report| report.violations().iter().any(|breach| named(&breach)))?;
    Some(RecordWarning {
        message: format!("It violates rule {} (see tab 5).", broken.rule.id),
        more: &broken.rule.next,
    })
}

/// Returns the status of the record's payment as a word, or `NOT KNOWN`.
fn payment_status_label(record: &Record) -> String {
    record
        .payment_status
        .as_ref()
        .map_or_else(|| "NOT KNOWN".to_owned(), ToString::to_string)
}

/// Returns the heading of a record: its state, the explanation and the advice.
pub fn record_heading_lines(data: &ConsoleData, record: &Record, now: Now) -> Vec<Line> {
    let (sentence, more) = describe_record_state(data, record, now);
    let (sign, role) = match (&record.status, completed_record_warning(data, record)) {
        (RecordStatus::Done, None) => ("ok", StyleRole::Good),
        (RecordStatus::Done, Some(_)) => (" !", StyleRole::Caution),
        (RecordStatus::Processing | RecordStatus::Unrecognised(_), _) => {
            record_severity_marker(data, record)
        }
    };
    let word = if record.status == RecordStatus::Done {
        "DONE".to_owned()
    } else if let Some(state) = data.payment_state_at_provider(record) {
        state.label().to_uppercase()
    } else {
        payment_status_label(record)
    };
    // Some sentences already begin with the state.
    let rest = sentence.strip_prefix(&word).map_or_else(
        || format!(" {sentence}"),
        |rest| rest.trim_start_matches('.').to_owned(),
    );
    let mut lines = vec![
        Line::new(role.badge_variant(), format!(" {sign} {word} "))
            .append_styled(StyleRole::Heading, rest),
    ];
    lines.extend(
        more.into_iter()
            .map(|text| Line::plain(format!("   {text}"))),
    );
    let read = data.records.get(&record.id);
    let stored = read.and_then(|read| read.detail.stored_error());
    if let Some(error) = record.service_error.as_ref().or(stored) {
        lines.push(
            Line::new(StyleRole::Dim, "   The service's error: ")
                .append_plain(error.text_for_operator()),
        );
    }
    if let Some(owner) = &record.owner {
        lines.push(Line::new(
            StyleRole::Info,
            format!(" i Escalated to {owner}."),
        ));
    }
    lines
}

/// Returns the lines that give the record's next recovery step, or the reason why there is none.
pub(crate) fn next_recovery_step_lines(data: &ConsoleData, id: &RecordId, now: Now) -> Vec<Line> {
    if let Some(advice) = data.advice(id, now) {
        return advice_lines(data, id, advice, now);
    }
    vec![match data.record_read_error(id) {
        Some(_) => next_line("").append_styled(
            StyleRole::Unknown,
            "NOT KNOWN: the record's details could not be read.",
        ),
        None => next_line("").append_styled(StyleRole::Dim, "loading the record…"),
    }]
}

pub(crate) fn advice_lines(
    data: &ConsoleData,
    id: &RecordId,
    Advice { step, reason }: Advice,
    now: Now,
) -> Vec<Line> {
    let at = data.database_time_for_ages(now);
    let has_warning = data
        .newest_known_record(id)
        .is_some_and(|record| completed_record_warning(data, record).is_some());
    let mut lines = match reason {
        Reason::OpenRequest => vec![next_line(open_request_text(data, id))],
        Reason::RepeatedPurchase(why) => vec![
            next_line("escalate it (press a, then h), so that somebody asks the customer."),
            Line::plain(format!("         {why}")),
        ],
        Reason::EarlierLookup(_) if step.fits_bulk_plan() => {
            vec![next_line(format!(
                "resume (press a, then r) to {}. No new charge.",
                step.label()
            ))]
        }
        Reason::EarlierLookup(_) if step == NextStep::State => vec![next_line(STATE_IT)],
        Reason::Table(RecoveryStep::Refuse(refusal)) if step == NextStep::State => {
            vec![
                next_line(STATE_IT),
                Line::plain(format!("         {}", refusal.why)),
            ]
        }
        // Any other step of one payment begins with a stored lookup.
        Reason::EarlierLookup(why) => table_step_lines(RecoveryStep::LookUpFirst { why }, step, at),
        Reason::Table(RecoveryStep::NothingToDo) if has_warning => {
            vec![next_line("nothing to resume.")]
        }
        Reason::Table(RecoveryStep::Refuse(refusal)) if data.is_escalated(id) => {
            vec![next_line(format!(
                "nothing here, because it is escalated. {}",
                refusal.why
            ))]
        }
        Reason::Table(result) => table_step_lines(result, step, at),
        Reason::Purchase => vec![next_line(format!("{}.", step.label()))],
    };
    lines.extend(decision::application_instruction_lines(data, id, now));
    lines.extend(own_approval_request_line(data, id, now));
    lines
}

const STATE_IT: &str =
    "find it in the provider's portal. Press a, then s to state its charge, or S if there is none.";

fn next_line(text: impl Into<String>) -> Line {
    Line::new(StyleRole::Heading, "   Next  ").append_plain(text.into())
}

fn open_request_text(data: &ConsoleData, id: &RecordId) -> &'static str {
    let Some(request) = data
        .retry_requests
        .newest_for_record(id)
        .map(|seen| &seen.request)
    else {
        return "wait for your service.";
    };
    if request.state == ResumeRequestState::Unanswered {
        return "call the recoverer's owner, then wait. Or press a, then w to withdraw or h to escalate.";
    }
    match (request.is_retry(), request.state.is_unclaimed()) {
        (true, true) => "wait for the recoverer, or withdraw the request (press a, then w).",
        (true, false) => "wait for the recoverer.",
        (false, true) => "wait for your service, or withdraw the decision (press a, then w).",
        (false, false) => "wait for your service.",
    }
}

/// Returns the operator's own approval request for this record, while it is still relevant.
fn own_approval_request_line(data: &ConsoleData, id: &RecordId, now: Now) -> Option<Line> {
    let request = newest_own_approval_request(data.records.get(id)?, &data.setup.context)?;
    let at = data.database_time_for_ages(now);
    let open = match request.state {
        ApprovalState::Waiting => at <= request.expires_at,
        ApprovalState::Approved => request.act_until.is_some_and(|until| at <= until),
        ApprovalState::Refused => true,
        ApprovalState::Withdrawn
        | ApprovalState::Expired
        | ApprovalState::Lapsed
        | ApprovalState::Used => false,
    };
    open.then(|| {
        let message = format!(
            "{}: {}. {}",
            request.number,
            request.outcome_text(),
            request.advice_for_requester()
        );
        Line::new(StyleRole::Info, " i       ").append_plain(message)
    })
}

fn table_step_lines(step: RecoveryStep, next: NextStep, at: Instant) -> Vec<Line> {
    match step {
        RecoveryStep::LookUpFirst { why } => {
            vec![next_line(
                "look up at the provider first (press l). It charges nothing. ".to_owned() + &why,
            )]
        }
        RecoveryStep::Wait { why, look_again } if look_again <= at => {
            vec![next_line(format!("look up again now (press l). {why}"))]
        }
        RecoveryStep::Wait { why, look_again } => vec![
            next_line(format!(
                "wait, and look up again after {} (press l).",
                format_time_of_day(look_again)
            )),
            Line::plain(format!("         {why}")),
        ],
        RecoveryStep::Adopt { charge } => {
            vec![next_line(format!(
                "resume (press a, then r) to mark as paid with {}. No new charge.",
                charge.provider_ref
            ))]
        }
        RecoveryStep::FinishAsFailed { charge, reason } => {
            vec![next_line(format!(
                "resume (press a, then r) to mark as failed. {} reports: {reason}.",
                charge.provider_ref
            ))]
        }
        RecoveryStep::FinishAsReversed { charge } => vec![next_line(format!(
            "{} was reversed. Resume (press a, then r) to mark it as reversed. This needs \
             approval.",
            charge.provider_ref
        ))],
        RecoveryStep::Correct { correction, charge } => vec![next_line(format!(
            "resume (press a, then r) to {} ({}). This correction needs approval.",
            correction.title(),
            charge.provider_ref
        ))],
        RecoveryStep::FinishAsNotCharged => {
            vec![next_line(
                "nothing was charged. Resume (press a, then r) to mark it as not charged. This \
             needs approval.",
            )]
        }
        RecoveryStep::LetRetry => vec![next_line(
            "resume (press a, then r) to let the service retry, which may charge with the \
             same key. This needs approval.",
        )],
        RecoveryStep::NothingToDo => vec![next_line("nothing to do.")],
        RecoveryStep::Refuse(refusal) => {
            let keys = if matches!(next, NextStep::Escalate | NextStep::Refund) {
                " Press a, then h, to escalate."
            } else {
                ""
            };
            vec![
                next_line(format!("{}{keys}", refusal.way_out)),
                Line::plain(format!("         {}", refusal.why)),
            ]
        }
    }
}

/// Returns the preview of a record, for the narrow column beside a list.
pub(crate) fn record_preview_lines(data: &ConsoleData, id: &RecordId, now: Now) -> Vec<Line> {
    let Some(record) = data.newest_known_record(id) else {
        if let Some(findings) = data.findings_of_unlisted(id) {
            return findings
                .all()
                .map(|finding| Line::plain(finding.sentence()))
                .collect();
        }
        return vec![
            Line::new(StyleRole::Unknown, " ? NOT KNOWN").append_plain("  not in the latest poll"),
        ];
    };
    let at = data.database_time_for_ages(now);
    let mut lines = vec![Line::new(
        StyleRole::Heading,
        data.payment_display_label(id),
    )];
    lines.extend(record_heading_lines(data, record, now));
    lines.extend(retry_text::retry_state_lines(data, id, now));
    lines.push(Line::empty());
    let mut fact = |name: &str, value: String| {
        lines.push(Line::new(StyleRole::Dim, format!("{name:<14} ")).append_plain(value));
    };
    let or = |text: Option<String>| text.unwrap_or_else(|| "not known".into());
    fact("order", or(data.order_number_of_record(record)));
    if let Some(customer) = data.customer_label_of_record(record) {
        fact("customer", customer.to_owned());
    }
    fact("amount", or(record.money.as_ref().map(ToString::to_string)));
    fact(
        "provider",
        or(record.provider.as_ref().map(ToString::to_string)),
    );
    fact(
        "provider id",
        record
            .provider_ref
            .as_ref()
            .map_or_else(|| "none stored".into(), ToString::to_string),
    );
    if data.has_idempotency_table() {
        let point = record.recovery_point.as_ref().map(ToString::to_string);
        fact("recovery point", or(point));
        fact("attempt", or(record.attempt.map(|a| a.0.to_string())));
        fact("lease", describe_lease(&record.lease, at));
        let key = match provider_key_time_left(data, record, now) {
            KeyTimeLeft::Expired => "has forgotten the key".to_owned(),
            KeyTimeLeft::Running(left) => format!("forgets the key in {}", format_duration(left)),
            KeyTimeLeft::NotKnown => "may have forgotten the key".to_owned(),
        };
        fact("the provider", key);
    }
    lines.push(Line::empty());
    if data.records.contains_key(id) {
        lines.extend(next_recovery_step_lines(data, id, now));
    } else {
        lines.push(Line::new(
            StyleRole::Dim,
            "Press Enter for the timeline, evidence and next step.",
        ));
    }
    lines
}

/// Returns the severity marker of a record, such as `!!`, and its style. The marker is critical if money may have
/// moved.
pub(crate) fn record_severity_marker(
    data: &ConsoleData,
    record: &Record,
) -> (&'static str, StyleRole) {
    if decision::pending_resume_decision(data, &record.id).is_some() {
        return (" i", StyleRole::Info);
    }
    let was_sent = record.recovery_point == Some(RecoveryPoint::ProviderCalled);
    let is_charged = data
        .payment_state_at_provider(record)
        .is_some_and(PaymentState::is_charged);
    if was_sent || is_charged || record.payment_status == Some(PaymentStatus::Unknown) {
        ("!!", StyleRole::Critical)
    } else {
        (" !", StyleRole::Caution)
    }
}

/// Returns, as text, how much longer the provider remembers the idempotency key.
pub(crate) fn provider_key_time_left_text(data: &ConsoleData, record: &Record, now: Now) -> String {
    match provider_key_time_left(data, record, now) {
        KeyTimeLeft::Expired => "expired".into(),
        KeyTimeLeft::Running(left) => format_duration(left),
        KeyTimeLeft::NotKnown => "?".into(),
    }
}

/// How much longer the provider remembers an idempotency key.
pub(super) enum KeyTimeLeft {
    Running(Seconds),
    Expired,
    NotKnown,
}

pub(super) fn provider_key_time_left(data: &ConsoleData, record: &Record, now: Now) -> KeyTimeLeft {
    let (retention, at) = (
        data.setup
            .context
            .provider_guarantees_for_record(record)
            .key_retention,
        data.database_time_for_ages(now),
    );
    match retention
        .zip(record.first_key_use)
        .map(|(retention, first)| retention.after(first))
    {
        Some(end) if end <= at => KeyTimeLeft::Expired,
        Some(end) => KeyTimeLeft::Running(time_until(end, at)),
        None => KeyTimeLeft::NotKnown,
    }
}
