//! Finds the records that match what the customer provided.

use super::gather::quote_shell_argument;
use crate::cli::out::Failure;
use engine::clock;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::mask::SensitiveDataMasker;
use store::postgres::PgStore;
use triage::candidates::{
    MAX_SEARCH_CANDIDATES, MatchedField, PaymentSearchMatch, SearchMatchKind,
};
use triage::search_term::{SearchTermQueue, unused_terms_message};

/// The most orders of one customer that one verdict covers.
pub const MAX_ORDERS_PER_VERDICT: usize = 10;

/// The reason why a search did not yield a support case to triage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum TriageSearchError {
    Nothing(String),
    /// No record matches the search text exactly as it was typed, and the search for other spellings could not be
    /// completed.
    NoExactMatch(String),
    /// Several records match, so the user must choose. The second list has the search terms that were not used.
    Several(Vec<PaymentSearchMatch>, Vec<String>),
    /// The search could not be completed, so it is not known whether a matching payment exists. The text gives the
    /// reason.
    NotKnown(String),
}

impl TriageSearchError {
    /// Returns the reason as a message.
    pub(super) fn message_text(&self) -> String {
        match self {
            Self::Nothing(what) => format!(
                "Nothing was found for {what:?}. Search for an order, payment, key, \
                 provider id or customer, for an amount with its date, or for a message that \
                 contains one of these. An amount without a date is searched for in the last \
                 week. With --lookup, an id that is not in the database is looked up at the \
                 provider."
            ),
            Self::Several(candidates, _) if candidates.len() >= MAX_SEARCH_CANDIDATES => format!(
                "At least {0} candidates match, and only {0} are listed. Choose one with its \
                 command, or search by an id:",
                candidates.len()
            ),
            Self::Several(candidates, _) => {
                let s = if candidates.len() == 1 { "" } else { "s" };
                format!(
                    "{} candidate{s} found. Choose one with its command:",
                    candidates.len()
                )
            }
            Self::NoExactMatch(why) | Self::NotKnown(why) => format!("NOT KNOWN: {why}"),
        }
    }

    /// Returns the payments that may match the search if it found several, and otherwise an empty list.
    pub(super) fn candidates(&self) -> &[PaymentSearchMatch] {
        match self {
            Self::Several(candidates, _) => candidates,
            Self::Nothing(_) | Self::NoExactMatch(_) | Self::NotKnown(_) => &[],
        }
    }

    /// Returns the terms of the search text that were not used to find the candidates.
    pub(super) fn unused_search_terms(&self) -> &[String] {
        match self {
            Self::Several(_, unused) => unused,
            Self::Nothing(_) | Self::NoExactMatch(_) | Self::NotKnown(_) => &[],
        }
    }

    /// Converts the search error into a command failure whose message says how to continue.
    pub(super) fn into_failure(self) -> Failure {
        let mut message = vec![self.message_text()];
        message.extend(self.candidates().iter().map(format_command_to_pick_match));
        message.extend(unused_terms_message(self.unused_search_terms()));
        if self
            .candidates()
            .iter()
            .any(|one| one.matched != SearchMatchKind::Id)
        {
            message.push(
                "A match by amount, date or word may belong to another customer. Confirm the \
                 order before you reply."
                    .to_owned(),
            );
        }
        match self {
            Self::Nothing(_) | Self::Several(..) => Failure::problem_or_refusal(message.join("\n")),
            Self::NoExactMatch(_) | Self::NotKnown(_) => {
                Failure::with_not_known_exit_code(message.join("\n"))
            }
        }
    }
}

/// Formats the `unstuck triage` command that selects one search match, with the details that distinguish that match.
fn format_command_to_pick_match(one: &PaymentSearchMatch) -> String {
    let order = one.order_number().map_or("-", |order| order.as_str());
    let money = one
        .money
        .as_ref()
        .map_or_else(|| "amount NOT KNOWN".to_owned(), ToString::to_string);
    let at = one
        .at
        .map(|at| at.format(", %Y-%m-%d %H:%MZ").to_string())
        .unwrap_or_default();
    let name = match &one.names.order_code {
        _ if one.id.as_charge().is_some() && one.payment.is_none() => {
            format!("{} --lookup", quote_shell_argument(one.id.key.as_str()))
        }
        Some(code) if !one.has_idempotency_record() => quote_shell_argument(code.as_str()),
        Some(_) | None => format!(
            "{} --scope {}",
            quote_shell_argument(one.id.key.as_str()),
            quote_shell_argument(one.id.scope.as_str())
        ),
    };
    format!(
        "  unstuck triage {name}   order {order}, {money}{at}, matched by {}",
        one.field
    )
}

/// Whether all rows that match a search were read, or the list was cut off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MatchCompleteness {
    Whole,
    Cut,
}

