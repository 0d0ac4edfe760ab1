//! `unstuck triage`: finds out whether a customer was charged twice, and why. It only reads, and
//! changes nothing.

mod find;
mod gather;
mod open_bundle;
mod others;
mod provider_id;
mod refunds;

use std::path::Path;

use serde_json::{Value, json};
use triage::reply::Languages;

use super::args::{self, TriageArgs};
use super::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::several::{self, Found, Place};
use crate::shell::export;
use ::triage::candidates::{Candidate, customer_rows};
use ::triage::case::Case;
use ::triage::case::file::to_json;
use ::triage::lanes::Lanes;
use ::triage::page::{self, svg::svg};
use ::triage::reply::{Language, customer};
use ::triage::search_term::unused_sentence;
use ::triage::verdict::{self, Cause, Confidence, OrderAnswer, Triage, Verdict};
use config::settings::Settings;
use find::Refused;
use gather::Search;
use payments::mask::Masks;
use payments::text::page::Page;
use pgconnect::Variable;

pub use find::MOST_ORDERS;

/// Prints the verdict for an evidence bundle, without a database or a provider.
pub fn from_bundle(
    args: &TriageArgs,
    file: &Path,
    languages: &Languages,
    out: &mut Out<'_>,
) -> CommandResult {
    let read = open_bundle::read(file).map_err(Failure::no_answer)?;
    read.passed_over
        .iter()
        .for_each(|message| out.error(message));
    let language = languages.find(&args.language).map_err(Failure::not_known)?;
    answer(
        args,
        &read.case,
        &Extras::default(),
        language,
        &format!("unstuck triage --from {}", file.display()),
        out,
    )
}

/// Finds the payment in the database and prints the verdict.
pub async fn run(
    args: &TriageArgs,
    all: &[Settings],
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let languages = all
        .first()
        .map(|settings| settings.team.languages.clone())
        .unwrap_or_default();
    let language = languages.find(&args.language).map_err(Failure::not_known)?;
    if let Some(file) = &args.refunds {
        refunds::check_name(file)?;
    }
    let what = args.what.as_deref().unwrap_or_default();
    // All databases are searched before the provider. A charge counts as having no rows only if
    // none of them has any.
    let first = all.get(..1).unwrap_or_default();
    let passes = if all.len() > 1 && args.lookup {
        vec![
            (Search::Database, all),
            (Search::Provider, all),
            (Search::AnyCharge, first),
        ]
    } else if all.len() > 1 {
        vec![(Search::Database, all)]
    } else {
        vec![(Search::AnyCharge, all)]
    };
    let mut found = Found::Nothing;
    let gap = std::sync::OnceLock::new();
    for (search, places) in passes {
        let ask = async |settings: &Settings| match Box::pin(gather::gather(
            args, what, search, settings, variable,
        ))
        .await
        {
            Err(Refused::Nothing(_)) => Found::Nothing,
            // The exact id is not here, so the search goes on elsewhere.
            Err(incomplete @ Refused::NoExactMatch(_)) => {
                gap.get_or_init(|| incomplete);
                Found::Nothing
            }
            Err(Refused::NotKnown(why)) => Found::NotKnown(why),
            found => Found::Here(found),
        };
        found = several::find(places, out, ask).await;
        if !matches!(found, Found::Nothing) {
            break;
        }
    }
    let found = match found {
        Found::Here(Place {
            found,
            settings,
            at_best,
            unreachable,
        }) => found.map(|found| (found, settings, at_best, unreachable)),
        Found::Nothing => Err(gap
            .into_inner()
            .unwrap_or_else(|| Refused::Nothing(what.to_owned()))),
        Found::NotKnown(why) => Err(Refused::NotKnown(why)),
    };
    let (gathered, settings, at_best, unreachable) = found.map_err(|refused| {
        if args.form.json {
            out.json(&no_answer(what, &refused, language));
        }
        refused.into_failure()
    })?;
    gathered
        .unanswered
        .iter()
        .for_each(|message| out.error(message));
    let place = if all.len() > 1 {
        format!(" -e {}", settings.name())
    } else {
        String::new()
    };
    if all.len() > 1 && (args.refunds.is_some() || args.others) {
        out.error(&format!(
            "Other affected orders are searched for only in {}. For each other database, run \
             the command again with one of its payments.",
            settings.name()
        ));
    }
    let code = match &args.refunds {
        Some(file) => refunds::write(args, file, &gathered, out).await?,
        None if args.others => others::list(args, &gathered, out).await?,
        None => {
            let extras = Extras::read(args, &gathered, unreachable, out).await;
            let link = gathered.link() + &place;
            answer(args, &gathered.case, &extras, language, &link, out)?
        }
    };
    Ok(if code == ExitCode::Ok { at_best } else { code })
}

/// What an answer shows besides its case.
#[derive(Default)]
struct Extras {
    /// A message for each database that did not respond.
    unreachable: Vec<String>,
    /// The terms of the search text that were not used.
    unused: Vec<String>,
    /// The payments of the same customer.
    customer: Vec<Candidate>,
}

