//! Runs a complete look-up of payments at one provider account.
//!
//! The provider is asked about each payment, and the periods of the order's life that the evidence
//! lacks are listed. The open charges that may be the order's are added, and the database says whose
//! each charge is. The result records whether every charge of the order would have been seen.

use monitor::store_error::StoreError;
use payments::calibration::{Calibration, CalibrationReport};
use payments::evidence::{Evidence, LookupOutcome, OrderLife, OrderSearch};
use payments::ids::ProviderRef;
use payments::links::Links;
use payments::live::{ChargeEvidence, Claim, Inquiry, ReconciliationState, SearchResult};
use payments::query::Query;
use payments::time::Instant;
use provider::{AttemptPeriod, HttpProvider};
use store::attribution::SentQuery;
use store::postgres::PgStore;

use super::account::Account;
use super::calibration::calibrate;
use super::clock;

mod attribution;
mod from_lists;
mod open_charges;
mod order_search;

/// What a look-up may rest on. Any operator can overwrite saved evidence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Basis {
    /// For screens, tickets and planning.
    Saved,
    /// For a change or an approval. Every charge is read now, and the absence of a charge is proven
    /// only by what this process has listed.
    Fresh,
    /// Like `Fresh`, for the steps of a large plan. A paid charge may be read from a list of its
    /// period, and the time of its payment's attempts is not listed again.
    FreshInBulk,
}

/// A payment that is being looked up.
struct Subject<'q> {
    own: &'q Query,
    /// The query in the values that the provider was sent.
    sent: Query,
    life: OrderLife,
}

/// The result of one payment's look-up so far.
struct Found<'q> {
    subject: Subject<'q>,
    evidence: Evidence,
    search: Option<SearchResult>,
    unconfirmed: Vec<ProviderRef>,
    order_search: Option<OrderSearch>,
}

/// One look-up of several payments.
struct LookUp<'a> {
    store: &'a PgStore,
    account: &'a Account,
    basis: Basis,
    calibration: Calibration,
    links: Links,
    asked_at: Instant,
    state: ReconciliationState,
    /// The account's evidence, with what this look-up has learned.
    known: ChargeEvidence,
    learned: ChargeEvidence,
    /// The reason why periods could not be listed.
    list_failure: Option<String>,
}

/// Looks up several payments at the provider, and returns one result for each, in the same order. A
/// list of charges that covers several payments is fetched only once.
pub async fn ask_provider(
    store: &PgStore,
    account: &Account,
    queries: &[Query],
    basis: Basis,
) -> Vec<Evidence> {
    if queries.is_empty() {
        return Vec::new();
    }
    let provider = account.provider();
    account.load_once().await;
    if basis == Basis::Saved {
        account.reuse_calibration();
    }
    let report = calibrate(store, provider).await;
    let mut look_up = LookUp::new(store, account, basis, &report);
    let sent = match store.as_sent_with_lives(queries, &look_up.links).await {
        Ok(sent) => sent,
        Err(error) => {
            let failed = |query| not_asked(provider, query, &error);
            return queries.iter().map(failed).collect();
        }
    };
    let subjects = queries.iter().zip(sent).map(Subject::new).collect();
    let mut all = Box::pin(look_up.find(subjects)).await;
    if !matches!(look_up.calibration, Calibration::Failed { .. }) {
        Box::pin(look_up.search_orders(&mut all)).await;
    }
    Box::pin(look_up.add_open_charges(&mut all)).await;
    look_up.attribute(&mut all).await;
    if look_up.learned != ChargeEvidence::default() {
        account.add(&look_up.learned).await;
    }
    let finish = |mut found: Found<'_>| {
        if let Some(search) = found.order_search {
            found.evidence = found.evidence.with_order_search(search);
        }
        found
            .evidence
            .warn_if_stored_id_is_unknown(found.subject.own);
        found.evidence.with_calibration(report.calibration.clone())
    };
    all.into_iter().map(finish).collect()
}

