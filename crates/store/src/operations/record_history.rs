//! Reads one operation with its lookups, its timeline and its approvals.

mod grouping;
mod plan_facts;
mod related;

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::known_ids::KnownIds;
use crate::connect::{DatabaseInspection, QueryTransaction};
use crate::options::StoreClientKind;
use crate::postgres::PgStore;
use crate::rows::{Field, ResultRowReader};
use crate::sql::reading::{
    PrefetchRequests, ReadOnlyConnection, RequestGroup, SqlParameter, StatementRequest,
    TransactionAfterPrefetch,
};
use guard::approval::{ApprovalRequest, ResumeRequest};
use guard::record_history::RecordWithHistory;
use mapping::Relation;
use mapping::named_query::NamedQuery;
use mapping::profile::{QueryProfile, ResumeFunctionWrites};
use monitor::store_error::StoreError;
use payments::environment::Environment;
use payments::evidence::Evidence;
use payments::ids::RecordId;
use payments::payment::PaymentStatus;
use payments::record::{ApplicationInstructionValues, RecordDetail, RowFacts};
use payments::terms::{
    BookedIn, ColumnWriteOnResume, FinishCommandTemplate, IdempotencyRecordWriteOnResume,
    MappingTerms, OperatorHoldKind, PaymentRowInsertTiming, PaymentRowWriteOnResume,
    ResumeExecutor, RowWritesOnResume,
};

pub use related::RecordUse;

/// The maximum number of provider lookups that are read for one idempotency record. It leaves room for the two empty
/// lookups that prove that nothing was charged, and for earlier ones.
pub const MAX_LOOKUPS_PER_RECORD: i64 = 50;

/// The maximum number of timeline events that are read for a record. The latest ones are kept.
pub const MAX_TIMELINE_EVENTS: i64 = 500;

/// The maximum number of approval requests, and of resume decisions, that are read for one idempotency record.
const MAX_APPROVALS_PER_RECORD: i64 = 200;

/// The time that each idempotency record in a batch adds to the timeout of the transaction that reads it.
const EXTRA_TIMEOUT_PER_RECORD: Duration = Duration::from_millis(250);

/// Citus answers the queries about one record in some fifty steps, of which a few reach every shard.
const TIMEOUT_PER_RECORD_ON_CITUS: Duration = Duration::from_secs(2);

/// One result row of the query `get_record`, before the table mapping's resume settings have been added to it.
struct IdempotencyRecordRow {
    detail: RecordDetail,
    worker_lease: Option<payments::time::Instant>,
    has_open_record: bool,
}

impl Field for IdempotencyRecordRow {
    fn field(reader: &ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
        let detail = RecordDetail {
            record: reader.get("record")?,
            fingerprint: reader.get("fingerprint")?,
            response_code: reader.get("response_code")?,
            provider_key: reader.get("provider_key")?,
            last_attempt_at: reader.get("last_attempt_at")?,
            siblings: reader.get("siblings")?,
            ref_owner: reader.get("ref_owner")?,
            mapping: MappingTerms::default(),
            rows: RowFacts {
                expires_at: reader.get("expires_at")?,
                step_facts: read_application_instruction_values(reader)?,
                ..reader.read_json_column("row_facts")?
            },
        };
        Ok(Self {
            detail,
            worker_lease: reader.get("worker_lease")?,
            has_open_record: reader.get("has_open_record")?,
        })
    }
}

fn read_application_instruction_values(
    reader: &ResultRowReader<'_>,
) -> Result<ApplicationInstructionValues, StoreError> {
    let columns: Option<String> = reader.get("step_columns")?;
    let columns = columns.as_deref().unwrap_or("{}");
    Ok(ApplicationInstructionValues {
        order_code: reader.get("step_order_code")?,
        is_order_paid: reader.get("is_order_paid")?,
        columns: serde_json::from_str(columns).map_err(|_| {
            reader.column_mismatch_error("step_columns", "a JSON object of texts", columns)
        })?,
    })
}

