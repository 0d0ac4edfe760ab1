//! Finds the records that match what the customer provided, and decides whether they are answered or listed.

use std::sync::Arc;

use super::choices::Choices;
use crate::cli::out::Failure;
use engine::account::ProviderAccountContext;
use engine::clock;
use engine::service_store::ServiceStore;
use engine::support::customer_search;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use safetext::mask::SensitiveDataMasker;
use triage::candidates::{
    MAX_SEARCH_CANDIDATES, MatchedField, PaymentSearchMatch, SearchMatchKind,
};
use triage::matched_order::MatchedOrder;
use triage::search_result::{SearchRemark, SearchResult};
use triage::search_term::SearchTermQueue;

/// The most orders of one customer that one verdict covers.
pub const MAX_ORDERS_PER_VERDICT: usize = 10;

/// The reason why a search did not yield a support case to triage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum TriageSearchError {
    Nothing(String),
    /// No payment matches the search text, and the remarks say what was found instead or was not searched.
    NoPayment(String, Vec<SearchRemark>),
    /// No record matches the search text exactly as it was typed, and the search for other spellings could not be
    /// completed.
    NoExactMatch(String),
    /// The user must choose.
    Several(Box<Choices>),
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
                 week. With --lookup, an id or an address is also looked up at the provider."
            ),
            Self::NoPayment(what, remarks) => {
                let opening = if remarks.iter().any(SearchRemark::is_about_customer) {
                    format!("No payment was found for {what:?}.")
                } else {
                    Self::Nothing(what.clone()).message_text()
                };
                (remarks.iter()).fold(opening, |text, remark| format!("{text} {remark}"))
            }
            Self::Several(choices) => choices.heading(choices.candidates.len()),
            Self::NoExactMatch(why) | Self::NotKnown(why) => format!("NOT KNOWN: {why}"),
        }
    }

    /// Whether nothing matches here, so that another database or the provider may be searched.
    pub(super) fn is_no_match(&self) -> bool {
        matches!(
            self,
            Self::Nothing(_) | Self::NoPayment(..) | Self::NoExactMatch(_)
        )
    }

    /// Returns the payments that may match the search if it found several, and otherwise an empty list.
    pub(super) fn candidates(&self) -> &[PaymentSearchMatch] {
        let Self::Several(choices) = self else {
            return &[];
        };
        &choices.candidates
    }

    /// Returns the terms of the search text that were not used to find the candidates.
    pub(super) fn unused_search_terms(&self) -> &[String] {
        let Self::Several(choices) = self else {
            return &[];
        };
        &choices.unused
    }

    /// Converts the search error into a command failure whose message says how to continue.
    pub(super) fn into_failure(self) -> Failure {
        match self {
            Self::Several(choices) => Failure::problem_or_refusal(choices.to_lines().join("\n")),
            Self::Nothing(_) | Self::NoPayment(..) => {
                Failure::problem_or_refusal(self.message_text())
            }
            Self::NoExactMatch(_) | Self::NotKnown(_) => {
                Failure::with_not_known_exit_code(self.message_text())
            }
        }
    }
}

impl From<StoreError> for TriageSearchError {
    fn from(error: StoreError) -> Self {
        Self::NotKnown(error.to_string())
    }
}

/// Who reads the result of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reader {
    /// A person gets the answer for an e-mail address that has one order.
    Person,
    /// A script gets an answer only for an id, and candidates otherwise.
    Script,
}

/// Whether the providers are asked too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lookup {
    On,
    Off,
}

/// What `triage` was asked.
#[derive(Debug, Clone, Copy)]
pub(super) struct Question<'a> {
    pub what: &'a str,
    pub scope: Option<&'a str>,
    pub reader: Reader,
    pub lookup: Lookup,
}

impl Question<'_> {
    fn is_in_scope(&self, found: &PaymentSearchMatch) -> bool {
        self.scope
            .is_none_or(|scope| found.id.scope.as_str() == scope)
    }

    /// A key with its scope is how a candidate is chosen. As a number, it may also be another row's order or customer.
    fn chooses(&self, found: &PaymentSearchMatch) -> bool {
        found.id.key.as_str() == self.what && Some(found.id.scope.as_str()) == self.scope
    }
}

/// Whether all rows that match a search were read, or the list was cut off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MatchCompleteness {
    Whole,
    Cut,
}

/// The matches for a question.
pub(super) struct Search<'a> {
    question: Question<'a>,
    result: SearchResult,
    read: MatchCompleteness,
    /// The terms that were not used for the result, masked.
    pub unused: Vec<String>,
    /// Why a search without results may have missed something.
    gap: Option<String>,
}

impl<'a> Search<'a> {
    /// Returns the search that has found these matches, of which those in other scopes are left out.
    pub(super) fn with_matches(question: Question<'a>, matches: Vec<PaymentSearchMatch>) -> Self {
        let mut search = Self {
            question,
            result: SearchResult::default(),
            read: MatchCompleteness::Whole,
            unused: Vec::new(),
            gap: None,
        };
        search.add(matches.into());
        search
    }

