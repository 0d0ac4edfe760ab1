//! The page of a purchase, as the console, `unstuck show` and `unstuck triage` have it.
//!
//! ```text
//!  !! CHARGED TWICE   2 charges, EUR 218.42 too much.
//!    due EUR 218.42   recorded nothing   captured less refunds EUR 436.84
//!
//!    KEEP    pi_A  EUR 218.42  charged  03-02 09:00
//!    REFUND  pi_B  EUR 218.42  charged  03-02 09:01
//!
//!    Next  refund pi_B (EUR 218.42) at the provider.
//! ```

mod evidence;

use crate::next::{Next, Reader};
use crate::{Document, INDENT, Text, Tone};
use payments::cause::DoubleChargeCause;
use payments::ids::ProviderRef;
use triage::candidates::{MAX_SEARCH_CANDIDATES, PaymentSearchMatch, customer_payment_table_rows};
use triage::case::SupportCase;
use triage::next::SupportNextStep;
use triage::page::charges::{Advice, ChargeRow};
use triage::page::summary::{Amounts, PurchaseSummary};
use triage::reply::{ReplyLanguage, customer_reply_text};
use triage::verdict::{OrderVerdict, SupportCaseVerdict, describe_incomplete_evidence};

pub use evidence::{add_evidence, add_timeline, for_on_call, ticket};

/// A case may have hundreds of charges. The summary counts those beyond this number.
const MAX_CHARGES_IN_SUMMARY: usize = 20;

#[derive(Debug, Clone)]
pub struct PurchasePage<'a> {
    pub case: &'a SupportCase,
    pub verdict: &'a SupportCaseVerdict,
    pub reader: Reader,
    pub next: Next,
    /// Whether the purchase may be another customer's.
    pub is_customer_in_doubt: bool,
    /// The language of the reply, if the page has one.
    pub language: Option<&'a ReplyLanguage>,
    /// Stands beside the heading of the reply.
    pub reply_note: Text,
    /// All payments of the same customer.
    pub customer: &'a [PaymentSearchMatch],
    /// Stands above the charges, as a reason why they may be out of date does.
    pub preface: Document,
    /// What is under way for the payment that was asked about.
    pub notes: Document,
}

impl<'a> PurchasePage<'a> {
    /// Returns the page as a command prints it.
    pub fn new(
        case: &'a SupportCase,
        verdict: &'a SupportCaseVerdict,
        next: Next,
        language: Option<&'a ReplyLanguage>,
    ) -> Self {
        Self {
            case,
            verdict,
            reader: Reader::Shell,
            next,
            is_customer_in_doubt: false,
            language,
            reply_note: Text::default(),
            customer: &[],
            preface: Document::default(),
            notes: Document::default(),
        }
    }

    /// Adds the state, the amounts, the charges, the next step and the reply. In an ordinary case, they fit on 80x24.
    pub fn add_summary(&self, page: &mut Document) {
        let summary = PurchaseSummary::new(self.case, self.verdict);
        // A weak match must not look like an all-clear.
        let is_weak = summary.tone == Tone::Good && self.is_customer_in_doubt;
        let tone = if is_weak { Tone::Unknown } else { summary.tone };
        page.add_headline(tone, &summary.state.to_uppercase(), &summary.meaning);
        self.add_order(page);
        if let Some(amounts) = &summary.amounts {
            page.add_item(INDENT, self.amounts_text(amounts));
        }
        let mut doubts: Vec<String> = summary.doubt.iter().map(ToString::to_string).collect();
        if summary.charges.is_some() {
            doubts.extend(describe_incomplete_evidence(self.case));
        }
        for doubt in doubts {
            page.add_signed(Tone::Unknown, Text::toned(Tone::Unknown, doubt));
        }
        page.append(&self.preface);
        add_charges(page, summary.charges.as_deref());
        self.next.add_to(page);
        self.add_cause(page, &summary);
        page.append(&self.notes);
        if let Some(language) = self.language {
            let note = Text::faint(format!(" in {}", language.name)) + self.reply_note.clone();
            page.add_section(Text::from("Reply") + note);
            page.add_quotation(customer_reply_text(self.case, self.verdict, language));
        }
        if self.verdict.orders.len() > 1 {
            page.add_section("Each order");
            for order in &self.verdict.orders {
                page.add_item(INDENT, describe_order(order));
            }
        }
    }

    /// Names the order and its customer, and says how many other payments that customer has.
    pub fn add_order(&self, page: &mut Document) {
        let Some(orders) = self.verdict.format_order_numbers() else {
            return;
        };
        let mut text = Text::faint("order ") + orders;
        let first = self.customer.first();
        if let Some(name) = first.and_then(|payment| payment.names.customer_email_or_id()) {
            text = text + format!(" of {name}");
        }
        let others = match self.count_other_payments() {
            0 => String::new(),
            1 => ", who has 1 other payment (below)".to_owned(),
            count => format!(", who has {count} other payments (below)"),
        };
        page.add_item(INDENT, text + Text::toned(Tone::Caution, others));
    }

