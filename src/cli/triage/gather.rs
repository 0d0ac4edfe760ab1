//! Builds a triage case: finds the records, reads them, and looks them up at the provider if
//! requested.

use std::sync::Arc;

use super::args::TriageArgs;
use super::find::{Refused, choose_for_charge, find};
use super::provider_id;
use crate::cli::connect;
use config::settings::Settings;
use engine::account::Account;
use engine::inquiry::{Inquiry, look_up};
use payments::ids::RecordId;
use payments::mask::Masks;
use payments::policy::Context;
use pgconnect::Variable;
use store::postgres::PgStore;
use triage::case::{Case, LookupSummary};
use triage::inquiry::{KeyFile, lookup_summary};
use triage::verdict::{Triage, judge};

/// A case with its verdict, and the connections that it came from.
pub(super) struct Gathered {
    pub id: RecordId,
    /// The command that reproduces this verdict.
    command: String,
    pub case: Case,
    pub triage: Triage,
    pub store: Arc<PgStore>,
    pub providers: Vec<Arc<Account>>,
    pub context: Context,
    /// A message for each look-up that failed or proved nothing.
    pub unanswered: Vec<String>,
    /// The terms of the search text on which the case does not rest.
    pub unused: Vec<String>,
}

impl Gathered {
    /// Returns the command that reproduces the verdict, with personal data masked.
    pub(super) fn link(&self) -> String {
        Masks::default().hide_in_id(&self.command).into_owned()
    }
}

/// Quotes a word for a shell, if necessary.
pub(super) fn shell_argument(text: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./:@%+=,".contains(c);
    if !text.is_empty() && !text.starts_with('-') && text.chars().all(plain) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', "'\\''"))
    }
}

/// The extent of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Search {
    Database,
    /// The provider is also asked about an id that no row stores.
    Provider,
    /// A charge that matches no row also gets a verdict.
    AnyCharge,
}

/// Finds and reads the case, looks it up if requested, and returns it with its verdict.
pub(super) async fn gather(
    args: &TriageArgs,
    what: &str,
    search: Search,
    settings: &Settings,
    variable: Variable<'_>,
) -> Result<Gathered, Refused> {
    let store =
        connect::patient_store(settings).map_err(|error| Refused::NotKnown(error.to_string()))?;
    let store: Arc<PgStore> = Arc::new(store);
    let asks = args.lookup || args.refunds.is_some();
    let (providers, mut unanswered) = if asks {
        connect::open_accounts(settings, &store, variable)
    } else {
        Default::default()
    };
    let scope = args.scope.as_deref();
    let context = settings.context();
    let mut unused = Vec::new();
    let (ids, charge) = match find(&store, what, scope, &mut unused).await {
        Err(no_match @ (Refused::Nothing(_) | Refused::NoExactMatch(_)))
            if asks && search != Search::Database =>
        {
            let found = provider_id::find(&store, &providers, what)
                .await?
                .ok_or(no_match)?;
            if found.candidates.is_empty() && search == Search::AnyCharge {
                let case = provider_id::case_without_rows(&found, what);
                let name = found.charge.provider_ref.as_str();
                return Ok(Gathered {
                    id: RecordId::new(found.provider.as_str(), name),
                    command: format!("unstuck triage {} --lookup", shell_argument(name)),
                    triage: judge(&case),
                    case,
                    store,
                    providers,
                    context,
                    unanswered,
                    unused,
                });
            }
            let ids = choose_for_charge(&found.candidates, what, scope)?;
            (ids, Some(provider_id::charge_row(&found)))
        }
        ids => (ids?, None),
    };
    let (mut inquiry, id) = read(&store, &ids, what).await?;
    // The order's own look-up may miss the charge that was searched for, which must be part of the
    // verdict.
    if let Some(charge) = charge {
        let charges = inquiry.case.charges.get_or_insert_default();
        charges.retain(|known| known.provider_ref != charge.provider_ref);
        charges.push(charge);
    }
    if asks {
        let inquiries = std::slice::from_mut(&mut inquiry);
        look_up(
            &store,
            &providers,
            &settings.operator,
            inquiries,
            &mut unanswered,
        )
        .await;
    }
    let (mut case, triage) = inquiry.answer(&context);
    case.lookup = asks.then(|| summarise(&inquiry, &case, &context));
    if let Some(at) = case.began_at() {
        // Without the zone, the reply names its day in UTC and says so.
        case.zone = store.shop_zone(at).await.unwrap_or_default();
    }
    Ok(Gathered {
        command: format!(
            "unstuck triage {} --scope {}",
            shell_argument(id.key.as_str()),
            shell_argument(id.scope.as_str())
        ),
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

/// Reads the case of the records, and returns it with the first of them.
async fn read(
    store: &PgStore,
    ids: &[RecordId],
    what: &str,
) -> Result<(Inquiry, RecordId), Refused> {
    let read = Inquiry::read(store, ids)
        .await
        .map_err(|error| Refused::NotKnown(error.to_string()))?;
    let (Some(mut inquiry), Some(id)) = (read, ids.first().cloned()) else {
        return Err(Refused::NotKnown(format!(
            "{what:?} was found, but is not linked to a payment. Search by the order or the \
             payment instead."
        )));
    };
    inquiry.case.asked = Some(what.to_owned());
    Ok((inquiry, id))
}

/// Summarises the look-ups that were just made. Stored ones are left out.
fn summarise(inquiry: &Inquiry, case: &Case, context: &Context) -> LookupSummary {
    let keys = inquiry.keys.iter().map(|key| KeyFile {
        id: &key.id,
        detail: key.facts.as_ref().map(|facts| &facts.detail),
        evidence: &key.asked,
    });
    lookup_summary(case, &keys.collect::<Vec<_>>(), context)
}