impl IdempotencyRecordRow {
    /// Returns what `[finish.adopt]` writes. For a failed payment that is a correction, which writes its final rows again.
    fn rows_written_when_marked_paid(&self, effects: ResumeFunctionWrites) -> RowWritesOnResume {
        let writes = self.rows_written_by_recovery_step(effects);
        if self.detail.record.payment_status != Some(PaymentStatus::Failed) {
            return writes;
        }
        let final_payment = self.detail.rows.final_payment.as_ref();
        let has_record = final_payment.is_some_and(|final_payment| final_payment.has_record);
        let is_written = |relation: Relation| relation == Relation::Payments || has_record;
        RowWritesOnResume {
            raises_attempt: effects.attempt_on.is_some_and(is_written),
            payment: PaymentRowWriteOnResume::Update,
            record: if has_record {
                effects.record_with_sql()
            } else {
                IdempotencyRecordWriteOnResume::None
            },
            ..writes
        }
    }

    /// Whether this payment operation has a row in the mapped table `relation` that a recovery step would write.
    fn has_row_that_resume_would_write(&self, relation: Relation) -> bool {
        if relation == Relation::Payments {
            self.detail.record.payment.is_some()
        } else {
            self.has_open_record
        }
    }

    /// Returns the writes that a recovery step configured in `[finish]` makes for this payment operation.
    fn rows_written_by_recovery_step(&self, effects: ResumeFunctionWrites) -> RowWritesOnResume {
        let status = self.detail.record.payment_status.as_ref();
        let payment = match (
            self.has_row_that_resume_would_write(Relation::Payments),
            effects.inserts_payment,
        ) {
            (true, _) if status.is_some_and(PaymentStatus::is_final) => {
                PaymentRowWriteOnResume::Kept
            }
            (_, false) if !effects.updates_payment => PaymentRowWriteOnResume::Never,
            (true, _) => PaymentRowWriteOnResume::Update,
            (false, true) if effects.needs_order => PaymentRowWriteOnResume::InsertWithOrder,
            (false, true) => PaymentRowWriteOnResume::Insert,
            (false, false) => PaymentRowWriteOnResume::None,
        };
        let is_written = |relation: Relation| {
            self.has_row_that_resume_would_write(relation)
                && (relation != Relation::Payments || payment != PaymentRowWriteOnResume::Kept)
        };
        let [on_payment, on_record] = effects.charge_on;
        let stores_charge = on_payment.is_some()
            || (on_record.is_some() && (self.has_open_record || self.detail.rows.is_record_done));
        RowWritesOnResume {
            raises_attempt: effects.attempt_on.is_some_and(is_written),
            payment,
            record: if !self.has_open_record {
                IdempotencyRecordWriteOnResume::None
            } else if payment == PaymentRowWriteOnResume::Kept {
                effects.record
            } else {
                effects.record_with_sql()
            },
            order: effects.order,
            expiry: effects.expiry,
            charge: if stores_charge {
                ColumnWriteOnResume::Written
            } else {
                ColumnWriteOnResume::None
            },
        }
    }

    /// Rows beside a command are for a payment that has this outcome already. `service_writes` chooses in the same way.
    fn executor(
        &self,
        outcome: &PaymentStatus,
        rows: Option<RowWritesOnResume>,
        command: Option<&FinishCommandTemplate>,
    ) -> ResumeExecutor {
        let is_booked = self.detail.record.payment_status.as_ref() == Some(outcome);
        match (rows, command) {
            (Some(rows), _) if is_booked || command.is_none() => ResumeExecutor::Function(rows),
            (_, Some(command)) => ResumeExecutor::Command(command.clone()),
            (_, None) => ResumeExecutor::Service,
        }
    }

    fn booked_in(&self, profile: &QueryProfile) -> BookedIn {
        let record = &self.detail.record;
        let has_rows_of_order = record.order.is_some() && profile.terms.payments_name_order;
        if record.payment.is_some() || has_rows_of_order {
            return BookedIn::PaymentRow;
        }
        profile.terms.booked_in
    }

