//! The questions about tables and columns.

use discover::{
    Candidate, DatabaseInspector, DiscoveredDatabase, OrderCandidate, PaidOrderCounts, Table,
};
use mapping::{ColumnRoleSource, Relation};
use rehearsal::footprint::table::names_table;

use super::{Choice, PromptInputReader, Question};
use crate::cli::out::Out;

pub fn table_named<'t>(found: &'t DiscoveredDatabase, name: &str) -> Option<&'t Table> {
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
    current: &str,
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
            default: Some(current),
        };
        let is_allowed = |reply: &str| table_named(found, reply).is_some() || is_expression(reply);
        let Choice::Answer(answer) = answers.choose(&question, is_allowed, out)? else {
            return Some(OrderAnswer::None);
        };
        if current == answer {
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

pub fn ask_how_often_paid(
    PaidOrderCounts { several, paid }: PaidOrderCounts,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<ColumnRoleSource> {
    let question = Question {
        text: &format!(
            "{several} of {paid} paid orders have more than one paid payment. How often should an order be paid?"
        ),
        candidates: &[
            Candidate::new("once", "a further charge is named for a refund"),
            Candidate::new("several", "as with renewals, which raise no alarm"),
        ],
        default: Some(super::SKIP),
    };
    match answers.choose(&question, |_| false, out)? {
        Choice::Answer(times) => Some(ColumnRoleSource::One(times)),
        Choice::None => None,
    }
}

pub fn ask_for_time_zone(
    table: &str,
    current: Option<&str>,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<ColumnRoleSource> {
    let question =
        format!("In which time zone are the times of {table}, such as UTC or Europe/Berlin?");
    answers.ask_until_valid(&question, current.unwrap_or("UTC"), out, |zone| {
        if zone.eq_ignore_ascii_case("UTC") {
            return Ok(ColumnRoleSource::One("UTC".to_owned()));
        }
        if zone.contains('/') || current == Some(zone) {
            return Ok(ColumnRoleSource::One(zone.to_owned()));
        }
        Err("Name the zone by its city, which also gives its summer time.".to_owned())
    })
}
