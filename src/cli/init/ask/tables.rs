//! The questions about tables and columns.

use discover::{
    Basis, Candidate, DatabaseInspector, DiscoveredDatabase, PaidMark, PaidOrderCounts,
    ProposedDatabaseMapping, ProposedTableMapping, Table,
};
use mapping::ColumnRoleSource;
use rehearsal::footprint::table::names_table;

use super::{Choice, PromptInputReader, Question, USER_INPUT_FOR_NONE, recovery};
use crate::cli::init::show::format_mapped_field_source;
use crate::cli::out::Out;

/// The part of `init` that a question belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Dashboard,
    Resume,
}

/// Each role with what its column holds, and the first stage that depends on it.
const COLUMN_QUESTIONS: &[(&str, &str, Stage)] = &[
    (
        "order_id",
        "the id of the payment's order",
        Stage::Dashboard,
    ),
    ("amount", "the amount", Stage::Dashboard),
    ("currency", "the currency", Stage::Dashboard),
    ("status", "the status", Stage::Dashboard),
    ("created_at", "the row's creation time", Stage::Dashboard),
    ("key", "the idempotency key", Stage::Resume),
    ("id", "the row's id", Stage::Resume),
    ("provider", "the name of the provider", Stage::Resume),
    ("provider_ref", "the provider's id", Stage::Resume),
    (
        "provider_key",
        "the key sent to the provider",
        Stage::Resume,
    ),
];

const PAYMENT_STATES: [(&str, &str); 6] = [
    ("created", "not sent to the provider yet"),
    ("open", "waiting for the result"),
    ("unknown", "the call timed out"),
    ("succeeded", "paid"),
    ("refunded", "paid and refunded"),
    ("failed", "declined or cancelled"),
];

fn table_named<'t>(found: &'t DiscoveredDatabase, name: &str) -> Option<&'t Table> {
    found
        .tables
        .iter()
        .find(|table| names_table(name, &table.written))
}

/// Asks which table holds the payments, if that is a guess or nothing was found at all.
pub async fn ask_for_payments_table(
    inspector: &mut DatabaseInspector<'_>,
    found: &mut DiscoveredDatabase,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let guess = match &found.proposal.payments {
        Some(payments) if payments.basis == Basis::Guess => Some(payments.from.as_str()),
        None if found.proposal.records.is_none() && !found.tables.is_empty() => None,
        Some(_) | None => return,
    };
    let question = Question {
        text: "Which table holds the payments? You can also type another table's name.",
        candidates: &inspector.payment_table_candidates(found).await,
        default: guess,
    };
    let table = match answers.choose(&question, |name| table_named(found, name).is_some(), out) {
        Some(Choice::Answer(name)) => table_named(found, &name).map(|table| table.written.clone()),
        Some(Choice::None) => None,
        None => return,
    };
    found.answer_payments_table(table.as_deref());
    inspector.revise(found).await;
}

pub fn ask_for_paid_mark(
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
    match answers.choose(&question, |_| false, out) {
        Some(Choice::Answer(answer)) => {
            if let Some(mark) = marks.iter().find(|mark| mark.candidate().answer == answer) {
                mark.map(payments, Basis::Answered);
            }
        }
        Some(Choice::None) => {
            for state in ["succeeded", "open"] {
                payments.remove_field_mapping(state);
                found.declined.insert(format!("payments.{state}"));
            }
        }
        None => {}
    }
}

pub async fn ask_for_order_table(
    inspector: &mut DatabaseInspector<'_>,
    found: &mut DiscoveredDatabase,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let mut references = inspector.order_candidates(found, None).await;
    let mut text = "Which table holds the orders, that is, the rows that wait for a payment? Customers and products are \
        not orders. You can also type another table's name.".to_owned();
    loop {
        let question = Question {
            text: &text,
            candidates: &references
                .iter()
                .map(|reference| reference.candidate.clone())
                .collect::<Vec<_>>(),
            default: None,
        };
        let answer = match answers.choose(&question, |name| table_named(found, name).is_some(), out)
        {
            Some(Choice::Answer(answer)) => answer,
            Some(Choice::None) => return found.answer_order_table(None),
            None => return,
        };
        let mut offered = references.iter();
        if let Some(chosen) = offered.find(|reference| reference.candidate.answer == answer) {
            return found.answer_order_table(Some(chosen));
        }
        let of_table = inspector
            .order_candidates(found, table_named(found, &answer))
            .await;
        match of_table.as_slice() {
            [] => out.print_line(&format!(
                "  No column of the payments holds ids of {answer}."
            )),
            [only] => {
                let Candidate { answer, evidence } = &only.candidate;
                out.print_line(&format!("  {answer}  {evidence}"));
                return found.answer_order_table(Some(only));
            }
            _ => {
                text = format!("Several columns hold ids of {answer}. Which one names the order?");
                references = of_table;
            }
        }
    }
}

