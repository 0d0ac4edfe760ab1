//! Adds a person's statement to a lookup, with the stated charge and with whatever else bears on it.
//!
//! This only reads. The recovery table judges the result.

mod surroundings;

use std::sync::{MutexGuard, PoisonError};

use super::session::OperatorSession;
use crate::clock;
use crate::lookup::LookupError;
use crate::lookup::account::ProviderAccountContext;
use guard::record_history::RecordWithHistory;
use monitor::store_error::StoreError;
use payments::evidence::{
    CheckedStatement, Evidence, LookupOutcome, LookupTraceEntry, ObservedCharge, Statement,
};
use payments::ids::{ProviderName, ProviderRef, RecordId};
use payments::links::ChargeFieldLinks;
use payments::query::ProviderLookUpQuery;
use surroundings::Surroundings;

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

impl OperatorSession {
    /// Has every lookup of this payment in this session carry the statement.
    pub(crate) fn set_statement(&self, id: &RecordId, statement: &Statement) {
        let mut statements = self
            .statements
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        statements.insert(id.clone(), statement.clone());
    }

    /// An open request keeps its statement, so that its author can draw the plan again once it is approved.
    fn statement_about(&self, record: &RecordWithHistory) -> Option<Statement> {
        let statements = self
            .statements
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let given = statements.get(&record.detail.record.id);
        given
            .or_else(|| record.requested_statement(&self.context))
            .cloned()
    }

    pub(super) async fn add_statements(&self, answers: Vec<Answer<'_>>) {
        let mut lookups: Vec<StatedLookup<'_>> = answers
            .into_iter()
            .filter_map(|answer| self.with_statement(answer))
            .collect();
        if lookups.is_empty() {
            return;
        }
        for account in &self.providers {
            Box::pin(self.read_stated_charges(account, &mut lookups)).await;
        }
        let surroundings = Box::pin(Surroundings::read(self)).await;
        let (mut denials, mut pairs): (Vec<_>, Vec<_>) = lookups
            .into_iter()
            .partition(|lookup| lookup.checked.statement == Statement::NoCharge);
        for lookup in &mut pairs {
            let examined = match &surroundings {
                Ok(surroundings) => Box::pin(self.examine_pair(lookup, surroundings)).await,
                Err(error) => Err(error.clone()),
            };
            if let Err(error) = examined {
                lookup.checked.failure.get_or_insert(error.to_string());
            }
        }
        let examined = match &surroundings {
            Ok(surroundings) => Box::pin(self.examine_denials(&mut denials, surroundings)).await,
            Err(error) => Err(error.clone()),
        };
        if let Err(error) = examined {
            for lookup in &mut denials {
                lookup.checked.failure = Some(error.to_string());
            }
        }
        for lookup in pairs.into_iter().chain(denials) {
            lookup.evidence.add_statement(lookup.checked);
        }
    }

