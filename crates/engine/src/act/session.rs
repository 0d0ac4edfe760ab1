//! Reads records, looks them up and stores the results, on behalf of one operator.

use std::sync::{Arc, Mutex};

use super::pool::OpenPayments;
use super::statement::{Answer, SessionStatements};
use crate::account::ProviderAccountContext;
use crate::act::executor::{LookupStorage, find_stored_lookup};
use crate::batches::{Batches, Remedy};
use crate::clock;
use crate::lookup::LookupPurpose;
use crate::lookup::{RecordWithLookup, look_up_idempotency_records, rowless};
use crate::service_store::ServiceStore;
use guard::action::RequestedAction;
use guard::plan::{Armed, OperatorInput, StepRefusal, plan_requested_action};
use guard::record_history::RecordWithHistory;
use guard::saved_plan::{BulkTaskProgress, PlanOrigin, PlanStepResult, PlanStepStatus};
use guard::server::DatabaseServerInfo;
use monitor::store_error::StoreError;
use payments::balance::is_offline_payment_method;
use payments::evidence::Evidence;
use payments::ids::{MAX_ID_CHARS, PaymentId, RecordId};
use payments::payment::PaymentStatus;
use payments::policy::OperatorContext;
use payments::record::Record;
use payments::resume::ResumeKind;
use store::RecordUse;
use tokio::sync::{OnceCell, watch};
use triage::search_term::SearchTerm;

/// The number of provider lookups that are stored in one database round trip.
const LOOK_UP_STORE_BATCH_SIZE: usize = 100;

/// The database, the payment providers and the operator with which a plan is made and carried out.
pub struct OperatorSession {
    pub store: Arc<ServiceStore>,
    pub context: OperatorContext,
    pub server: DatabaseServerInfo,
    /// Whether the operator has asked to stop the work in progress.
    interrupted: watch::Sender<bool>,
    pub providers: Vec<Arc<ProviderAccountContext>>,
    /// How far the newest job has got with its lookups.
    pub(crate) progress: watch::Sender<BulkTaskProgress>,
    pub(super) statements: Mutex<SessionStatements>,
    pub(super) open_payments: OnceCell<OpenPayments>,
}

/// An error that stopped the work on one idempotency record before anything was changed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum RecordProcessingError {
    #[error(transparent)]
    Refused(#[from] StepRefusal),
    #[error("The record could not be read: {0}.")]
    Store(#[from] StoreError),
    #[error(
        "There is no record {0}. Check both the scope and the key; unstuck list stuck shows them."
    )]
    NoRecord(RecordId),
    #[error(
        "Its key has {MAX_ID_CHARS} characters or more, so it cannot be read. Finish it in your service."
    )]
    KeyTooLong,
    #[error("The lookup failed. {0}")]
    LookUp(String),
}

impl RecordProcessingError {
    fn not_found(id: &RecordId) -> Self {
        if id.is_cut() {
            return Self::KeyTooLong;
        }
        Self::NoRecord(id.clone())
    }
}

impl From<RecordProcessingError> for PlanStepResult {
    fn from(why: RecordProcessingError) -> Self {
        let status = match why {
            RecordProcessingError::Store(_) => PlanStepStatus::NotKnown,
            RecordProcessingError::Refused(_)
            | RecordProcessingError::NoRecord(_)
            | RecordProcessingError::KeyTooLong
            | RecordProcessingError::LookUp(_) => PlanStepStatus::Skipped,
        };
        Self::new(status, why.to_string())
    }
}

/// Which records are read again once their lookups are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reread {
    /// A change is decided from rows that were read after its lookup.
    All,
    /// Only those whose lookup has revealed an id. This is enough for a request or an approval, since neither writes a
    /// payment, and the database checks the rows' version for both.
    WithNewIds,
}

/// An idempotency record as it was read after a provider lookup, and the result of that lookup.
pub type RecordLookupResult = Result<(RecordWithHistory, Evidence), RecordProcessingError>;

/// Returns true if a lookup was sent and the provider did not answer it.
pub fn is_provider_unreachable(answer: &RecordLookupResult) -> bool {
    answer
        .as_ref()
        .is_ok_and(|(_, evidence)| evidence.is_unanswered())
}

impl OperatorSession {
    /// Connects to the database, and adds the database role to the operator's context.
    pub async fn connect(
        store: Arc<ServiceStore>,
        providers: Vec<Arc<ProviderAccountContext>>,
        context: OperatorContext,
    ) -> Result<Self, StoreError> {
        let server = store.get_or_load_server_info().await?;
        let context = OperatorContext {
            role: server.role.clone(),
            ..context
        };
        Ok(Self {
            store,
            context,
            server,
            interrupted: watch::Sender::new(false),
            providers,
            progress: watch::Sender::default(),
            statements: Mutex::default(),
            open_payments: OnceCell::new(),
        })
    }