/// Asks about the guesses that the dashboard depends on, and replaces each with the answer.
pub async fn ask_about_guesses(
    inspector: &mut DatabaseInspector<'_>,
    found: &mut DiscoveredDatabase,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let mut before = found.proposal.clone();
    confirm_records(found, answers, out);
    ask_for_all_columns(inspector, found, Stage::Dashboard, answers, out).await;
    // The states and the unit follow from the columns.
    if found.proposal != before {
        remember_removed_roles(found, before);
        inspector.revise(found).await;
        before = found.proposal.clone();
    }
    let lacks_currency = found.currency_column_or_expression().is_none()
        && !found.declined.contains("payments.currency");
    if let Some(payments) = &mut found.proposal.payments
        && let Some(table) = table_of(&found.tables, payments)
    {
        let units = [
            Candidate::new("minor", "such as cents"),
            Candidate::new("major", "such as euros"),
        ];
        let question = "In which unit are the amounts?";
        ask_for_setting(payments, "amount_unit", question, &units, answers, out);
        if lacks_currency {
            ask_for_currency(payments, answers, out);
        }
        ask_for_status_meanings(table, payments, answers, out);
    }
    ask_how_often_paid(found, Stage::Dashboard, answers, out);
    if found.proposal.needs_lease_duration()
        && let Some(records) = &mut found.proposal.records
    {
        recovery::ask_for_lease_duration(records, answers, out);
    }
    remember_removed_roles(found, before);
}

/// Asks about the guesses that the dashboard could do with.
pub async fn ask_before_resuming(
    inspector: &mut DatabaseInspector<'_>,
    found: &mut DiscoveredDatabase,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let before = found.proposal.clone();
    ask_for_all_columns(inspector, found, Stage::Resume, answers, out).await;
    if let Some(payments) = &mut found.proposal.payments
        && payments.is_guess("currency")
        && let Some(entry) = payments.field_mapping_for_role("currency")
        && matches!(entry.source, ColumnRoleSource::Value(_))
    {
        ask_for_currency(payments, answers, out);
    }
    ask_how_often_paid(found, Stage::Resume, answers, out);
    recovery::ask_before_resuming(&mut found.proposal, answers, out);
    remember_removed_roles(found, before);
}

fn ask_how_often_paid(
    found: &mut DiscoveredDatabase,
    stage: Stage,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let PaidOrderCounts { several, paid } = found.orders;
    // A few such orders deserve their alarm. Many would fill the dashboard with false ones if they are renewals.
    let is_common = several * 10 > paid;
    let text = format!(
        "{several} of {paid} paid orders have more than one paid payment. How often should an order be paid?"
    );
    let times = [
        Candidate::new("once", "these are double payments"),
        Candidate::new("several", "as with renewals, which raise no alarm"),
    ];
    if is_common == (stage == Stage::Dashboard)
        && let Some(payments) = &mut found.proposal.payments
    {
        ask_for_setting(payments, "order_paid", &text, &times, answers, out);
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
    stage: Stage,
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
            ask_for_columns(inspector, table, relation, stage, answers, out).await;
        }
    }
}

