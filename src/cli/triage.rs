//! `unstuck triage`: finds out whether a customer was charged twice, and why. It only reads, and
//! changes nothing.

mod choices;
mod find;
mod gather;
mod open_bundle;
mod others;
mod provider_id;
mod refunds;

use std::path::Path;

use serde_json::{Value, json};
use triage::next::SupportNextStep;
use triage::reply::{ReplyLanguage, ReplyLanguages, customer_reply_text};

use super::args::{self, TriageArgs};
use super::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::several::{self, DatabaseSearchResult, MatchInOneDatabase};
use crate::shell::export;
use ::triage::bundle::case_to_masked_json;
use ::triage::candidates::{PaymentSearchMatch, customer_payment_table_rows};
use ::triage::case::{Charge, SupportCase};
use ::triage::lanes::CaseTimeline;
use ::triage::page::svg::render_timeline_svg;
use ::triage::search_term::unused_terms_message;
use config::settings::Settings;
use document::Document;
use find::TriageSearchError;
use gather::TriageSearchExtent;
use payments::cause::DoubleChargeCause;
use pgconnect::EnvVarReader;
use safetext::mask::SensitiveDataMasker;
use triage::verdict;
use triage::verdict::{Confidence, DoubleChargeVerdict, OrderVerdict, SupportCaseVerdict};

pub use find::MAX_ORDERS_PER_VERDICT;
pub(super) use gather::judge_after_lookups;

/// Prints the verdict for an evidence bundle, without a database or a provider.
pub(crate) fn print_verdict_for_bundle(
    args: &TriageArgs,
    file: &Path,
    languages: &ReplyLanguages,
    out: &mut Out<'_>,
) -> CommandResult {
    let read = open_bundle::read_evidence_bundle(file).map_err(Failure::for_undetermined_result)?;
    read.passed_over
        .iter()
        .for_each(|message| out.print_error(message));
    let language = languages
        .find_by_code(&args.language)
        .map_err(Failure::with_not_known_exit_code)?;
    print_verdict(
        args,
        &read.case,
        &ExtraTriageOutput::default(),
        language,
        &format!("unstuck triage --from {}", file.display()),
        out,
    )
}

/// Finds the payment in the database and prints the verdict.
pub async fn run(
    args: &TriageArgs,
    all: &[Settings],
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let args = &gather::with_lookup_in_terminal(args, all);
    let languages = all
        .first()
        .map_or_default(|settings| settings.team.languages.clone());
    let language = languages
        .find_by_code(&args.language)
        .map_err(Failure::with_not_known_exit_code)?;
    if let Some(file) = &args.refunds {
        super::refund_file::check_name(file)?;
    }
    let what = args.what.as_deref().unwrap_or_default();
    // All databases are searched before the provider. A charge counts as having no rows only if
    // none of them has any.
    let first = all.get(..1).unwrap_or_default();
    let passes = if all.len() > 1 && args.lookup {
        vec![
            (TriageSearchExtent::Database, all),
            (TriageSearchExtent::Provider, all),
            (TriageSearchExtent::AnyCharge, first),
        ]
    } else if all.len() > 1 {
        vec![(TriageSearchExtent::Database, all)]
    } else {
        vec![(TriageSearchExtent::AnyCharge, all)]
    };
    out.show_activity("Searching for the payment and its charges");
    let mut found = DatabaseSearchResult::Nothing;
    let gap = std::sync::OnceLock::new();
    for (search, places) in passes {
        let ask = async |settings: &Settings| match Box::pin(gather::find_and_triage_case(
            args, what, search, settings, variable,
        ))
        .await
        {
            Err(TriageSearchError::Nothing(_)) => DatabaseSearchResult::Nothing,
            // The exact id is not here, so the search goes on elsewhere.
            Err(incomplete) if incomplete.is_no_match() => {
                gap.get_or_init(|| incomplete);
                DatabaseSearchResult::Nothing
            }
            Err(TriageSearchError::NotKnown(why)) => DatabaseSearchResult::NotKnown(why),
            found => DatabaseSearchResult::Here(found),
        };
        found = several::search_all_databases(places, out, ask).await;
        if !matches!(found, DatabaseSearchResult::Nothing) {
            break;
        }
    }
    let found = match found {
        DatabaseSearchResult::Here(MatchInOneDatabase {
            found,
            settings,
            at_best,
            unreachable,
        }) => found.map(|found| (found, settings, at_best, unreachable)),
        DatabaseSearchResult::Nothing => Err(gap
            .into_inner()
            .unwrap_or_else(|| TriageSearchError::Nothing(what.to_owned()))),
        DatabaseSearchResult::NotKnown(why) => Err(TriageSearchError::NotKnown(why)),
    };
    if let Err(TriageSearchError::Several(choices)) = &found
        && out.is_terminal()
        && !args.form.json
    {
        out.print(&choices.to_document());
        return Ok(ExitCode::Finding);
    }
    let (gathered, settings, at_best, unreachable) = found.map_err(|refused| {
        if args.form.json {
            out.print_json(&failed_search_json(what, &refused, language));
        }
        refused.into_failure()
    })?;
    gathered
        .unanswered
        .iter()
        .for_each(|message| out.print_error(message));
    if all.len() > 1 && (args.refunds.is_some() || args.others) {
        out.print_error(&format!(
            "Other affected orders are searched for only in {}. For each other database, run \
             the command again with one of its payments.",
            settings.environment_name()
        ));
    }
    let code = match &args.refunds {
        Some(file) => {
            let known = Box::pin(super::findings::find_double_charges(settings, variable));
            refunds::write_refunds_file(args, file, &gathered, known, settings.acting, out).await?
        }
        None if args.others => others::list_affected_orders(args, &gathered, out).await?,
        None => {
            let extras =
                ExtraTriageOutput::load_with_customer_payments(args, &gathered, unreachable, out)
                    .await;
            let environment = (all.len() > 1).then(|| settings.environment_name());
            let link = gathered.masked_command(environment);
            print_verdict(args, &gathered.case, &extras, language, &link, out)?
        }
    };
    Ok(if code == ExitCode::Ok { at_best } else { code })
}

