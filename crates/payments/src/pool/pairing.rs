//! Checks each statement against the pool, and against the other statements.

use std::collections::{BTreeMap, HashMap};
use std::fmt;

use super::fit::{Fit, Misfit};
use super::{OpenPayment, Pool, PoolCharge};
use crate::evidence::{ChargeStatusClass, Statement, StatementDoubt};
use crate::ids::{ProviderRef, RecordId};
use crate::time::{Seconds, format_timestamp};

/// A charge lies much closer to another payment if the distances differ by this factor.
const MUCH_CLOSER: u64 = 4;

/// Two clocks can differ by this much, so a smaller distance is never unusual.
const CLOCK_TOLERANCE: Seconds = Seconds(10);

const CHECK_LINE: &str = "Check that line in the provider's portal.";

/// What speaks against a statement, and the one thing that ends it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    pub why: String,
    pub way_out: String,
}

impl Refusal {
    fn new(why: impl Into<String>, way_out: impl Into<String>) -> Self {
        let (why, way_out) = (why.into(), way_out.into());
        Self { why, way_out }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.why, self.way_out)
    }
}

/// The pool together with the statements of one plan and of the open requests.
pub struct Pairing<'a> {
    pub(super) pool: &'a Pool,
    by_id: HashMap<&'a str, &'a PoolCharge>,
    payments: HashMap<&'a RecordId, &'a OpenPayment>,
    /// The payments for which each charge is stated, by its main id.
    claims: HashMap<&'a ProviderRef, Vec<&'a RecordId>>,
    pairs: HashMap<&'a RecordId, &'a PoolCharge>,
}

impl<'a> Pairing<'a> {
    pub fn new(pool: &'a Pool, statements: &'a BTreeMap<RecordId, Statement>) -> Self {
        let mut pairing = Self {
            pool,
            by_id: HashMap::new(),
            payments: HashMap::new(),
            claims: HashMap::new(),
            pairs: HashMap::new(),
        };
        for payment in &pool.payments {
            pairing.payments.insert(&payment.record.id, payment);
        }
        for pooled in &pool.charges {
            for id in pooled.ids() {
                pairing.by_id.entry(id.as_str()).or_insert(pooled);
            }
            for payment in &pooled.requested_for {
                pairing.claim(pooled, payment);
            }
        }
        for (payment, statement) in statements {
            if let Some(pooled) = statement.charge().and_then(|id| pairing.find(id)) {
                pairing.claim(pooled, payment);
            }
        }
        pairing
    }

    fn claim(&mut self, pooled: &'a PoolCharge, payment: &'a RecordId) {
        let claims = self.claims.entry(&pooled.charge.provider_ref).or_default();
        if !claims.contains(&payment) {
            claims.push(payment);
        }
        self.pairs.insert(payment, pooled);
    }

