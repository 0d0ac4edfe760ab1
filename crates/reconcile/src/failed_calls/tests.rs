use payments::time::Seconds;

use super::*;

const CLEAN: &str = "....................";

/// Reads payments, oldest first: `.` is finished, `o` open, `e` open with an error, `y` young, `r` at risk and `p` past.
fn rows_of(history: &str) -> Vec<ChargelessRow> {
    let finished = u32::try_from(history.matches('.').count()).unwrap();
    let mut before = 0;
    let mut rows = Vec::new();
    for (letter, nth) in history.chars().zip(1..) {
        let standing = match letter {
            '.' => {
                before += 1;
                continue;
            }
            'y' => ChargelessStanding::Young,
            'r' => ChargelessStanding::AtRisk,
            'p' => ChargelessStanding::Past,
            _ => ChargelessStanding::Unpaid,
        };
        rows.push(ChargelessRow {
            payment: PaymentId::new(format!("p{}", rows.len())),
            order: Some(OrderId::new(format!("o{}", rows.len()))),
            created_at: Seconds(nth).after(Instant::UNIX_EPOCH),
            standing,
            error: ServiceError::parse(if letter == 'e' { "502" } else { "" }),
            finished_before: Some(before),
            finished,
        });
    }
    rows
}

fn failed_calls(history: &str, shown: &ShownAttempts) -> BTreeSet<PaymentId> {
    find_failed_calls(&rows_of(history), shown, &BTreeSet::new())
}

#[test]
fn a_failed_call_has_an_error_or_is_part_of_a_burst() {
    // `=` stands for twenty finished payments.
    for (history, expected, what) in [
        ("..e..o", 1, "an error is enough"),
        ("=ooo", 3, "the smallest burst"),
        ("=oo", 0, "two are no burst"),
        ("...................ooo", 0, "the streak is too short"),
        ("=o..o.....o=", 3, "some calls got through"),
        ("=o=o=o", 0, "single checkouts"),
        ("=eeo", 3, "one row lost its error"),
        ("=ooy", 0, "a customer is still paying"),
        ("=orrorro", 3, "charged rows lie between"),
        ("=ppo", 1, "an operator has finished two"),
        ("o..o..o=oooo", 4, "a few checkouts were left earlier"),
        ("=oooooo==ooooo", 11, "two outages"),
        ("p.p..p.p..p.p.o..o.o", 0, "a job fails old checkouts"),
    ] {
        let found = failed_calls(&history.replace('=', CLEAN), &ShownAttempts::default());
        assert_eq!(found.len(), expected, "{what}");
    }
}

#[test]
fn what_the_provider_shows_or_may_have_shown_is_abandoned() {
    let history = format!("{CLEAN}eeee");
    let shown = ShownAttempts {
        forgotten_until: Some(rows_of(&history)[0].created_at),
        payments: BTreeSet::from([PaymentId::new("p1")]),
        purchases: BTreeSet::from(["o2".to_owned()]),
    };
    assert_eq!(
        failed_calls(&history, &shown),
        BTreeSet::from([PaymentId::new("p3")])
    );
}

#[test]
fn a_failed_call_is_remembered_while_its_row_is_open() {
    let known = BTreeSet::from(["p0", "finished"].map(PaymentId::new));
    let found = find_failed_calls(&rows_of("..o.o"), &ShownAttempts::default(), &known);
    assert_eq!(found, BTreeSet::from([PaymentId::new("p0")]));
}

#[test]
fn customers_who_leave_at_random_rarely_look_like_an_outage() {
    let mut state: u64 = 1;
    let mut next_per_mille = || {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % 1_000
    };
    for per_mille in [5, 20, 50, 100, 200, 400] {
        let mut alarmed = 0;
        for _ in 0..100 {
            let history: String = (0..3_000)
                .map(|_| {
                    if next_per_mille() < per_mille {
                        'o'
                    } else {
                        '.'
                    }
                })
                .collect();
            alarmed += usize::from(!failed_calls(&history, &ShownAttempts::default()).is_empty());
        }
        assert!(alarmed <= 3, "{alarmed} of 100 shops at {per_mille}");
    }
}

#[test]
fn a_rise_is_unusual_also_where_customers_often_leave() {
    let usual = "o..o.o...".repeat(20);
    for (newest, is_unusual) in [
        ("", false),
        ("ooo", false),
        ("o.o.oo..o.o.", false),
        ("oooooooooooooooo", true),
        ("oooooo.ooooooo.oooooo.ooooo....", true),
    ] {
        let rows = rows_of(&format!("{usual}{newest}"));
        assert_eq!(
            has_unusual_rise(&rows, &ShownAttempts::default()),
            is_unusual,
            "{newest}"
        );
    }
}
