//! Checks the states in which a step leaves the payment and its order.

use serde_json::Value;
use vocabulary::names_fulfilment;

use super::{PlannedRecoveryWrites, PlannedRow, RecoveryStepRehearsal};
use crate::history::PaymentOperationRowKind::{Order, Payment};
use crate::history::RehearsedRecoveryStep;
use crate::paid_orders::{OrderSincePayment, SEVERAL_ORDERS};
use crate::paid_statuses::status_text;
use crate::report::RehearsalReportBuilder;

impl RecoveryStepRehearsal<'_> {
    /// Reports a step that the installed function would undo, because its payment is not in the final state afterwards.
    pub(super) fn check_payment_state(
        &self,
        planned: &PlannedRecoveryWrites,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        let wanted = self.step.resulting_state();
        let Some(states) = &planned.payment_states else {
            return self.add_inconclusive_note(
                "the payment's state after the step, which could not be computed",
                tally,
            );
        };
        let Some(table) = self.history.tables.get(&Payment) else {
            return;
        };
        if states.is_empty() || states.iter().any(|state| state == wanted) {
            return;
        }
        let detail = format!(
            "After a resume, the payment would not be in the state `{wanted}`, so the change would be undone."
        );
        let fix = format!("set the columns that `{wanted}` reads");
        let difference = self.difference(&table.name, "*", planned.line, detail, &fix);
        tally.add_difference(self.positions(), difference);
    }

    /// Whether `status` may be what paying gives an order. Orders that have not changed since decide that, and without
    /// them any status does that is not one of unpaid orders.
    pub(super) fn may_follow_payment(&self, column: &str, status: &Value) -> bool {
        let unchanged = self.statuses_of_unchanged_orders(column);
        if unchanged.len() >= SEVERAL_ORDERS {
            return unchanged.contains(&status);
        }
        self.history.tables.get(&Order).is_some_and(|table| {
            let is_listed =
                table.role_of_column(column) == Some("status") && !table.paid_statuses.is_empty();
            (!is_listed || table.paid_statuses.contains(&status_text(status)))
                && table
                    .unfinished
                    .iter()
                    .all(|row| row.values.get(column) != Some(status))
        })
    }

    /// Says so if no order shows its status right after the payment. A status such as `shipped` is then a difference.
    pub(super) fn check_order_status_is_shown(
        &self,
        row: &PlannedRow,
        column: &str,
        status: &Value,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        if self.statuses_of_unchanged_orders(column).len() >= SEVERAL_ORDERS {
            return;
        }
        if !status.as_str().is_some_and(names_fulfilment) {
            let what = format!(
                "whether paying sets {column} of {} to {status}, because too few orders are known to be unchanged since their payment",
                row.table
            );
            return self.add_inconclusive_note(&what, tally);
        }
        self.report_later_status(row, column, status, tally);
    }

    /// Reports a status that a payment row gets only some time after it is paid.
    pub(super) fn check_payment_status_is_first(
        &self,
        row: &PlannedRow,
        column: &str,
        status: &Value,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        if self.step == RehearsedRecoveryStep::Adopt
            && self.paid_statuses.is_later(&status_text(status))
        {
            self.report_later_status(row, column, status, tally);
        }
    }

    fn report_later_status(
        &self,
        row: &PlannedRow,
        column: &str,
        status: &Value,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        let detail = format!(
            "A resume would write {status} to {column}, but no rows show that they get it when they are paid. The goods might never leave."
        );
        let fix = "write the status that the row has right after the payment";
        let difference = self.difference(&row.table, column, row.line, detail, fix);
        tally.add_difference(self.positions(), difference);
    }

    fn statuses_of_unchanged_orders(&self, column: &str) -> Vec<&Value> {
        self.cases
            .iter()
            .filter(|case| case.operation.order_since == OrderSincePayment::Unchanged)
            .filter_map(|case| case.operation.written(Order, column))
            .collect()
    }
}