impl<'q> Subject<'q> {
    fn new((own, sent): (&'q Query, SentQuery)) -> Self {
        // Without any time, the order may have been charged at every time.
        let always = OrderLife {
            began_at: Instant::UNIX_EPOCH + chrono::TimeDelta::days(1),
            changed_at: Instant::UNIX_EPOCH,
        };
        Self {
            own,
            sent: sent.query,
            life: sent.life.unwrap_or(always),
        }
    }
}

impl Found<'_> {
    fn was_answered(&self) -> bool {
        !matches!(self.evidence.outcome, LookupOutcome::Unreachable { .. })
    }
}

impl<'a> LookUp<'a> {
    fn new(
        store: &'a PgStore,
        account: &'a Account,
        basis: Basis,
        report: &CalibrationReport,
    ) -> Self {
        let state = account.state_under(report);
        Self {
            store,
            account,
            basis,
            calibration: report.calibration.clone(),
            links: account.provider().links(),
            asked_at: clock::now().0,
            known: state.evidence().clone(),
            state,
            learned: ChargeEvidence::default(),
            list_failure: None,
        }
    }

    fn inquiry<'q>(&'q self, subject: &'q Subject<'q>) -> Inquiry<'q> {
        Inquiry {
            own: subject.own,
            sent: &subject.sent,
            life: subject.life,
            database: self.account.position_of(self.store),
            links: &self.links,
            has_unseen_databases: !self.account.unselected_databases.is_empty(),
        }
    }

    /// In a busy shop, the time of a payment's attempts is hundreds of pages. They are not listed
    /// again once the evidence has the payment's charge.
    fn attempt_period(&self, subject: &Subject<'_>) -> AttemptPeriod {
        let has_charge = || {
            let mut candidates = self.known.candidates(&self.inquiry(subject)).into_iter();
            candidates.any(|one| one.claim == Claim::Named && one.charge.class.moved_money())
        };
        if (self.state.is_busy() || self.basis == Basis::FreshInBulk) && has_charge() {
            AttemptPeriod::Skip
        } else {
            AttemptPeriod::List
        }
    }

    /// Finds each payment's own charges, in lists that the group shares or one by one.
    async fn find<'q>(&mut self, subjects: Vec<Subject<'q>>) -> Vec<Found<'q>> {
        let saved = Box::pin(self.answer_from_lists(&subjects)).await;
        let (mut all, mut listing, mut skipping) = (Vec::new(), Vec::new(), Vec::new());
        for (position, (subject, saved)) in subjects.into_iter().zip(saved).enumerate() {
            let Some(evidence) = saved else {
                match self.attempt_period(&subject) {
                    AttemptPeriod::List => listing.push((position, subject)),
                    AttemptPeriod::Skip => skipping.push((position, subject)),
                }
                continue;
            };
            let found = Found {
                subject,
                evidence,
                search: None,
                unconfirmed: Vec::new(),
                order_search: None,
            };
            all.push((position, found));
        }
        for (period, some) in [
            (AttemptPeriod::List, listing),
            (AttemptPeriod::Skip, skipping),
        ] {
            let sent: Vec<Query> = some.iter().map(|(_, one)| one.sent.clone()).collect();
            let replies = Box::pin(self.account.provider().lookup_many(&sent, period)).await;
            for ((position, subject), reply) in some.into_iter().zip(replies) {
                let found = Found {
                    subject,
                    evidence: reply.evidence,
                    search: reply.search,
                    unconfirmed: reply.unconfirmed,
                    order_search: None,
                };
                all.push((position, found));
            }
        }
        all.sort_by_key(|(position, _)| *position);
        all.into_iter().map(|(_, found)| found).collect()
    }
}

fn not_asked(provider: &HttpProvider, query: &Query, error: &StoreError) -> Evidence {
    let why =
        format!("the look-up was not sent, because the payment's ids could not be read: {error}");
    Evidence {
        id: None,
        operator: query.operator.clone(),
        provider: provider.name().clone(),
        started_at: clock::now().0,
        outcome: LookupOutcome::Unreachable {
            why,
            retry_after_s: None,
        },
        steps: Vec::new(),
        disputed: None,
    }
}
