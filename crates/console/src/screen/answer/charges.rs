//! The table of charges as the customer sees them, each beside its status in our database.

use crate::ui::{Line, StyleRole};
use payments::evidence::{ChargeStatusClass, DisputeState, RefundState};
use payments::ids::PaymentId;
use payments::money::Money;
use payments::text::glyphs::Charset;
use payments::text::wide::{Align, EndKeptOnTruncation, fit_to_width};
use payments::time::Instant;
use triage::case::{Charge, PaymentRow, SupportCase, money_if_known};
use triage::zone::{ShopTimeZone, shop_local_time};

/// The maximum number of charges shown. A support case may have hundreds.
const MAX_CHARGE_ROWS: usize = 20;

const UNATTRIBUTED_CHARGE_LABEL: &str = "unattributed";

/// Returns the table of the support case's charges, with a warning if the provider's charges are not known.
pub fn charge_table_lines(case: &SupportCase, width: usize, charset: Charset) -> Vec<Line> {
    let widest = case
        .charges
        .iter()
        .flatten()
        .chain(&case.unattributed)
        .map(|charge| describe_charge_state(charge).1.len())
        .fold(10, usize::max);
    let ours = if case.unattributed.is_empty() {
        11
    } else {
        UNATTRIBUTED_CHARGE_LABEL.len()
    };
    let widths = [
        15,
        15,
        widest,
        ours,
        width.saturating_sub(widest + ours + 41).max(6),
    ];
    let row = |cells: [&str; 5], role: StyleRole, keep: EndKeptOnTruncation| {
        let cells = cells.into_iter().zip(widths).zip([
            EndKeptOnTruncation::Start,
            EndKeptOnTruncation::Start,
            EndKeptOnTruncation::Start,
            EndKeptOnTruncation::Start,
            keep,
        ]);
        cells.fold(Line::plain(" "), |line, ((text, width), keep)| {
            line.append_plain("  ")
                .append_styled(role, fit_to_width(text, width, Align::Left, keep, charset))
        })
    };
    let zone = case.zone.as_ref();
    // The offset fits the column, where the zone's name may not.
    let when = zone.map_or_else(
        || "WHEN (UTC)".to_owned(),
        |_| {
            shop_local_time(zone, Instant::UNIX_EPOCH)
                .0
                .format("WHEN (%:z)")
                .to_string()
        },
    );
    let mut lines = vec![row(
        ["CUSTOMER SEES", &when, "STATUS", "OUR STATUS", "PROVIDER"],
        StyleRole::Heading,
        EndKeptOnTruncation::Start,
    )];
    let Some(charges) = &case.charges else {
        lines.push(
            Line::new(StyleRole::Unknown, " ? NOT KNOWN  ")
                .append_plain("The provider was not asked or did not respond."),
        );
        for payment in case.payments.iter().flatten().take(MAX_CHARGE_ROWS) {
            let amount =
                format_optional_money(money_if_known(payment.amount, payment.currency.as_ref()));
            let status = payment
                .status
                .as_ref()
                .map_or_else(|| "NOT KNOWN".to_owned(), ToString::to_string);
            let reference = payment
                .provider_ref
                .as_ref()
                .map_or("-", |reference| reference.as_str());
            lines.push(row(
                [
                    &amount,
                    &format_charge_time(payment.created_at, zone),
                    "NOT KNOWN",
                    &status,
                    reference,
                ],
                StyleRole::Normal,
                EndKeptOnTruncation::End,
            ));
        }
        return lines;
    };
    if charges.is_empty() {
        lines.push(Line::plain(
            "   The provider shows no charge for this case.",
        ));
    }
    let own = charges
        .iter()
        .map(|charge| (charge, charge_status_in_our_database(case, charge)));
    let possible = case
        .unattributed
        .iter()
        .map(|charge| (charge, UNATTRIBUTED_CHARGE_LABEL.to_owned()));
    for (charge, in_our_rows) in own.chain(possible).take(MAX_CHARGE_ROWS) {
        let amount = format_optional_money(money_if_known(
            charge.captured.filter(|c| *c > 0).or(charge.amount),
            charge.currency.as_ref(),
        ));
        let (role, what) = describe_charge_state(charge);
        let reference = charge
            .provider_ref
            .as_ref()
            .map_or("-", |reference| reference.as_str());
        lines.push(row(
            [
                &amount,
                &format_charge_time(charge.created_at, zone),
                &what,
                &in_our_rows,
                reference,
            ],
            role,
            EndKeptOnTruncation::End,
        ));
    }
    let more = (charges.len() + case.unattributed.len()).saturating_sub(MAX_CHARGE_ROWS);
    if more > 0 {
        lines.push(Line::new(StyleRole::Dim, format!("   … {more} more.")));
    }
    lines
}