    pub fn find(&self, id: &ProviderRef) -> Option<&'a PoolCharge> {
        self.by_id.get(id.as_str()).copied()
    }

    pub(super) fn claims_of(&self, pooled: &PoolCharge) -> &[&'a RecordId] {
        let claims = self.claims.get(&pooled.charge.provider_ref);
        claims.map_or(&[], Vec::as_slice)
    }

    fn label_of(&self, id: &RecordId) -> String {
        let payment = self.payments.get(id);
        payment.map_or_else(|| id.to_string(), |payment| payment.label())
    }

    /// Checks that a charge belongs to a payment. The recovery table then judges it like any other of its charges.
    pub fn check_pair(
        &self,
        payment: &OpenPayment,
        pooled: &PoolCharge,
    ) -> Result<Option<StatementDoubt>, Refusal> {
        let name = &pooled.charge.provider_ref;
        if (payment.record.provider.as_ref()).is_some_and(|own| *own != pooled.provider) {
            let why = format!("{name} was made at {}.", pooled.provider);
            return Err(Refusal::new(why, CHECK_LINE));
        }
        let fit = self.pool.fit(pooled, payment);
        if let Fit::No(misfit) = fit {
            return Err(self.describe_misfit(misfit, pooled, payment));
        }
        // Ids are given out again, so even a charge that names the payment cannot be older than it.
        let earliest = payment.period_for(pooled).from;
        if pooled.made_at().is_some_and(|at| at < earliest) {
            return Err(self.describe_misfit(Misfit::Time, pooled, payment));
        }
        let mut claims = self.claims_of(pooled).iter();
        if let Some(other) = claims.find(|id| ***id != payment.record.id) {
            let why = format!("{name} is also stated for {}.", self.label_of(other));
            let way_out = "Correct the wrong line, or withdraw its request.";
            return Err(Refusal::new(why, way_out));
        }
        if fit == Fit::Named || payment.has_payer_of(&pooled.charge) {
            return Ok(None);
        }
        if let Some(why) = self.other_payer(payment, pooled) {
            return Err(Refusal::new(format!("{name} {why}."), CHECK_LINE));
        }
        if pooled.made_at().is_none() {
            return Err(Refusal::new(
                format!("It is NOT KNOWN when {name} was made, so it may be an older purchase's."),
                "Map `created` or `reference` under [fields] in the provider's adapter, or escalate the record.",
            ));
        }
        Ok(self.doubt_about_pair(payment, pooled))
    }

    fn describe_misfit(
        &self,
        misfit: Misfit,
        pooled: &PoolCharge,
        payment: &OpenPayment,
    ) -> Refusal {
        let (charge, own) = (&pooled.charge, payment.label());
        let name = &charge.provider_ref;
        let why = match misfit {
            Misfit::Owner => {
                if let Some(refusal) = self.recorded_for_another(pooled, payment) {
                    return refusal;
                }
                if let Some(other) = &pooled.payment {
                    format!("{name} names payment {other}, and not {own}.")
                } else {
                    let other = pooled.order.as_ref().map_or_default(ToString::to_string);
                    format!("{name} names order {other}, and not {own}.")
                }
            }
            Misfit::Amount => {
                let price = payment.record.money.as_ref().map(ToString::to_string);
                let (paid, price) = (charge.money(), price.unwrap_or_default());
                format!("{name} is for {paid}, and {own} is for {price}.")
            }
            Misfit::Time => {
                let period = payment.period_for(pooled);
                format!(
                    "{name} was made at {}, but {own} can only have been charged between {} and {}.",
                    pooled.made_at().map_or_default(format_timestamp),
                    format_timestamp(period.from),
                    format_timestamp(period.to)
                )
            }
        };
        Refusal::new(why, CHECK_LINE)
    }

    fn recorded_for_another(&self, pooled: &PoolCharge, payment: &OpenPayment) -> Option<Refusal> {
        let rows = &pooled.charge.details.stored_by;
        let stored = rows.first().map(|row| format!("payment {}", row.payment));
        let mut resumed = pooled.ids().filter_map(|id| self.pool.recorded.get(id));
        let other = stored.or_else(|| Some(resumed.next()?.to_string()))?;
        let (name, own) = (&pooled.charge.provider_ref, payment.label());
        Some(Refusal::new(
            format!("{name} is recorded for {other}, so it cannot pay {own} too."),
            format!(
                "If that was a mistake, escalate both. A paid row is never undone here, so your team has to \
                 give {other} its own charge, or none."
            ),
        ))
    }

    /// Most providers have their own ids for customers, and such an id differs from ours for every payer.
    fn other_payer(&self, payment: &OpenPayment, pooled: &PoolCharge) -> Option<&'static str> {
        let charge = &pooled.charge;
        if let (Some(ours), Some(theirs)) = (&payment.names.customer_id, &charge.details.customer) {
            let prefixes = ours.split_once('_').zip(theirs.split_once('_'));
            let mut known = self.pool.payments.iter();
            if prefixes.is_some_and(|((ours, _), (theirs, _))| ours == theirs)
                || known.any(|other| other.names.customer_id.as_ref() == Some(theirs))
            {
                return Some("was paid by another customer");
            }
        }
        (payment.has_address_of(charge) == Some(false))
            .then_some("was paid under another e-mail address")
    }

    /// Compares the pair with the other open payments that the charge fits, and that have no closer charge of their own.
    fn doubt_about_pair(
        &self,
        payment: &OpenPayment,
        pooled: &PoolCharge,
    ) -> Option<StatementDoubt> {
        let pool = self.pool;
        let rival_at = |other: &'a OpenPayment| {
            let distance = pool.distance(pooled, other);
            let paired = self.pairs.get(&other.record.id);
            let own = paired.and_then(|paired| pool.distance(paired, other));
            let is_served = own.zip(distance).is_some_and(|(own, this)| own < this);
            (!is_served).then_some((distance, other))
        };
        let others = pool.payments.iter().filter(|other| {
            other.record.id != payment.record.id
                && other.record.provider_ref.is_none()
                && pool.fits(pooled, other)
        });
        let rivals = others.filter_map(rival_at);
        let (closest, rival) = rivals.min_by_key(|(distance, _)| *distance)?;
        let rival = rival.label();
        match pool.distance(pooled, payment).zip(closest) {
            Some((own, closest))
                if own > CLOCK_TOLERANCE && own.0 > closest.0.saturating_mul(MUCH_CLOSER) =>
            {
                Some(StatementDoubt::Unusual(format!("fits {rival} better")))
            }
            Some((own, closest)) if own < closest => None,
            Some(_) | None => Some(StatementDoubt::Remark(format!("also fits {rival}"))),
        }
    }

    /// Checks that no charge is or may be the payment's. Returns the fitting charges that are stated for other payments.
    pub fn check_none(
        &self,
        payment: &OpenPayment,
        ignored: &[ProviderRef],
    ) -> Result<Vec<ProviderRef>, Refusal> {
        let mut after = Vec::new();
        for pooled in &self.pool.charges {
            let charge = &pooled.charge;
            let name = &charge.provider_ref;
            match self.pool.fit(pooled, payment) {
                Fit::Named if !charge.is_unpaid() => {
                    return Err(Refusal::new(
                        format!("{name} ({}) names this payment.", charge.class),
                        "Plan the payment again without a statement.",
                    ));
                }
                Fit::Possible if charge.may_hold_money() => {}
                Fit::Named | Fit::Possible | Fit::No(_) => continue,
            }
            if ignored.iter().any(|id| charge.is_known_by_id(id)) {
                continue;
            }
            if !self.is_paired_with_another(pooled, payment) {
                let way_out = format!(
                    "State whose it is. If it is a stranger's, state this payment alone as: {}",
                    Statement::NoChargeIgnoring([ignored, std::slice::from_ref(name)].concat())
                        .as_typed()
                );
                let why = format!("The charge {name} fits this payment, and no row records it.");
                return Err(Refusal::new(why, way_out));
            }
            after.push(name.clone());
        }
        Ok(after)
    }

    fn is_paired_with_another(&self, pooled: &PoolCharge, payment: &OpenPayment) -> bool {
        matches!(self.claims_of(pooled), [only] if **only != payment.record.id)
    }

    /// Says what an approver has to know about a `none` that has passed.
    pub fn doubt_about_none(
        &self,
        payment: &OpenPayment,
        ignored: &[ProviderRef],
    ) -> Option<StatementDoubt> {
        if !ignored.is_empty() {
            let why = "a charge that fits it is set aside";
            return Some(StatementDoubt::Unusual(why.to_owned()));
        }
        let checkout = self.payable_checkout(payment)?;
        Some(StatementDoubt::Remark(format!(
            "{checkout} can still be paid: cancel it"
        )))
    }

    pub(super) fn payable_checkout(&self, payment: &OpenPayment) -> Option<&'a ProviderRef> {
        let checkout = self.pool.charges.iter().find(|pooled| {
            pooled.charge.class == ChargeStatusClass::Open
                && self.pool.fit(pooled, payment) == Fit::Named
        })?;
        Some(&checkout.charge.provider_ref)
    }
}