    fn with_statement<'a>(
        &self,
        Answer { record, evidence }: Answer<'a>,
    ) -> Option<StatedLookup<'a>> {
        let mut checked = CheckedStatement::new(self.statement_about(record)?);
        let detail = &record.detail;
        let guarantees = self.context.provider_guarantees_for_record(&detail.record);
        checked.period = Some(detail.charge_period(&self.context.policy, &guarantees));
        if let Err(LookupError::NoAdapter(provider)) = evidence {
            *evidence = Ok(self.lookup_without_adapter(provider.clone()));
        }
        Some(StatedLookup {
            record,
            evidence: evidence.as_mut().ok()?,
            checked,
        })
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

    /// Reads the stated charges of one provider by their ids.
    async fn read_stated_charges(
        &self,
        account: &ProviderAccountContext,
        lookups: &mut [StatedLookup<'_>],
    ) {
        let provider = account.provider();
        if !provider.can_fetch_charge_by_id() {
            return;
        }
        let mut own = Vec::new();
        let mut queries = Vec::new();
        for lookup in lookups {
            if let Some(id) = lookup.checked.statement.charge()
                && lookup.evidence.provider == *account.name()
            {
                queries.push(self.query_by_id(lookup.record, id));
                own.push(lookup);
            }
        }
        let links = provider.charge_fields_holding_our_ids();
        // Only the rows know in which of the provider's accounts the payment was made.
        let queries = match self.store.translate_to_provider_ids(&queries, &links).await {
            Ok(queries) => queries.into_iter().map(without_our_ids).collect::<Vec<_>>(),
            Err(error) => {
                for lookup in own {
                    lookup.checked.failure = Some(error.to_string());
                }
                return;
            }
        };
        let readings = Box::pin(provider.fetch_current_charge_states(&queries)).await;
        for (lookup, reading) in own.into_iter().zip(readings) {
            lookup.checked.charge = lookup.stated_charge_among(reading.charges());
            lookup.checked.failure = reading.failure();
            lookup.evidence.steps.extend(reading.steps);
        }
    }

    fn query_by_id(&self, record: &RecordWithHistory, id: &ProviderRef) -> ProviderLookUpQuery {
        ProviderLookUpQuery {
            provider_ref: Some(id.clone()),
            ..ProviderLookUpQuery::for_idempotency_record(
                &record.detail,
                self.context.operator.clone(),
            )
        }
    }

    /// Objects to each `none` beside which a charge that no row records has been seen.
    async fn examine_denials(
        &self,
        denials: &mut [StatedLookup<'_>],
        surroundings: &Surroundings,
    ) -> Result<(), StoreError> {
        let periods = denials.iter().filter_map(|lookup| lookup.checked.period);
        let Some(since) = periods.map(|period| period.from).min() else {
            return Ok(());
        };
        let mut stated = self.store.stated_charges(since).await?;
        stated.extend(self.lock_stated_charges().iter().cloned());
        let mut charges: Vec<_> = stated.iter().map(|(_, charge)| charge.clone()).collect();
        self.store
            .attribute_charges_to_rows(&mut charges, &ChargeFieldLinks::default())
            .await?;
        let mut is_recorded = charges
            .iter()
            .map(|charge| !charge.details.stored_by.is_empty());
        stated.retain(|_| is_recorded.next() == Some(false));
        for lookup in denials {
            let (detail, provider) = (&lookup.record.detail, &lookup.evidence.provider);
            let mut own_provider = stated.iter().filter(|(name, _)| name == provider);
            lookup.checked.objection = own_provider
                .find_map(|(_, charge)| surroundings.unpaired_charge(detail, charge, &self.context))
                .or_else(|| surroundings.unclaimed_line(detail, &self.context));
        }
        Ok(())
    }

    fn lock_stated_charges(&self) -> MutexGuard<'_, Vec<(ProviderName, ObservedCharge)>> {
        self.stated_charges
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Completes the stated charge, and finds what speaks against the statement outside the payment's own purchase.
    async fn examine_pair(
        &self,
        lookup: &mut StatedLookup<'_>,
        surroundings: &Surroundings,
    ) -> Result<(), StoreError> {
        let (record, context) = (lookup.record, &self.context);
        let Some(id) = lookup.checked.statement.charge().cloned() else {
            return Ok(());
        };
        let mut accounts = self.providers.iter();
        let account = accounts.find(|account| *account.name() == lookup.evidence.provider);
        if !account.is_some_and(|account| account.provider().can_fetch_charge_by_id()) {
            lookup.checked.charge = Box::pin(self.find_without_asking(lookup, &id)).await?;
            if lookup.checked.charge.is_none() {
                let provider = &lookup.evidence.provider;
                lookup.checked.objection = Some(format!(
                    "{provider} cannot be asked for {id}, and no loaded report has it. Load one with unstuck reconcile."
                ));
            }
        }
        let Some(charge) = &mut lookup.checked.charge else {
            return Ok(());
        };
        let links = account.map(|account| account.provider().charge_fields_holding_our_ids());
        self.store
            .attribute_charges_to_rows(std::slice::from_mut(charge), &links.unwrap_or_default())
            .await?;
        self.lock_stated_charges()
            .push((lookup.evidence.provider.clone(), charge.clone()));
        let own = &record.detail.record;
        let names = self.store.customer_details_of_records(&[own]).await?;
        lookup.checked.objection = surroundings
            .other_claim(own, charge)
            .or_else(|| surroundings.other_payer(names.first()?, charge));
        lookup.checked.also_fits = surroundings.payments_that_fit(own, charge, context);
        Ok(())
    }

    /// Finds a stated charge among those that the provider has listed, or else in the loaded reports.
    async fn find_without_asking(
        &self,
        lookup: &StatedLookup<'_>,
        id: &ProviderRef,
    ) -> Result<Option<ObservedCharge>, StoreError> {
        if let Some(listed) = lookup.stated_charge_among(lookup.evidence.charges()) {
            return Ok(Some(listed));
        }
        let provider = &lookup.evidence.provider;
        // A case knows a charge without a row under its provider and its id.
        let query = ProviderLookUpQuery {
            id: RecordId::new(provider.as_str(), id.as_str()),
            ..self.query_by_id(lookup.record, id)
        };
        let reported = self
            .store
            .look_up_in_settlement_reports(&query, provider)
            .await?;
        Ok(reported.and_then(|reported| lookup.stated_charge_among(reported.charges())))
    }
}

impl StatedLookup<'_> {
    fn stated_charge_among(&self, charges: &[ObservedCharge]) -> Option<ObservedCharge> {
        let id = self.checked.statement.charge()?;
        let mut charge = charges
            .iter()
            .find(|charge| charge.is_known_by_id(id))?
            .clone();
        charge.details.found_by = payments::evidence::ChargeMatchBasis::Id;
        Some(charge)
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