    /// Returns true if the payment uses an offline method, such as bank transfer or cash, so there
    /// is no provider to ask.
    pub fn is_offline_payment(&self, record: &Record) -> bool {
        record.provider.as_ref().is_some_and(|method| {
            !self.context.terms.contains_key(method) && is_offline_payment_method(method.as_str())
        })
    }

    /// Stops the running resume plan after its current batch, and kills the external command configured under
    /// `[finish]` if that is running.
    pub fn interrupt(&self) {
        self.interrupted.send_replace(true);
    }

    pub fn is_interrupted(&self) -> bool {
        *self.interrupted.borrow()
    }

    /// Waits until [`Self::interrupt`] has been called.
    pub(crate) async fn wait_for_interrupt(&self) {
        // The sender lives as long as the session.
        let _ = self
            .interrupted
            .subscribe()
            .wait_for(|is_set| *is_set)
            .await;
    }

    pub fn plan_origin(&self) -> PlanOrigin {
        PlanOrigin::new(&self.server.database, &self.context)
    }

    /// Returns the reason why the connected database user cannot resume payments, or `None` if it
    /// can.
    pub fn resume_unavailable_reason(&self) -> Option<&String> {
        let closed = self.server.closed.get(&RequestedAction::Resume);
        self.server.read_only.as_ref().or(closed)
    }

    pub async fn read_record(
        &self,
        id: &RecordId,
    ) -> Result<RecordWithHistory, RecordProcessingError> {
        Box::pin(rowless::load_operations(
            &self.store,
            &self.providers,
            std::slice::from_ref(id),
        ))
        .await;
        let record = self.store.load_record_with_history(id).await?;
        record.ok_or_else(|| RecordProcessingError::not_found(id))
    }

    /// Reads several records, and returns them in the same order. A record that cannot be read fails alone.
    pub async fn read_records(
        &self,
        ids: &[RecordId],
    ) -> Vec<Result<RecordWithHistory, RecordProcessingError>> {
        self.read_records_for(ids, RecordUse::Decision).await
    }

    pub(crate) async fn read_records_for(
        &self,
        ids: &[RecordId],
        purpose: RecordUse,
    ) -> Vec<Result<RecordWithHistory, RecordProcessingError>> {
        Box::pin(rowless::load_operations(&self.store, &self.providers, ids)).await;
        let mut all = Vec::with_capacity(ids.len());
        let mut batches = Batches::new(ids.len(), ids.len());
        while let Some(batch) = batches.current().and_then(|positions| ids.get(positions)) {
            match self.store.load_records(batch, purpose).await {
                Ok(records) => {
                    for (id, record) in batch.iter().zip(records) {
                        all.push(record.ok_or_else(|| RecordProcessingError::not_found(id)));
                    }
                    batches.note_success();
                }
                Err(error) => match batches.note_failure(&error) {
                    Remedy::Divide => {}
                    Remedy::LeaveOut => all.push(Err(error.into())),
                    Remedy::GiveUp => {
                        all.resize(ids.len(), Err(error.into()));
                        break;
                    }
                },
            }
        }
        all
    }

    /// Reads records after a change, and follows the payments that the application has linked to a record meanwhile.
    pub(crate) async fn read_back(
        &self,
        ids: &[RecordId],
        purpose: RecordUse,
    ) -> Vec<Result<RecordWithHistory, RecordProcessingError>> {
        let mut all = Vec::with_capacity(ids.len());
        for read in self.read_records_for(ids, purpose).await {
            all.push(Box::pin(self.follow_new_link(read)).await);
        }
        all
    }

    /// A payment without a record goes by its own id. It loses that name when it gets a record, or when the application
    /// replaces its row.
    pub(crate) async fn follow_new_link(
        &self,
        read: Result<RecordWithHistory, RecordProcessingError>,
    ) -> Result<RecordWithHistory, RecordProcessingError> {
        let Err(RecordProcessingError::NoRecord(id)) = &read else {
            return read;
        };
        if !id.is_keyless_payment() {
            return read;
        }
        let found = self
            .store
            .search_payments(&SearchTerm::Id(id.key.to_string()))
            .await?;
        let is_own = |payment: &PaymentId| payment.as_str() == id.key.as_str();
        let mut own = found
            .iter()
            .filter(|row| row.payment.as_ref().is_some_and(is_own));
        match own.next() {
            Some(first) if own.all(|other| other.id == first.id) => {
                self.read_record(&first.id).await
            }
            Some(_) => read,
            None => self.read_row_of_decided_charge(id).await?.map_or(read, Ok),
        }
    }

    /// Returns the paid row that stores the charge with which this payment was to be marked as paid.
    async fn read_row_of_decided_charge(
        &self,
        id: &RecordId,
    ) -> Result<Option<RecordWithHistory>, StoreError> {
        let decisions = self.store.decisions_of_record(id).await?;
        let mut adopted = decisions
            .iter()
            .filter(|decision| decision.action == ResumeKind::Adopt);
        let Some(charge) = adopted.find_map(|decision| decision.provider_ref.as_ref()) else {
            return Ok(None);
        };
        let row = self.read_record(&RecordId::of_charge(charge)).await.ok();
        Ok(row.filter(|row| row.detail.record.payment_status == Some(PaymentStatus::Succeeded)))
    }

