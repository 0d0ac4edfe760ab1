//! Each case is a few payments and findings, and what the list makes of them.

use super::Weight::{FurtherPayment, NotAtRisk, PossibleRepeat, Purchase, Twin};
use super::*;
use guard::standing::{PurchaseId, Standing};
use payments::answer::DatabaseQueryOutcome;
use payments::balance::PaymentState::{
    Abandoned, Charged, ChargedTwice, Declined, NoCharge, NotKnown,
};
use payments::finding::FindingKind;
use payments::ids::{PaymentId, ProviderName, ProviderRef, Tenant};
use payments::money::{ExactOrCappedCount, Money};
use payments::samples::{sample_now, seconds_before_sample_now, stuck_record_detail};
use payments::terms::OrderPaymentModel;
use reconcile::ReconciliationFinding;
use reconcile::shared::Shared;

use crate::snapshot::{Signal, SignalCount};

const ADOPT: NextStep = NextStep::Resume(ResumeKind::Adopt);
const FAIL: NextStep = NextStep::Resume(ResumeKind::Fail);

#[derive(Debug, Clone)]
struct Row {
    record: Record,
    risk: Risk,
    standing: Option<Standing>,
}

/// Returns an open payment of EUR 10 that has not been looked up.
fn row(key: &str, order: &str) -> Row {
    let record = Record {
        id: RecordId::new("shop", key),
        payment: Some(PaymentId::new(key)),
        order: Some(OrderId::new(order)),
        money: Some(Money::new(1_000, "EUR")),
        provider_ref: None,
        ..stuck_record_detail().record
    };
    Row {
        record,
        risk: Risk::AtRisk,
        standing: None,
    }
}

impl Row {
    fn with(mut self, change: impl FnOnce(&mut Record)) -> Self {
        change(&mut self.record);
        self
    }

    fn seen(mut self, state: PaymentState, next: NextStep) -> Self {
        let (id, version) = (self.record.id.clone(), self.record.version.clone());
        self.standing = Some(Standing::new(id, version, sample_now(), state, next));
        self
    }

    fn of_tenant(self, tenant: &str) -> Self {
        let mut row = self.seen(Charged, ADOPT);
        let (id, tenant) = (row.record.order.clone().unwrap(), Some(Tenant::new(tenant)));
        row.standing.as_mut().unwrap().purchase = Some(PurchaseId::Order {
            id,
            tenant,
            buyer: None,
        });
        row
    }

    fn set_aside(mut self, seconds_old: u64) -> Self {
        self.risk = Risk::SetAside;
        self.record.created_at = seconds_before_sample_now(seconds_old);
        self
    }

    fn finding(&self, kind: FindingKind) -> ReconciliationFinding {
        ReconciliationFinding {
            kind,
            record: Some(self.record.id.clone()),
            payment: self.record.payment.clone(),
            order: self.record.order.clone(),
            ..charge_without_ids(self.record.id.key.as_str())
        }
    }
}

fn charge_without_ids(name: &str) -> ReconciliationFinding {
    ReconciliationFinding {
        kind: FindingKind::NotRecorded,
        provider: ProviderName::new("lab"),
        charge: ProviderRef::new(format!("ch_{name}")),
        database: None,
        record: None,
        payment: None,
        order: None,
        money: Some(Money::new(1_000, "EUR")),
        at: sample_now(),
        detail: String::new(),
        dashboard: None,
        is_renewal: false,
        settlement_break: None,
    }
}

fn entries(
    rows: &[Row],
    findings: Vec<ReconciliationFinding>,
    order_model: OrderPaymentModel,
) -> Vec<Entry> {
    let mut payments = Vec::new();
    for Row {
        record,
        risk,
        standing,
    } in rows
    {
        payments.push(Payment {
            record,
            risk: *risk,
            standing: standing.clone(),
        });
    }
    let findings: Vec<_> = findings.into_iter().map(Shared::from).collect();
    Sources {
        payments: &payments,
        findings: &FindingsByPurchase::new(&findings),
        order_model,
    }
    .entries()
}

fn weights(entries: &[Entry]) -> Vec<Weight> {
    entries.iter().map(|entry| entry.weight).collect()
}