    /// Tries every search term, in the order of [`SearchTermQueue`]. The providers are asked about e-mail addresses.
    pub(super) async fn run(
        store: &ServiceStore,
        providers: &[Arc<ProviderAccountContext>],
        question: Question<'a>,
    ) -> Result<Self, TriageSearchError> {
        let mut terms = SearchTermQueue::from_text(question.what, clock::now().0);
        let mut search = Self::with_matches(question, Vec::new());
        while let Some(term) = terms.next(search.result.matches.len()) {
            let mut page =
                match Box::pin(customer_search::search_term(store, providers, &term)).await {
                    Err(StoreError::TimedOut { .. }) if terms.skip_after_timeout() => continue,
                    page => page?,
                };
            if let Some(chosen) = page.matches.iter().find(|found| question.chooses(found)) {
                let chosen = PaymentSearchMatch {
                    matched: SearchMatchKind::Id,
                    ..chosen.clone()
                };
                return Ok(Self::with_matches(question, vec![chosen]));
            }
            if page.matches.len() >= MAX_SEARCH_CANDIDATES {
                search.read = MatchCompleteness::Cut;
            }
            page.matches = terms.filter_and_flag_uncertain_matches(page.matches);
            search.add(page);
            // A script that passes four digits means the row with that id, and not a card.
            if question.reader == Reader::Script
                && !search.result.matches.is_empty()
                && terms.tries_card_digits_next()
            {
                break;
            }
        }
        if search.result.matches.is_empty() {
            search.gap = terms.incomplete_search_warning();
            if search.gap.is_none()
                && let Err(warning) = store.ensure_all_rows_visible().await
            {
                return Err(TriageSearchError::NotKnown(format!(
                    "it is not certain whether anything matches {:?}. {warning}",
                    question.what
                )));
            }
            return Ok(search);
        }
        let mut masks = SensitiveDataMasker::default();
        let unused = terms.unused_terms().iter();
        search.unused = unused
            .map(|term| masks.mask_text(term).into_owned())
            .collect();
        Ok(search)
    }

    fn add(&mut self, mut more: SearchResult) {
        for found in std::mem::take(&mut more.matches) {
            // Two words of one sentence may name the same purchase.
            let is_new = self.result.matches.iter().all(|known| known.id != found.id);
            if is_new && self.question.is_in_scope(&found) {
                self.result.matches.push(found);
            }
        }
        self.result.add(more);
    }

    /// Puts these matches before the others.
    pub(super) fn prepend(&mut self, mut first: SearchResult) {
        let matches = std::mem::take(&mut first.matches);
        let others = std::mem::replace(&mut self.result.matches, matches);
        self.result.add(first);
        self.add(others.into());
    }

    pub(super) fn remarks(&self) -> Vec<SearchRemark> {
        self.result.remarks()
    }

    /// Whether something matches, and no id says which purchase is meant.
    pub(super) fn is_open_to_choice(&self) -> bool {
        !self.result.matches.is_empty() && self.named_records().is_none()
    }

    /// Chooses the records of a support case, one for each order. An amount, a date or a word identifies nobody, so the
    /// user must choose even if there is only one match.
    pub(super) fn choose(&self) -> Result<Vec<RecordId>, TriageSearchError> {
        if self.result.matches.is_empty() {
            return Err(self.why_nothing_matches());
        }
        if let Some(ids) = self.named_records() {
            return Ok(ids);
        }
        let orders = MatchedOrder::group(&self.result.matches, self.question.what);
        if self.question.reader == Reader::Person
            && self.read == MatchCompleteness::Whole
            && let Some(only) = MatchedOrder::only_exact(&orders)
        {
            return Ok(vec![only.best.id.clone()]);
        }
        Err(self.ask_to_choose())
    }

    pub(super) fn ask_to_choose(&self) -> TriageSearchError {
        TriageSearchError::Several(Box::new(Choices {
            candidates: self.result.matches.clone(),
            orders: MatchedOrder::group(&self.result.matches, self.question.what),
            unused: self.unused.clone(),
            remarks: self.remarks(),
            lookup: self.question.lookup,
        }))
    }

    /// Returns the records that ids name: those of one order, or of all orders of one customer. Scopes are never mixed.
    fn named_records(&self) -> Option<Vec<RecordId>> {
        let matches = &self.result.matches;
        let first = matches.first()?;
        if self.read == MatchCompleteness::Cut
            || matches
                .iter()
                .any(|found| found.matched != SearchMatchKind::Id)
        {
            return None;
        }
        let orders = MatchedOrder::group(matches, self.question.what);
        if orders.len() == 1 {
            return Some(vec![first.id.clone()]);
        }
        let is_one_customer = (matches.iter())
            .all(|found| found.field == MatchedField::Customer && found.id.scope == first.id.scope);
        (is_one_customer && orders.len() <= MAX_ORDERS_PER_VERDICT)
            .then(|| orders.into_iter().map(|order| order.best.id).collect())
    }

    fn why_nothing_matches(&self) -> TriageSearchError {
        let (what, remarks) = (self.question.what, self.remarks());
        if let Some(gap) = &self.gap {
            return TriageSearchError::NoExactMatch(gap.clone());
        }
        if self.read == MatchCompleteness::Cut {
            return TriageSearchError::NotKnown(format!(
                "{what:?} has more than {MAX_SEARCH_CANDIDATES} matches, and none of the first \
                 ones is in that scope. Search by the key instead."
            ));
        }
        if remarks.is_empty() {
            return TriageSearchError::Nothing(what.to_owned());
        }
        TriageSearchError::NoPayment(what.to_owned(), remarks)
    }
}
