//! What a store would answer the ticket screen, and cases to answer with.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use console::effect::{ExportFile, SupportScreenRequest};
use console::msg::{RefundList, TicketScreenResponse};
use payments::ids::{OrderId, PaymentId, ProviderRef, RecordId};
use payments::money::Money;
use payments::names::PaymentDisplayInfo;
use triage::bundle::parse_evidence_bundle;
use triage::candidates::{PaymentSearchMatch, SearchMatchKind};
use triage::case::SupportCase;
use triage::inquiry::TicketProviderLookups;
use triage::others::AffectedPurchase;
use triage::refunds::RefundSheet;
use triage::search_term::SearchTerm;
use triage::verdict::decide_support_case_verdict;

use super::samples::ago;

/// What is known, and what was asked and written.
#[derive(Default)]
pub struct MockStore {
    /// What every question finds.
    pub found: Vec<PaymentSearchMatch>,
    /// What an amount and a day find.
    pub paid: Vec<PaymentSearchMatch>,
    /// The only text that finds it.
    pub exactly: Option<&'static str>,
    /// What is known about the orders of records.
    pub cases: BTreeMap<RecordId, SupportCase>,
    /// What the provider says when a ticket opens.
    pub look_up: TicketProviderLookups,
    /// The payments of whatever customer is asked about.
    pub customer: Vec<PaymentSearchMatch>,
    /// Others with whatever cause is asked for.
    pub others: Vec<AffectedPurchase>,
    /// The texts that were looked for.
    pub asked: Vec<String>,
    /// The files that were written.
    pub exported: Vec<ExportFile>,
}

impl MockStore {
    /// What is known when a case is told of the oldest stuck record.
    pub fn telling(name: &str) -> Self {
        let cases = [(oldest(), case(name))].into();
        Self {
            found: exact(),
            cases,
            others: others(),
            ..Self::default()
        }
    }

    pub fn answer(&mut self, wish: SupportScreenRequest) -> TicketScreenResponse {
        match wish {
            SupportScreenRequest::Find(search_number, clue) => {
                let (text, paid) = match clue {
                    SearchTerm::Id(text) | SearchTerm::Hint(text) | SearchTerm::Card(text, _) => {
                        (text, false)
                    }
                    SearchTerm::Respelled(_) | SearchTerm::OrderNumber(_) => {
                        return TicketScreenResponse::Found(search_number, Ok(Vec::new().into()));
                    }
                    SearchTerm::Paid(paid) => (format!("{:?}", paid.amounts), true),
                };
                let found = match self.exactly {
                    _ if paid => self.paid.clone(),
                    Some(only) if !only.eq_ignore_ascii_case(&text) => vec![],
                    Some(_) | None => self.found.clone(),
                };
                self.asked.push(text);
                TicketScreenResponse::Found(search_number, Ok(found.into()))
            }
            SupportScreenRequest::Case(id) => {
                let case = self.cases.get(&id).cloned().map(Box::new);
                TicketScreenResponse::Case(id, Ok(case))
            }
            SupportScreenRequest::LookUp(id) => {
                TicketScreenResponse::LookedUp(id, Ok(self.look_up.clone()))
            }
            SupportScreenRequest::Customer(id) => {
                TicketScreenResponse::Customer(id, Ok(self.customer.clone()))
            }
            SupportScreenRequest::Refunds(_, purpose) => {
                let mut sheet = RefundSheet::default();
                for case in self.cases.values() {
                    sheet.add_verdicts(case, &decide_support_case_verdict(case));
                }
                let summary = format!("Charges to refund: {}.", sheet.rows().len());
                TicketScreenResponse::Refunds(purpose, Ok(RefundList { sheet, summary }))
            }
            SupportScreenRequest::Others(cause, since) => {
                let since_then = self
                    .others
                    .iter()
                    .filter(|other| other.at >= since)
                    .cloned()
                    .collect();
                TicketScreenResponse::Others(cause, since, Ok(since_then))
            }
        }
    }
}

/// The oldest stuck record of the incident: cases are told of it.
pub fn oldest() -> RecordId {
    RecordId::new("shop-eu", "ord-88213-7Q4K91")
}

