//! Gets the proof that every charge of an order would have been seen: lists the periods that the
//! evidence lacks, and calibrates the search or the list.

use std::collections::BTreeMap;
use std::time::Duration;

use payments::calibration::Calibration;
use payments::calibration::probe::PaidRow;
use payments::evidence::{Observed, OrderSearch};
use payments::ids::ProviderAccount;
use payments::live::{MissingProof, Origin, ProofRequest, Question, SearchResult};
use payments::query::Window;
use payments::time::{Seconds, stamp};
use provider::AttemptPeriod;

use super::{Basis, Found, LookUp, Subject};
use crate::live::list_for_look_up;

/// How long a ticket lists missing periods. The next look-up goes on where it ended.
const SAVED_BUDGET: Duration = Duration::from_secs(20);

/// How long a look-up for a change lists. It has to be recent when the change is made.
const FRESH_BUDGET: Duration = Duration::from_secs(45);

/// The number of paid payments with which a search or a list is calibrated.
const SAMPLES: usize = 2;

/// How far from its row's times the charge of a sample is looked for.
const SAMPLE_MARGIN: Seconds = Seconds(900);

impl LookUp<'_> {
    pub(super) fn proof_request<'s>(
        &self,
        subject: &'s Subject<'_>,
        search: Option<SearchResult>,
        accepts: Origin,
    ) -> ProofRequest<'s> {
        ProofRequest {
            life: subject.life,
            account: subject.sent.account.as_ref(),
            asked_at: self.asked_at,
            search,
            list: self.account.scope.capabilities.list,
            accepts,
        }
    }

    fn request_of<'s>(&self, found: &'s Found<'_>) -> ProofRequest<'s> {
        // A paid charge that was just read authorises its own adoption. Any other change rests on
        // the proof.
        let accepts = if self.basis != Basis::Saved && !found.evidence.has_found_money() {
            Origin::ThisProcess
        } else {
            Origin::Saved
        };
        self.proof_request(&found.subject, found.search, accepts)
    }

    /// Sets how far the order of each answered look-up was searched.
    pub(super) async fn search_orders(&mut self, all: &mut [Found<'_>]) {
        let answered: Vec<&Found<'_>> = all.iter().filter(|one| one.was_answered()).collect();
        self.calibrate_search(&answered).await;
        let mut missing: BTreeMap<Option<ProviderAccount>, (Vec<Window>, Vec<&Observed>)> =
            BTreeMap::new();
        for found in &answered {
            let (periods, charges) = missing
                .entry(found.subject.sent.account.clone())
                .or_default();
            periods.extend(self.known.periods_to_list(&self.request_of(found)));
            let own = found.evidence.charges().iter();
            charges.extend(own.filter(|hit| hit.has_own_id_of(&found.subject.sent)));
        }
        for (account, (periods, charges)) in missing {
            self.list(account, periods, &charges).await;
        }
        let lacks_calibration = |found: &&Found<'_>| {
            let proof = self.known.prove(&self.request_of(found));
            proof == Err(MissingProof::Uncalibrated(Question::List))
        };
        if answered.iter().any(lacks_calibration) {
            self.calibrate_list().await;
        }
        for found in all.iter_mut().filter(|one| one.was_answered()) {
            found.order_search = Some(match self.known.prove(&self.request_of(found)) {
                Ok(proof) => OrderSearch::Complete(proof),
                Err(missing) => self.without_proof(&missing),
            });
        }
    }

    /// Lists periods, and adds them to the evidence.
    pub(super) async fn list(
        &mut self,
        account: Option<ProviderAccount>,
        periods: Vec<Window>,
        found: &[&Observed],
    ) {
        if periods.is_empty() || self.list_failure.is_some() {
            return;
        }
        let budget = match self.basis {
            Basis::Saved => SAVED_BUDGET,
            Basis::Fresh | Basis::FreshInBulk => FRESH_BUDGET,
        };
        let listing = list_for_look_up(self.account, &self.state, account, periods, found, budget);
        match Box::pin(listing).await {
            Ok(listed) => {
                self.known.add(&listed);
                self.learned.add(&listed);
            }
            Err(problem) => self.list_failure = Some(problem.to_string()),
        }
    }

    /// Returns paid payments whose charges a question with this delay has to show.
    ///
    /// Without any, the question counts for this look-up. Its calibration then limits the answer.
    async fn samples(&mut self, question: Question, delay: Seconds) -> Vec<PaidRow> {
        let mut rows = Vec::new();
        if self.calibration == Calibration::Confirmed {
            match self.store.paid_samples(self.account.name(), delay).await {
                Ok(paid) => rows = paid,
                Err(_) => return rows,
            }
        }
        if rows.is_empty() {
            self.known.note_calibrated(question, self.asked_at);
        }
        rows.truncate(SAMPLES);
        rows
    }

    async fn calibrate_search(&mut self, all: &[&Found<'_>]) {
        let is_paid = |found: &&Found<'_>| matches!(found.search, Some(SearchResult::Paid { .. }));
        let is_needed = |found: &&Found<'_>| {
            found.search.is_some()
                && !self
                    .known
                    .is_calibrated(Question::Search, &self.request_of(found))
        };
        if !all.iter().any(is_needed) {
            return;
        }
        let provider = self.account.provider();
        let mut has_found = all.iter().any(is_paid);
        if !has_found {
            let samples = self
                .samples(Question::Search, provider.terms().settle)
                .await;
            let mut queries = Vec::new();
            for row in samples {
                queries.push(row.query_without_id(&self.links));
            }
            let replies = Box::pin(provider.lookup_many(&queries, AttemptPeriod::Skip)).await;
            let mut searches = replies.iter().map(|reply| reply.search);
            has_found = searches.any(|search| matches!(search, Some(SearchResult::Paid { .. })));
        }
        if has_found {
            self.known.note_calibrated(Question::Search, self.asked_at);
            self.learned
                .note_calibrated(Question::Search, self.asked_at);
        }
    }

    /// Lists the time of a paid payment. The list is calibrated if it shows a charge of our rows.
    async fn calibrate_list(&mut self) {
        let Some(list) = self.account.scope.capabilities.list else {
            return;
        };
        let end = list.lag.before(self.asked_at);
        let samples = self.samples(Question::List, list.longest_delay()).await;
        let Some(account) = samples.first().map(|row| row.account.clone()) else {
            return;
        };
        let times = samples
            .iter()
            .flat_map(|row| [row.created_at, row.changed_at]);
        let around = |at| Window {
            from: SAMPLE_MARGIN.before(at),
            to: SAMPLE_MARGIN.after(at).min(end),
        };
        self.list(account, times.map(around).collect(), &[]).await;
    }

    fn without_proof(&self, missing: &MissingProof) -> OrderSearch {
        let why = match (missing, &self.list_failure) {
            (MissingProof::NoQuestion | MissingProof::Uncalibrated(Question::Search), _) => {
                return OrderSearch::KnownAttempts;
            }
            // The provider rejects the request itself, so this account has no list of that time.
            (_, Some(why)) if why.starts_with("400") => return OrderSearch::KnownAttempts,
            (MissingProof::Uncalibrated(Question::List), None) => format!(
                "the provider's list shows none of our paid payments, so it may cover another \
                 location or account. Check `list_parameters` in [providers.{}]",
                self.account.name()
            ),
            (MissingProof::Uncalibrated(Question::List), Some(why)) => {
                format!("the provider's list could not be tested: {why}")
            }
            (MissingProof::Unlisted(Window { from, to }), failure) => {
                let period = format!("the charges from {} to {}", stamp(*from), stamp(*to));
                match failure {
                    Some(why) => format!("{period} could not be searched: {why}"),
                    None => format!(
                        "there was no time to search {period}. Run `unstuck triage ORDER \
                         --lookup`, which goes on where this look-up ended"
                    ),
                }
            }
        };
        OrderSearch::Incomplete { why }
    }
}
