//! The other payments, statements and report lines that may speak against a statement.

use std::collections::BTreeMap;
use std::sync::PoisonError;

use crate::act::session::OperatorSession;
use guard::approval::ApprovalState;
use monitor::store_error::StoreError;
use payments::balance::ChargeOwner;
use payments::evidence::ObservedCharge;
use payments::ids::{ProviderRef, RecordId};
use payments::names::PaymentDisplayInfo;
use payments::policy::OperatorContext;
use payments::query::TimeWindow;
use payments::record::{Record, RecordDetail};
use reconcile::settlement::SettlementBreak;

pub(super) struct Surroundings {
    open: Vec<OpenPayment>,
    /// The payments for which each charge is stated, in this plan or in a request that still counts.
    claims: BTreeMap<ProviderRef, Vec<RecordId>>,
    /// The charges in loaded reports that no row records.
    unclaimed: Vec<SettlementBreak>,
}

struct OpenPayment {
    record: Record,
    names: PaymentDisplayInfo,
}

impl Surroundings {
    pub async fn read(session: &OperatorSession) -> Result<Self, StoreError> {
        Ok(Self {
            open: read_open_payments(session).await?,
            claims: read_claims(session).await?,
            unclaimed: session.store.reported_charges_without_row().await?,
        })
    }

    fn claimants<'a>(&'a self, charge: &'a ObservedCharge) -> impl Iterator<Item = &'a RecordId> {
        let ids = charge.aliases.iter().chain([&charge.provider_ref]);
        ids.filter_map(|id| self.claims.get(id)).flatten()
    }

    /// Says for which other payment the same charge is stated.
    pub fn other_claim(&self, own: &Record, charge: &ObservedCharge) -> Option<String> {
        let other = self.claimants(charge).find(|id| **id != own.id)?;
        Some(format!(
            "{} is also stated for {other}.",
            charge.provider_ref
        ))
    }

    /// Says that the charge names another payer than the payment does.
    pub fn other_payer(&self, own: &PaymentDisplayInfo, charge: &ObservedCharge) -> Option<String> {
        let name = &charge.provider_ref;
        if let (Some(ours), Some(theirs)) = (&own.customer_id, &charge.details.customer) {
            if ours == theirs {
                return None;
            }
            if self.is_one_of_our_customer_ids(ours, theirs) {
                return Some(format!("{name} was paid by another customer."));
            }
        }
        let (ours, theirs) = (own.email.as_ref()?, charge.details.email.as_ref()?);
        (!ours.trim().eq_ignore_ascii_case(theirs.trim()))
            .then(|| format!("{name} was paid under another e-mail address."))
    }

    /// Most providers have their own ids for customers, and such an id differs from ours for every payer.
    fn is_one_of_our_customer_ids(&self, ours: &str, theirs: &str) -> bool {
        let has_same_prefix = ours
            .split_once('_')
            .zip(theirs.split_once('_'))
            .is_some_and(|((ours, _), (theirs, _))| ours == theirs);
        let mut known = self.open.iter().map(|payment| &payment.names.customer_id);
        has_same_prefix || known.any(|id| id.as_deref() == Some(theirs))
    }

    /// Names the other open payments without a charge that have this one's amount, and may have been charged at its time.
    pub fn payments_that_fit(
        &self,
        own: &Record,
        charge: &ObservedCharge,
        context: &OperatorContext,
    ) -> Vec<String> {
        let guarantees = context.provider_guarantees_for_record(own);
        self.open
            .iter()
            .map(|payment| &payment.record)
            .filter(|other| {
                other.id != own.id && other.provider == own.provider && other.provider_ref.is_none()
            })
            .filter(|other| {
                fits(
                    charge,
                    other,
                    other.charge_period(&context.policy, &guarantees),
                )
            })
            .map(|other| other.id.to_string())
            .collect()
    }