    /// Converts the database row to the details of an idempotency record. The details include how, under the table
    /// mapping, an operator can put this payment on hold and mark it as paid or failed.
    fn into_record_detail(self, profile: &QueryProfile) -> RecordDetail {
        let terms = &profile.terms;
        let has_row = |relation: Relation| self.has_row_that_resume_would_write(relation);
        let adopt = terms
            .adopt
            .map(|effects| self.rows_written_when_marked_paid(effects));
        let fail = terms
            .fail
            .map(|effects| self.rows_written_by_recovery_step(effects));
        let mapping = MappingTerms {
            adopt: self.executor(&PaymentStatus::Succeeded, adopt, profile.command.as_ref()),
            fail: self.executor(&PaymentStatus::Failed, fail, profile.fail_command.as_ref()),
            unattended: profile.unattended.clone(),
            direct_writes: profile.direct_writes.clone(),
            hold: if terms.hold.is_some_and(has_row) {
                OperatorHoldKind::Lease
            } else {
                OperatorHoldKind::Advisory {
                    worker_lease: self.worker_lease,
                }
            },
            orders: terms.orders,
            payment_row: if self.detail.rows.is_rowless_charge {
                PaymentRowInsertTiming::LastOrNever
            } else {
                terms.payment_row
            },
            booked_in: self.booked_in(profile),
            records: terms.records,
            paid_state: terms.paid_state,
            worker_life: terms.worker_life,
            creation_margin: terms.creation_margin,
            changes_by_day: terms.changes_by_day,
            staging_charges: terms.staging_charges,
            corrections: profile.corrections.clone(),
            uncharged: profile.uncharged.clone(),
            application: profile.application.clone().map(Box::new),
            version: profile.version.clone(),
            records_rowless_charges: profile.records_rowless_charges,
        };
        RecordDetail {
            mapping,
            ..self.detail
        }
    }
}

impl PgStore {
    /// Reads records with their lookups, timelines and approvals in one transaction, and returns them in the same
    /// order. It may leave out the searches that `purpose` does not need.
    pub async fn read_record_batch(
        &self,
        ids: &[RecordId],
        known_ids: impl Fn(&RecordId) -> KnownIds,
        purpose: RecordUse,
    ) -> Result<Vec<Option<RecordWithHistory>>, StoreError> {
        let bound = &*self.get_or_inspect_database().await?;
        let wanted: Vec<IdempotencyRecordQuery<'_>> = ids
            .iter()
            .map(|id| IdempotencyRecordQuery {
                id,
                known: known_ids(id),
            })
            .collect();
        let mut requests = Vec::from_iter(bound.named_query_request(NamedQuery::Environment, &[]));
        requests
            .extend(bound.named_query_request(NamedQuery::PlanFacts, &plan_facts::parameters(ids)));
        let each = (wanted.iter()).map(|query| (query.id, query.statement_requests(bound)));
        let groups = grouping::group_requests(&bound.schema, each);
        requests.extend(groups.iter().map(RequestGroup::request));
        let is_complete = wanted
            .iter()
            .all(|query| query.known.strange_keys.is_empty());
        let then = if is_complete {
            TransactionAfterPrefetch::Commit
        } else {
            TransactionAfterPrefetch::Continue
        };
        let mut ahead = PrefetchRequests::new(requests, then);
        let rowless = wanted
            .iter()
            .filter_map(|query| Some(query.known.rowless_charge.as_ref()?.as_parameter()))
            .collect();
        let search = bound.profile.keys.related.as_ref();
        let after_search = search.map(|search| (search, std::mem::take(&mut ahead)));
        if self.reuses_record_plans(bound, ids.len()) {
            ahead = ahead.with_kept_plans();
        }
        let work = async |reading: &mut ReadOnlyConnection| {
            if let Some((search, requests)) = after_search {
                Box::pin(related::find(reading, search, ids, rowless, purpose)).await?;
                reading.prefetch(requests).await;
            }
            Box::pin(reading.fetch_groups(&groups)).await;
            let asking = &mut QueryTransaction { bound, reading };
            let mut places: Vec<Environment> = asking
                .run_optional_query(NamedQuery::Environment, &[])
                .await?;
            let environment = places.pop().map(|place| place.name);
            let mut all = Vec::with_capacity(wanted.len());
            for (query, facts) in wanted.iter().zip(plan_facts::read(ids, asking).await?) {
                let mut record = query
                    .read_record_with_history(asking, environment.clone())
                    .await?;
                if let Some(record) = &mut record {
                    record.detail.rows.plan_facts = Some(Box::new(facts));
                }
                all.push(record);
            }
            Ok(all)
        };
        let others = u32::try_from(ids.len().saturating_sub(1)).unwrap_or(u32::MAX);
        let time = if bound.schema.is_citus_coordinator() {
            self.options.read_within + TIMEOUT_PER_RECORD_ON_CITUS * (others + 1)
        } else {
            self.options.read_within + EXTRA_TIMEOUT_PER_RECORD * others
        };
        let mut records = self
            .read_interactive_with_prefetch(time, "reading the record", ahead, work)
            .await?;
        for detail in records
            .iter_mut()
            .flatten()
            .map(|record| &mut record.detail)
        {
            self.add_own_decisions(&mut detail.rows.purchases, detail.record.order.iter());
        }
        Ok(records)
    }

