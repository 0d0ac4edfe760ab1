//! Providers other than Stripe, whose lists lag, leave charges out or do not exist.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};

use engine::account::ReconciliationPersistence;
use engine::account::{ProviderAccountContext, ProviderAccountSetup};
use engine::clock;
use engine::live::{Reconciler, ReconciliationRunMode};
use engine::service_store::ServiceStore;
use payments::policy::Policy;
use payments::time::{Instant, Seconds, age};
use provider::{HttpProvider, ProviderRequestLimits};
use reconcile::{LiveReconciliationStatus, ReconciliationBlindSpot};

use super::{MAPPING, TABLES, findings, found, update};
use crate::support::http::{MockServer, Request, Response};
use crate::support::shop_builder::ShopBuilder;
use crate::support::store::Ground;

/// A payment's id, the provider's id that it stores, its state, and its age in hours.
type Row = (u32, &'static str, &'static str, u64);

struct Shop {
    _ground: Ground,
    server: MockServer,
    store: Arc<ServiceStore>,
    reconciler: Reconciler,
}

impl Shop {
    async fn open(name: &str, rows: &[Row], respond: fn(&Request) -> Response) -> Self {
        let mut built = ShopBuilder::new(TABLES, MAPPING).await;
        for (id, stored, state, hours) in rows {
            let insert = format!(
                "INSERT INTO pays (id, cart, intent, state, made, method)
                 VALUES ({id}, 'ord-{id}', nullif('{stored}', ''), '{state}', now() - interval '{hours} h', '{name}')"
            );
            built.ground.run(&insert).await;
        }
        let server = MockServer::start(respond).await;
        let adapter = provider::built_in_adapter(name)
            .unwrap()
            .with_base_address(server.url());
        let limits = ProviderRequestLimits {
            per_second: 500,
            ..ProviderRequestLimits::default()
        };
        let provider = HttpProvider::open(adapter, &|_| Some("made-up".to_owned()), limits);
        let store = built.store();
        let reconciler = Reconciler::new(
            ProviderAccountContext::new(ProviderAccountSetup {
                peers: Vec::new(),
                provider: Arc::new(provider.unwrap()),
                other_providers: Vec::new(),
                policy: Policy::default(),
                databases: vec![("shop".to_owned(), Arc::clone(&store))],
                persistence: ReconciliationPersistence::Memory,
                unselected_databases: Vec::new(),
            }),
            ReconciliationRunMode::Once,
        );
        Self {
            _ground: built.ground,
            server,
            store,
            reconciler,
        }
    }

    async fn count_abandoned(&self) -> u64 {
        self.store
            .poll()
            .await
            .unwrap()
            .set_aside
            .unwrap()
            .abandoned
    }
}

fn hours_ago(hours: u64) -> Instant {
    Seconds(hours * 3_600).before(clock::now().0)
}

/// Has the orders `O1` to `O3` with the captures `C1` to `C3`. A part of the second was refunded.
fn paypal(request: &Request) -> Response {
    let at = hours_ago(9);
    let money = |value| json!({"currency_code": "EUR", "value": value});
    let n = request.path.chars().last().unwrap();
    let status = if n == '2' {
        "PARTIALLY_REFUNDED"
    } else {
        "COMPLETED"
    };
    let capture = json!({"id": format!("C{n}"), "status": status, "amount": money("5.00"), "create_time": at,
        "supplementary_data": {"related_ids": {"order_id": format!("O{n}")}}});
    let body = match request.path.trim_end_matches(['1', '2', '3']) {
        "/v1/oauth2/token" => json!({"access_token": "token", "expires_in": 32_400}),
        "/v1/customer/disputes" => json!({"items": []}),
        "/v2/payments/captures/C" => capture,
        "/v2/checkout/orders/O" => {
            let refunds = (n == '2')
                .then(|| json!([{"id": "R2", "status": "COMPLETED", "amount": money("1.00")}]));
            json!({"id": format!("O{n}"), "status": "COMPLETED", "create_time": at,
                "purchase_units": [{"amount": money("5.00"), "payments": {"captures": [capture], "refunds": refunds}}]})
        }
        "/v1/reporting/transactions" => {
            let [from, to] = ["start_date", "end_date"]
                .map(|name| request.query.get(name).unwrap().parse::<Instant>().unwrap());
            if age(from, to) > Seconds(31 * 86_400) {
                return (400, json!({"message": "The date range is too long."}));
            }
            let item = |id| {
                json!({"transaction_info": {"transaction_id": id, "transaction_event_code": "T0006",
                "transaction_status": "S", "transaction_amount": money("5.00"),
                "transaction_initiation_date": hours_ago(if id == "C1" { 100 } else { 9 }), "transaction_updated_date": at}})
            };
            let ids = ["C1", "C2", "C3"]
                .into_iter()
                .filter(|_| (from..to).contains(&at));
            json!({"transaction_details": ids.map(item).collect::<Value>(), "total_pages": 1})
        }
        _ => return (404, json!({"details": [{"issue": "INVALID_RESOURCE_ID"}]})),
    };
    (200, body)
}