    /// Says that a charge which no row records may be this payment's. It may not if it is stated for another one that it fits.
    pub fn unpaired_charge(
        &self,
        detail: &RecordDetail,
        charge: &ObservedCharge,
        context: &OperatorContext,
    ) -> Option<String> {
        let (own, name) = (&detail.record, &charge.provider_ref);
        if charge.is_unpaid() {
            return None;
        }
        match charge.determine_charge_owner(detail) {
            ChargeOwner::Another { .. } => return None,
            ChargeOwner::ThisPayment | ChargeOwner::Contested { .. } => {
                return Some(format!("The charge {name} names this payment."));
            }
            ChargeOwner::ThisOrder | ChargeOwner::Unnamed => {}
        }
        let guarantees = context.provider_guarantees_for_record(own);
        if !fits(
            charge,
            own,
            detail.charge_period(&context.policy, &guarantees),
        ) {
            return None;
        }
        let others = self.payments_that_fit(own, charge, context);
        let is_other = |id: &RecordId| others.contains(&id.to_string());
        let claimants: Vec<&RecordId> = self.claimants(charge).collect();
        if matches!(claimants.as_slice(), [first, rest @ ..] if is_other(first) && rest.iter().all(|id| id == first))
        {
            return None;
        }
        Some(format!(
            "The charge {name}, which somebody has stated and no row records, fits this payment's amount and time."
        ))
    }

    /// Names a charge in a loaded report that no row records, and that fits the payment's amount and time.
    pub fn unclaimed_line(
        &self,
        detail: &RecordDetail,
        context: &OperatorContext,
    ) -> Option<String> {
        let own = &detail.record;
        let period = detail.charge_period(
            &context.policy,
            &context.provider_guarantees_for_record(own),
        );
        let line = self.unclaimed.iter().find(|line| {
            own.provider.as_ref() == Some(&line.provider)
                && (own.money.is_none() || line.theirs == own.money)
                && line.at.is_none_or(|at| period.includes(at))
        })?;
        Some(format!(
            "A loaded report has the charge {}, which no row records and which fits this payment's amount and time.",
            line.provider_ref.as_ref()?
        ))
    }
}

/// Whether a charge has a payment's amount, and was made in its period. An amount or a time that is missing fits.
fn fits(charge: &ObservedCharge, payment: &Record, period: TimeWindow) -> bool {
    let price = payment.money.as_ref();
    let made_at = charge.created_at.or(charge.details.paid_at);
    (charge.details.lacks_amount || price.is_none_or(|price| charge.is_for_price(price)))
        && made_at.is_none_or(|at| period.includes(at))
}

async fn read_open_payments(session: &OperatorSession) -> Result<Vec<OpenPayment>, StoreError> {
    let store = &session.store;
    let backlog = store.read_backlog().await?;
    let stuck = backlog
        .stuck
        .value()
        .into_iter()
        .flat_map(|list| list.records.clone());
    let records: BTreeMap<RecordId, Record> = stuck
        .chain(store.unfinished_payments().await?)
        .map(|record| (record.id.clone(), record))
        .collect();
    let names = store
        .customer_details_of_records(&records.values().collect::<Vec<_>>())
        .await?;
    let open = records.into_values().zip(names);
    Ok(open
        .map(|(record, names)| OpenPayment { record, names })
        .collect())
}

async fn read_claims(
    session: &OperatorSession,
) -> Result<BTreeMap<ProviderRef, Vec<RecordId>>, StoreError> {
    let requests = match session.store.approval_requests().await {
        // Without schema `unstuck`, nobody has requested anything.
        Err(StoreError::CannotAnswer { .. }) => Vec::new(),
        read => read?,
    };
    let counting = requests.iter().filter(|request| {
        matches!(
            request.state,
            ApprovalState::Waiting | ApprovalState::Approved | ApprovalState::Used
        )
    });
    let requested = counting.filter_map(|request| Some((&request.id, request.statement()?)));
    let given = session
        .statements
        .lock()
        .unwrap_or_else(PoisonError::into_inner);
    let mut claims: BTreeMap<ProviderRef, Vec<RecordId>> = BTreeMap::new();
    for (id, statement) in given.iter().chain(requested) {
        if let Some(charge) = statement.charge() {
            claims.entry(charge.clone()).or_default().push(id.clone());
        }
    }
    Ok(claims)
}
