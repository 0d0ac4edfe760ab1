//! Reads how the newest payments ended, and which open ones have lost their record.
//!
//! Either may have to look far back, so neither is part of a poll.

use crate::postgres::PgStore;
use crate::rows;
use crate::sql::reading::{SqlParameter, expect_single_row};
use mapping::named_query::NamedQuery;
use monitor::outcomes::{MAX_OUTCOMES, RecentOutcomes};
use monitor::store_error::StoreError;
use reconcile::rule::{LOST_RECORD_RULE_ID, RuleViolation};

rows! { RecentOutcomes { last_paid_at, failed_in_a_row } }

impl PgStore {
    pub async fn recent_outcomes(&self) -> Result<RecentOutcomes, StoreError> {
        let given = [SqlParameter::int(MAX_OUTCOMES)];
        expect_single_row(
            self.run_beside_polls(NamedQuery::RecentOutcomes, &given)
                .await?,
        )
    }

    /// Returns the violations of rule I5 that show without a `retention`. With one, the rule finds them itself.
    pub async fn deleted_records(&self) -> Result<Vec<RuleViolation>, StoreError> {
        let options = &self.options;
        let is_turned_off = options
            .rules
            .off
            .iter()
            .any(|rule| rule.id == LOST_RECORD_RULE_ID);
        if is_turned_off || options.policy.rules.retention_s.is_some() {
            return Ok(Vec::new());
        }
        let given = [SqlParameter::int(options.policy.stuck_after.0)];
        self.run_beside_polls(NamedQuery::DeletedRecords, &given)
            .await
    }
}
