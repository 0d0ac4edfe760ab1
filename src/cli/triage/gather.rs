//! Builds a triage case: finds the records, reads them, and looks them up at the provider if
//! requested.

use std::io::IsTerminal as _;
use std::sync::Arc;

use super::args::{TriageArgs, TriageFormatArgs};
use super::find::{Lookup, Question, Reader, Search, TriageSearchError};
use super::provider_id;
use crate::cli::connect;
use config::settings::Settings;
use engine::account::ProviderAccountContext;
use engine::service_store::ServiceStore;
use engine::support::inquiry::{SupportCaseData, look_up_support_case_payments};
use engine::support::payer::list_charges_of_payer;
use payments::command_line::CommandLine;
use payments::ids::RecordId;
use payments::policy::OperatorContext;
use pgconnect::EnvVarReader;
use safetext::mask::SensitiveDataMasker;
use triage::case::{Charge, ProviderLookupSummary, SupportCase};
use triage::inquiry::summarise_provider_lookups;
use triage::verdict::{SupportCaseVerdict, decide_support_case_verdict};

/// A support case with its triage verdict, and the database and provider connections that it came from.
pub(super) struct TriagedSupportCase {
    pub id: RecordId,
    /// The command that reproduces this verdict.
    command: CommandLine,
    pub case: SupportCase,
    pub triage: SupportCaseVerdict,
    pub store: Arc<ServiceStore>,
    pub providers: Vec<Arc<ProviderAccountContext>>,
    pub context: OperatorContext,
    /// A message for each provider lookup that failed or proved nothing.
    pub unanswered: Vec<String>,
    /// The terms of the search text that were not used to find the case.
    pub unused: Vec<String>,
}

impl TriagedSupportCase {
    /// Returns the command that reproduces the verdict, with personal data masked. `environment` chooses among several
    /// databases.
    pub(super) fn masked_command(&self, environment: Option<&str>) -> String {
        let mut command = self.command.clone();
        if let Some(name) = environment {
            command = command.option("-e", name);
        }
        SensitiveDataMasker::default()
            .mask_personal_data_in_id(&command.to_string())
            .into_owned()
    }
}

/// Returns the arguments with `--lookup`, if a person reads the text in a terminal and a provider can be asked.
pub(super) fn with_lookup_in_terminal(args: &TriageArgs, all: &[Settings]) -> TriageArgs {
    let is_text = args.form == TriageFormatArgs::default();
    let has_provider = all.iter().any(|settings| !settings.providers.is_empty());
    TriageArgs {
        lookup: args.lookup || (is_text && has_provider && std::io::stdout().is_terminal()),
        ..args.clone()
    }
}

fn question<'a>(args: &'a TriageArgs, what: &'a str) -> Question<'a> {
    // Scripts rely on the exit code, so in a pipe it is the same for text and for JSON.
    let is_person = !args.form.json && std::io::stdout().is_terminal();
    Question {
        what,
        scope: args.scope.as_deref(),
        reader: if is_person {
            Reader::Person
        } else {
            Reader::Script
        },
        lookup: if args.lookup || args.refunds.is_some() {
            Lookup::On
        } else {
            Lookup::Off
        },
    }
}

/// Whether a triage search covers only our database or also the provider's charges.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TriageSearchExtent {
    Database,
    /// The search covers our database, and also asks the provider about an id that no database row stores.
    Provider,
    /// The search also covers the provider's charges, so a charge that matches no database row gets a verdict too.
    AnyCharge,
}

