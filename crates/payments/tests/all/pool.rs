//! The pool's judgement of pairs and of `none`, and what its table proposes.

use std::collections::BTreeMap;

use payments::evidence::{ChargeStatusClass, ObservedCharge, Statement, StatementDoubt};
use payments::ids::{PaymentId, ProviderName, ProviderRef, RecordId};
use payments::money::Money;
use payments::names::PaymentDisplayInfo;
use payments::pool::{
    ChargesSeen, OpenPayment, Pairing, Pool, PoolCharge, StatementTable, Suggestion,
};
use payments::query::TimeWindow;
use payments::samples::{charge_of_sample_payment, seconds_before_sample_now, stuck_record_detail};
use payments::time::{Instant, Seconds};

fn at(second: u64) -> Instant {
    seconds_before_sample_now(100_000 - second)
}

/// A payment that began at this second, and that may be charged for half an hour.
fn payment(name: &str, cents: i64, second: u64) -> OpenPayment {
    let mut record = stuck_record_detail().record;
    record.id = RecordId::new("payment", name);
    (record.payment, record.order) = (Some(PaymentId::new(name)), None);
    (record.money, record.created_at) = (Some(Money::new(cents, "EUR")), at(second));
    let period = TimeWindow {
        from: Seconds(300).before(at(second)),
        to: at(second + 1_800),
    };
    let names = PaymentDisplayInfo::default();
    OpenPayment {
        record,
        names,
        period,
    }
}

fn charge(id: &str, cents: i64, second: u64) -> PoolCharge {
    let mut charge = ObservedCharge {
        reference: None,
        order: None,
        provider_key: None,
        created_at: Some(at(second)),
        ..charge_of_sample_payment(id, ChargeStatusClass::Succeeded)
    };
    charge.money.amount = cents;
    PoolCharge {
        provider: ProviderName::new("acme"),
        charge,
        payment: None,
        order: None,
        requested_for: Vec::new(),
    }
}

fn pool(payments: Vec<OpenPayment>, charges: Vec<PoolCharge>) -> Pool {
    Pool {
        charges,
        recorded: BTreeMap::new(),
        payments,
        usual_delay: Seconds(2),
    }
}

/// Judges lines such as `a tx_a`, and returns for each `ok`, its doubt or its refusal.
fn judge(pool: &Pool, lines: &[&str]) -> Vec<String> {
    let parse = |line: &&str| {
        let (name, typed) = line.split_once(' ').unwrap();
        (
            RecordId::new("payment", name),
            Statement::parse(typed).unwrap(),
        )
    };
    let statements: BTreeMap<_, _> = lines.iter().map(parse).collect();
    let pairing = Pairing::new(pool, &statements);
    let judge_one = |(id, statement): (RecordId, Statement)| {
        let own = pool
            .payments
            .iter()
            .find(|open| open.record.id == id)
            .unwrap();
        let checked = match statement.charge() {
            Some(charge) => pairing.check_pair(own, pairing.find(charge).unwrap()),
            None => (pairing.check_none(own, statement.ignored()))
                .map(|_| pairing.doubt_about_none(own, statement.ignored())),
        };
        match checked {
            Ok(doubt) => doubt
                .as_ref()
                .map_or("ok".to_owned(), StatementDoubt::to_string),
            Err(refusal) => refusal.why,
        }
    };
    lines.iter().map(parse).map(judge_one).collect()
}

/// Three payments of one price, 40 seconds apart, of which the last was never sent.
fn one_price() -> Pool {
    let payments = [("a", 1_000), ("b", 1_040), ("c", 1_080)];
    pool(
        payments
            .map(|(name, second)| payment(name, 1990, second))
            .to_vec(),
        vec![charge("tx_a", 1990, 1_001), charge("tx_b", 1990, 1_041)],
    )
}

#[test]
fn true_statements_pass_at_one_price() {
    assert_eq!(
        judge(&one_price(), &["a tx_a", "b tx_b", "c none"]),
        ["ok"; 3]
    );
}

#[test]
fn both_halves_of_a_swap_are_unusual() {
    assert_eq!(
        judge(&one_price(), &["a tx_b", "b tx_a"]),
        ["unusual: fits b better", "unusual: fits a better"]
    );
}

#[test]
fn a_slow_charge_is_not_unusual_if_its_neighbour_has_a_closer_one() {
    let mut pool = one_price();
    pool.charges = vec![charge("tx_a", 1990, 1_047), charge("tx_b", 1990, 1_041)];
    pool.payments.truncate(2);
    assert_eq!(judge(&pool, &["a tx_a", "b tx_b"]), ["ok"; 2]);
}

