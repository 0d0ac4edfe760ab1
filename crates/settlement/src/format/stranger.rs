//! Recognises other kinds of report by their headings, so that the error can name the download that
//! is needed.

use super::{SETTLEMENT_REPORT_FORMATS, SettlementReportFormat, header_has_column};

/// A provider's report of another kind, which a user may have downloaded in place of the settlement report.
struct NonSettlementReport {
    /// The name of the settlement report format of the provider that issues this kind of report, if there is such a
    /// format.
    of: &'static str,
    /// The name that the provider gives to this kind of report.
    what: &'static str,
    /// The column headings that identify this kind of report, because the settlement report lacks them. Each heading is
    /// listed in all the languages in which the report can be downloaded.
    headings: &'static [&'static [&'static str]],
}

#[rustfmt::skip] // a table reads best in rows
const NON_SETTLEMENT_REPORTS: &[NonSettlementReport] = &[
    NonSettlementReport { of: "paypal", what: "PayPal's activity download", headings: &[
        &["TimeZone", "Time Zone", "Zeitzone", "Tijdzone", "Fuseau horaire", "Zona horaria", "Huso horario", "Fuso orario", "Fuso horário", "Strefa czasowa"],
        &["Gross", "Brutto", "Bruto", "Avant commission", "Lordo", "Valor bruto"],
        &["Net", "Netto", "Neto", "Líquido"],
    ] },
    NonSettlementReport { of: "paypal", what: "PayPal's transaction detail report (TRR), which also lists what was denied or is pending", headings: &[
        &["Transaction Event Code"], &["Transactional Status", "Transaction Status"],
    ] },
    NonSettlementReport { of: "adyen", what: "Adyen's payment accounting report", headings: &[&["Psp Reference"], &["Record Type"]] },
    NonSettlementReport { of: "adyen", what: "Adyen's received payment details report", headings: &[&["Psp Reference"], &["Risk Scoring", "Acquirer Response"]] },
    NonSettlementReport { of: "adyen", what: "Adyen's dispute report", headings: &[&["Dispute PSP Reference"]] },
    NonSettlementReport { of: "adyen", what: "Adyen's aggregate settlement details report", headings: &[&["Merchant/Company", "Merchant Account"], &["Aggregation"]] },
    NonSettlementReport { of: "stripe", what: "Stripe's export of payments", headings: &[&["id"], &["Amount Refunded"]] },
    NonSettlementReport { of: "stripe", what: "Stripe's list of payouts", headings: &[&["Arrival Date", "Arrival Date (UTC)", "payout_expected_arrival_date", "payout_status"]] },
    NonSettlementReport { of: "stripe", what: "a summary of Stripe", headings: &[&["reporting_category", "category"], &["count", "net_amount"]] },
    NonSettlementReport { of: "", what: "a report of Braintree", headings: &[&["Transaction ID"], &["Currency ISO Code"], &["Settlement Amount", "Amount Submitted For Settlement"]] },
    NonSettlementReport { of: "", what: "a report of Checkout.com", headings: &[&["Action Type"], &["Breakdown Type"]] },
    NonSettlementReport { of: "", what: "a report of Mollie", headings: &[&["Consumer name"], &["Settlement reference"]] },
    NonSettlementReport { of: "", what: "a report of Razorpay", headings: &[&["entity_id"], &["settlement_id"]] },
    NonSettlementReport { of: "", what: "a report of Square", headings: &[&["Gross Sales"], &["Net Total"]] },
];

/// Returns an error message if the column headings are those of a known kind of report other than the requested one.
/// The message names that report and says what to do instead.
pub(crate) fn describe_wrong_report(
    names: &[String],
    asked: &SettlementReportFormat,
) -> Option<String> {
    let missing = asked.required().first_missing(names);
    let is = |stranger: &&NonSettlementReport| {
        // A valid report may share column names with another provider's report.
        (stranger.of == asked.name || missing.is_some())
            && stranger
                .headings
                .iter()
                .all(|heading| header_has_column(names, heading))
    };
    if let Some(found) = NON_SETTLEMENT_REPORTS.iter().find(is) {
        let what = found.what;
        return Some(
            match SETTLEMENT_REPORT_FORMATS
                .iter()
                .find(|format| format.name == found.of)
            {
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
    let fits = |format: &&SettlementReportFormat| match format.name {
        "paypal" => begins || format.required().first_missing(names).is_none(),
        _ => format.required().first_missing(names).is_none(),
    };
    let other = SETTLEMENT_REPORT_FORMATS
        .iter()
        .filter(|format| format.name != asked.name)
        .find(fits)?;
    Some(format!(
        "this is a report of {0}. Load it with --provider {0}",
        other.name
    ))
}
