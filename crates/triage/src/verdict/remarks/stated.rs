//! Says which of a purchase's payments were finished on a person's statement.

use super::remark::Remark;
use crate::case::Payment;
use crate::verdict::conclude::Ticket;
use payments::evidence::AppliedStatement;

pub(crate) fn remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let case = ticket.evidence.case;
    let rows = ticket.purchase.payments.iter();
    let own: Vec<_> = rows.copied().filter_map(Payment::record_id).collect();
    let describe = |stated: &AppliedStatement| {
        let sentence = stated.sentence();
        if let Some(charge) = &stated.denied_charge {
            let doubt = format!(
                "But a loaded report has the charge {charge} of that amount, which no row records."
            );
            return Remark::lead(format!("{sentence} {doubt}")).unsure();
        }
        if case.rests_on_word_alone(stated) {
            return Remark::lead(format!("Stated, not confirmed: {sentence}")).unsure();
        }
        Remark::detail(sentence)
    };
    let statements = case.statements.iter();
    statements
        .filter(|stated| own.contains(&stated.id))
        .map(describe)
        .collect()
}
