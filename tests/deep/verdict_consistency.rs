//! One payment, asked about in five places: record page, screen 7, `triage`, `triage --lookup` and `show` give one
//! verdict and one next step, over all cases.

use console::data::{ApproverConsoleAvailability, ConsoleSettings, WriteMode};
use console::navigation::{ConsolePage, ScreenId};
use std::path::Path;

use config::settings::Settings;
use console::effect::Effect;
use console::model::Model;
use console::update;
use engine::clock;
use payments::ids::RecordId;
use serde_json::{Value, json};
use triage::next::SupportNextStep;
use unstuck::cli::args::CommonArgs;

use crate::support::command;
use crate::support::shop::{Console, Stuck};
use crate::support::store::{Ground, Tables};
use crate::support::stripe::{Fault, Stripe, intent, with_fields};

/// A payment of ours that got no answer, 40 minutes ago.
struct Row {
    name: &'static str,
    order: &'static str,
    provider_ref: Option<&'static str>,
}

struct Case {
    name: &'static str,
    our_rows: Vec<Row>,
    theirs: Vec<Value>,
    fault: Option<Fault>,
    /// Verdict and next step.
    right: [&'static str; 2],
}

fn row(name: &'static str, order: &'static str) -> Row {
    Row {
        name,
        order,
        provider_ref: None,
    }
}

/// An intent with some fields changed.
fn but(mut intent: Value, changes: &[(&str, Value)]) -> Value {
    for (at, value) in changes {
        *intent.pointer_mut(at).unwrap_or_else(|| panic!("no {at}")) = value.clone();
    }
    intent
}

fn case(
    name: &'static str,
    our_rows: Vec<Row>,
    theirs: Vec<Value>,
    right: [&'static str; 2],
) -> Case {
    Case {
        name,
        our_rows,
        theirs,
        fault: None,
        right,
    }
}

fn cases() -> Vec<Case> {
    let paid = |name| intent(name, 2_000, "succeeded");
    let stored = |name, order, provider_ref| Row {
        provider_ref: Some(provider_ref),
        ..row(name, order)
    };
    let order = |name, order: &str| but(paid(name), &[("/metadata/order_id", json!(order))]);
    let refund = |status: &str| {
        (
            "/latest_charge/refunds/data",
            json!([{"status": status, "amount": 2_000}]),
        )
    };
    vec![
        case(
            "lost answer",
            vec![row("a", "ord_a")],
            vec![paid("a")],
            ["paid_not_recorded", "resume"],
        ),
        case(
            "hold",
            vec![row("b", "ord_b")],
            vec![intent("b", 2_000, "requires_capture")],
            ["in_doubt", "wait"],
        ),
        case(
            "two charges on one order",
            vec![row("d", "o_d"), row("e", "o_d")],
            vec![order("d", "o_d"), order("e", "o_d")],
            ["charged_twice", "refund_one"],
        ),
        case(
            "never sent",
            vec![row("f", "ord_f")],
            vec![],
            ["in_doubt", "wait"],
        ),
        case(
            "the stored ref is another payment's charge",
            vec![stored("g", "ord_g", "pi_h"), row("h", "ord_h")],
            vec![paid("h")],
            ["in_doubt", "hand_over"],
        ),
        case(
            "disputed",
            vec![row("k", "ord_k")],
            vec![but(paid("k"), &[("/latest_charge/disputed", json!(true))])],
            ["paid_not_recorded", "hand_over"],
        ),
        Case {
            fault: Some(Fault::NoSearch),
            ..case(
                "no search",
                vec![stored("l", "ord_l", "pi_l")],
                vec![paid("l")],
                ["paid_not_recorded", "resume"],
            )
        },
        case(
            "another amount",
            vec![row("o", "ord_o")],
            vec![intent("o", 2_500, "succeeded")],
            ["paid_not_recorded", "hand_over"],
        ),
        case(
            "captured in part",
            vec![row("r", "ord_r")],
            vec![but(
                paid("r"),
                &[
                    ("/amount_received", json!(700)),
                    ("/latest_charge/amount_captured", json!(700)),
                    ("/latest_charge/amount_refunded", json!(1_300)),
                ],
            )],
            ["paid_not_recorded", "hand_over"],
        ),
        case(
            "refunded",
            vec![row("s", "ord_s")],
            vec![but(
                paid("s"),
                &[
                    ("/latest_charge/amount_refunded", json!(2_000)),
                    refund("succeeded"),
                ],
            )],
            ["not_charged", "hand_over"],
        ),
        Case {
            fault: Some(Fault::OldVersion),
            ..case(
                "old version",
                vec![stored("u", "ord_u", "pi_u")],
                vec![paid("u")],
                // The list of charges needs no `latest_charge`, so the money is found although the intent cannot be read.
                ["paid_not_recorded", "lookup"],
            )
        },
        case(
            "refund on its way",
            vec![row("v", "ord_v")],
            vec![but(paid("v"), &[refund("pending")])],
            ["charged_once", "wait"],
        ),
        case(
            "a charge of the order that no row of ours knows",
            vec![row("w", "ord_w")],
            vec![
                paid("w"),
                but(paid("w2"), &[("/metadata/order_id", json!("ord_w"))]),
            ],
            ["charged_twice", "refund_one"],
        ),
        case(
            "declined, and the customer may try again",
            vec![row("x", "ord_x")],
            vec![with_fields(
                intent("x", 2_000, "requires_payment_method"),
                &json!({"last_payment_error": {"code": "card_declined"}}),
            )],
            ["in_doubt", "hand_over"],
        ),
        case(
            "cancelled",
            vec![row("y", "ord_y")],
            vec![intent("y", 2_000, "canceled")],
            ["not_charged", "resume"],
        ),
        case(
            "under way",
            vec![row("z", "ord_z")],
            vec![intent("z", 2_000, "processing")],
            ["in_doubt", "wait"],
        ),
    ]
}

impl Row {
    fn sql(&self) -> String {
        let Self {
            name,
            order,
            provider_ref,
        } = self;
        let stored = provider_ref.map_or("NULL".to_owned(), |stored| format!("'{stored}'"));
        format!(
            "INSERT INTO idempotency_keys (scope, key, fingerprint, status, recovery_point, locked_until, order_id, provider, provider_key, provider_ref, created_at, updated_at) \
             VALUES ('shop', 'k_{name}', 'f', 'processing', 'provider_called', now() - interval '30 min', '{order}', 'stripe', 'pay:shop:k_{name}', {stored}, now() - interval '40 min', now() - interval '40 min'); \
             INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency, provider_ref, created_at, updated_at) \
             VALUES ('pay_{name}', '{order}', 'shop', 'k_{name}', 'stripe', 'unknown', 2000, 'EUR', {stored}, now() - interval '40 min', now() - interval '40 min');"
        )
    }

    fn stuck(&self) -> Stuck {
        Stuck {
            id: RecordId::new("shop", format!("k_{}", self.name)),
            order: self.order.to_owned(),
            amount: 2_000,
        }
    }
}

/// What the console shows at a place, read as the console reads it.
async fn on_screen(console: &mut Console, settings: &Settings, place: ConsolePage) -> Value {
    let mut model = Model::new(ConsoleSettings {
        context: console.context.clone(),
        acting: WriteMode::On,
        look: settings.look.clone(),
        poll_every: settings.poll,
        normals: settings.normals.clone(),
        second: ApproverConsoleAvailability::None,
        practice: unstuck::demo::build_drill_catalogue(None),
        team: controls::team::TeamSettings::default(),
    });
    let mut wished = model.apply_ui_requests(
        console::requests::UiRequests::navigate_to(place),
        clock::now(),
    );
    while let Some(effect) = wished.pop() {
        std::assert_matches!(effect, Effect::Open(_) | Effect::Ticket(_));
        let read = console.answer(effect).await;
        wished.extend(update(&mut model, read, clock::now()));
    }
    let is = model.screens.purchase.case_verdict().expect("an answer");
    let next = SupportNextStep::from(is.next);
    json!({"verdict": is.verdict, "next": next, "confidence": is.confidence})
}

fn printed(place: &command::Place, words: &[&str]) -> Value {
    let ran = place.run(words);
    serde_json::from_str(&ran.output).unwrap_or_else(|why| panic!("{why}: {ran:?}"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn five_places_give_one_answer() {
    let mut ground = Ground::new(Tables::Installed).await;
    let stripe = Stripe::start().await.with_page_size(2);
    let text = format!(
        "[environments.demo]\nkind = \"demo\"\n[providers.stripe]\nadapter = \"stripe\"\nbase_url = \"{}\"\n",
        stripe.url()
    );
    let config = config::parse_config(Path::new("unstuck.toml"), &text, &|file| {
        panic!("{file:?} is not needed")
    })
    .unwrap();
    let settings =
        Settings::resolve(&CommonArgs::default().config_overrides(), config, &|_| None).unwrap();
    let place = command::Place::new()
        .file("unstuck.toml", &text)
        .with("UNSTUCK_DATABASE_URL", &ground.url());
    let place = place.with("UNSTUCK_STRIPE_KEY", "rk_test_1");

    let mut options = ground.options();
    options.policy = settings.policy.clone();
    let mut console = Console::open("dana", options, stripe.adapter("stripe")).await;
    console.context.policy = settings.policy.clone();
    let mut wrong = Vec::new();
    for Case {
        name,
        our_rows,
        theirs,
        fault,
        right,
    } in cases()
    {
        stripe.set_objects(theirs);
        stripe.set_fault(fault);
        ground
            .run(&our_rows.iter().map(Row::sql).collect::<String>())
            .await;
        let first = our_rows[0].stuck();
        let (scope, key) = (first.id.scope.as_str(), first.id.key.as_str());
        for row in our_rows.iter().filter(|row| row.order == first.order) {
            console.look_up(&row.stuck()).await;
        }
        let answers = [
            (
                "record page",
                on_screen(
                    &mut console,
                    &settings,
                    ConsolePage::Purchase(first.id.clone(), ScreenId::STUCK_PAYMENTS),
                )
                .await,
            ),
            (
                "screen 7",
                on_screen(
                    &mut console,
                    &settings,
                    ConsolePage::Purchase(first.id.clone(), ScreenId::SUPPORT_TICKET),
                )
                .await,
            ),
            (
                "triage",
                printed(&place, &["triage", &first.order, "--json"]),
            ),
            (
                "triage --lookup",
                printed(&place, &["triage", &first.order, "--lookup", "--json"]),
            ),
            ("show", printed(&place, &["show", scope, key, "--json"])),
        ];
        for (at, answer) in &answers {
            let output = ["verdict", "next"].map(|field| answer[field].as_str().unwrap());
            if output != right || answer["confidence"] != answers[0].1["confidence"] {
                wrong.push(format!(
                    "{name}, {at}: {output:?} {}, not {right:?}",
                    answer["confidence"]
                ));
            }
        }
        // What the record's own NEXT offers to write is what the answer says, and never more.
        let step = answers[4].1["next_step"]["word"].as_str().unwrap();
        let writes = ["adopt", "fail", "reversed", "not charged", "retry"].contains(&step);
        if writes != (right[1] == "resume") {
            wrong.push(format!(
                "{name}: the record's next step is {step}, the answer's {}",
                right[1]
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(stripe.take_requests() > 0);
}
