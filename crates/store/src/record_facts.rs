//! Reads all current facts about one operation.

use std::time::Duration;

use super::connect::{Asking, Bound};
use super::known::Known;
use super::postgres::PgStore;
use super::reading::{Ahead, Given, Reading, Request, Then};
use super::rows::{Field, Reader};
use guard::approval::{ApprovalRequest, ResumeRequest};
use guard::record_facts::RecordFacts;
use mapping::Relation;
use mapping::named_query::NamedQuery;
use mapping::profile::{Effects, Profile};
use monitor::store_error::StoreError;
use payments::application::StepFacts;
use payments::environment::Environment;
use payments::evidence::Evidence;
use payments::ids::RecordId;
use payments::payment::PaymentStatus;
use payments::record::RecordDetail;
use payments::terms::{
    ColumnWrite, Finisher, HoldKind, OperationTerms, PaymentWrite, RecordWrite, RowFacts, Writes,
};

/// How many look-ups of one record are read: enough for two that must agree, and their history.
pub const MOST_LOOK_UPS: i64 = 50;

/// How many lines of a timeline are read, the latest.
pub const MOST_TIMELINE_EVENTS: i64 = 500;

/// The number of a record's requests for approval, and of its decisions, that are read.
const APPROVALS: i64 = 200;

/// The number of records that are read in one transaction.
const RECORDS_AT_ONCE: usize = 100;

/// The time that each record of a set adds to the timeout of its transaction.
const TIME_PER_RECORD: Duration = Duration::from_millis(250);

/// A row of `get_record`, before the mapping's terms are applied to it.
struct RecordRow {
    detail: RecordDetail,
    worker_lease: Option<payments::time::Instant>,
    has_open_record: bool,
    step_facts: StepFacts,
    rows: RowFacts,
}

impl Field for RecordRow {
    fn field(reader: &Reader<'_>, _: &str) -> Result<Self, StoreError> {
        let detail = RecordDetail {
            record: reader.get("record")?,
            fingerprint: reader.get("fingerprint")?,
            response_code: reader.get("response_code")?,
            provider_key: reader.get("provider_key")?,
            last_attempt_at: reader.get("last_attempt_at")?,
            siblings: reader.get("siblings")?,
            ref_owner: reader.get("ref_owner")?,
            terms: OperationTerms::default(),
        };
        Ok(Self {
            detail,
            worker_lease: reader.get("worker_lease")?,
            has_open_record: reader.get("has_open_record")?,
            step_facts: step_facts(reader)?,
            rows: RowFacts {
                expires_at: reader.get("expires_at")?,
                ..reader.document("row_facts")?
            },
        })
    }
}

fn step_facts(reader: &Reader<'_>) -> Result<StepFacts, StoreError> {
    let columns: Option<String> = reader.get("step_columns")?;
    let columns = columns.as_deref().unwrap_or("{}");
    Ok(StepFacts {
        order_code: reader.get("step_order_code")?,
        is_order_paid: reader.get("is_order_paid")?,
        columns: serde_json::from_str(columns)
            .map_err(|_| reader.wrong("step_columns", "a JSON object of texts", columns))?,
    })
}

impl RecordRow {
    /// Whether a step would write the operation's row of this relation.
    fn has_row(&self, relation: Relation) -> bool {
        if relation == Relation::Payments {
            self.detail.record.payment.is_some()
        } else {
            self.has_open_record
        }
    }

    /// What a step of `[finish]` writes for this operation.
    fn writes(&self, effects: Effects) -> Writes {
        let status = self.detail.record.payment_status.as_ref();
        let payment = match (self.has_row(Relation::Payments), effects.inserts_payment) {
            (true, _) if status.is_some_and(PaymentStatus::is_final) => PaymentWrite::Kept,
            (_, false) if !effects.updates_payment => PaymentWrite::Never,
            (true, _) => PaymentWrite::Update,
            (false, true) if effects.needs_order => PaymentWrite::InsertWithOrder,
            (false, true) => PaymentWrite::Insert,
            (false, false) => PaymentWrite::None,
        };
        let is_written = |relation: Relation| {
            self.has_row(relation)
                && (relation != Relation::Payments || payment != PaymentWrite::Kept)
        };
        let [on_payment, on_record] = effects.charge_on;
        let stores_charge = on_payment.is_some()
            || (on_record.is_some() && (self.has_open_record || self.rows.is_record_done));
        Writes {
            raises_attempt: effects.attempt_on.is_some_and(is_written),
            payment,
            record: if self.has_open_record {
                effects.record
            } else {
                RecordWrite::None
            },
            order: effects.order,
            expiry: effects.expiry,
            charge: if stores_charge {
                ColumnWrite::Written
            } else {
                ColumnWrite::None
            },
        }
    }

