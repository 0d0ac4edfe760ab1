//! The questions about tables and columns.

use discover::{
    Basis, Candidate, DatabaseInspector, DiscoveredDatabase, OrderCandidate, PaidMark,
    PaidOrderCounts, ProposedDatabaseMapping, ProposedTableMapping, Table,
};
use mapping::{ColumnRoleSource, Relation};
use rehearsal::footprint::table::names_table;

use super::{Choice, PromptInputReader, Question, USER_INPUT_FOR_NONE, recovery};
use crate::cli::init::show::format_mapped_field_source;
use crate::cli::out::Out;

/// The roles whose guesses are asked about before resuming, each with what its column holds.
const COLUMN_QUESTIONS: &[(&str, &str)] = &[
    ("order_id", "the id of the payment's order"),
    ("key", "the idempotency key"),
    ("id", "the row's id"),
    ("provider", "the name of the provider"),
    ("provider_ref", "the provider's id"),
    ("provider_key", "the key sent to the provider"),
    ("created_at", "the row's creation time"),
];

fn table_named<'t>(found: &'t DiscoveredDatabase, name: &str) -> Option<&'t Table> {
    found
        .tables
        .iter()
        .find(|table| names_table(name, &table.written))
}

/// Returns the table that a person names for the payments, or `None` at the end of the input.
pub async fn ask_for_payments_table(
    inspector: &mut DatabaseInspector<'_>,
    found: &DiscoveredDatabase,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<Choice> {
    let question = Question {
        text: "Which table holds the payments? You can also type another table's name.",
        candidates: &inspector.payment_table_candidates(found).await,
        default: found
            .proposal
            .payments
            .as_ref()
            .map(|own| own.from.as_str()),
    };
    let choice = answers.choose(&question, |name| table_named(found, name).is_some(), out)?;
    let Choice::Answer(name) = choice else {
        return Some(Choice::None);
    };
    Some(Choice::Answer(table_named(found, &name)?.written.clone()))
}

/// Asks what marks a payment as paid in a table without a status. Enter confirms no guess, since no rehearsal tests it.
fn ask_for_paid_mark(
    found: &mut DiscoveredDatabase,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let Some(payments) = &mut found.proposal.payments else {
        return;
    };
    let marks = &found.paid_marks;
    let question = Question {
        text: &format!(
            "{} has no status. What shows that a payment is paid?",
            payments.from
        ),
        candidates: &marks.iter().map(PaidMark::candidate).collect::<Vec<_>>(),
        default: None,
    };
    if let Some(Choice::Answer(answer)) = answers.choose(&question, |_| false, out)
        && let Some(mark) = marks.iter().find(|mark| mark.candidate().answer == answer)
    {
        mark.map(payments, Basis::Answered);
    }
}

/// What a person has said about the orders.
pub enum OrderAnswer {
    Reference(OrderCandidate),
    /// A column or an expression of the payments that names an order, which has no table.
    Typed(String),
    None,
}

impl OrderAnswer {
    pub fn apply_to(self, found: &mut DiscoveredDatabase) {
        match self {
            Self::Reference(chosen) => found.answer_order_table(Some(&chosen)),
            Self::None => found.answer_order_table(None),
            Self::Typed(text) => {
                let source = found.column_or_expression(text);
                found.declined.insert("orders.from".to_owned());
                found.confirm(Relation::Payments, "order_id", source);
            }
        }
    }
}

/// Returns `None` at the end of the input, and if the person keeps `current`.
pub async fn ask_for_orders(
    inspector: &mut DatabaseInspector<'_>,
    found: &DiscoveredDatabase,
    current: Option<&str>,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<OrderAnswer> {
    let mut references = inspector.order_candidates(found, None).await;
    let mut text = "Which table holds the orders, that is, the rows that wait for a payment? Customers and products are \
        not orders. You can also type another table's name, or a column or SQL expression with the order's number.".to_owned();
    let is_expression = |reply: &str| {
        let payments = found.proposal.payments.as_ref();
        let table = payments.and_then(|payments| found.table_for_mapping(payments));
        reply.contains([' ', '(', '>']) || table.is_some_and(|table| table.column(reply).is_some())
    };
    loop {
        let question = Question {
            text: &text,
            candidates: &references
                .iter()
                .map(|reference| reference.candidate.clone())
                .collect::<Vec<_>>(),
            default: current,
        };
        let is_allowed = |reply: &str| table_named(found, reply).is_some() || is_expression(reply);
        let Choice::Answer(answer) = answers.choose(&question, is_allowed, out)? else {
            return Some(OrderAnswer::None);
        };
        if current == Some(&answer) {
            return None;
        }
        let mut offered = references.iter();
        if let Some(index) = offered.position(|reference| reference.candidate.answer == answer) {
            return Some(OrderAnswer::Reference(references.swap_remove(index)));
        }
        let Some(table) = table_named(found, &answer) else {
            return Some(OrderAnswer::Typed(answer));
        };
        let mut of_table = inspector.order_candidates(found, Some(table)).await;
        match of_table.as_slice() {
            [] => out.print_line(&format!(
                "  No column of the payments holds ids of {answer}."
            )),
            [only] => {
                let Candidate { answer, evidence } = &only.candidate;
                out.print_line(&format!("  {answer}  {evidence}"));
                return of_table.pop().map(OrderAnswer::Reference);
            }
            _ => {
                text = format!("Several columns hold ids of {answer}. Which one names the order?");
                references = of_table;
            }
        }
    }
}

/// Asks about the guesses that are good enough for a dashboard, but not for a write.
pub async fn ask_before_resuming(
    inspector: &mut DatabaseInspector<'_>,
    found: &mut DiscoveredDatabase,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let before = found.proposal.clone();
    if found.lacks_paid_mark() {
        ask_for_paid_mark(found, answers, out);
    }
    if found
        .proposal
        .records
        .as_ref()
        .is_some_and(|records| records.basis == Basis::Guess)
    {
        confirm_records(found, answers, out);
    }
    ask_for_all_columns(inspector, found, answers, out).await;
    let lacks_currency = found.currency_column_or_expression().is_none()
        && !found.declined.contains("payments.currency");
    if let Some(payments) = &mut found.proposal.payments {
        if lacks_currency {
            ask_for_currency(payments, answers, out);
        }
        if payments.is_guess("order_paid")
            && let Some(times) = ask_how_often_paid(found.orders, "once", answers, out)
        {
            payments.set_field_mapping("order_paid", times, Basis::Answered);
        }
    }
    if let Some(records) = &mut found.proposal.records
        && records.is_guess("lease")
        && let Some(lease) = recovery::ask_for_lease_duration(records, answers, out)
    {
        records.set_field_mapping("lease", lease, Basis::Answered);
    }
    recovery::ask_before_resuming(&mut found.proposal, answers, out);
    remember_removed_roles(found, before);
}

pub fn ask_how_often_paid(
    PaidOrderCounts { several, paid }: PaidOrderCounts,
    current: &str,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<ColumnRoleSource> {
    let question = Question {
        text: &format!(
            "{several} of {paid} paid orders have more than one paid payment. How often should an order be paid?"
        ),
        candidates: &[
            Candidate::new("once", "these are double payments"),
            Candidate::new("several", "as with renewals, which raise no alarm"),
        ],
        default: Some(current),
    };
    match answers.choose(&question, |_| false, out)? {
        Choice::Answer(times) => Some(ColumnRoleSource::One(times)),
        Choice::None => None,
    }
}

/// Notes the roles that were answered with "none of these", so that they are not offered again.
fn remember_removed_roles(found: &mut DiscoveredDatabase, before: ProposedDatabaseMapping) {
    for (name, before, after) in [
        ("payments", before.payments, &found.proposal.payments),
        ("idempotency_keys", before.records, &found.proposal.records),
    ] {
        let Some((before, after)) = before.zip(after.as_ref()) else {
            continue;
        };
        let removed = before
            .entries
            .iter()
            .filter(|entry| after.field_mapping_for_role(entry.role).is_none())
            // A payment needs these, so without a column of its own it takes the order's.
            .filter(|entry| name != "payments" || !["created_at", "amount"].contains(&entry.role));
        found
            .declined
            .extend(removed.map(|entry| format!("{name}.{}", entry.role)));
    }
}

fn table_of<'t>(tables: &'t [Table], relation: &ProposedTableMapping) -> Option<&'t Table> {
    tables.iter().find(|table| table.written == relation.from)
}

async fn ask_for_all_columns(
    inspector: &mut DatabaseInspector<'_>,
    found: &mut DiscoveredDatabase,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let is_separate = found.proposal.idempotency_table_if_separate().is_some();
    let mut relations: Vec<_> = found.proposal.payments.iter_mut().collect();
    if is_separate {
        relations.extend(&mut found.proposal.records);
    }
    for relation in relations {
        if let Some(table) = table_of(&found.tables, relation) {
            ask_for_columns(inspector, table, relation, answers, out).await;
        }
    }
}

pub fn confirm_records(
    found: &mut DiscoveredDatabase,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let Some(records) = &mut found.proposal.records else {
        return;
    };
    let key = records.column("key").unwrap_or(USER_INPUT_FOR_NONE);
    let question = format!(
        "Are idempotency keys stored in table {}, column {key}?",
        records.from
    );
    // Most unique order ids are no keys, and only the team knows whether this one is.
    let is_order_id = found.proposal.payments.as_ref().is_some_and(|payments| {
        payments.from == records.from && payments.column("order_id") == Some(key)
    });
    let proposed = if is_order_id { "no" } else { "yes" };
    match answers.confirm(&question, proposed, out) {
        Some(true) => {
            records.basis = Basis::Answered;
            records.prove("key");
        }
        Some(false) => {
            found.proposal.remove_idempotency_link();
            found.proposal.records = None;
            found.declined.insert("idempotency_keys.from".to_owned());
        }
        None => {}
    }
}

async fn ask_for_columns(
    inspector: &mut DatabaseInspector<'_>,
    table: &Table,
    relation: &mut ProposedTableMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    for (role, content) in COLUMN_QUESTIONS {
        let Some(guess) = relation.field_mapping_for_role(role) else {
            continue;
        };
        if guess.basis != Basis::Guess || matches!(guess.source, ColumnRoleSource::Value(_)) {
            continue;
        }
        let question = Question {
            text: &format!("Which column of {} holds {content}?", table.name),
            candidates: &inspector.column_candidates(table, relation, role).await,
            default: Some(&format_mapped_field_source(&guess.source)),
        };
        apply(
            relation,
            role,
            answers.choose(&question, |name| table.column(name).is_some(), out),
        );
    }
    if relation.is_guess("time_zone")
        && let Some(zone) = ask_for_time_zone(relation, answers, out)
    {
        relation.set_field_mapping("time_zone", zone, Basis::Answered);
    }
}

/// "None of these" gives no answer, because the times have a zone either way.
pub fn ask_for_time_zone(
    relation: &ProposedTableMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<ColumnRoleSource> {
    let current = relation.column("time_zone").unwrap_or("UTC");
    let mut zones = vec![Candidate::new(current, ""), Candidate::new("UTC", "")];
    zones.dedup();
    let question = Question {
        text: &format!(
            "In which time zone are the times of {}? You can also type a name such as Europe/Berlin.",
            relation.from
        ),
        candidates: &zones,
        default: Some(current),
    };
    match answers.choose(&question, |name| name.contains('/'), out)? {
        Choice::Answer(zone) => Some(ColumnRoleSource::One(zone)),
        Choice::None => None,
    }
}

fn apply(relation: &mut ProposedTableMapping, role: &'static str, choice: Option<Choice>) {
    let Some(choice) = choice else {
        return;
    };
    let guess = relation
        .remove_field_mapping(role)
        .map(|entry| entry.source);
    if let Choice::Answer(answer) = choice {
        let confirmed = guess.filter(|source| format_mapped_field_source(source) == answer);
        relation.set_field_mapping(
            role,
            confirmed.unwrap_or(ColumnRoleSource::One(answer)),
            Basis::Answered,
        );
    }
}

/// Asks for the one currency of all rows.
fn ask_for_currency(
    payments: &mut ProposedTableMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    if payments.field_mapping_for_role("amount").is_none() {
        return;
    }
    let question = "No column holds the currency. Which one are all amounts in, such as EUR?";
    let answer = answers.ask_optional(question, USER_INPUT_FOR_NONE, out, |reply| {
        currency_code(reply).ok_or("Write a code of three letters, or - for none.".to_owned())
    });
    if let Some(code) = answer {
        payments.set_field_mapping("currency", code, Basis::Answered);
    }
}

pub fn currency_code(reply: &str) -> Option<ColumnRoleSource> {
    let is_code = reply.len() == 3 && reply.chars().all(|c| c.is_ascii_alphabetic());
    (is_code && reply != "yes").then(|| ColumnRoleSource::Value(reply.to_uppercase()))
}