#[test]
fn each_purchase_counts_once() {
    let (a, b) = (row("a", "1"), row("b", "1"));
    let twice = |row: &Row| row.clone().seen(ChargedTwice, NextStep::Refund);
    let of_other_client = b.clone().with(|own| own.id = RecordId::new("other", "b"));
    let of_same_payment = b
        .clone()
        .with(|own| own.payment = Some(PaymentId::new("a")));
    let dearer = a
        .clone()
        .with(|own| own.money = Some(Money::new(2_000, "EUR")));
    let abandoned = a.clone().seen(Abandoned, NextStep::Escalate).set_aside(900);
    let keyless = |row: &Row| {
        row.clone()
            .with(|own| own.id = RecordId::new("payment", own.id.key.as_str()))
    };
    let unpriced = row("c", "3").with(|own| own.money = None);
    let (unrecorded, stray) = (a.finding(FindingKind::NotRecorded), charge_without_ids("x"));
    #[rustfmt::skip]
    let cases = [
        ("two orders", vec![a.clone(), row("b", "2")], vec![], vec![Purchase, Purchase]),
        ("two attempts", vec![a.clone(), b.clone()], vec![], vec![Purchase, FurtherPayment]),
        ("two clients", vec![a.clone(), of_other_client], vec![], vec![Purchase, Purchase]),
        ("two tenants", vec![a.clone().of_tenant("x"), b.clone().of_tenant("y")], vec![], vec![Purchase, Purchase]),
        ("two rows with one id", vec![keyless(&a), keyless(&of_same_payment)], vec![], vec![Purchase, FurtherPayment]),
        ("two keys of a payment", vec![a.clone(), of_same_payment], vec![], vec![Purchase, Twin]),
        ("a double charge", vec![twice(&a), twice(&b)], vec![], vec![Purchase, Twin]),
        ("its finding", vec![twice(&a)], vec![b.finding(FindingKind::ChargedTwice)], vec![Purchase, Twin]),
        ("a payment's own finding", vec![a.clone()], vec![unrecorded.clone()], vec![Purchase]),
        ("a finding alone", vec![], vec![unrecorded], vec![Purchase]),
        ("a charge that may be its own", vec![a.clone()], vec![stray.clone()], vec![PossibleRepeat, Purchase]),
        ("the same after a lookup", vec![a.clone().seen(NotKnown, NextStep::State)], vec![stray.clone()], vec![PossibleRepeat, Purchase]),
        ("a charge of another amount", vec![dearer], vec![stray.clone()], vec![Purchase, Purchase]),
        ("an amount goes before none", vec![unpriced, a.clone()], vec![stray.clone()], vec![Purchase, PossibleRepeat, Purchase]),
        ("a stranger's charge", vec![a.clone().seen(Charged, ADOPT)], vec![stray], vec![Purchase, Purchase]),
        ("an attempt after an abandoned one", vec![abandoned, b], vec![], vec![NotAtRisk, Purchase]),
    ];
    for (name, rows, findings, expected) in cases {
        assert_eq!(
            weights(&entries(&rows, findings, OrderPaymentModel::PaidOnce)),
            expected,
            "{name}"
        );
    }
}

#[test]
fn each_renewal_of_an_order_is_a_purchase() {
    let renewals = entries(
        &[row("a", "1"), row("b", "1")],
        vec![],
        OrderPaymentModel::PaidSeveralTimes,
    );
    assert_eq!(weights(&renewals), [Purchase, Purchase]);
}

#[test]
fn an_unpaid_checkout_is_listed_only_if_it_is_to_be_ended() {
    use Queue::{Idle, Open};
    let unpaid = |state, step| row("a", "1").seen(state, step).set_aside(900);
    let usual = row("old", "0").set_aside(90_000);
    let mut acknowledged = unpaid(Charged, ADOPT);
    acknowledged.standing.as_mut().unwrap().is_acknowledged = true;
    #[rustfmt::skip]
    let cases = [
        ("a decline", vec![unpaid(Declined, FAIL), usual.clone()], NotAtRisk, Open),
        ("no step", vec![unpaid(Abandoned, NextStep::Escalate)], NotAtRisk, Idle),
        ("a statement", vec![unpaid(NoCharge, NextStep::State)], NotAtRisk, Open),
        ("the shop always leaves rows open", vec![unpaid(NoCharge, NextStep::State), usual.clone()], NotAtRisk, Idle),
        ("paid since the comparison", vec![unpaid(Charged, NextStep::Escalate), usual.clone()], Purchase, Open),
        ("acknowledged", vec![acknowledged], NotAtRisk, Idle),
        ("not looked up", vec![usual], NotAtRisk, Idle),
    ];
    for (name, rows, weight, queue) in cases {
        let first = entries(&rows, vec![], OrderPaymentModel::PaidOnce).remove(0);
        assert_eq!((first.weight, first.queue), (weight, queue), "{name}");
    }
}

#[test]
fn a_charge_without_ids_is_not_counted_beside_a_payment_that_the_lists_have_no_room_for() {
    let names = |count: usize| (0..count).map(|number| number.to_string());
    let listed: Vec<Row> = names(26).map(|name| row(&name, &name)).collect();
    let charges = names(45).map(|name| charge_without_ids(&name)).collect();
    let mut entries = entries(&listed, charges, OrderPaymentModel::PaidOnce);
    desk::count_charges_of_unlisted_once(&mut entries, 14);
    assert_eq!(Incident::new(entries, 14).needing_attention(), 45);
}

#[test]
fn the_money_at_risk_has_each_price_of_a_purchase_once_and_the_charge_of_a_row_without_an_amount() {
    let unpriced = row("c", "2").with(|own| own.money = None);
    let rest = row("d", "1").with(|own| own.money = Some(Money::new(50, "EUR")));
    let stuck = [row("a", "1"), row("b", "1"), unpriced.clone(), rest].map(|row| row.record);
    let count = SignalCount {
        signal: Signal::Stuck,
        count: ExactOrCappedCount::Exactly(4),
        money: Totals::default(),
        oldest: None,
    };
    let mut snapshot = Snapshot {
        signals: DatabaseQueryOutcome::known(vec![count], sample_now()),
        stuck: DatabaseQueryOutcome::known(stuck.to_vec(), sample_now()).into(),
        exported: vec![unpriced.finding(FindingKind::NotRecorded).into()],
        ..Snapshot::default()
    };
    snapshot.count_purchases_at_risk();
    let at_risk = snapshot.at_risk.unwrap();
    assert_eq!(
        (at_risk.purchases, at_risk.money.to_string()),
        (Some(2), "at least EUR 20.50".to_owned())
    );
}