    /// The operation with what the mapping means for it.
    fn with_terms(self, profile: &Profile) -> RecordDetail {
        let terms = &profile.terms;
        let has_row = |relation: Relation| self.has_row(relation);
        let finisher = |effects: Option<Effects>| {
            effects.map_or(Finisher::Service, |effects| {
                Finisher::Function(self.writes(effects))
            })
        };
        let terms = OperationTerms {
            adopt: finisher(terms.adopt),
            fail: finisher(terms.fail),
            direct_writes: profile.direct_writes.clone(),
            hold: if terms.hold.is_some_and(has_row) {
                HoldKind::Lease
            } else {
                HoldKind::Advisory {
                    worker_lease: self.worker_lease,
                }
            },
            orders: terms.orders,
            payment_row: terms.payment_row,
            worker_life: terms.worker_life,
            staging_charges: terms.staging_charges,
            key_owners: Vec::new(),
            application: profile.application.clone().map(Box::new),
            step_facts: self.step_facts,
            rows: self.rows,
            mapping: profile.version.clone(),
        };
        RecordDetail {
            terms,
            ..self.detail
        }
    }
}

impl PgStore {
    /// Reads one record in full. Returns `None` if there is no such record.
    pub async fn record_facts(&self, id: &RecordId) -> Result<Option<RecordFacts>, StoreError> {
        Ok(self
            .facts_of(std::slice::from_ref(id))
            .await?
            .pop()
            .flatten())
    }

    /// Reads several records in full, and returns them in the same order. A hundred records take one
    /// round trip.
    pub async fn facts_of(&self, ids: &[RecordId]) -> Result<Vec<Option<RecordFacts>>, StoreError> {
        let bound = self.bound().await?;
        let mut all = Vec::with_capacity(ids.len());
        for ids in ids.chunks(RECORDS_AT_ONCE) {
            let mut facts = self.read_together(&bound, ids).await?;
            // A stored look-up may name the order, which changes what is read about its record.
            let mut has_learned = false;
            for one in facts.iter().flatten() {
                has_learned |= one
                    .evidence
                    .first()
                    .is_some_and(|newest| self.learn_from(&one.detail, newest));
            }
            if has_learned {
                facts = self.read_together(&bound, ids).await?;
            }
            for one in facts.iter_mut().flatten() {
                self.hide_outcome(one);
            }
            all.append(&mut facts);
        }
        Ok(all)
    }

    async fn read_together(
        &self,
        bound: &Bound,
        ids: &[RecordId],
    ) -> Result<Vec<Option<RecordFacts>>, StoreError> {
        let wanted: Vec<RecordToRead<'_>> = ids
            .iter()
            .map(|id| RecordToRead {
                id,
                known: self.known_of(id),
            })
            .collect();
        let mut requests = Vec::from_iter(bound.request(NamedQuery::Environment, &[]));
        for one in &wanted {
            requests.extend(one.requests(bound));
        }
        let is_complete = wanted.iter().all(|one| one.known.strange_keys.is_empty());
        let then = if is_complete {
            Then::Commit
        } else {
            Then::Continue
        };
        let work = async |reading: &mut Reading| {
            let asking = &mut Asking { bound, reading };
            let mut places: Vec<Environment> = asking.any(NamedQuery::Environment, &[]).await?;
            let environment = places.pop().map(|place| place.name);
            let mut all = Vec::with_capacity(wanted.len());
            for one in &wanted {
                all.push(one.read(asking, environment.clone()).await?);
            }
            Ok(all)
        };
        let others = u32::try_from(ids.len().saturating_sub(1)).unwrap_or(u32::MAX);
        let time = self.options.read_within + TIME_PER_RECORD * others;
        self.read_interactive_with(time, "reading the record", Ahead::new(requests, then), work)
            .await
    }
}

