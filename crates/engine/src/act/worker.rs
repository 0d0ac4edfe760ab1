//! Carries out the console's requests: reads, searches, and actions that have passed the safety
//! checks.

use std::sync::Arc;

use tokio::sync::Mutex;

use super::executor::{
    ExecutionResult, FinalProviderCheck, LookupStorage, find_stored_lookup, not_sent_outcome,
};
use super::session::OperatorSession;
use crate::account::ProviderAccountContext;
use crate::lookup::LookupPurpose;
use crate::service_store::ServiceStore;
use crate::support::find_charge::search_database_then_providers;
use crate::support::inquiry::SupportCaseData;
use crate::support::refunds::AffectedCustomerSearchResult;
use crate::support::{inquiry, refunds};
use crate::watch::poller::ConnectedStoreReceiver;
use guard::acknowledgement::Acknowledgement;
use guard::action::GuardedChange;
use guard::approval::ApprovalAction;
use guard::log::{LogEntry, Outcome, RefusedActionEvent};
use guard::plan::Armed;
use guard::record_history::RecordWithHistory;
use monitor::store_error::StoreError;
use payments::cause::DoubleChargeCause;
use payments::evidence::Evidence;
use payments::ids::{LogId, Operator, RecordId};
use payments::policy::OperatorContext;
use payments::time::Instant;
use triage::candidates::PaymentSearchMatch;
use triage::case::SupportCase;
use triage::inquiry::TicketProviderLookups;
use triage::others::AffectedPurchase;
use triage::refunds::RefundSheet;
use triage::search_result::SearchResult;
use triage::search_term::SearchTerm;

/// The outcome of an operator's action, and the idempotency record as it was read afterwards.
#[derive(Debug)]
pub struct ActionReport {
    pub outcome: Outcome,
    /// The result of the provider lookup, if the action made one. The result has an id only if it
    /// was stored in the database.
    pub evidence: Option<Evidence>,
    pub after: Result<Option<RecordWithHistory>, StoreError>,
}

/// Carries out the console's requests against one database and its providers. Each task uses its
/// own clone.
#[derive(Clone)]
pub struct Worker {
    store: ConnectedStoreReceiver,
    providers: Vec<Arc<ProviderAccountContext>>,
    context: Arc<OperatorContext>,
    /// Locked during a search for refunds, because each search sends many requests to the provider.
    refund_search: Arc<Mutex<()>>,
}

impl Worker {
    pub fn new(
        store: ConnectedStoreReceiver,
        providers: Vec<Arc<ProviderAccountContext>>,
        context: OperatorContext,
    ) -> Self {
        Self {
            store,
            providers,
            context: Arc::new(context),
            refund_search: Arc::default(),
        }
    }

    pub fn operator(&self) -> &Operator {
        &self.context.operator
    }

    /// Returns the database handle, or an error if no poll has succeeded yet.
    pub fn connected_store(&self) -> Result<Arc<ServiceStore>, StoreError> {
        let store = self.store.borrow().clone();
        store.ok_or_else(|| StoreError::Unreachable {
            why: "not connected yet".to_owned(),
        })
    }

    /// Opens a session with the database and the providers, in which an action is carried out or a plan or report is
    /// made.
    pub async fn session(&self) -> Result<OperatorSession, StoreError> {
        OperatorSession::connect(
            self.connected_store()?,
            self.providers.clone(),
            OperatorContext::clone(&self.context),
        )
        .await
    }

    /// Reads an idempotency record with its payments, provider lookups and history.
    pub async fn read_record_with_history(
        &self,
        id: &RecordId,
    ) -> Result<Option<Box<RecordWithHistory>>, StoreError> {
        Ok(self
            .store_that_knows(id)
            .await?
            .load_record_with_history(id)
            .await?
            .map(Box::new))
    }

    /// Reads an action's outcome from the audit log. It is used when the database's response to the
    /// action was lost.
    pub async fn read_outcome_from_audit_log(
        &self,
        intent: LogId,
    ) -> Result<Option<LogEntry>, StoreError> {
        self.connected_store()?
            .resolve_unknown_outcome(intent)
            .await
    }