/// The additional information that is printed with a triage verdict, besides the case itself.
#[derive(Default)]
struct ExtraTriageOutput {
    /// A message for each database that did not respond.
    unreachable: Vec<String>,
    /// The terms of the search text that were not used.
    unused: Vec<String>,
    /// The payments of the same customer.
    customer: Vec<PaymentSearchMatch>,
}

impl ExtraTriageOutput {
    async fn load_with_customer_payments(
        args: &TriageArgs,
        gathered: &gather::TriagedSupportCase,
        unreachable: Vec<String>,
        out: &mut Out<'_>,
    ) -> Self {
        let mut customer = Vec::new();
        // Only the page lists them, and the search for an address may read a whole table.
        if !args.form.json && !args.form.svg {
            match Box::pin(gathered.store.payments_of_customer(&gathered.id)).await {
                Ok(payments) => customer = payments,
                Err(why) => out.print_error(&format!(
                    "The customer's other payments are NOT KNOWN: {why}"
                )),
            }
        }
        Self {
            unreachable,
            unused: gathered.unused.clone(),
            customer,
        }
    }

    fn add_customer_payments_section(&self, mut page: Document, case: &SupportCase) -> Document {
        if self.customer.len() > 1 {
            let zone = case.zone.as_ref();
            let mut masks = SensitiveDataMasker::default();
            let rows = customer_payment_table_rows(&self.customer, zone).into_iter();
            let rows =
                rows.map(|row| row.map(|cell| masks.mask_personal_data_in_id(&cell).into_owned()));
            page.details(|page| {
                document::purchase::add_customer_payments(page, case, rows.collect());
            });
        }
        page
    }
}

/// Prints the verdict in the requested format.
fn print_verdict(
    args: &TriageArgs,
    case: &SupportCase,
    extras: &ExtraTriageOutput,
    language: &ReplyLanguage,
    link: &str,
    out: &mut Out<'_>,
) -> CommandResult {
    if let Some(file) = &args.export {
        write_new_file(file, &case_to_masked_json(case)?)?;
    }
    let masked = case.clone().with_personal_data_masked();
    let mut is = verdict::decide_support_case_verdict(&masked);
    is.missing.extend_from_slice(&extras.unreachable);
    if let Some(sentence) = unused_terms_message(&extras.unused) {
        out.print_error(&sentence);
    }
    let whole_page = || {
        extras.add_customer_payments_section(
            document::purchase::ticket(&masked, &is, language, link),
            &masked,
        )
    };
    if args.form.json {
        out.print_json(&verdict_json(&masked, &is, language, &[], &extras.unused));
    } else if args.form.md {
        out.print_lines(&whole_page().to_markdown());
    } else if args.form.svg {
        let title = masked.asked.clone().unwrap_or_else(|| "A case".to_owned());
        let order = is
            .format_order_numbers()
            .map(|order| format!(" Order: {order}."));
        let subtitle = format!(
            "Verdict: {}. Confidence: {}.{}",
            is.verdict.as_str(),
            is.confidence.as_str(),
            order.unwrap_or_default()
        );
        out.print_lines(&render_timeline_svg(
            &CaseTimeline::from_case(&masked),
            &title,
            &subtitle,
        ));
    } else {
        out.print(&whole_page());
    }
    if let Some(file) = &args.export {
        out.print_error(&format!(
            "The evidence was written to {}, with customer data masked.",
            file.display()
        ));
    }
    Ok(exit_code_for_verdict(&is))
}