/// Finds the matching records, one for each order. Every search term is tried, in the order of [`SearchTermQueue`]. The
/// terms that were not used for the result are masked and added to `unused`.
pub(super) async fn find_matching_records(
    store: &PgStore,
    what: &str,
    scope: Option<&str>,
    unused: &mut Vec<String>,
) -> Result<Vec<RecordId>, TriageSearchError> {
    let mut trail = SearchTermQueue::from_text(what, clock::now().0);
    let (candidates, read) = search_candidates(store, &mut trail, what, scope).await?;
    if !candidates.is_empty() {
        let mut masks = SensitiveDataMasker::default();
        unused.extend(
            trail
                .unused_terms()
                .iter()
                .map(|term| masks.mask_text(term).into_owned()),
        );
    }
    if candidates.is_empty()
        && let Err(warning) = store.ensure_all_rows_visible().await
    {
        return Err(TriageSearchError::NotKnown(format!(
            "it is not certain whether anything matches {what:?}. {warning}"
        )));
    }
    choose_records_to_triage(candidates, read, what, unused)
}

async fn search_candidates(
    store: &PgStore,
    trail: &mut SearchTermQueue,
    what: &str,
    scope: Option<&str>,
) -> Result<(Vec<PaymentSearchMatch>, MatchCompleteness), TriageSearchError> {
    let mut found: Vec<PaymentSearchMatch> = Vec::new();
    let mut read = MatchCompleteness::Whole;
    while let Some(clue) = trail.next(found.len()) {
        let mut page = match store.search_payments(&clue).await {
            Ok(page) => page,
            Err(StoreError::TimedOut { .. }) if trail.skip_after_timeout() => continue,
            Err(error) => return Err(TriageSearchError::NotKnown(error.to_string())),
        };
        if page.len() >= MAX_SEARCH_CANDIDATES {
            read = MatchCompleteness::Cut;
        }
        // A key with its scope is how a candidate is chosen. As a number, it may also be another row's order or customer.
        let is_chosen = |one: &PaymentSearchMatch| {
            one.id.key.as_str() == what && Some(one.id.scope.as_str()) == scope
        };
        if page.iter().any(is_chosen) {
            page.retain(is_chosen);
        }
        for one in trail.filter_and_flag_uncertain_matches(page) {
            let wanted = scope.is_none_or(|scope| one.id.scope.as_str() == scope);
            // Two words of one sentence may name the same purchase.
            if wanted && !found.iter().any(|known| known.id == one.id) {
                found.push(one);
            }
        }
    }
    match trail.incomplete_search_warning() {
        Some(gap) if found.is_empty() => Err(TriageSearchError::NoExactMatch(gap)),
        Some(_) | None => Ok((found, read)),
    }
}

/// Chooses the records of a support case from the database rows that match a provider's charge.
pub(super) fn choose_records_for_charge(
    candidates: &[PaymentSearchMatch],
    what: &str,
    scope: Option<&str>,
) -> Result<Vec<RecordId>, TriageSearchError> {
    let is_wanted =
        |one: &&PaymentSearchMatch| scope.is_none_or(|scope| one.id.scope.as_str() == scope);
    choose_records_to_triage(
        candidates.iter().filter(is_wanted).cloned().collect(),
        MatchCompleteness::Whole,
        what,
        &[],
    )
}

/// Chooses the records of a support case from the search matches. The records of one order, or of all orders of one
/// customer, form one case. Scopes are never mixed. An amount, a date or a word identifies nobody, so the user must
/// choose even if there is only one match.
fn choose_records_to_triage(
    candidates: Vec<PaymentSearchMatch>,
    read: MatchCompleteness,
    what: &str,
    unused: &[String],
) -> Result<Vec<RecordId>, TriageSearchError> {
    let Some(first) = candidates.first().cloned() else {
        return Err(match read {
            MatchCompleteness::Whole => TriageSearchError::Nothing(what.to_owned()),
            MatchCompleteness::Cut => TriageSearchError::NotKnown(format!(
                "{what:?} has more than {MAX_SEARCH_CANDIDATES} matches, and none of the first \
                 ones is in that scope. Search by the key instead."
            )),
        });
    };
    let mut orders: Vec<&PaymentSearchMatch> = Vec::new();
    for one in &candidates {
        let same = |known: &&PaymentSearchMatch| {
            known.id == one.id
                || (known.id.scope == one.id.scope
                    && known.order.is_some()
                    && known.order == one.order)
        };
        if !orders.iter().any(same) {
            orders.push(one);
        }
    }
    let named = read == MatchCompleteness::Whole
        && candidates
            .iter()
            .all(|one| one.matched == SearchMatchKind::Id);
    let customer = candidates
        .iter()
        .all(|one| one.field == MatchedField::Customer && one.id.scope == first.id.scope);
    if named && (orders.len() == 1 || (customer && orders.len() <= MAX_ORDERS_PER_VERDICT)) {
        return Ok(orders.into_iter().map(|one| one.id.clone()).collect());
    }
    Err(TriageSearchError::Several(candidates, unused.to_vec()))
}
