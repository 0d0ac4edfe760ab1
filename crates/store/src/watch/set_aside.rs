//! Lists the open payments that put no money at risk, which a poll only counts, and those that may be failed calls.

use std::collections::BTreeSet;

use crate::lock_ignoring_poison;
use crate::postgres::PgStore;
use crate::rows;
use crate::sql::reading::SqlParameter;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::ids::PaymentId;
use payments::record::Record;
use reconcile::{
    ChargelessRow, HarmlessOpenPaymentCriteria, MAX_CHARGELESS_ROWS, ShownAttempts,
    find_failed_calls,
};

rows! {
    ChargelessRow { payment: "payment_id", order: "order_id", created_at, standing, error, finished_before, finished }
}

impl PgStore {
    /// Whether live reconciliation has said which open payments put no money at risk, so that the lists leave those out.
    pub fn sets_payments_aside(&self) -> bool {
        let state = lock_ignoring_poison(&self.shared_state);
        state.no_risk_payment_criteria().is_some()
    }

    /// Removes the payments for which live reconciliation has seen no decline.
    pub fn keep_possible_declines(&self, set_aside: &mut Vec<&Record>) {
        let criteria = lock_ignoring_poison(&self.shared_state).no_risk_payment_criteria();
        if let Some(criteria) = criteria {
            set_aside.retain(|record| criteria.may_be_declined(record));
        }
    }

    /// Reads the payments that were left open without a provider id, oldest first.
    pub async fn chargeless_rows(
        &self,
        criteria: Option<&HarmlessOpenPaymentCriteria>,
    ) -> Result<Vec<ChargelessRow>, StoreError> {
        let given = [
            SqlParameter::int(MAX_CHARGELESS_ROWS),
            SqlParameter::int(self.options.policy.stuck_after.0),
            SqlParameter::json(&criteria),
        ];
        match Box::pin(self.run_interactive_query(NamedQuery::ChargelessRows, &given)).await {
            // The search for failed calls is optional, so a mapping that lacks its columns is not an error.
            Err(StoreError::CannotAnswer { .. }) => Ok(Vec::new()),
            read => Ok(read?.0),
        }
    }

    /// Returns the failed calls that live reconciliation has found. Until it has a result, the rows alone suggest them.
    pub async fn failed_calls(&self) -> Result<BTreeSet<PaymentId>, StoreError> {
        let criteria = lock_ignoring_poison(&self.shared_state).no_risk_payment_criteria();
        if let Some(criteria) = criteria {
            return Ok(criteria.failed_calls);
        }
        let rows = self.chargeless_rows(None).await?;
        let shown = ShownAttempts::default();
        Ok(find_failed_calls(&rows, &shown, &BTreeSet::new()))
    }

    /// Reads the most recent of the open payments that put no money at risk, and returns them sorted oldest first.
    pub async fn open_payments_not_at_risk(&self) -> Result<Vec<Record>, StoreError> {
        let criteria = lock_ignoring_poison(&self.shared_state).no_risk_payment_criteria();
        let given = [
            SqlParameter::Int(self.options.page),
            SqlParameter::int(self.options.policy.stuck_after.0),
            SqlParameter::json(&criteria),
        ];
        Ok(self
            .run_interactive_query(NamedQuery::SetAside, &given)
            .await?
            .0)
    }
}