    fn authorise_lookup(&self, record: &RecordWithHistory) -> Result<Armed, StepRefusal> {
        let now = clock::now();
        let plan = plan_requested_action(RequestedAction::LookUp, record, &self.context, now)?;
        plan.authorise(record, &OperatorInput::default(), &self.context, now)
    }

    /// Repeats the lookup of each record that a stated charge has led to a payment, so that the statement is checked for both.
    pub(crate) async fn repeat_for_tied_payments(
        &self,
        all: &mut [RecordLookupResult],
        storage: LookupStorage,
        purpose: LookupPurpose,
    ) {
        for result in all {
            if let Ok((record, lookup)) = &*result
                && lookup
                    .statement()
                    .is_some_and(|stated| stated.charge.is_some())
                && (self.store.learn_from_lookup(&record.detail, lookup)
                    || record.detail.rows.is_payment_only_tied)
                && let Ok(tied) = self.read_record(&record.detail.record.id).await
                && let Some(again) =
                    Box::pin(self.look_up_at_providers(vec![tied], storage, purpose))
                        .await
                        .pop()
            {
                *result = again;
            }
        }
    }

    /// Looks up several idempotency records at their providers together, and returns the results in the same order.
    pub(crate) async fn look_up_at_providers(
        &self,
        records: Vec<RecordWithHistory>,
        storage: LookupStorage,
        purpose: LookupPurpose,
    ) -> Vec<RecordLookupResult> {
        let mut looked_up = look_up_idempotency_records(
            &self.store,
            &self.providers,
            &self.context.operator,
            records,
            purpose,
        )
        .await;
        let answers = looked_up
            .iter_mut()
            .map(|RecordWithLookup { record, evidence }| Answer { record, evidence });
        Box::pin(self.add_statements(answers.collect())).await;
        let answered = |RecordWithLookup { record, evidence }| {
            Ok((
                record,
                evidence.map_err(|why| {
                    RecordProcessingError::LookUp(format!("Nothing was sent: {why}"))
                })?,
            ))
        };
        let mut all: Vec<RecordLookupResult> = looked_up.into_iter().map(answered).collect();
        if storage == LookupStorage::Database {
            self.store_lookups_in_batches(&mut all, Reread::All).await;
        }
        all
    }

    pub(crate) async fn store_lookups_in_batches(
        &self,
        all: &mut [RecordLookupResult],
        reread: Reread,
    ) {
        for some in all.chunks_mut(LOOK_UP_STORE_BATCH_SIZE) {
            self.store_lookups(some, reread).await;
        }
    }

    /// Stores the results of provider lookups, and gives each record its stored lookup.
    async fn store_lookups(&self, all: &mut [RecordLookupResult], reread: Reread) {
        let mut pending = Vec::new();
        let mut armed = Vec::new();
        for slot in all {
            let Ok((record, evidence)) = slot else {
                continue;
            };
            match self.authorise_lookup(record) {
                Ok(lookup) => {
                    armed.push(lookup);
                    pending.push((record.detail.record.id.clone(), evidence.clone(), slot));
                }
                Err(refused) => *slot = Err(refused.into()),
            }
        }
        if pending.is_empty() {
            return;
        }
        let evidence = pending.iter().map(|(_, evidence, _)| evidence);
        let lookups: Vec<_> = armed.into_iter().zip(evidence).collect();
        let stored = self.store.store_lookup_results(lookups).await;
        let stored = stored.unwrap_or_else(|error| vec![Err(format!("{error}.")); pending.len()]);
        let (mut ids, mut outdated) = (Vec::new(), Vec::new());
        for ((id, mut evidence, slot), stored) in pending.into_iter().zip(stored) {
            if let (Reread::WithNewIds, Ok(number), Ok((record, own))) =
                (reread, &stored, &mut *slot)
                && !self.store.learn_from_lookup(&record.detail, &evidence)
            {
                evidence.id = Some(*number);
                own.id = evidence.id;
                record.evidence.insert(0, evidence);
                continue;
            }
            ids.push(id);
            outdated.push((evidence, slot, stored));
        }
        let after = self.read_records(&ids).await;
        for ((evidence, slot, stored), after) in outdated.into_iter().zip(after) {
            *slot = stored
                .map_err(RecordProcessingError::LookUp)
                .and(after)
                .map(|after| {
                    let evidence = find_stored_lookup(&after, &evidence).unwrap_or(evidence);
                    (after, evidence)
                });
        }
    }

    /// Looks one payment up afresh, and stores the result.
    pub(crate) async fn look_up_and_store(&self, record: RecordWithHistory) -> RecordLookupResult {
        let missing = RecordProcessingError::not_found(&record.detail.record.id);
        let asking =
            self.look_up_at_providers(vec![record], LookupStorage::Database, LookupPurpose::Proof);
        Box::pin(asking).await.pop().unwrap_or(Err(missing))
    }
}