#[tokio::test]
async fn paypal_is_compared_up_to_the_end_of_its_list() {
    let rows = [
        (1, "O1", "paid", 9),
        (2, "O2", "paid", 9),
        (3, "O3", "failed", 9),
        (4, "FORGOTTEN", "open", 9),
        (5, "", "open", 2_000),
        (6, "", "open", 1),
    ];
    let mut shop = Shop::open("paypal", &rows, paypal).await;
    let now = clock::now().0;
    let summary = shop
        .reconciler
        .reconcile_if_due_and_summarise(now)
        .await
        .remove(0);
    let lag = Seconds(3 * 3_600);
    let since = lag.before(now);
    assert_eq!(summary.status, LiveReconciliationStatus::Compared);
    assert_eq!(summary.compared.unwrap().to, since);
    assert_eq!(
        summary.not_covered,
        [ReconciliationBlindSpot::NewestCharges { since, lag }]
    );
    assert_eq!(findings(&summary), ["O2 refunded", "O3 not_recorded"]);
    assert_eq!(
        shop.count_abandoned().await,
        2,
        "the list has not reached the newest row"
    );

    // The list shows neither the order's id nor the refund, and must not replace what is known.
    shop.server.take_requests();
    assert_eq!(found(&mut shop.reconciler, 300).await, findings(&summary));
    assert_eq!(shop.server.take_requests().len(), 2);
}

/// Lists only the payment `main`, and refuses the list of refunds. The payment `old` was charged back.
fn square(request: &Request) -> Response {
    let payment = |id: &str| {
        json!({"id": id, "status": "COMPLETED", "amount_money": {"amount": 500, "currency": "EUR"},
        "created_at": hours_ago(if id == "old" { 500 } else { 9 })})
    };
    let dispute = |id, hours| json!({"id": hours, "state": "LOST", "disputed_payment": {"payment_id": id}, "created_at": hours_ago(hours)});
    match request.path.rsplit('/').next().unwrap() {
        "payments"
            if request.query.get("end_time").unwrap() < hours_ago(10).to_rfc3339().as_str() =>
        {
            (200, json!({"payments": []}))
        }
        "payments" => (200, json!({"payments": [payment("main")]})),
        "refunds" => (403, json!({"errors": []})),
        "disputes" => (
            200,
            json!({"disputes": [dispute("archived", 900), dispute("old", 2)]}),
        ),
        id => (200, json!({"payment": payment(id)})),
    }
}

#[tokio::test]
async fn a_late_chargeback_is_found_and_a_forbidden_list_is_not_known() {
    let rows = [(1, "main", "paid", 9), (2, "old", "paid", 500)];
    let mut shop = Shop::open("square", &rows, square).await;
    let summary = update(&mut shop.reconciler, 0).await.remove(0);
    let why = "the key may not list refunds. Give it that permission".to_owned();
    assert_eq!(summary.status, LiveReconciliationStatus::NotKnown { why });
    assert_eq!(findings(&summary), ["old charged_back"]);
}

#[tokio::test]
async fn a_list_that_was_read_and_is_now_rejected_is_not_known() {
    static IS_REJECTED: AtomicBool = AtomicBool::new(false);
    let behind_proxy = |request: &Request| match request.path.rsplit('/').next().unwrap() {
        "refunds" if IS_REJECTED.load(Ordering::SeqCst) => (404, json!({"errors": []})),
        "refunds" => (200, json!({"refunds": []})),
        "disputes" => (404, json!({"errors": []})),
        _ => square(request),
    };
    let mut shop = Shop::open("square", &[(1, "main", "paid", 9)], behind_proxy).await;
    let status = update(&mut shop.reconciler, 0).await.remove(0).status;
    assert_eq!(status, LiveReconciliationStatus::Compared);

    IS_REJECTED.store(true, Ordering::SeqCst);
    let status = update(&mut shop.reconciler, 4_000).await.remove(0).status;
    std::assert_matches!(
        &status, LiveReconciliationStatus::NotKnown { why } if why.contains("now rejected")
    );
}

#[tokio::test]
async fn a_list_that_lacks_a_known_charge_proves_nothing() {
    let rows = [
        (1, "main", "paid", 9),
        (2, "elsewhere", "paid", 9),
        (3, "", "open", 9),
    ];
    let mut shop = Shop::open("square", &rows, square).await;
    for later in [0, 300] {
        let status = update(&mut shop.reconciler, later).await.remove(0).status;
        std::assert_matches!(
            &status, LiveReconciliationStatus::NotKnown { why } if why.contains("elsewhere")
        );
        assert_eq!(shop.count_abandoned().await, 0);
    }
}