/// Finds and reads a support case, looks up its payments at the provider if requested, and returns it with its verdict.
pub(super) async fn find_and_triage_case(
    args: &TriageArgs,
    what: &str,
    extent: TriageSearchExtent,
    settings: &Settings,
    variable: EnvVarReader<'_>,
) -> Result<TriagedSupportCase, TriageSearchError> {
    let store = connect::build_store_for_reader(settings)
        .map_err(|error| TriageSearchError::NotKnown(error.to_string()))?;
    let store: Arc<ServiceStore> = Arc::new(store);
    let question = question(args, what);
    let asks = question.lookup == Lookup::On;
    let (providers, mut unanswered) = if asks {
        connect::open_provider_accounts(settings, &store, variable)
    } else {
        Default::default()
    };
    let context = settings.safety_check_context();
    let mut search = Box::pin(Search::run(&store, &providers, question)).await?;
    // A returning customer's address finds the earlier payments, and the ticket is most likely about such a charge.
    if asks && search.is_open_to_choice() {
        search.prepend(provider_id::find_rowless_charges(&store, &providers, what).await?);
    }
    let unused = search.unused.clone();
    let (ids, searched) = match search.choose() {
        Err(error) if error.is_no_match() && asks && extent != TriageSearchExtent::Database => {
            let found = provider_id::find_charge_named_in_text(&store, &providers, question)
                .await?
                .ok_or(error)?;
            if found.candidates.is_empty() && extent == TriageSearchExtent::AnyCharge {
                let case = provider_id::case_for_unmatched_charge(&found, what);
                let name = found.charge.provider_ref.as_str();
                return Ok(TriagedSupportCase {
                    id: RecordId::new(found.provider.as_str(), name),
                    command: CommandLine::triage(name).with_lookup(),
                    triage: decide_support_case_verdict(&case),
                    case,
                    store,
                    providers,
                    context,
                    unanswered,
                    unused,
                });
            }
            let ids = Search::with_matches(question, found.candidates.clone()).choose()?;
            (ids, Some(found))
        }
        ids => {
            unanswered.extend(search.remarks().iter().map(ToString::to_string));
            (ids?, None)
        }
    };
    Box::pin(engine::lookup::rowless::load_operations(
        &store, &providers, &ids,
    ))
    .await;
    let (mut inquiry, id) = read_support_case_for_records(&store, &ids, what).await?;
    // The order's own lookup may miss the charge that was searched for, which must be part of the
    // verdict.
    if let Some(found) = searched {
        let charge = Charge::looked_up(found.charge, found.asked_at);
        let charges = inquiry.case.charges.get_or_insert_default();
        charges.retain(|known| known.id() != charge.id());
        charges.push(charge);
    }
    if asks {
        let inquiries = std::slice::from_mut(&mut inquiry);
        look_up_support_case_payments(
            &store,
            &providers,
            &settings.operator,
            inquiries,
            &mut unanswered,
        )
        .await;
    }
    let of_payer = args.lookup.then_some(providers.as_slice());
    let judged = judge_after_lookups(&store, of_payer, &mut inquiry, &context);
    let (mut case, triage) = Box::pin(judged).await;
    case.lookup = asks.then(|| summarise_new_lookups(&inquiry, &case, &context));
    let command = CommandLine::triage_record(&id);
    Ok(TriagedSupportCase {
        command: match id.as_charge() {
            Some(charge) if store.rowless_charge(&id).is_some() => {
                CommandLine::triage(charge.as_str()).with_lookup()
            }
            Some(_) | None if asks => command.with_lookup(),
            Some(_) | None => command,
        },
        id,
        case,
        triage,
        store,
        providers,
        context,
        unanswered,
        unused,
    })
}

/// Returns the verdict that a person is shown. `providers` are asked for the payer's other charges first.
pub(in crate::cli) async fn judge_after_lookups(
    store: &Arc<ServiceStore>,
    providers: Option<&[Arc<ProviderAccountContext>]>,
    inquiry: &mut SupportCaseData,
    context: &OperatorContext,
) -> (SupportCase, SupportCaseVerdict) {
    inquiry.add_failed_calls(store).await;
    if let Some(providers) = providers {
        inquiry.case.payer = Some(Box::pin(list_charges_of_payer(store, providers, inquiry)).await);
    }
    let (mut case, triage) = inquiry.triage_verdict(context);
    engine::support::refunds::save_new_choices(store, &case, &triage).await;
    if let Some(at) = case.first_payment_time() {
        // Without the zone, the reply names its day in UTC and says so.
        case.zone = store.shop_time_zone(at).await.unwrap_or_default();
    }
    (case, triage)
}

/// Loads the support case that covers the given idempotency records, and returns it with the id of the first record.
async fn read_support_case_for_records(
    store: &ServiceStore,
    ids: &[RecordId],
    what: &str,
) -> Result<(SupportCaseData, RecordId), TriageSearchError> {
    let read = SupportCaseData::read_without_failed_calls(store, ids).await?;
    let (Some(mut inquiry), Some(id)) = (read, ids.first().cloned()) else {
        return Err(TriageSearchError::NotKnown(format!(
            "{what:?} was found, but is not linked to a payment. Search by the order or the \
             payment instead."
        )));
    };
    inquiry.case.set_asked(what);
    Ok((inquiry, id))
}

/// Summarises the provider lookups that were just made. Stored ones are left out.
fn summarise_new_lookups(
    inquiry: &SupportCaseData,
    case: &SupportCase,
    context: &OperatorContext,
) -> ProviderLookupSummary {
    let keys = inquiry.keys.iter().map(|key| key.with_evidence(&key.asked));
    summarise_provider_lookups(case, &keys.collect::<Vec<_>>(), context)
}
