//! Adds a person's statement to a lookup: it reads the stated charge into the pool, and notes what the pool says.
//!
//! This only reads, and a whole batch shares its queries. The recovery table judges the result.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::pool::{LookedUp, PoolReading};
use super::session::OperatorSession;
use crate::account::ProviderAccountContext;
use crate::clock;
use crate::lookup::LookupPurpose;
use crate::lookup::other_providers::ask_other_providers;
use crate::lookup::{LookupError, has_adapter, provider_query_for_record};
use guard::record_history::RecordWithHistory;
use monitor::store_error::StoreError;
use payments::evidence::{
    ChargeMatchBasis, CheckedStatement, Evidence, LookupOutcome, LookupTraceEntry, ObservedCharge,
    Statement,
};
use payments::ids::{ProviderName, ProviderRef, RecordId};
use payments::pool::{OpenPayment, Pairing};
use payments::query::ProviderLookUpQuery;
use payments::time::Seconds;

/// A late request is watched for this long at a provider that is not known to forget its keys sooner or later.
const DEFAULT_WATCH: Seconds = Seconds(86_400);

/// A lookup that was just made, with its record.
pub(super) struct Answer<'a> {
    pub record: &'a RecordWithHistory,
    pub evidence: &'a mut Result<Evidence, LookupError>,
}

struct StatedLookup<'a> {
    record: &'a RecordWithHistory,
    evidence: &'a mut Evidence,
    checked: CheckedStatement,
}

/// The statements of the plan that a session makes, approves or carries out.
#[derive(Debug, Default)]
pub(super) struct SessionStatements {
    given: BTreeMap<RecordId, Statement>,
    /// The charges that were read for them, oldest reading first. A plan stores no lookup without `--act`.
    charges: Vec<(ProviderName, ObservedCharge)>,
}

fn lock(statements: &Mutex<SessionStatements>) -> MutexGuard<'_, SessionStatements> {
    statements.lock().unwrap_or_else(PoisonError::into_inner)
}

impl OperatorSession {
    /// Has every lookup of this payment in this session carry the statement.
    pub(crate) fn set_statement(&self, id: &RecordId, statement: &Statement) {
        let given = &mut lock(&self.statements).given;
        given.insert(id.clone(), statement.clone());
    }

    pub(super) fn stated_charges(&self) -> Vec<(ProviderName, ObservedCharge)> {
        lock(&self.statements).charges.clone()
    }

    pub(super) async fn add_statements(&self, answers: Vec<Answer<'_>>) {
        let mut lookups: Vec<StatedLookup<'_>> = answers
            .into_iter()
            .filter_map(|answer| self.with_statement(answer))
            .collect();
        if lookups.is_empty() {
            return;
        }
        Box::pin(self.ask_others_without_adapter(&mut lookups)).await;
        if let Err(error) = Box::pin(self.check_statements(&mut lookups)).await {
            for lookup in &mut lookups {
                lookup.checked.failure.get_or_insert(error.to_string());
            }
        }
        for lookup in lookups {
            lookup.evidence.add_statement(lookup.checked);
        }
    }