    /// Searches the database for records that match a search term.
    pub async fn search_records(
        &self,
        term: &SearchTerm,
    ) -> Result<Vec<PaymentSearchMatch>, StoreError> {
        self.connected_store()?.search_payments(term).await
    }

    /// Searches the database, and then asks the providers about an address or a charge id that no row stores.
    pub async fn search_records_and_providers(
        &self,
        term: &SearchTerm,
    ) -> Result<SearchResult, StoreError> {
        search_database_then_providers(&*self.connected_store()?, &self.providers, term).await
    }

    /// Returns the store, ready to read this operation even if it is a charge without a row.
    async fn store_that_knows(&self, id: &RecordId) -> Result<Arc<ServiceStore>, StoreError> {
        let store = self.connected_store()?;
        Box::pin(crate::lookup::rowless::load_operations(
            &store,
            &self.providers,
            std::slice::from_ref(id),
        ))
        .await;
        Ok(store)
    }

    /// Reads everything that the database holds about the order of a record.
    pub async fn read_support_case(
        &self,
        id: &RecordId,
    ) -> Result<Option<Box<SupportCase>>, StoreError> {
        self.store_that_knows(id).await?.load_support_case(id).await
    }

    /// Asks the providers about every payment of a record's order. Nothing is stored.
    pub async fn look_up_all_payments_of_order(
        &self,
        id: &RecordId,
    ) -> Result<TicketProviderLookups, StoreError> {
        let store = self.store_that_knows(id).await?;
        let Some(mut inquiry) =
            SupportCaseData::read_for_idempotency_records(&store, std::slice::from_ref(id)).await?
        else {
            return Ok(TicketProviderLookups::default());
        };
        let inquiries = std::slice::from_mut(&mut inquiry);
        let operator = &self.context.operator;
        inquiry::look_up_support_case_payments(
            &store,
            &self.providers,
            operator,
            inquiries,
            &mut Vec::new(),
        )
        .await;
        let (case, verdict) = inquiry.triage_verdict(&self.context);
        refunds::save_new_choices(&store, &case, &verdict).await;
        let zone = match inquiry.case.first_payment_time() {
            // Without the zone, the reply names its day in UTC and says so.
            Some(at) => store.shop_time_zone(at).await.unwrap_or_default(),
            None => None,
        };
        let payer = Box::pin(crate::support::payer::list_charges_of_payer(
            &store,
            &self.providers,
            &inquiry,
        ))
        .await;
        let keys = inquiry.keys.into_iter();
        Ok(TicketProviderLookups {
            payer: Some(payer),
            evidence: keys.map(|key| (key.id, key.asked)).collect(),
            zone,
        })
    }

    /// Finds the payments of a record's customer.
    pub async fn payments_of_customer(
        &self,
        id: &RecordId,
    ) -> Result<Vec<PaymentSearchMatch>, StoreError> {
        self.connected_store()?.payments_of_customer(id).await
    }

    /// Finds other customers who were affected by the same cause of double charges.
    pub async fn find_affected_customers(
        &self,
        cause: DoubleChargeCause,
        since: Instant,
    ) -> Result<Vec<AffectedPurchase>, StoreError> {
        self.connected_store()?
            .find_orders_with_same_cause(cause, since)
            .await
    }

    /// Looks up the purchases of the records `asked`, the open double charges and those with the same `cause` since its time,
    /// and returns the refunds that are due. The second value is the result of the search for that cause.
    pub async fn find_refunds(
        &self,
        asked: &[RecordId],
        cause: Option<(DoubleChargeCause, Instant)>,
    ) -> Result<(RefundSheet, AffectedCustomerSearchResult), StoreError> {
        let _one_at_a_time = self.refund_search.lock().await;
        let store = self.connected_store()?;
        let covered = match cause {
            Some((cause, since)) => {
                AffectedCustomerSearchResult::search(&store, Some(cause), since).await?
            }
            None => AffectedCustomerSearchResult::Searched(Vec::new()),
        };
        let mut known = refunds::double_charges_in_findings(&store, &self.providers).await;
        known.extend_from_slice(asked);
        let found = refunds::find_due_refunds(
            &store,
            &self.providers,
            &self.context,
            covered.affected_customers(),
            &known,
        )
        .await?;
        Ok((found, covered))
    }

