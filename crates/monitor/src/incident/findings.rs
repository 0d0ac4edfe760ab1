//! Groups the open findings of live reconciliation by purchase.

use std::collections::{BTreeMap, HashMap};
use std::ops::Deref;
use std::sync::OnceLock;

use super::Subject;
use crate::snapshot::Snapshot;
use guard::standing::Standing;
use payments::balance::PaymentState;
use payments::finding::FindingKind;
use payments::ids::RecordId;
use payments::money::Money;
use payments::next_step::NextStep;
use payments::record::Record;
use payments::resume::ResumeKind;
use reconcile::ReconciliationFinding;
use reconcile::shared::Shared;

#[derive(Debug, Clone)]
pub struct PurchaseFindings {
    pub most_urgent: Shared<ReconciliationFinding>,
    others: Vec<Shared<ReconciliationFinding>>,
    /// It is made on first use, because it is twice the size of a finding, and `check` never shows it.
    row: OnceLock<Box<Record>>,
}

impl PurchaseFindings {
    pub fn all(&self) -> impl Iterator<Item = &ReconciliationFinding> {
        std::iter::once(&self.most_urgent)
            .chain(&self.others)
            .map(Deref::deref)
    }

    /// Stands for the purchase in a list, if no open payment does.
    pub fn row(&self) -> &Record {
        self.row.get_or_init(|| {
            let amounts = self.money().flatten().cloned();
            Box::new(Record {
                money: amounts.reduce(|sum, more| sum.checked_add(&more).unwrap_or(sum)),
                ..self.most_urgent.to_listed_record()
            })
        })
    }

    pub fn subject(&self) -> Subject {
        Subject::of_finding(&self.most_urgent)
    }

    /// Returns the money of each finding of the most urgent kind, as far as it is known.
    pub(super) fn money(&self) -> impl Iterator<Item = Option<&Money>> {
        self.all()
            .filter(|finding| finding.kind == self.most_urgent.kind)
            .map(|finding| finding.money.as_ref())
    }

    pub(super) fn has_unrecorded_row(&self) -> bool {
        self.all()
            .any(|finding| finding.kind == FindingKind::NotRecorded && finding.record.is_some())
    }

    pub(super) fn unrecorded_money_of(&self, id: &RecordId) -> Option<Money> {
        let mut unrecorded = self
            .all()
            .filter(|finding| finding.kind == FindingKind::NotRecorded);
        unrecorded
            .find(|finding| finding.record.as_ref() == Some(id))?
            .money
            .clone()
    }
}

#[derive(Debug, Clone, Default)]
pub struct FindingsByPurchase {
    purchases: Vec<PurchaseFindings>,
    positions: HashMap<RecordId, usize>,
}

impl FindingsByPurchase {
    pub fn open_in(snapshot: &Snapshot) -> Self {
        let live = snapshot.live.iter().flat_map(|summary| &summary.findings);
        Self::new(live.chain(&snapshot.exported))
    }

    pub(super) fn new<'f>(
        findings: impl IntoIterator<Item = &'f Shared<ReconciliationFinding>>,
    ) -> Self {
        let mut grouped: BTreeMap<_, Vec<&Shared<ReconciliationFinding>>> = BTreeMap::new();
        for finding in findings {
            grouped.entry(finding.purchase()).or_default().push(finding);
        }
        let mut all = Self::default();
        all.purchases.reserve_exact(grouped.len());
        for mut others in grouped.into_values() {
            all.positions.extend(
                others
                    .iter()
                    .map(|finding| (finding.operation(), all.purchases.len())),
            );
            others.sort_by_key(|finding| finding.kind.state().urgency());
            all.purchases.push(PurchaseFindings {
                most_urgent: others.remove(0).clone(),
                others: others.into_iter().cloned().collect(),
                row: OnceLock::new(),
            });
        }
        all
    }

    pub(super) fn purchases(&self) -> &[PurchaseFindings] {
        &self.purchases
    }

    pub fn of_operation(&self, id: &RecordId) -> Option<&PurchaseFindings> {
        self.purchases.get(*self.positions.get(id)?)
    }

    /// Infers what a lookup would show. The plan may still refuse the step.
    pub fn standing_of(&self, record: &Record) -> Option<Standing> {
        let purchase = self.of_operation(&record.id)?;
        let is_twice = purchase.most_urgent.kind == FindingKind::ChargedTwice;
        let mut own = purchase
            .all()
            .filter(|finding| is_twice || finding.operation() == record.id);
        let finding = own.next()?;
        let state = PaymentState::from_finding_kind(finding.kind)?;
        let next = if is_twice {
            NextStep::Refund
        } else if state == PaymentState::Charged
            && (record.money.is_none() || finding.money == record.money)
            && own.next().is_none()
        {
            NextStep::Resume(ResumeKind::Adopt)
        } else {
            NextStep::LookUp
        };
        let mut standing = Standing::new(
            record.id.clone(),
            record.version.clone(),
            finding.at,
            state,
            next,
        );
        if is_twice {
            standing.too_much.clone_from(&purchase.row().money);
        }
        Some(standing)
    }
}