#[test]
fn none_is_refused_beside_a_fitting_charge_that_is_not_paired_once() {
    let fits = "The charge tx_b fits this payment, and no row records it.";
    assert_eq!(judge(&one_price(), &["a tx_a", "c none"])[1], fits);
    let mut repeated = one_price();
    repeated.charges.remove(0);
    assert_eq!(judge(&repeated, &["a tx_b", "b tx_b", "c none"])[2], fits);
}

#[test]
fn a_strangers_charge_is_set_aside_only_as_an_unusual_statement() {
    assert_eq!(
        judge(&one_price(), &["c NONE ignoring tx_a tx_b"]),
        ["unusual: a charge that fits it is set aside"]
    );
    let mut named = one_price();
    named.charges[0].payment = Some(PaymentId::new("c"));
    assert_eq!(
        judge(&named, &["c none ignoring tx_a tx_b"]),
        ["tx_a (CAPTURED) names this payment."]
    );
}

#[test]
fn a_charge_without_a_time_zone_fits_a_day_either_way() {
    let mut pool = pool(
        vec![payment("a", 500, 30_000)],
        vec![charge("tx", 500, 12_001)],
    );
    assert_eq!(judge(&pool, &["a none"]), ["ok"]);
    assert!(judge(&pool, &["a tx"])[0].contains("can only have been charged"));
    pool.charges[0].charge.details.has_rough_time = true;
    assert!(judge(&pool, &["a none"])[0].contains("tx fits"));
    assert_eq!(judge(&pool, &["a tx"]), ["ok"]);
}

#[test]
fn a_wrong_pair_is_refused_with_both_rows() {
    let mut pool = one_price();
    pool.recorded
        .insert(ProviderRef::new("tx_a"), RecordId::new("payment", "z"));
    assert_eq!(
        judge(&pool, &["a tx_a"]),
        ["tx_a is recorded for payment/z, so it cannot pay a too."]
    );
}

fn suggestions(pool: Pool, seen: ChargesSeen) -> Vec<String> {
    let payments = pool
        .payments
        .iter()
        .map(|open| (open.clone(), seen))
        .collect();
    let lines = StatementTable::new(pool, payments).lines.into_iter();
    lines
        .map(|line| match line.suggestion {
            Some(Suggestion::Proposed { statement, why }) => {
                format!("{}: {why}", statement.as_typed())
            }
            Some(Suggestion::Nearest(statement)) => format!("nearest {}", statement.as_typed()),
            None => String::new(),
        })
        .collect()
}

#[test]
fn time_alone_proposes_nothing() {
    assert_eq!(
        suggestions(one_price(), ChargesSeen::All),
        ["nearest tx_a", "nearest tx_b", "nearest none"]
    );
}

#[test]
fn the_same_payer_is_proposed_and_the_only_fit_is_not() {
    let mut pool = one_price();
    pool.payments[0].names.email = Some("Ana@example.org".to_owned());
    pool.charges[0].charge.details.email = Some("ana@example.org".to_owned());
    pool.payments.push(payment("d", 700, 1_120));
    pool.charges.push(charge("tx_d", 700, 1_121));
    let suggested = suggestions(pool, ChargesSeen::All);
    assert_eq!(suggested[0], "tx_a: same payer");
    assert_eq!(suggested[3], "nearest tx_d");
}

#[test]
fn none_is_proposed_only_if_all_charges_were_seen_and_no_checkout_is_open() {
    let alone = || pool(vec![payment("a", 500, 1_000)], Vec::new());
    assert_eq!(
        suggestions(alone(), ChargesSeen::All),
        ["none: no charge fits"]
    );
    assert_eq!(suggestions(alone(), ChargesSeen::NotAll), [""]);

    for (cents, second, other_payment, suggested) in [
        (515, 1_001, None, "nearest none"),
        (500, 80_000, None, "nearest none"),
        (500, 99_000, None, "none: no charge fits"),
        (
            500,
            1_001,
            Some(PaymentId::new("b")),
            "none: no charge fits",
        ),
    ] {
        let mut beside = alone();
        beside.charges.push(PoolCharge {
            payment: other_payment,
            ..charge("tx_x", cents, second)
        });
        assert_eq!(suggestions(beside, ChargesSeen::All), [suggested]);
    }

    let mut unpaid = alone();
    let mut checkout = charge("pi_a", 500, 1_001);
    checkout.charge.class = ChargeStatusClass::Open;
    checkout.payment = Some(PaymentId::new("a"));
    unpaid.charges.push(checkout);
    assert_eq!(
        judge(&unpaid, &["a none"]),
        ["pi_a can still be paid: cancel it"]
    );
    assert_eq!(suggestions(unpaid, ChargesSeen::All), ["nearest none"]);
}