    /// Writes to the audit log that the console refused a request, such as an attempt to delete a
    /// record.
    pub async fn log_refusal(&self, event: &RefusedActionEvent) -> Result<(), StoreError> {
        self.connected_store()?.log_refused_command(event).await
    }

    /// Writes to the audit log that an operator has acknowledged findings.
    pub async fn acknowledge(&self, acknowledgements: Vec<Acknowledgement>) -> Outcome {
        match self.connected_store() {
            Ok(store) => store.acknowledge(acknowledgements).await,
            Err(error) => not_sent_outcome(&format!("{error}.")),
        }
    }

    /// Carries out a change that has passed all safety checks, and then rereads the record.
    pub fn execute_change_and_reread_record(
        self,
        armed: Armed,
        storage: LookupStorage,
    ) -> impl Future<Output = ActionReport> {
        let id = armed.record_id();
        let sending = self.clone().execute_change_in_new_session(armed, storage);
        as_action(self.run_action_and_reread_record(id, sending))
    }

    /// Requests, grants, refuses or withdraws an approval.
    pub fn execute_approval_action(
        self,
        action: ApprovalAction,
    ) -> impl Future<Output = ActionReport> {
        let id = action.record_id();
        let sending = self.clone().send_approval_action(action);
        as_action(self.run_action_and_reread_record(id, sending))
    }

    /// Runs an action in its own task, so that the record is read again even after a panic.
    async fn run_action_and_reread_record(
        self,
        id: RecordId,
        sending: impl Future<Output = ExecutionResult> + Send + 'static,
    ) -> ActionReport {
        let ExecutionResult { outcome, evidence } =
            tokio::spawn(as_action(sending)).await.unwrap_or_else(|_| {
                let why = "the action crashed; see the log file (--log) for details".to_owned();
                Outcome::Unknown { why, intent: None }.into()
            });
        let after = self.read_record_with_history(&id).await;
        let after = after.map(|record| record.map(|record| *record));
        let record = after.as_ref().ok().and_then(Option::as_ref);
        let evidence = evidence.map(|made| {
            let stored = record.and_then(|record| find_stored_lookup(record, &made));
            stored.unwrap_or(made)
        });
        ActionReport {
            outcome,
            evidence,
            after,
        }
    }

    async fn execute_change_in_new_session(
        self,
        armed: Armed,
        storage: LookupStorage,
    ) -> ExecutionResult {
        let session = match self.session().await {
            Ok(session) => session,
            Err(error) => return not_sent_outcome(&format!("{error}.")).into(),
        };
        if armed.authorised_change() == &GuardedChange::LookUp {
            return session.execute_lookup(armed, storage).await;
        }
        let mut results = session
            .execute_validated_changes(
                vec![armed],
                FinalProviderCheck::Separate(LookupPurpose::Proof),
            )
            .await;
        results.pop().unwrap_or_else(|| {
            let why = "the action returned no result".to_owned();
            Outcome::Unknown { why, intent: None }.into()
        })
    }

    async fn send_approval_action(self, action: ApprovalAction) -> ExecutionResult {
        match self.connected_store() {
            Ok(store) => store.submit_approval_action(action).await.into(),
            Err(error) => not_sent_outcome(&format!("{error}.")).into(),
        }
    }
}

/// Marks a future as part of an action, so that a test can stop it at every await.
#[cfg(debug_assertions)]
pub fn as_action<F: Future>(work: F) -> impl Future<Output = F::Output> {
    crate::fault::install_pause_hook();
    crate::fault::make_pausable_by_test(work)
}

/// Returns the future unchanged, because release builds cannot inject faults.
#[cfg(not(debug_assertions))]
pub fn as_action<F: Future>(work: F) -> F {
    work
}