fn confirm_records(
    found: &mut DiscoveredDatabase,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let Some(records) = found
        .proposal
        .records
        .as_mut()
        .filter(|records| records.basis == Basis::Guess)
    else {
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
    stage: Stage,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    for (role, content, needed_by) in COLUMN_QUESTIONS {
        let Some(guess) = relation.field_mapping_for_role(role) else {
            continue;
        };
        if guess.basis != Basis::Guess || matches!(guess.source, ColumnRoleSource::Value(_)) {
            continue;
        }
        let candidates = inspector.column_candidates(table, relation, role).await;
        // A guess without a rival is good enough to read by. The states follow from the status, so that is settled first.
        let has_choice = candidates.len() > 1 || *role == "status";
        if stage
            != if has_choice {
                *needed_by
            } else {
                Stage::Resume
            }
        {
            continue;
        }
        let question = Question {
            text: &format!("Which column of {} holds {content}?", table.name),
            candidates: &candidates,
            default: Some(&format_mapped_field_source(&guess.source)),
        };
        apply(
            relation,
            role,
            answers.choose(&question, |name| table.column(name).is_some(), out),
        );
    }
    if stage == Stage::Dashboard {
        let guess = relation.column("time_zone").unwrap_or_default();
        let mut zones = vec![Candidate::new(guess, ""), Candidate::new("UTC", "")];
        zones.dedup();
        let text = format!(
            "In which time zone are the times of {}? You can also type a name such as Europe/Berlin.",
            table.written
        );
        ask_for_setting(relation, "time_zone", &text, &zones, answers, out);
    }
}

/// "None of these" leaves the setting a guess, because it has a value either way.
fn ask_for_setting(
    relation: &mut ProposedTableMapping,
    role: &'static str,
    text: &str,
    candidates: &[Candidate],
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let question = Question {
        text,
        candidates,
        default: relation.column(role),
    };
    let is_zone = |name: &str| role == "time_zone" && name.contains('/');
    if relation.is_guess(role)
        && let choice @ Some(Choice::Answer(_)) = answers.choose(&question, is_zone, out)
    {
        apply(relation, role, choice);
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

/// Asks for the one currency of all rows. The charges may have suggested it.
fn ask_for_currency(
    payments: &mut ProposedTableMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    if payments.field_mapping_for_role("amount").is_none() {
        return;
    }
    let guess = payments
        .field_mapping_for_role("currency")
        .map(|entry| format_mapped_field_source(&entry.source));
    let question = "No column holds the currency. Which one are all amounts in, such as EUR?";
    let proposed = guess.as_deref().unwrap_or(USER_INPUT_FOR_NONE);
    let answer = answers.ask_until_valid(question, proposed, out, |code| match code {
        USER_INPUT_FOR_NONE => Ok(None),
        _ if code.len() == 3 && code.chars().all(|c| c.is_ascii_alphabetic()) && code != "yes" => {
            Ok(Some(ColumnRoleSource::Value(code.to_uppercase())))
        }
        _ => Err("Write a code of three letters, or - for none.".to_owned()),
    });
    match answer {
        Some(Some(code)) => payments.set_field_mapping("currency", code, Basis::Answered),
        Some(None) => drop(payments.remove_field_mapping("currency")),
        None => {}
    }
}

/// Asks for the meaning of each status value that was not recognised.
fn ask_for_status_meanings(
    table: &Table,
    payments: &mut ProposedTableMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let Some(column) = payments
        .column("status")
        .and_then(|name| table.column(name))
    else {
        return;
    };
    let all: i64 = column.seen.iter().map(|seen| seen.rows).sum();
    for word in payments.unnamed.clone() {
        let count = column
            .seen
            .iter()
            .find(|seen| seen.word == word)
            .map_or(0, |seen| seen.rows);
        let question = Question {
            text: &format!("What does the status {word} mean? {count} of {all} payments have it."),
            candidates: &PAYMENT_STATES.map(|(state, meaning)| Candidate::new(state, meaning)),
            default: None,
        };
        let Some(Choice::Answer(answer)) = answers.choose(&question, |_| false, out) else {
            continue;
        };
        payments.unnamed.retain(|other| *other != word);
        for (state, _) in PAYMENT_STATES {
            if state == answer {
                let words = [payments.mapped_values(state), std::slice::from_ref(&word)].concat();
                payments.set_status_values(state, words, Basis::Answered);
            } else if payments.unnamed.is_empty() {
                // The other lists were guesses only because this word might have belonged to them.
                payments.prove(state);
            }
        }
    }
}