    /// Adds the customer's payments, if some of them are outside this purchase.
    pub fn add_customer(&self, page: &mut Document) {
        if self.count_other_payments() > 0 {
            let rows = customer_payment_table_rows(self.customer, self.case.zone.as_ref());
            add_customer_payments(page, self.case, rows);
        }
    }

    fn count_other_payments(&self) -> usize {
        let own = self.case.idempotency_keys();
        let payments = self.customer.iter();
        payments.filter(|found| !own.contains(&found.id)).count()
    }

    fn amounts_text(&self, amounts: &Amounts) -> Text {
        let [due, recorded, kept] = amounts.sums();
        let (recorded_name, kept_name) = match self.reader {
            Reader::OnCall | Reader::Shell => ("recorded", "captured less refunds"),
            Reader::Support => ("our shop has booked", "customer paid"),
        };
        Text::faint("due ")
            + due
            + Text::faint(format!("   {recorded_name} "))
            + recorded
            + Text::faint(format!("   {kept_name} "))
            + kept
    }

    fn add_cause(&self, page: &mut Document, summary: &PurchaseSummary) {
        // A known cause speaks of keys and leases. Support passes it on with the message for on-call.
        let is_known =
            (self.verdict.cause).is_some_and(|cause| cause != DoubleChargeCause::Unknown);
        if self.reader == Reader::Support && is_known {
            return;
        }
        if let Some(why) = &summary.why
            && !self.next.sentences().contains(why)
        {
            page.add_beside("Cause", why);
        }
    }
}

/// A narrow window leaves out columns, and never shortens an id, because a refund needs all of it.
fn add_charges(page: &mut Document, charges: Option<&[ChargeRow]>) {
    let Some(charges) = charges else {
        let why = "  The provider was not asked or did not respond.";
        return page.add_signed(Tone::Unknown, Text::toned(Tone::Unknown, "NOT KNOWN") + why);
    };
    if charges.is_empty() {
        return page.add_item(INDENT, "The provider shows no charge for this purchase.");
    }
    let widest = charges.iter().map(|charge| charge.amount.len()).max();
    let add_table = |page: &mut Document, charges: &[ChargeRow]| {
        let heads = ["", "charge", "amount", "status", "when", "our status"];
        let rows = (charges.iter()).map(|charge| charge_cells(charge, widest.unwrap_or(0)));
        page.add_columns(&heads, 3, rows.collect());
    };
    let (first, rest) = charges.split_at(charges.len().min(MAX_CHARGES_IN_SUMMARY));
    add_table(page, first);
    if !rest.is_empty() {
        page.add_item(INDENT, Text::faint(format!("… {} more.", rest.len())));
        page.details(|page| add_table(page, rest));
    }
}

fn charge_cells(charge: &ChargeRow, amount_width: usize) -> Vec<Text> {
    let advice = match charge.advice {
        Some(advice @ Advice::Refund) => Text::strong(Tone::Critical, advice.label()),
        Some(advice @ Advice::Keep) => Text::strong(Tone::Plain, advice.label()),
        None => Text::default(),
    };
    let amount = format!("{:>amount_width$}", charge.amount);
    let cells = [
        &charge.id,
        &amount,
        &charge.status,
        &charge.when,
        &charge.ours,
    ];
    let cells = cells.map(|cell| Text::toned(charge.tone, cell));
    std::iter::once(advice).chain(cells).collect()
}

fn describe_order(order: &OrderVerdict) -> String {
    let number = (order.order_number()).map_or("without an order", |number| number.as_str());
    let mut text = format!("{number}: {}", order.verdict.as_str());
    if !order.charges.is_empty() {
        let ids: Vec<&str> = order.charges.iter().map(ProviderRef::as_str).collect();
        text = format!(
            "{text}; {} charged and not refunded: {}",
            order.taken,
            ids.join(", ")
        );
    }
    format!(
        "{text}. Next: {}.",
        SupportNextStep::from(order.next).description()
    )
}

/// Adds rows from `customer_payment_table_rows`.
pub fn add_customer_payments(page: &mut Document, case: &SupportCase, rows: Vec<[String; 4]>) {
    let title = if rows.len() < MAX_SEARCH_CANDIDATES {
        "All payments of this customer"
    } else {
        "The newest payments of this customer"
    };
    let zone = case.zone.as_ref().map_or("UTC", |zone| &zone.name);
    page.add_section(Text::from(title) + Text::faint(format!(" ({zone})")));
    let rows = rows.into_iter().map(|row| row.map(Text::from).to_vec());
    page.add_columns(
        &["order", "amount", "when", "our status"],
        4,
        rows.collect(),
    );
}