fn format_optional_money(money: Option<Money>) -> String {
    money.map_or_else(|| "NOT KNOWN".to_owned(), |money| money.to_string())
}

/// Formats the date and time, because the charges may be on different days.
fn format_charge_time(at: Option<Instant>, zone: Option<&ShopTimeZone>) -> String {
    at.map_or_else(
        || "NOT KNOWN".to_owned(),
        |at| {
            shop_local_time(zone, at)
                .0
                .format("%m-%d %H:%M:%S")
                .to_string()
        },
    )
}

/// Describes the state of a charge from the customer's point of view.
fn describe_charge_state(charge: &Charge) -> (StyleRole, String) {
    let refunded = charge.refunded.unwrap_or(0) > 0;
    let has_failed_refund = charge
        .refunds
        .iter()
        .any(|refund| refund.state == RefundState::Failed);
    if let (Some(ChargeStatusClass::Authorised), Some(expiry)) =
        (charge.class, charge.hold_expires_at)
    {
        return (
            StyleRole::Caution,
            expiry.format("hold to %m-%d %H:%MZ").to_string(),
        );
    }
    let (role, word) = match charge.class {
        Some(ChargeStatusClass::Succeeded) if refunded => {
            (StyleRole::Caution, "charged, part refunded")
        }
        Some(ChargeStatusClass::Succeeded) if has_failed_refund => {
            (StyleRole::Caution, "charged, refund failed")
        }
        Some(ChargeStatusClass::Succeeded) if charge.dispute == Some(DisputeState::Won) => {
            (StyleRole::Heading, "charged, dispute won")
        }
        Some(ChargeStatusClass::Open) if charge.declined_because.is_some() => {
            (StyleRole::Dim, "declined, still open")
        }
        Some(ChargeStatusClass::Succeeded) => (StyleRole::Heading, "charged"),
        Some(ChargeStatusClass::Authorised) => (StyleRole::Dim, "authorised, not charged"),
        Some(ChargeStatusClass::Pending) => (StyleRole::Caution, "not final yet"),
        Some(ChargeStatusClass::Open) => (StyleRole::Dim, "waiting for customer"),
        Some(ChargeStatusClass::Failed) => (StyleRole::Dim, "declined, not charged"),
        Some(ChargeStatusClass::Settled) => (StyleRole::Dim, "settled, not charged"),
        Some(ChargeStatusClass::Reversed) => (StyleRole::Dim, "refunded"),
        Some(ChargeStatusClass::Refunding) => (StyleRole::Caution, "being refunded"),
        Some(ChargeStatusClass::Disputed) => (StyleRole::Caution, "disputed with the bank"),
        Some(ChargeStatusClass::ChargedBack) => (StyleRole::Dim, "charged back"),
        Some(ChargeStatusClass::Unrecognised) | None => (StyleRole::Unknown, "NOT KNOWN"),
    };
    (role, word.to_owned())
}

fn charge_status_in_our_database(case: &SupportCase, charge: &Charge) -> String {
    let Some(payments) = &case.payments else {
        return "NOT KNOWN".to_owned();
    };
    let same = |payment: &&PaymentRow| {
        let by_ref = payment
            .provider_ref
            .as_ref()
            .is_some_and(|stored| charge.has_id(stored));
        let by_name = |ours: Option<&str>| ours.is_some() && ours == charge.reference.as_deref();
        // Our provider keys end with our own.
        let by_key = payment.provider_ref.is_none()
            && matches!((&charge.provider_key, &payment.key), (Some(theirs), Some(ours))
                if !ours.as_str().is_empty() && theirs.as_str().ends_with(ours.as_str()));
        by_ref || by_name(payment.id.as_ref().map(PaymentId::as_str)) || by_key
    };
    let ours = payments
        .iter()
        .find(same)
        .and_then(|payment| payment.status.as_ref());
    ours.map_or_else(|| "no payment".to_owned(), ToString::to_string)
}