    /// Reads the decisions of the last day about a record, newest first. The record need not exist any more.
    pub async fn decisions_of_record(
        &self,
        id: &RecordId,
    ) -> Result<Vec<ResumeRequest>, StoreError> {
        let given = approval_parameters(id);
        match self
            .run_interactive_query(NamedQuery::Requests, &given)
            .await
        {
            // Without the schema, nothing can have been decided.
            Err(StoreError::CannotAnswer { .. }) => Ok(Vec::new()),
            read => Ok(read?.0),
        }
    }

    /// Reads only the requests for approval of these records, in their order.
    pub async fn approvals_of_records(
        &self,
        ids: &[RecordId],
    ) -> Result<Vec<Vec<ApprovalRequest>>, StoreError> {
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        let bound = &*self.get_or_inspect_database().await?;
        let query = NamedQuery::RecordApprovals;
        let request = |id| bound.named_query_request(query, &approval_parameters(id));
        let groups = RequestGroup::sort(ids.iter().filter_map(request));
        let requests = groups.iter().map(RequestGroup::request);
        let ahead = PrefetchRequests::new(requests, TransactionAfterPrefetch::Commit);
        let work = async |reading: &mut ReadOnlyConnection| {
            Box::pin(reading.fetch_groups(&groups)).await;
            let asking = &mut QueryTransaction { bound, reading };
            let mut all = Vec::with_capacity(ids.len());
            for id in ids {
                let read = asking.run_query(query, &approval_parameters(id)).await;
                all.push(empty_list_if_rows_undecodable(read)?);
            }
            Ok(all)
        };
        let time = self.options.audit_within;
        self.read_interactive_with_prefetch(time, "reading the requests", ahead, work)
            .await
    }

    /// Left to itself, the server plans a statement for each of its first five records, and then compares those plans with
    /// a general one. Large tables need that comparison. On tiny ones it is most of what a command costs the server.
    ///
    /// A command's first record alone gains nothing from a general plan. A console is left out, because its tables may grow.
    fn reuses_record_plans(&self, bound: &DatabaseInspection, records: usize) -> bool {
        let is_repeated = self.has_read_record.swap(true, Ordering::Relaxed) || records > 1;
        is_repeated
            && self.options.lifetime == StoreClientKind::Command
            && bound.schema.has_only_tiny_tables()
    }
}

/// An idempotency record to read, and the ids that provider lookups have revealed for it.
struct IdempotencyRecordQuery<'i> {
    id: &'i RecordId,
    known: KnownIds,
}

fn approval_parameters(id: &RecordId) -> [SqlParameter; 3] {
    let [scope, key, most] =
        SqlParameter::for_record_id_and_row_limit(id, MAX_APPROVALS_PER_RECORD);
    [most, scope, key]
}