    /// A payment whose own provider has no adapter has not been looked up anywhere yet.
    async fn ask_others_without_adapter(&self, lookups: &mut [StatedLookup<'_>]) {
        let (mut queries, mut unasked) = (Vec::new(), Vec::new());
        for lookup in lookups {
            if !has_adapter(&self.providers, Some(&lookup.evidence.provider)) {
                let operator = &self.context.operator;
                queries.push(provider_query_for_record(
                    &self.store,
                    lookup.record,
                    operator,
                ));
                unasked.push(&mut *lookup.evidence);
            }
        }
        let both = queries.iter().zip(unasked).collect();
        ask_other_providers(&self.store, &self.providers, both, LookupPurpose::Proof).await;
    }

    fn with_statement<'a>(
        &self,
        Answer { record, evidence }: Answer<'a>,
    ) -> Option<StatedLookup<'a>> {
        let given = &lock(&self.statements).given;
        // An open request keeps its statement, so that its author can draw the plan again once it is approved.
        let statement = (given.get(&record.detail.record.id))
            .or_else(|| record.requested_statement(&self.context))?;
        if let Err(error) = evidence
            && let Some(provider) = self.provider_without_adapter(error)
        {
            *evidence = Ok(self.lookup_without_adapter(provider));
        }
        Some(StatedLookup {
            record,
            evidence: evidence.as_mut().ok()?,
            checked: CheckedStatement::new(statement.clone()),
        })
    }

    /// A payment whose provider is not known could be at any of the configured ones, which would have to be asked.
    fn provider_without_adapter(&self, error: &LookupError) -> Option<ProviderName> {
        if let LookupError::NoAdapter(provider) = error {
            return Some(provider.clone());
        }
        let is_unnamed =
            matches!(error, LookupError::ProviderNotKnown) && self.providers.is_empty();
        is_unnamed.then(ProviderName::unnamed)
    }

    fn lookup_without_adapter(&self, provider: ProviderName) -> Evidence {
        let why = format!("no adapter is configured for {provider}");
        Evidence {
            id: None,
            operator: self.context.operator.clone(),
            provider,
            started_at: clock::now().0,
            steps: vec![LookupTraceEntry::nothing_to_ask(&why)],
            outcome: LookupOutcome::Unreachable {
                why,
                retry_after_s: None,
            },
            disputed: None,
        }
    }

    async fn check_statements(&self, lookups: &mut [StatedLookup<'_>]) -> Result<(), StoreError> {
        let accounts = self.providers.iter();
        let accounts: Vec<_> = accounts
            .filter(|account| account.provider().can_fetch_charge_by_id())
            .collect();
        for account in &accounts {
            Box::pin(self.read_stated_charges(account, lookups)).await?;
        }
        let mut looked_up = LookedUp::default();
        for lookup in &*lookups {
            looked_up.add(self.unnamed_payment(lookup.record), Some(lookup.evidence));
        }
        let PoolReading { pool, payments } = Box::pin(self.read_pool(looked_up)).await?;
        let statements = lock(&self.statements).given.clone();
        let pairing = Pairing::new(&pool, &statements);
        for (lookup, (payment, _)) in lookups.iter_mut().zip(&payments) {
            lookup.checked.period = Some(payment.period);
            let Some(id) = lookup.checked.statement.charge().cloned() else {
                self.check_none(&mut lookup.checked, payment, &pairing);
                continue;
            };
            let provider = &lookup.evidence.provider;
            if !accounts.iter().any(|account| account.name() == provider) {
                lookup.take_from_pool(&id, &pairing);
            }
            lookup.check_pair(payment, &pairing);
        }
        Ok(())
    }

    /// Reads the stated charges of one provider by their ids.
    async fn read_stated_charges(
        &self,
        account: &ProviderAccountContext,
        lookups: &mut [StatedLookup<'_>],
    ) -> Result<(), StoreError> {
        let provider = account.provider();
        let (mut own, mut queries) = (Vec::new(), Vec::new());
        for lookup in lookups {
            if let Some(id) = lookup.checked.statement.charge()
                && lookup.evidence.provider == *account.name()
            {
                let (detail, operator) = (&lookup.record.detail, self.context.operator.clone());
                queries.push(ProviderLookUpQuery {
                    provider_ref: Some(id.clone()),
                    ..ProviderLookUpQuery::for_idempotency_record(detail, operator)
                });
                own.push(lookup);
            }
        }
        if own.is_empty() {
            return Ok(());
        }
        let links = provider.charge_fields_holding_our_ids();
        // Only the rows know in which of the provider's accounts the payment was made.
        let queries = self
            .store
            .translate_to_provider_ids(&queries, &links)
            .await?;
        let queries: Vec<_> = queries.into_iter().map(without_our_ids).collect();
        let readings = Box::pin(provider.fetch_current_charge_states(&queries)).await;
        let (mut found, mut charges) = (Vec::new(), Vec::new());
        for (lookup, reading) in own.into_iter().zip(readings) {
            lookup.checked.failure = reading.failure();
            let charge = lookup.stated_charge_in(&reading);
            lookup.evidence.steps.extend(reading.steps);
            if let Some(charge) = charge {
                charges.push(charge);
                found.push(lookup);
            }
        }
        self.store
            .attribute_charges_to_rows(&mut charges, &links)
            .await?;
        let kept = &mut lock(&self.statements).charges;
        for (lookup, charge) in found.into_iter().zip(charges) {
            kept.push((account.name().clone(), charge.clone()));
            lookup.set_charge(charge);
        }
        Ok(())
    }

    fn check_none(
        &self,
        checked: &mut CheckedStatement,
        payment: &OpenPayment,
        pairing: &Pairing<'_>,
    ) {
        let ignored = checked.statement.ignored();
        match pairing.check_none(payment, ignored) {
            Ok(after) => checked.after = after,
            Err(refusal) => checked.objection = Some(refusal.to_string()),
        }
        checked.doubt = pairing.doubt_about_none(payment, ignored);
        let record = &payment.record;
        let guarantees = self.context.provider_guarantees_for_record(record);
        let retention = guarantees.key_retention.unwrap_or(DEFAULT_WATCH);
        let forgotten_at = retention.after(record.first_key_use.unwrap_or(record.created_at));
        checked.late_until = Some(guarantees.settle.after(forgotten_at).max(payment.period.to));
    }
}

impl StatedLookup<'_> {
    /// Some providers answer for an id in any case. The rows have to store it as the provider writes it.
    fn stated_charge_in(&mut self, reading: &Evidence) -> Option<ObservedCharge> {
        let id = self.checked.statement.charge()?;
        let mut shown = reading.charges().iter();
        if let Some(charge) = shown.clone().find(|charge| charge.is_known_by_id(id)) {
            return Some(charge.clone());
        }
        let charge = shown.find(|charge| {
            charge
                .provider_ref
                .as_str()
                .eq_ignore_ascii_case(id.as_str())
        })?;
        let name = &charge.provider_ref;
        self.checked.objection = Some(format!("The provider writes {id} as {name}. State it so."));
        Some(charge.clone())
    }

    fn set_charge(&mut self, mut charge: ObservedCharge) {
        charge.details.found_by = ChargeMatchBasis::Id;
        self.checked.charge = Some(charge);
    }

    /// Takes the stated charge from the provider's list or from a report, where it cannot be read by its id.
    fn take_from_pool(&mut self, id: &ProviderRef, pairing: &Pairing<'_>) {
        match pairing.find(id) {
            Some(pooled) => self.set_charge(pooled.charge.clone()),
            None => {
                self.checked.objection = Some(format!(
                    "{} cannot be asked for {id}, and no loaded report has such a charge without a row. Check the id, \
                     or load a report with unstuck reconcile.",
                    self.evidence.provider
                ));
            }
        }
    }

    fn check_pair(&mut self, payment: &OpenPayment, pairing: &Pairing<'_>) {
        let charge = self.checked.charge.as_ref();
        let Some(pooled) = charge.and_then(|charge| pairing.find(&charge.provider_ref)) else {
            return;
        };
        match pairing.check_pair(payment, pooled) {
            Ok(doubt) => self.checked.doubt = doubt,
            Err(refusal) => self.checked.objection = Some(refusal.to_string()),
        }
    }
}

/// The payment's own lookup has asked by our ids already.
fn without_our_ids(query: ProviderLookUpQuery) -> ProviderLookUpQuery {
    ProviderLookUpQuery {
        provider_key: None,
        payment: None,
        order: None,
        window: None,
        ..query
    }
}