impl Extras {
    async fn read(
        args: &TriageArgs,
        gathered: &gather::Gathered,
        unreachable: Vec<String>,
        out: &mut Out<'_>,
    ) -> Self {
        let mut customer = Vec::new();
        // Only the page lists them, and the search for an address may read a whole table.
        if !args.form.json && !args.form.svg {
            match Box::pin(gathered.store.payments_of_customer(&gathered.id)).await {
                Ok(payments) => customer = payments,
                Err(why) => out.error(&format!(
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

    fn add_to(&self, mut page: Page, case: &Case) -> Page {
        if self.customer.len() > 1 {
            let zone = case.zone.as_ref();
            let name = zone.map_or("UTC", |zone| &zone.name);
            page.section(format!("This customer's payments ({name})"));
            let mut masks = Masks::default();
            let rows = customer_rows(&self.customer, zone).into_iter();
            let rows = rows.map(|row| {
                row.map(|cell| masks.hide_in_id(&cell).into_owned())
                    .to_vec()
            });
            page.table(&["order", "amount", "when", "our status"], rows.collect());
        }
        page
    }
}

/// Prints the verdict in the requested format.
fn answer(
    args: &TriageArgs,
    case: &Case,
    extras: &Extras,
    language: &Language,
    link: &str,
    out: &mut Out<'_>,
) -> CommandResult {
    if let Some(file) = &args.export {
        write_new(file, &to_json(case)?)?;
    }
    let masked = case.clone().masked();
    let mut is = verdict::judge(&masked);
    is.missing.extend_from_slice(&extras.unreachable);
    if let Some(sentence) = unused_sentence(&extras.unused) {
        out.error(&sentence);
    }
    let whole_page = || extras.add_to(page::answer(&masked, &is, language, link), &masked);
    if args.form.json {
        out.json(&as_json(&masked, &is, language, &[], &extras.unused));
    } else if args.form.md {
        out.block(&whole_page().markdown());
    } else if args.form.svg {
        let title = masked.asked.clone().unwrap_or_else(|| "A case".to_owned());
        let order = is.order_labels().map(|order| format!(" Order: {order}."));
        let subtitle = format!(
            "Verdict: {}. Confidence: {}.{}",
            is.verdict.as_str(),
            is.confidence.as_str(),
            order.unwrap_or_default()
        );
        out.block(&svg(&Lanes::from_case(&masked), &title, &subtitle));
    } else {
        out.block(&whole_page().plain());
    }
    if let Some(file) = &args.export {
        out.error(&format!(
            "The evidence was written to {}, with customer data masked.",
            file.display()
        ));
    }
    Ok(code(&is))
}

/// Returns the verdict as one JSON object. Every field is present, and unknown values are null.
fn as_json(
    case: &Case,
    is: &Triage,
    language: &Language,
    candidates: &[Candidate],
    unused: &[String],
) -> Value {
    let only: Option<&OrderAnswer> = match is.orders.as_slice() {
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
        "customer_text": customer(case, is, language),
        "verdict": is.verdict,
        "cause": is.cause,
        "note": is.note,
        "charges": is.charges,
        "unattributed": case.unattributed.iter().filter_map(|charge| charge.provider_ref.as_ref()).collect::<Vec<_>>(),
        "lookup": case.lookup,
        "next": is.next,
        "application_steps": ::triage::inquiry::application_steps(case, is),
        "confidence": is.confidence,
        "story": is.story,
        "because": is.because,
        "missing": is.missing,
        "too_much": is.too_much,
        "give_back": is.to_refund().collect::<Vec<_>>(),
    })
}

/// Returns the same object for a search with no match or several. The reply then only says that the
/// case is being checked.
fn no_answer(what: &str, refused: &Refused, language: &Language) -> Value {
    let case = Case {
        asked: Some(what.to_owned()),
        ..Case::default()
    }
    .masked();
    let is = Triage {
        because: vec![refused.why()],
        ..verdict::judge(&Case::default())
    };
    as_json(&case, &is, language, refused.candidates(), refused.unused())
}

fn code(is: &Triage) -> ExitCode {
    if is.cause == Some(Cause::GlobalKey) {
        return ExitCode::Finding;
    }
    match is.verdict {
        Verdict::ChargedOnce | Verdict::NotCharged | Verdict::TwoOrders => match is.confidence {
            Confidence::High | Confidence::Medium => ExitCode::Ok,
            // A verdict with low confidence must not exit as "all is well".
            Confidence::Low => ExitCode::NotKnown,
        },
        Verdict::ChargedTwice | Verdict::LatentDouble | Verdict::PaidNotRecorded => {
            ExitCode::Finding
        }
        Verdict::InDoubt | Verdict::NotKnown => ExitCode::NotKnown,
    }
}

fn write_new(file: &Path, text: &str) -> Result<(), Failure> {
    let failed = |why| {
        format!(
            "{} was not written: {why}. Choose a new file name in a folder that you can \
             write to.",
            file.display()
        )
    };
    export::write_new(file, text).map_err(|why| Failure::not_known(failed(why)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_promise_is_no_all_is_well() {
        let of = |verdict, confidence| {
            let is = verdict::judge(&Case::default());
            code(&Triage {
                verdict,
                confidence,
                ..is
            })
            .number()
        };
        assert_eq!(of(Verdict::ChargedOnce, Confidence::Medium), 0);
        assert_eq!(of(Verdict::ChargedOnce, Confidence::Low), 3);
        assert_eq!(of(Verdict::ChargedTwice, Confidence::Low), 1);
        assert_eq!(of(Verdict::InDoubt, Confidence::High), 3);
    }
}