/// A record to read, and what look-ups have revealed about it.
struct RecordToRead<'i> {
    id: &'i RecordId,
    known: Known,
}

impl RecordToRead<'_> {
    fn history(&self) -> [Given; 3] {
        let [scope, key, most] = Given::record(self.id, APPROVALS);
        [most, scope, key]
    }

    fn requests(&self, bound: &Bound) -> impl Iterator<Item = Request> {
        [
            bound.request(NamedQuery::Record, &self.known.record(self.id)),
            bound.request(NamedQuery::Evidence, &Given::record(self.id, MOST_LOOK_UPS)),
            bound.request(NamedQuery::Approvals, &self.history()),
            bound.request(NamedQuery::Requests, &self.history()),
            bound.request(
                NamedQuery::Timeline,
                &self.known.operation(self.id, MOST_TIMELINE_EVENTS),
            ),
        ]
        .into_iter()
        .flatten()
    }

    async fn read(
        &self,
        asking: &mut Asking<'_>,
        environment: Option<String>,
    ) -> Result<Option<RecordFacts>, StoreError> {
        let Some(detail) = read_detail(asking, self.id, &self.known).await? else {
            return Ok(None);
        };
        // Evidence that cannot be read is not "no evidence": that would let a plan go on without it.
        let evidence: Vec<Evidence> = asking
            .any(NamedQuery::Evidence, &Given::record(self.id, MOST_LOOK_UPS))
            .await?;
        let approvals: Vec<ApprovalRequest> =
            readable(asking.any(NamedQuery::Approvals, &self.history()).await)?;
        let resumes: Vec<ResumeRequest> =
            readable(asking.any(NamedQuery::Requests, &self.history()).await)?;
        let at = asking.reading.now;
        let timeline = asking
            .panel(
                NamedQuery::Timeline,
                &self.known.operation(self.id, MOST_TIMELINE_EVENTS),
            )
            .await;
        Ok(Some(RecordFacts {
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

impl Known {
    fn named_order(&self) -> Given {
        self.order
            .as_ref()
            .map_or(Given::Null, |order| Given::Text(order.as_str().to_owned()))
    }

    /// The parameters of `get_record`.
    fn record(&self, id: &RecordId) -> [Given; 4] {
        let [scope, key, _, order] = self.operation(id, 1);
        let payment = self
            .payment
            .as_ref()
            .map(|payment| Given::Text(payment.as_str().to_owned()));
        [scope, key, order, payment.unwrap_or(Given::Null)]
    }

    /// The parameters of a query about an operation and its order.
    pub(super) fn operation(&self, id: &RecordId, most: i64) -> [Given; 4] {
        let [scope, key, most] = Given::record(id, most);
        [scope, key, most, self.named_order()]
    }
}

async fn read_detail(
    asking: &mut Asking<'_>,
    id: &RecordId,
    known: &Known,
) -> Result<Option<RecordDetail>, StoreError> {
    let Some(row) = asking
        .ask::<RecordRow>(NamedQuery::Record, &known.record(id))
        .await?
        .pop()
    else {
        return Ok(None);
    };
    let mut detail = row.with_terms(&asking.bound.profile);
    if !known.strange_keys.is_empty() {
        let keys = known
            .strange_keys
            .iter()
            .map(|key| key.as_str().to_owned())
            .collect();
        detail.terms.key_owners = asking
            .any(
                NamedQuery::KeyOwners,
                &[
                    Given::Texts(keys),
                    Given::At(detail.record.created_at),
                    Given::Text(id.scope.as_str().to_owned()),
                ],
            )
            .await?;
    }
    Ok(Some(detail))
}

/// Rows that cannot be read approve nothing: what needs approval is refused.
fn readable<T>(asked: Result<Vec<T>, StoreError>) -> Result<Vec<T>, StoreError> {
    if matches!(asked, Err(StoreError::Contract { .. })) {
        Ok(Vec::new())
    } else {
        asked
    }
}
