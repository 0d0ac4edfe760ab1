//! One service's database as this process knows it: its store, its configuration, and what lookups have revealed.

pub(crate) mod crash;
mod learned;
mod settings;

use std::ops::Deref;
use std::sync::{Arc, Mutex, PoisonError};

use crash::SimulatedCrash;
use guard::record_history::RecordWithHistory;
use learned::LearnedIds;
use mapping::Mapping;
use monitor::store_error::StoreError;
use payments::environment::Environment;
use payments::evidence::{Evidence, LinkedRowIds, ObservedCharge};
use payments::ids::{ProviderName, RecordId};
use payments::links::ChargeFieldLinks;
use payments::policy::Policy;
use payments::query::ProviderLookUpQuery;
use reconcile::ReconciliationFinding;
use reconcile::shared::Shared;
use store::RecordUse;
use store::options::StoreOptions;
use store::postgres::PgStore;
use triage::candidates::PaymentSearchMatch;
use triage::case::SupportCase;
use triage::verdict::evidence_from_reports_or_events;

const RECORDS_PER_TRANSACTION: usize = 100;

/// Reads that depend only on the rows are those of the [`PgStore`] inside.
#[derive(Debug)]
pub struct ServiceStore {
    store: Arc<PgStore>,
    policy: Policy,
    environment: Option<Environment>,
    mapping: Option<Arc<Mapping>>,
    learned: Arc<LearnedIds>,
    exported: Mutex<Vec<Shared<ReconciliationFinding>>>,
    /// Only a rehearsal's own copy has one.
    crash: Option<SimulatedCrash>,
}

impl Deref for ServiceStore {
    type Target = PgStore;

    fn deref(&self) -> &PgStore {
        &self.store
    }
}

impl ServiceStore {
    /// Does not connect yet, so that the console can draw its screen first.
    pub fn new(options: StoreOptions) -> Self {
        Self {
            policy: options.policy.clone(),
            environment: options.environment.clone(),
            mapping: options.mapping.clone(),
            store: Arc::new(PgStore::new(options)),
            learned: Arc::default(),
            exported: Mutex::default(),
            crash: None,
        }
    }

    /// Returns a view of the same database in which the crash has happened. This one is unchanged.
    pub(crate) fn after(&self, crash: SimulatedCrash) -> Self {
        Self {
            store: Arc::clone(&self.store),
            policy: self.policy.clone(),
            environment: self.environment.clone(),
            mapping: self.mapping.clone(),
            learned: Arc::clone(&self.learned),
            exported: Mutex::default(),
            crash: Some(crash),
        }
    }

    /// Returns the findings of loaded reports that the last snapshot had.
    pub(crate) fn exported_findings(&self) -> Vec<Shared<ReconciliationFinding>> {
        let findings = self.exported.lock().unwrap_or_else(PoisonError::into_inner);
        findings.clone()
    }

    pub(crate) fn keep_exported_findings(&self, findings: Vec<Shared<ReconciliationFinding>>) {
        *self.exported.lock().unwrap_or_else(PoisonError::into_inner) = findings;
    }

    pub(crate) fn is_same_database(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.store, &other.store)
    }

    pub async fn load_record_with_history(
        &self,
        id: &RecordId,
    ) -> Result<Option<RecordWithHistory>, StoreError> {
        let mut records = self
            .load_records_with_history(std::slice::from_ref(id))
            .await?;
        Ok(records.pop().flatten())
    }

    pub async fn load_records_with_history(
        &self,
        ids: &[RecordId],
    ) -> Result<Vec<Option<RecordWithHistory>>, StoreError> {
        self.load_records(ids, RecordUse::Decision).await
    }

    /// Returns the records in the order of their ids, with `None` for each that does not exist.
    pub async fn load_records(
        &self,
        ids: &[RecordId],
        purpose: RecordUse,
    ) -> Result<Vec<Option<RecordWithHistory>>, StoreError> {
        let known_ids = |id: &RecordId| self.learned.of(id);
        let mut all = Vec::with_capacity(ids.len());
        for ids in ids.chunks(RECORDS_PER_TRANSACTION) {
            let mut records = self
                .store
                .read_record_batch(ids, known_ids, purpose)
                .await?;
            // A stored lookup may name the order, which changes what is read about its record.
            let mut has_learned = false;
            for record in records.iter().flatten() {
                if let Some(newest) = record.evidence.first() {
                    has_learned |= self.learn_from_lookup(&record.detail, newest);
                }
            }
            if has_learned {
                records = self
                    .store
                    .read_record_batch(ids, known_ids, purpose)
                    .await?;
            }
            all.append(&mut records);
        }
        if let Some(crash) = &self.crash {
            for record in all.iter_mut().flatten() {
                let order = self.learned.of(&record.detail.record.id).order;
                crash.rewind(record, order);
            }
        }
        Ok(all)
    }

    pub async fn load_support_case(
        &self,
        id: &RecordId,
    ) -> Result<Option<Box<SupportCase>>, StoreError> {
        let Some(mut case) = self.read_case_rows(id).await? else {
            return Ok(None);
        };
        self.add_failed_calls(&mut case).await;
        Ok(Some(case))
    }

    /// Without a comparison at hand, this reads the newest payments of the whole shop.
    pub(crate) async fn add_failed_calls(&self, case: &mut SupportCase) {
        let mut open = case.open_payments_without_id();
        // If the other rows cannot be read, each of these may be a failed call.
        if !open.is_empty()
            && let Ok(failed) = self.store.failed_calls().await
        {
            open.retain(|payment| failed.contains(payment));
        }
        case.failed_calls.extend(open);
    }

    pub(crate) async fn read_case_rows(
        &self,
        id: &RecordId,
    ) -> Result<Option<Box<SupportCase>>, StoreError> {
        self.store
            .read_support_case(id, |id| self.learned.of(id))
            .await
    }

    /// Returns what the loaded settlement reports show about a payment whose provider cannot be queried. Returns `None`
    /// if they allow no conclusion.
    pub async fn look_up_in_settlement_reports(
        &self,
        query: &ProviderLookUpQuery,
        provider: &ProviderName,
    ) -> Result<Option<Evidence>, StoreError> {
        let Some(case) = self.read_case_rows(&query.id).await? else {
            return Ok(None);
        };
        let evidence =
            |now| evidence_from_reports_or_events(&case, query, provider, self.policy.mode, now);
        Ok(case.now.and_then(evidence))
    }

    pub async fn payments_of_customer(
        &self,
        id: &RecordId,
    ) -> Result<Vec<PaymentSearchMatch>, StoreError> {
        match self.load_record_with_history(id).await? {
            Some(history) => {
                self.store
                    .read_payments_of_customer(&history.detail.record)
                    .await
            }
            None => Ok(Vec::new()),
        }
    }

    /// See [`PgStore::read_owners_of_charges`].
    pub async fn attribute_charges_to_rows(
        &self,
        charges: &mut [ObservedCharge],
        links: &ChargeFieldLinks,
    ) -> Result<Vec<LinkedRowIds>, StoreError> {
        let named = self.store.read_owners_of_charges(charges, links).await?;
        if let Some(crash) = &self.crash {
            for charge in charges {
                charge
                    .details
                    .stored_by
                    .retain(|row| !crash.has_lost_charge_id(&row.payment));
            }
        }
        Ok(named)
    }
}
