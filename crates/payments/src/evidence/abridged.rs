//! What a lookup holds in a shop with few prices, where the whole incident's charges fit every payment.
//!
//! It holds a few of each kind, because a single one keeps a payment from being failed. Only a `none` needs them all,
//! which is a person's statement that the payment was not charged: any charge that was left out could contradict it.

use std::borrow::Cow;
use std::sync::Arc;

use super::{
    ChargeStatusClass, Evidence, LookupOutcome, LookupSubject, LookupTraceEntry, ObservedCharge,
};
use crate::ids::ProviderName;
use crate::query::{ProviderLookUpQuery, TimeWindow};

const KEPT_OF_EACH_KIND: usize = 5;

/// The step that says that such a charge was left out. `pool_obstacle` in `queries/install/pool.sql` writes no `none` on a
/// lookup that has it.
const STEP_THAT_BLOCKS_NONE: &str = "further charges";

/// The charges of one list that nothing ties to any row, oldest first. The lookups of a batch share it.
#[derive(Debug, PartialEq, Eq)]
pub struct UnownedReading {
    pub provider: ProviderName,
    pub charges: Vec<ObservedCharge>,
}

/// What the balance and the recovery table ask about a charge that only its amount and time tie to a payment.
#[derive(PartialEq)]
struct Kind {
    class: ChargeStatusClass,
    is_foreign: bool,
    has_payer: bool,
    may_have_payer: bool,
}

/// Chooses the first few charges of each kind.
struct Few<'e> {
    own: Vec<&'e ObservedCharge>,
    kept: Vec<(Kind, usize)>,
}

impl<'e> Few<'e> {
    fn for_lookup(lookup: &'e Evidence) -> Self {
        let charges = lookup.charges().iter();
        Self {
            own: (charges.filter(|own| !own.is_matched_only_by_amount_and_time())).collect(),
            kept: Vec::new(),
        }
    }

    fn keeps(&mut self, charge: &ObservedCharge) -> bool {
        let kind = Kind {
            class: charge.class,
            is_foreign: charge.details.is_foreign,
            has_payer: self.own.iter().any(|own| own.has_same_payer_as(charge)),
            may_have_payer: (self.own.iter()).any(|own| own.may_have_same_payer_as(charge)),
        };
        let Some((_, count)) = self.kept.iter_mut().find(|(known, _)| *known == kind) else {
            self.kept.push((kind, 1));
            return true;
        };
        *count += 1;
        *count <= KEPT_OF_EACH_KIND
    }
}

impl Evidence {
    /// Whether a listed charge has the payment's price, and is not part of this lookup yet.
    pub fn lacks_listed_charge(
        &self,
        charge: &ObservedCharge,
        query: &ProviderLookUpQuery,
    ) -> bool {
        (query.money.as_ref()).is_none_or(|price| charge.has_amount(price))
            && !(self.charges().iter()).any(|known| known.is_same_charge_as(charge))
    }

    /// Adds a few of the reading's charges, and refers to the rest. The payment's own charge would lie in `period`.
    pub fn add_unowned_charges(
        &mut self,
        reading: &Arc<UnownedReading>,
        query: &ProviderLookUpQuery,
        period: Option<TimeWindow>,
    ) {
        let began = query.window.map(|window| window.from);
        let older = (reading.charges).partition_point(|charge| charge.made_at() < began);
        let (older, newer) = reading.charges.split_at(older);
        let (mut few, mut kept) = (Few::for_lookup(self), Vec::new());
        let (mut left_out, mut in_the_way) = (0, 0);
        for charge in newer.iter().chain(older.iter().rev()) {
            if !self.lacks_listed_charge(charge, query) {
                continue;
            }
            if few.keeps(charge) {
                kept.push(charge);
                continue;
            }
            left_out += 1;
            let is_in_period =
                (period.zip(charge.created_at)).is_none_or(|(period, at)| period.includes(at));
            if is_in_period && charge.may_hold_money() && !charge.details.is_foreign {
                in_the_way += 1;
            }
        }
        // The declines of others leave "not found" as it is.
        let is_decline = |charge: &&ObservedCharge| charge.class == ChargeStatusClass::Failed;
        if self.charges().is_empty() && kept.iter().all(is_decline) {
            return;
        }
        for charge in kept {
            self.add_charge(charge.clone());
        }
        if left_out == 0 {
            return;
        }
        let name = match in_the_way {
            0 => "the other charges of this price",
            _ => STEP_THAT_BLOCKS_NONE,
        };
        self.steps.push(LookupTraceEntry {
            asked: LookupSubject::described(name),
            answered: describe_left_out(left_out),
            unowned: Some(Arc::clone(reading)),
            ..LookupTraceEntry::default()
        });
    }

    /// Returns the readings that hold the charges which this lookup has left out.
    pub fn unowned_readings(&self) -> impl Iterator<Item = &Arc<UnownedReading>> {
        self.steps.iter().filter_map(|step| step.unowned.as_ref())
    }

    /// Returns this lookup as it is stored.
    pub fn abridged(&self) -> Cow<'_, Self> {
        let mut few = Few::for_lookup(self);
        let is_kept = |charge: &&ObservedCharge| !self.may_leave_out(charge) || few.keeps(charge);
        let kept: Vec<&ObservedCharge> = self.charges().iter().filter(is_kept).collect();
        let left_out = self.charges().len() - kept.len();
        if left_out == 0 {
            return Cow::Borrowed(self);
        }
        let mut abridged = self.clone();
        if let LookupOutcome::Found { observed, .. } = &mut abridged.outcome {
            *observed = kept.into_iter().cloned().collect();
        }
        abridged.note_step(STEP_THAT_BLOCKS_NONE, describe_left_out(left_out));
        Cow::Owned(abridged)
    }

    fn may_leave_out(&self, charge: &ObservedCharge) -> bool {
        if !charge.is_matched_only_by_amount_and_time() {
            return false;
        }
        let Some(checked) = self.statement() else {
            return true;
        };
        match checked.statement.charge() {
            Some(stated) => !charge.is_known_by_id(stated),
            // The database checks a `none` against every charge. It is only written once none waits for another payment.
            None => checked.objection.is_some() || !checked.after.is_empty(),
        }
    }
}

fn describe_left_out(count: usize) -> String {
    format!("{count} more fit by amount and time, and are not stored")
}