impl IdempotencyRecordQuery<'_> {
    fn statement_requests(
        &self,
        bound: &DatabaseInspection,
    ) -> impl Iterator<Item = StatementRequest> {
        [
            bound.named_query_request(
                NamedQuery::Record,
                &self.known.record_query_parameters(self.id),
            ),
            bound.named_query_request(
                NamedQuery::Evidence,
                &SqlParameter::for_record_id_and_row_limit(self.id, MAX_LOOKUPS_PER_RECORD),
            ),
            bound.named_query_request(NamedQuery::RecordApprovals, &approval_parameters(self.id)),
            bound.named_query_request(NamedQuery::Requests, &approval_parameters(self.id)),
            bound.named_query_request(
                NamedQuery::Timeline,
                &self
                    .known
                    .payment_query_parameters(self.id, MAX_TIMELINE_EVENTS),
            ),
        ]
        .into_iter()
        .flatten()
    }

    async fn read_record_with_history(
        &self,
        asking: &mut QueryTransaction<'_>,
        environment: Option<String>,
    ) -> Result<Option<RecordWithHistory>, StoreError> {
        let Some(mut detail) = read_record_detail(asking, self.id, &self.known).await? else {
            return Ok(None);
        };
        // Evidence that cannot be read is not "no evidence": that would let a plan go on without it.
        let evidence: Vec<Evidence> = asking
            .run_optional_query(
                NamedQuery::Evidence,
                &SqlParameter::for_record_id_and_row_limit(self.id, MAX_LOOKUPS_PER_RECORD),
            )
            .await?;
        let approvals: Vec<ApprovalRequest> = empty_list_if_rows_undecodable(
            asking
                .run_optional_query(NamedQuery::RecordApprovals, &approval_parameters(self.id))
                .await,
        )?;
        let resumes: Vec<ResumeRequest> = empty_list_if_rows_undecodable(
            asking
                .run_optional_query(NamedQuery::Requests, &approval_parameters(self.id))
                .await,
        )?;
        // The command may have charged without leaving a trace in the service's rows.
        let retries = resumes
            .iter()
            .filter(|request| request.is_retry_by_command());
        detail.last_attempt_at = retries
            .map(|retry| retry.state_at)
            .chain(detail.last_attempt_at)
            .max();
        let at = asking.reading.now;
        let timeline = asking
            .run_panel_query(
                NamedQuery::Timeline,
                &self
                    .known
                    .payment_query_parameters(self.id, MAX_TIMELINE_EVENTS),
            )
            .await;
        Ok(Some(RecordWithHistory {
            detail,
            evidence,
            timeline,
            approvals,
            resumes,
            environment,
            at,
        }))
    }
}

impl KnownIds {
    fn order_id_parameter(&self) -> SqlParameter {
        self.order.as_ref().map_or(SqlParameter::Null, |order| {
            SqlParameter::Text(order.as_str().to_owned())
        })
    }

    /// Returns the SQL parameters of the query `get_record` for this idempotency record.
    fn record_query_parameters(&self, id: &RecordId) -> [SqlParameter; 5] {
        let [scope, key, _, order] = self.payment_query_parameters(id, 1);
        let payment = self
            .payment
            .as_ref()
            .map(|payment| SqlParameter::Text(payment.as_str().to_owned()));
        let charge = self
            .rowless_charge
            .as_ref()
            .map_or(SqlParameter::Null, |charge| {
                SqlParameter::Text(charge.as_parameter())
            });
        [
            scope,
            key,
            order,
            payment.unwrap_or(SqlParameter::Null),
            charge,
        ]
    }

    /// Returns the SQL parameters of a query about one payment operation: its scope, its key, a row limit and its order
    /// id.
    pub(crate) fn payment_query_parameters(&self, id: &RecordId, most: i64) -> [SqlParameter; 4] {
        let [scope, key, most] = SqlParameter::for_record_id_and_row_limit(id, most);
        [scope, key, most, self.order_id_parameter()]
    }
}

async fn read_record_detail(
    asking: &mut QueryTransaction<'_>,
    id: &RecordId,
    known: &KnownIds,
) -> Result<Option<RecordDetail>, StoreError> {
    let Some(row) = asking
        .run_query::<IdempotencyRecordRow>(NamedQuery::Record, &known.record_query_parameters(id))
        .await?
        .pop()
    else {
        return Ok(None);
    };
    let mut detail = row.into_record_detail(&asking.bound.profile);
    if !known.strange_keys.is_empty() {
        let keys = known
            .strange_keys
            .iter()
            .map(|key| key.as_str().to_owned())
            .collect();
        detail.rows.key_owners = asking
            .run_optional_query(
                NamedQuery::KeyOwners,
                &[
                    SqlParameter::Texts(keys),
                    SqlParameter::At(detail.record.created_at),
                    SqlParameter::Text(id.scope.as_str().to_owned()),
                ],
            )
            .await?;
    }
    Ok(Some(detail))
}

/// Replaces a decoding error with an empty list of rows. Rows that cannot be decoded grant no approval, so an action
/// that needs one is refused.
fn empty_list_if_rows_undecodable<T>(
    asked: Result<Vec<T>, StoreError>,
) -> Result<Vec<T>, StoreError> {
    if matches!(asked, Err(StoreError::Contract { .. })) {
        Ok(Vec::new())
    } else {
        asked
    }
}