/// A case of the fixtures, by the beginning of its name, told of the incident's first two records and its evening.
pub fn case(name: &str) -> SupportCase {
    // The tests of key pairs open a console with this case for every pair.
    static TWICE: LazyLock<SupportCase> = LazyLock::new(|| parse_case("twice"));
    if name == "twice" {
        TWICE.clone()
    } else {
        parse_case(name)
    }
}

fn parse_case(name: &str) -> SupportCase {
    let text = match name {
        "twice" => {
            include_str!("../../../../../tests/fixtures/triage/shared/01-new-key-per-attempt.toml")
        }
        "deleted" => {
            include_str!("../../../../../tests/fixtures/triage/shared/03-record-deleted.toml")
        }
        "hold" => include_str!("../../../../../tests/fixtures/triage/shared/04-hold-only.toml"),
        "latent" => {
            include_str!("../../../../../tests/fixtures/triage/shared/05-latent-double.toml")
        }
        "yen" => include_str!("../../../../../tests/fixtures/triage/own/yen-twice.toml"),
        "three" => include_str!("../../../../../tests/fixtures/triage/own/three-charges.toml"),
        "contradiction" => {
            include_str!(
                "../../../../../tests/fixtures/triage/own/contradiction-books-and-provider.toml"
            )
        }
        other => panic!("no case {other}"),
    };
    let text = text.replace("\"shop\"", "\"shop-eu\"");
    let text = text
        .replace("\"k-1\"", "\"ord-88213-7Q4K91\"")
        .replace("\"k-2\"", "\"ord-88219-2MZ017\"");
    parse_evidence_bundle(&text).expect("a case").case
}

/// The same without the provider's word: nobody has asked yet.
pub fn unasked(name: &str) -> SupportCase {
    SupportCase {
        charges: None,
        webhooks: None,
        settlements: None,
        ..case(name)
    }
}

pub fn candidate(scope: &str, key: &str, order: &str, why: &str) -> PaymentSearchMatch {
    PaymentSearchMatch {
        id: RecordId::new(scope, key),
        order: Some(OrderId::new(order)),
        payment: Some(PaymentId::new(order.replace("ord", "pay"))),
        field: why.parse().unwrap(),
        money: Some(Money::new(12_840, "EUR")),
        at: Some(ago(1_332)),
        matched: SearchMatchKind::Id,
        names: PaymentDisplayInfo::default(),
    }
}

/// One candidate, which is what was asked for.
pub fn exact() -> Vec<PaymentSearchMatch> {
    vec![candidate(
        "shop-eu",
        "ord-88213-7Q4K91",
        "ord_88213",
        "order ord_88213",
    )]
}

/// The same order's name in two scopes, and an amount.
pub fn ambiguous() -> Vec<PaymentSearchMatch> {
    vec![
        candidate(
            "shop-eu",
            "ord-88213-7Q4K91",
            "ord_88213",
            "order ord_88213",
        ),
        candidate(
            "shop-uk",
            "ord-88213-9XX111",
            "ord_88213",
            "order ord_88213",
        ),
        PaymentSearchMatch {
            matched: SearchMatchKind::Amount,
            ..candidate("shop-eu", "ord-88219-2MZ017", "ord_88219", "amount and day")
        },
    ]
}

/// Others: one of today, one of an amount nobody knows, one of last week.
pub fn others() -> Vec<AffectedPurchase> {
    let orphan = AffectedPurchase {
        id: None,
        order: None,
        order_code: None,
        provider_ref: Some(ProviderRef::new("ch_orphan1")),
        at: ago(5_000),
        at_risk: Some(Money::new(1_200, "EUR")),
        what: "charge of acme-psp in report 2026-11-30, and no payment of ours".into(),
    };
    let other = |key: &str, order: &str, seconds: u64, at_risk: Option<Money>| AffectedPurchase {
        id: Some(RecordId::new("shop-eu", key)),
        order: Some(OrderId::new(order)),
        order_code: None,
        provider_ref: None,
        at: ago(seconds),
        at_risk,
        what: "two keys for one order, two charges".into(),
    };
    vec![
        other(
            "ord-88219-2MZ017",
            "ord_88219",
            600,
            Some(Money::new(4_900, "EUR")),
        ),
        other("ord-88231-B81C55", "ord_88231", 7_200, None),
        orphan,
        other(
            "ord-70001-AAAA11",
            "ord_70001",
            3 * 86_400,
            Some(Money::new(500, "JPY")),
        ),
    ]
}