/// The service makes up each reference just before the call and stores it nowhere. The charges name their orders.
fn paystack(request: &Request) -> Response {
    let charge = |n: u32| {
        json!({"id": n, "reference": format!("made-up-{n}"), "status": "success", "amount": 500, "requested_amount": 500,
        "currency": "EUR", "created_at": hours_ago(9), "paid_at": hours_ago(9), "metadata": {"order_id": format!("ord-{}", n - 700)}})
    };
    let page = |data: Value| json!({"status": true, "data": data, "meta": {"pageCount": 1}});
    let path = request.path.as_str();
    if let Some(Ok(n)) = path.strip_prefix("/transaction/").map(str::parse) {
        return (200, json!({"status": true, "data": charge(n)}));
    }
    match path {
        "/transaction" => {
            let [from, to] = ["from", "to"]
                .map(|name| request.query.get(name).unwrap().parse::<Instant>().unwrap());
            let listed = (701..=703).filter(|_| (from..to).contains(&hours_ago(9)));
            (200, page(listed.map(charge).collect()))
        }
        "/refund" | "/dispute" => (200, page(json!([]))),
        _ => (400, json!({"code": "transaction_not_found"})),
    }
}

#[tokio::test]
async fn charges_that_name_their_rows_are_compared_although_no_search_finds_them() {
    let rows = [
        (1, "701", "paid", 9),
        (2, "702", "paid", 9),
        (3, "", "failed", 9),
    ];
    let mut shop = Shop::open("paystack", &rows, paystack).await;
    let summary = update(&mut shop.reconciler, 0).await.remove(0);
    assert_eq!(summary.status, LiveReconciliationStatus::Compared);
    assert_eq!(findings(&summary), ["703 not_recorded"]);
}

fn midtrans(request: &Request) -> Response {
    let id = request
        .path
        .split('/')
        .nth(2)
        .unwrap()
        .trim_start_matches('t');
    let status = match id {
        "1" | "2" => "settlement",
        "3" => "expire",
        "4" => "chargeback",
        "9" => return (500, json!({})),
        _ => return (200, json!({"status_code": "404"})),
    };
    let body = json!({"transaction_id": format!("t{id}"), "order_id": id, "transaction_status": status,
        "gross_amount": "5.00", "currency": "EUR"});
    (200, body)
}

#[tokio::test]
async fn without_a_list_each_row_is_asked_about_and_final_answers_are_kept() {
    let rows = [
        (1, "t1", "paid", 9),
        (2, "", "failed", 9),
        (3, "", "open", 30),
        (4, "t4", "paid", 500),
        (5, "", "open", 9),
        (6, "", "open", 900),
    ];
    let mut shop = Shop::open("midtrans", &rows, midtrans).await;
    let summary = update(&mut shop.reconciler, 0).await.remove(0);
    assert_eq!(summary.status, LiveReconciliationStatus::Compared);
    assert_eq!(findings(&summary), ["t2 not_recorded", "t4 charged_back"]);
    assert_eq!(summary.not_covered, [ReconciliationBlindSpot::NoList]);
    // Midtrans does not find a payment by DANA, so only the expired one is known to be abandoned.
    assert_eq!(shop.count_abandoned().await, 1);

    shop.server.take_requests();
    assert_eq!(found(&mut shop.reconciler, 300).await, findings(&summary));
    assert_eq!(shop.server.take_requests(), []);
    assert_eq!(
        found(&mut shop.reconciler, 86_400).await,
        findings(&summary)
    );
    let requests = shop.server.take_requests();
    let was_asked = |id| {
        requests
            .iter()
            .any(|one| one.path == format!("/v2/{id}/status"))
    };
    assert_eq!([3, 5, 6].map(was_asked), [false, true, false]);
}

#[tokio::test]
async fn an_empty_response_counts_only_after_a_paid_row_was_found_by_reference() {
    let mut shop = Shop::open("midtrans", &[(5, "", "open", 9)], midtrans).await;
    let summary = update(&mut shop.reconciler, 0).await.remove(0);
    assert_eq!(
        summary.not_covered,
        [
            ReconciliationBlindSpot::NoList,
            ReconciliationBlindSpot::UnknownRows { count: 1 }
        ]
    );
    assert_eq!(shop.count_abandoned().await, 0);
}

#[tokio::test]
async fn a_row_whose_look_up_fails_is_not_known_and_hides_no_finding() {
    let rows = [
        (1, "t1", "paid", 9),
        (2, "", "failed", 9),
        (9, "", "failed", 1),
    ];
    let mut shop = Shop::open("midtrans", &rows, midtrans).await;
    let summary = update(&mut shop.reconciler, 0).await.remove(0);
    assert!(
        matches!(summary.status, LiveReconciliationStatus::NotKnown { .. }),
        "{summary:?}"
    );
    assert_eq!(findings(&summary), ["t2 not_recorded"]);
}
