//! One seeded webhook outage in two shops. One has written pending rows, and the handler of the other inserts them.
//!
//! In each, the Overview, the lists that it opens, `check`, `findings`, a plan and the report must have the true counts and sums.
//! And both must name the same refunds and affected customers, before and after some of Stripe's retries.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use fastrand::Rng;
use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::support::stripe::{intent, seconds_ago, with_fields};
use crate::support::webhook_shop::{HOUR, IDEMPOTENT, Row, WebhookShop};

const UNRECORDED: &str = "charged but not recorded";
const TWICE: &str = "charged twice";
const PRICE_IN_EUROS: usize = 25;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Story {
    Missed,
    BothMissed,
    FirstMissed,
    SecondMissed,
    Abandoned,
}

struct Purchase {
    name: String,
    story: Story,
    age: i64,
    /// The charge whose event Stripe delivers after the first refund sheet.
    retried: Option<String>,
}

/// What a shop's team is told.
#[derive(Debug, PartialEq, Eq)]
struct Told {
    refunds: BTreeSet<String>,
    affected_orders: BTreeSet<String>,
}

pub async fn play_twins(seeds: Range<u64>) {
    for seed in seeds {
        let purchases = draw(&mut Rng::with_seed(seed));
        let with_rows = play(&purchases, Row::Pending, seed).await;
        assert_eq!(
            with_rows,
            play(&purchases, Row::Missing, seed).await,
            "seed {seed}"
        );
    }
}

fn draw(rng: &mut Rng) -> Vec<Purchase> {
    use Story::{Abandoned, BothMissed, FirstMissed, Missed, SecondMissed};
    let mut purchases = Vec::new();
    for number in 0..rng.usize(4..12) {
        // A line of one purchase opens its page, and not a list.
        let story = if number < 2 {
            Missed
        } else {
            rng.choice([Missed, BothMissed, FirstMissed, SecondMissed, Abandoned])
                .unwrap()
        };
        let name = format!("n{number:02}");
        let is_second = story == SecondMissed || (story == BothMissed && rng.bool());
        let retried = (story != Abandoned && rng.bool())
            .then(|| format!("{name}{}", if is_second { "again" } else { "" }));
        let age = if story == Abandoned {
            30 * HOUR
        } else {
            rng.i64(HOUR..4 * HOUR)
        };
        purchases.push(Purchase {
            name,
            story,
            age,
            retried,
        });
    }
    purchases
}

async fn play(purchases: &[Purchase], row: Row, seed: u64) -> Told {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    let label = format!("seed {seed}, {row:?}");
    let mut truth: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    let mut unpaid = BTreeSet::new();
    for purchase in purchases {
        stage(&shop, purchase, row).await;
        let orders = match purchase.story {
            Story::Abandoned if row == Row::Missing => continue,
            Story::Abandoned => &mut unpaid,
            Story::Missed => truth.entry(UNRECORDED).or_default(),
            Story::BothMissed | Story::FirstMissed | Story::SecondMissed => {
                truth.entry(TWICE).or_default()
            }
        };
        orders.insert(format!("ord_{}", purchase.name));
    }
    let before = block_in_place(|| {
        assert_commands_count(&shop, &truth, &label);
        assert_overview_counts(&shop, &truth, &unpaid);
        assert_plan_leaves_out(&shop, truth.get(TWICE).map_or(0, BTreeSet::len), &label);
        ask(&shop, "before")
    });
    assert_eq!(
        before.refunds.len(),
        truth.get(TWICE).map_or(0, BTreeSet::len),
        "{label}"
    );
    assert_eq!(
        before.affected_orders,
        truth.into_values().flatten().collect(),
        "{label}"
    );
    for name in purchases
        .iter()
        .filter_map(|purchase| purchase.retried.as_ref())
    {
        shop.deliver(name).await;
    }
    assert_eq!(before, block_in_place(|| ask(&shop, "after")), "{label}");
    before
}

async fn stage(
    shop: &WebhookShop,
    Purchase {
        name, story, age, ..
    }: &Purchase,
    row: Row,
) {
    if *story == Story::Abandoned {
        shop.stripe.add(with_fields(
            intent(name, 2_500, "requires_payment_method"),
            &json!({"created": seconds_ago(*age)}),
        ));
        shop.sql(&format!(
            "INSERT INTO orders VALUES ('ord_{name}', 'pending')"
        ))
        .await;
        if row == Row::Pending {
            shop.sql(&format!("INSERT INTO payments VALUES ('pay_{name}', 'ord_{name}', 2500, 'EUR', 'pending', 'pi_{name}', now() - interval '{age} s')")).await;
        }
        return;
    }
    let second = format!("{name}again");
    shop.sell(name, *age, row).await;
    if *story != Story::Missed {
        shop.sell(&second, age - 100, row).await;
    }
    match story {
        Story::FirstMissed => shop.deliver(&second).await,
        Story::SecondMissed => shop.deliver(name).await,
        Story::Missed | Story::BothMissed | Story::Abandoned => {}
    }
}

