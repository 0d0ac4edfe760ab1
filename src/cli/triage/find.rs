//! Finds the records that match what the customer provided.

use super::gather::shell_argument;
use crate::cli::out::Failure;
use engine::clock;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::mask::Masks;
use store::postgres::PgStore;
use triage::candidates::{Candidate, MOST_CANDIDATES, Matched};
use triage::search_term::{SearchTerms, unused_sentence};

/// The most orders of one customer that one verdict covers.
pub const MOST_ORDERS: usize = 10;

/// The reason why a search produced no case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Refused {
    Nothing(String),
    /// Nothing matches as it was typed, and other spellings could not be searched for.
    NoExactMatch(String),
    /// Several records match, so the user must choose.
    /// The second list has the terms that were not used.
    Several(Vec<Candidate>, Vec<String>),
    /// The search could not be completed.
    NotKnown(String),
}

impl Refused {
    /// Returns the reason as a message.
    pub(super) fn why(&self) -> String {
        match self {
            Self::Nothing(what) => format!(
                "Nothing was found for {what:?}. Search for an order, payment, key, \
                 provider id or customer, for an amount with its date, or for a message that \
                 contains one of these. An amount without a date is searched for in the last \
                 week. With --lookup, an id that is not in the database is looked up at the \
                 provider."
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

    /// Returns the possible matches.
    pub(super) fn candidates(&self) -> &[Candidate] {
        match self {
            Self::Several(candidates, _) => candidates,
            Self::Nothing(_) | Self::NoExactMatch(_) | Self::NotKnown(_) => &[],
        }
    }

    /// Returns the terms of the search text on which the candidates do not rest.
    pub(super) fn unused(&self) -> &[String] {
        match self {
            Self::Several(_, unused) => unused,
            Self::Nothing(_) | Self::NoExactMatch(_) | Self::NotKnown(_) => &[],
        }
    }

    /// Converts the reason into an error that says how to continue.
    pub(super) fn into_failure(self) -> Failure {
        let mut message = vec![self.why()];
        message.extend(self.candidates().iter().map(candidate));
        message.extend(unused_sentence(self.unused()));
        if self
            .candidates()
            .iter()
            .any(|one| one.matched != Matched::Id)
        {
            message.push(
                "A match by amount, date or word may belong to another customer. Confirm the \
                 order before you reply."
                    .to_owned(),
            );
        }
        match self {
            Self::Nothing(_) | Self::Several(..) => Failure::finding(message.join("\n")),
            Self::NoExactMatch(_) | Self::NotKnown(_) => Failure::not_known(message.join("\n")),
        }
    }
}

/// Formats the command that selects a candidate, with the details that distinguish it.
fn candidate(one: &Candidate) -> String {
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
        Some(code) if !one.has_record() => shell_argument(code.as_str()),
        Some(_) | None => format!(
            "{} --scope {}",
            shell_argument(one.id.key.as_str()),
            shell_argument(one.id.scope.as_str())
        ),
    };
    format!(
        "  unstuck triage {name}   order {order}, {money}{at}, matched by {}",
        one.why
    )
}

/// Whether everything that matches was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Read {
    Whole,
    Cut,
}

/// Finds the matching records, one for each order. Every search term is tried, in the order of
/// [`SearchTerms`]. `unused` gets those on which the result does not rest, masked.
pub(super) async fn find(
    store: &PgStore,
    what: &str,
    scope: Option<&str>,
    unused: &mut Vec<String>,
) -> Result<Vec<RecordId>, Refused> {
    let mut trail = SearchTerms::from_text(what, clock::now().0);
    let (candidates, read) = candidates(store, &mut trail, what, scope).await?;
    if !candidates.is_empty() {
        let mut masks = Masks::default();
        unused.extend(
            trail
                .unused()
                .iter()
                .map(|term| masks.hide(term).into_owned()),
        );
    }
    if candidates.is_empty()
        && let Err(warning) = store.sees_all_rows().await
    {
        return Err(Refused::NotKnown(format!(
            "it is not certain whether anything matches {what:?}. {warning}"
        )));
    }
    choose(candidates, read, what, unused)
}

async fn candidates(
    store: &PgStore,
    trail: &mut SearchTerms,
    what: &str,
    scope: Option<&str>,
) -> Result<(Vec<Candidate>, Read), Refused> {
    let mut found: Vec<Candidate> = Vec::new();
    let mut read = Read::Whole;
    while let Some(clue) = trail.next(found.len()) {
        let mut page = match store.find(&clue).await {
            Ok(page) => page,
            Err(StoreError::TimedOut { .. }) if trail.skip_after_timeout() => continue,
            Err(error) => return Err(Refused::NotKnown(error.to_string())),
        };
        if page.len() >= MOST_CANDIDATES {
            read = Read::Cut;
        }
        // A key with its scope is how a candidate is chosen. As a number, it may also be another row's order or customer.
        let is_chosen =
            |one: &Candidate| one.id.key.as_str() == what && Some(one.id.scope.as_str()) == scope;
        if page.iter().any(is_chosen) {
            page.retain(is_chosen);
        }
        for one in trail.check(page) {
            let wanted = scope.is_none_or(|scope| one.id.scope.as_str() == scope);
            // Two words of one sentence may name the same purchase.
            if wanted && !found.iter().any(|known| known.id == one.id) {
                found.push(one);
            }
        }
    }
    match trail.gap() {
        Some(gap) if found.is_empty() => Err(Refused::NoExactMatch(gap)),
        Some(_) | None => Ok((found, read)),
    }
}

/// Chooses among the rows that a provider's charge leads to.
pub(super) fn choose_for_charge(
    candidates: &[Candidate],
    what: &str,
    scope: Option<&str>,
) -> Result<Vec<RecordId>, Refused> {
    let is_wanted = |one: &&Candidate| scope.is_none_or(|scope| one.id.scope.as_str() == scope);
    choose(
        candidates.iter().filter(is_wanted).cloned().collect(),
        Read::Whole,
        what,
        &[],
    )
}

/// The records of one order, or of all orders of one customer, form one case. Scopes are never
/// mixed. An amount, a date or a word identifies nobody, so the user must choose even if there is
/// only one match.
fn choose(
    candidates: Vec<Candidate>,
    read: Read,
    what: &str,
    unused: &[String],
) -> Result<Vec<RecordId>, Refused> {
    let Some(first) = candidates.first().cloned() else {
        return Err(match read {
            Read::Whole => Refused::Nothing(what.to_owned()),
            Read::Cut => Refused::NotKnown(format!(
                "{what:?} has more than {MOST_CANDIDATES} matches, and none of the first \
                 ones is in that scope. Search by the key instead."
            )),
        });
    };
    let mut orders: Vec<&Candidate> = Vec::new();
    for one in &candidates {
        let same = |known: &&Candidate| {
            known.id == one.id
                || (known.id.scope == one.id.scope
                    && known.order.is_some()
                    && known.order == one.order)
        };
        if !orders.iter().any(same) {
            orders.push(one);
        }
    }
    let named = read == Read::Whole && candidates.iter().all(|one| one.matched == Matched::Id);
    let customer = candidates
        .iter()
        .all(|one| one.why == "customer" && one.id.scope == first.id.scope);
    if named && (orders.len() == 1 || (customer && orders.len() <= MOST_ORDERS)) {
        return Ok(orders.into_iter().map(|one| one.id.clone()).collect());
    }
    Err(Refused::Several(candidates, unused.to_vec()))
}
