//! A person's statement, as the database checks it when its functions are called directly.

use serde_json::{Value, json};

use super::UNDECIDED;
use super::approving::with_two_people;
use crate::support::people::{Person, charge, with};
use crate::support::store::Ground;

const PAYMENT: &str =
    "SELECT status || ' ' || coalesce(provider_ref, '-') FROM payments WHERE id = 'P-102'";

/// A statement, and the action to which it leads.
struct Stated {
    action: &'static str,
    function: &'static str,
    /// What the lookup keeps of it.
    checked: Value,
}

impl Stated {
    /// States a charge that has none of our ids.
    fn charge() -> Self {
        let mut charge = charge("succeeded")[0].clone();
        charge["reference"] = Value::Null;
        charge["provider_key"] = Value::Null;
        charge["created_at"] = json!(engine::clock::now().0 - chrono::TimeDelta::seconds(650));
        Self {
            action: "adopt",
            function: "do_adopt",
            checked: json!({ "statement": { "charge": "ch_102" }, "charge": charge }),
        }
    }

    fn none() -> Self {
        Self {
            action: "not_charged",
            function: "do_not_charged",
            checked: json!({ "statement": "no_charge" }),
        }
    }

    async fn look_up(&self, person: &mut Person) -> i64 {
        let steps = json!([
            { "asked": "nothing to ask", "answered": "no id" },
            { "asked": "statement", "answered": "stated", "statement": self.checked },
        ]);
        person.look_up_by("unreachable", json!([]), &steps).await
    }

    async fn plan(&self, ground: &mut Ground, asker: &mut Person) -> Value {
        let evidence = self.look_up(asker).await;
        let mut order = ground.plan("kim", self.action, evidence).await;
        order["expect"]["statement"] = self.checked["statement"].clone();
        order["plan"]["expect"] = order["expect"].clone();
        order
    }
}

fn without_statement(order: &Value) -> Value {
    let mut order = order.clone();
    order["expect"].as_object_mut().unwrap().remove("statement");
    order
}

#[tokio::test]
async fn a_statement_changes_nothing_without_an_approver_and_break_glass_does_not_apply() {
    for (stated, ending) in [
        (Stated::charge(), "succeeded ch_102"),
        (Stated::none(), "failed -"),
    ] {
        let (mut ground, mut asker, mut approver) = with_two_people().await;
        ground.limit("break_glass_after_s", 1).await;
        let (action, function) = (stated.action, stated.function);
        let order = stated.plan(&mut ground, &mut asker).await;
        asker
            .go(action, function, &order)
            .await
            .is("refused", "pprov");
        let hidden = without_statement(&order);
        asker.go(action, function, &hidden).await.is("refused", "");

        let request = asker.go("ask", "do_ask", &order).await.done()["request_id"].clone();
        let order = with(&order, "approval", request.clone());
        tokio::time::sleep(std::time::Duration::from_millis(1_100)).await;
        let glass = with(&order, "incident", "INC-1");
        asker
            .go(action, function, &glass)
            .await
            .is("refused", UNDECIDED);
        assert_eq!(ground.text(PAYMENT).await, "unknown -");

        let decision = with(
            &with(&without_statement(&order), "request", request),
            "verdict",
            "approved",
        );
        let decision = with(
            &decision,
            "evidence_id",
            stated.look_up(&mut approver).await,
        );
        approver.go("approve", "do_decide", &decision).await.done();
        let order = with(&order, "evidence_id", stated.look_up(&mut asker).await);
        asker.go(action, function, &order).await.done();
        assert_eq!(ground.text(PAYMENT).await, ending);
    }
}

#[tokio::test]
async fn a_statement_leads_to_no_retry() {
    let (mut ground, mut asker, _) = with_two_people().await;
    let retry = Stated {
        action: "hand_back",
        function: "do_hand_back",
        ..Stated::none()
    };
    let order = retry.plan(&mut ground, &mut asker).await;
    for (action, function) in [("ask", "do_ask"), (retry.action, retry.function)] {
        let called = asker.go(action, function, &order).await;
        called.is("refused", "A statement can only");
        let hidden = without_statement(&order);
        asker.go(action, function, &hidden).await.is("refused", "");
    }
}

#[tokio::test]
async fn a_statement_does_not_overrule_a_charge_that_was_found() {
    let (mut ground, mut asker, _) = with_two_people().await;
    asker.look_up("found", charge("succeeded")).await;
    let order = Stated::none().plan(&mut ground, &mut asker).await;
    let asked = asker.go("ask", "do_ask", &order).await;
    asked.is("refused", "a statement does not overrule");
}

/// Gets a statement approved, lets `meanwhile` happen, and returns the result of the write.
async fn write_none_after(meanwhile: impl AsyncFnOnce(&mut Person)) -> (String, String) {
    let (mut ground, mut asker, mut approver) = with_two_people().await;
    let stated = Stated::none();
    let order = stated.plan(&mut ground, &mut asker).await;
    let request = asker.go("ask", "do_ask", &order).await.done()["request_id"].clone();
    let decision = with(&without_statement(&order), "request", request.clone());
    let decision = with(&decision, "verdict", "approved");
    let decision = with(
        &decision,
        "evidence_id",
        stated.look_up(&mut approver).await,
    );
    approver.go("approve", "do_decide", &decision).await.done();
    meanwhile(&mut approver).await;
    let order = with(&order, "approval", request);
    let order = with(&order, "evidence_id", stated.look_up(&mut asker).await);
    let called = asker.go(stated.action, stated.function, &order).await;
    (format!("{called:?}"), ground.text(PAYMENT).await)
}

#[tokio::test]
async fn none_is_not_written_beside_a_charge_that_was_read_for_any_statement() {
    let (said, row) = write_none_after(async |person| {
        Stated::charge().look_up(person).await;
    })
    .await;
    assert!(said.contains("ch_102 fits this payment"), "{said}");
    assert_eq!(row, "unknown -");

    let (said, row) = write_none_after(async |person| {
        let mut other_amount = Stated::charge();
        other_amount.checked["charge"]["amount"] = json!(1);
        other_amount.look_up(person).await;
    })
    .await;
    assert_eq!(row, "failed -", "{said}");
}