fn assert_commands_count(
    shop: &WebhookShop,
    truth: &BTreeMap<&str, BTreeSet<String>>,
    label: &str,
) {
    let check = shop.place.run(&["check"]).output;
    let mut expected = Vec::new();
    for (state, orders) in truth {
        assert!(
            check.contains(&format!(" {} {state}", orders.len())),
            "{label}: {check}"
        );
        let money = json!([{"currency": "EUR", "minor": orders.len() * PRICE_IN_EUROS * 100}]);
        expected.push(json!({"state": state, "count": orders.len(), "money": money}));
    }
    let expected = Value::from(expected);
    assert_eq!(
        shop.json(&["findings"])["databases"][0]["open_purchases"],
        expected,
        "{label}"
    );
    assert_eq!(
        shop.json(&["report"])["open_purchases"],
        expected,
        "{label}"
    );
}

/// A plan resends every missed event, apart from those of the double charges.
fn assert_plan_leaves_out(shop: &WebhookShop, doubles: usize, label: &str) {
    let plan = shop.place.run(&["resume", "--all"]).output;
    let words = plan.split_whitespace().collect::<Vec<_>>().join(" ");
    let line = regex::Regex::new(&format!(r"\d+ ({TWICE}|{UNRECORDED}) EUR [\d.]+")).unwrap();
    let counted: Vec<&str> = line.find_iter(&words).map(|found| found.as_str()).collect();
    let expected =
        (doubles > 0).then(|| format!("{doubles} {TWICE} EUR {}.00", doubles * PRICE_IN_EUROS));
    assert_eq!(counted, expected.as_slice(), "{label}: {plan}");
}

fn assert_overview_counts(
    shop: &WebhookShop,
    truth: &BTreeMap<&str, BTreeSet<String>>,
    unpaid: &BTreeSet<String>,
) {
    let mut console = shop.place.console().size(100, 40).start();
    let mut lines = Vec::new();
    for (state, orders) in truth {
        lines.push((
            format!(
                r" {} {state} +EUR {}\.00",
                orders.len(),
                orders.len() * PRICE_IN_EUROS
            ),
            orders,
        ));
    }
    if !unpaid.is_empty() {
        lines.push((format!(" {} unpaid checkout", unpaid.len()), unpaid));
    }
    for (line, _) in &lines {
        console.wait_for(line);
    }
    for (line, orders) in lines {
        console.wait_for(&line);
        let pattern = regex::Regex::new(&line).unwrap();
        let row = console
            .screen()
            .lines()
            .position(|text| pattern.is_match(text))
            .unwrap()
            + 1;
        console.raw(format!("\x1b[<0;12;{row}M\x1b[<0;12;{row}m\r").as_bytes());
        console.wait_gone("Next   ");
        for order in orders {
            console.wait_for(order);
        }
        assert_eq!(
            &words_with("ord_", &console.screen()),
            orders,
            "{}",
            console.screen()
        );
        console.raw(if line.contains(TWICE) { b"\x1b" } else { b"1" });
        console.wait_for("Next   ");
    }
}

fn ask(shop: &WebhookShop, moment: &str) -> Told {
    let [sheet, customers] =
        [["findings", "--refunds"], ["report", "--customers"]].map(|[command, option]| {
            let file = format!("{command}-{moment}.csv");
            let ran = shop.place.run(&[command, option, &file]);
            std::fs::read_to_string(shop.place.path().join(file))
                .unwrap_or_else(|_| panic!("{ran:?}"))
        });
    let mut rows = sheet.lines().map(|line| {
        line.split(',')
            .map(|cell| cell.trim_matches(['"', '\u{feff}']))
    });
    let column = rows
        .next()
        .unwrap()
        .position(|head| head == "charge")
        .unwrap();
    Told {
        refunds: rows
            .map(|mut cells| cells.nth(column).unwrap().to_owned())
            .collect(),
        affected_orders: words_with("ord_", &customers),
    }
}

fn words_with(prefix: &str, text: &str) -> BTreeSet<String> {
    let words = text.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    words
        .filter(|word| word.starts_with(prefix))
        .map(str::to_owned)
        .collect()
}
