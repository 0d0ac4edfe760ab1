//! Lists the open payments that put no money at risk, which a poll only counts.

use crate::lock_ignoring_poison;
use crate::postgres::PgStore;
use crate::sql::reading::SqlParameter;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::record::Record;

impl PgStore {
    /// Whether a comparison has said which open payments put no money at risk, so that the lists leave those out.
    pub fn sets_payments_aside(&self) -> bool {
        let state = lock_ignoring_poison(&self.shared_state);
        state.no_risk_payment_criteria().is_some()
    }

    /// Removes the payments for which the comparison has seen no decline.
    pub fn keep_possible_declines(&self, set_aside: &mut Vec<&Record>) {
        let criteria = lock_ignoring_poison(&self.shared_state).no_risk_payment_criteria();
        if let Some(criteria) = criteria {
            set_aside.retain(|record| criteria.may_be_declined(record));
        }
    }

    /// Reads the most recent of the open payments that put no money at risk, and returns them sorted oldest first.
    pub async fn open_payments_not_at_risk(&self) -> Result<Vec<Record>, StoreError> {
        let open_payments = lock_ignoring_poison(&self.shared_state).no_risk_payment_criteria();
        let given = [
            SqlParameter::Int(self.options.page),
            SqlParameter::int(self.options.policy.stuck_after.0),
            SqlParameter::json(&open_payments),
        ];
        Ok(self
            .run_interactive_query(NamedQuery::SetAside, &given)
            .await?
            .0)
    }
}
