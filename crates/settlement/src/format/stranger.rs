//! Recognises other kinds of report by their headings, so that the error can name the download that
//! is needed.

use super::{FORMATS, Format, has};

/// A report that is not a settlement report.
struct Stranger {
    /// The format of the same provider, if there is one.
    of: &'static str,
    /// The provider's name for the report.
    what: &'static str,
    /// Headings that it has and the settlement report has not; each by its names, in the languages of its download.
    headings: &'static [&'static [&'static str]],
}

#[rustfmt::skip] // a table reads best in rows
const STRANGERS: &[Stranger] = &[
    Stranger { of: "paypal", what: "PayPal's activity download", headings: &[
        &["TimeZone", "Time Zone", "Zeitzone", "Tijdzone", "Fuseau horaire", "Zona horaria", "Huso horario", "Fuso orario", "Fuso horário", "Strefa czasowa"],
        &["Gross", "Brutto", "Bruto", "Avant commission", "Lordo", "Valor bruto"],
        &["Net", "Netto", "Neto", "Líquido"],
    ] },
    Stranger { of: "paypal", what: "PayPal's transaction detail report (TRR), which also lists what was denied or is pending", headings: &[
        &["Transaction Event Code"], &["Transactional Status", "Transaction Status"],
    ] },
    Stranger { of: "adyen", what: "Adyen's payment accounting report", headings: &[&["Psp Reference"], &["Record Type"]] },
    Stranger { of: "adyen", what: "Adyen's received payment details report", headings: &[&["Psp Reference"], &["Risk Scoring", "Acquirer Response"]] },
    Stranger { of: "adyen", what: "Adyen's dispute report", headings: &[&["Dispute PSP Reference"]] },
    Stranger { of: "adyen", what: "Adyen's aggregate settlement details report", headings: &[&["Merchant/Company", "Merchant Account"], &["Aggregation"]] },
    Stranger { of: "stripe", what: "Stripe's export of payments", headings: &[&["id"], &["Amount Refunded"]] },
    Stranger { of: "stripe", what: "Stripe's list of payouts", headings: &[&["Arrival Date", "Arrival Date (UTC)", "payout_expected_arrival_date", "payout_status"]] },
    Stranger { of: "stripe", what: "a summary of Stripe", headings: &[&["reporting_category", "category"], &["count", "net_amount"]] },
    Stranger { of: "", what: "a report of Braintree", headings: &[&["Transaction ID"], &["Currency ISO Code"], &["Settlement Amount", "Amount Submitted For Settlement"]] },
    Stranger { of: "", what: "a report of Checkout.com", headings: &[&["Action Type"], &["Breakdown Type"]] },
    Stranger { of: "", what: "a report of Mollie", headings: &[&["Consumer name"], &["Settlement reference"]] },
    Stranger { of: "", what: "a report of Razorpay", headings: &[&["entity_id"], &["settlement_id"]] },
    Stranger { of: "", what: "a report of Square", headings: &[&["Gross Sales"], &["Net Total"]] },
];

/// Names the report that has these headings and says what to do, if it is known and is not the
/// requested one.
pub(crate) fn named(names: &[String], asked: &Format) -> Option<String> {
    let missing = asked.lacks(names);
    let is = |stranger: &&Stranger| {
        // A valid report may share column names with another provider's report.
        (stranger.of == asked.name || missing.is_some())
            && stranger.headings.iter().all(|heading| has(names, heading))
    };
    if let Some(found) = STRANGERS.iter().find(is) {
        let what = found.what;
        return Some(
            match FORMATS.iter().find(|format| format.name == found.of) {
                Some(format) => format!("this is {what}. What is needed is {}", format.wanted),
                None => format!(
                    "this is {what}, for which there is no format. Rename its columns to ref, type, \
                 amount, currency and at, and load it with --provider generic --name NAME"
                ),
            },
        );
    }
    missing?;
    // A PayPal report starts with header records before it names its columns.
    let begins = names
        .first()
        .is_some_and(|first| ["RH", "SH"].contains(&first.as_str()));
    let fits = |format: &&Format| match format.name {
        "paypal" => begins || format.lacks(names).is_none(),
        _ => format.lacks(names).is_none(),
    };
    let other = FORMATS
        .iter()
        .filter(|format| format.name != asked.name)
        .find(fits)?;
    Some(format!(
        "this is a report of {0}. Load it with --provider {0}",
        other.name
    ))
}