/// Returns the verdict as one JSON object. Every field is present, and unknown values are null.
fn verdict_json(
    case: &SupportCase,
    is: &SupportCaseVerdict,
    language: &ReplyLanguage,
    candidates: &[PaymentSearchMatch],
    unused: &[String],
) -> Value {
    let only: Option<&OrderVerdict> = match is.orders.as_slice() {
        [one] => Some(one),
        [] | [..] => None,
    };
    json!({
        "asked": case.asked,
        "as_of": case.now,
        "order": only.and_then(|one| one.order.as_ref()),
        "order_code": only.and_then(|one| one.order_code.as_ref()),
        "orders": is.orders,
        "candidates": candidates,
        "unused_terms": unused,
        "customer_text": customer_reply_text(case, is, language),
        "verdict": is.verdict,
        "cause": is.cause,
        "note": is.note,
        "charges": is.charges,
        "unattributed": case.unattributed_to_show().filter_map(Charge::id).collect::<Vec<_>>(),
        "lookup": case.lookup,
        "next": SupportNextStep::from(is.next),
        "application_steps": ::triage::inquiry::application_recovery_instructions(case, is),
        "confidence": is.confidence,
        "story": is.story,
        "because": is.because,
        "missing": is.missing,
        "too_much": is.too_much,
        "give_back": is.charges_to_refund().collect::<Vec<_>>(),
    })
}

/// Returns the verdict's JSON object for a search that had no match or several. The reply to the customer then only
/// says that the case is being checked.
fn failed_search_json(what: &str, refused: &TriageSearchError, language: &ReplyLanguage) -> Value {
    let mut case = SupportCase::default();
    case.set_asked(what);
    let case = case.with_personal_data_masked();
    let is = SupportCaseVerdict {
        because: vec![refused.message_text()],
        ..verdict::decide_support_case_verdict(&SupportCase::default())
    };
    verdict_json(
        &case,
        &is,
        language,
        refused.candidates(),
        refused.unused_search_terms(),
    )
}

fn exit_code_for_verdict(is: &SupportCaseVerdict) -> ExitCode {
    if is.cause == Some(DoubleChargeCause::GlobalKey) {
        return ExitCode::Finding;
    }
    match is.verdict {
        DoubleChargeVerdict::ChargedOnce
        | DoubleChargeVerdict::NotCharged
        | DoubleChargeVerdict::TwoOrders => match is.confidence {
            Confidence::High | Confidence::Medium => ExitCode::Ok,
            // A verdict with low confidence must not exit as "all is well".
            Confidence::Low => ExitCode::NotKnown,
        },
        DoubleChargeVerdict::ChargedTwice
        | DoubleChargeVerdict::LatentDouble
        | DoubleChargeVerdict::PaidNotRecorded => ExitCode::Finding,
        DoubleChargeVerdict::InDoubt | DoubleChargeVerdict::NotKnown => ExitCode::NotKnown,
    }
}

pub(super) fn write_new_file(file: &Path, text: &str) -> Result<(), Failure> {
    let failed = |why| {
        format!(
            "{} was not written: {why}. Choose a new file name in a folder that you can \
             write to.",
            file.display()
        )
    };
    export::write_new_private_file(file, text)
        .map_err(|why| Failure::with_not_known_exit_code(failed(why)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uncertain_verdict_never_exits_with_success() {
        let of = |verdict, confidence| {
            let is = verdict::decide_support_case_verdict(&SupportCase::default());
            exit_code_for_verdict(&SupportCaseVerdict {
                verdict,
                confidence,
                ..is
            })
            .number()
        };
        assert_eq!(of(DoubleChargeVerdict::ChargedOnce, Confidence::Medium), 0);
        assert_eq!(of(DoubleChargeVerdict::ChargedOnce, Confidence::Low), 3);
        assert_eq!(of(DoubleChargeVerdict::ChargedTwice, Confidence::Low), 1);
        assert_eq!(of(DoubleChargeVerdict::InDoubt, Confidence::High), 3);
    }
}
