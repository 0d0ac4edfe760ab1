//! Asks the provider about each payment by its ids, and for the charges from the time of its attempts.
//!
//! That time is listed even where saved evidence covers it. Its list also shows checkouts that can still be paid, and the
//! payer, which is never saved.

use std::sync::Arc;

use payments::evidence::{Evidence, LookupOutcome, ObservedCharge, OrderTimeSpan};
use payments::ids::ProviderRef;
use payments::query::ProviderLookUpQuery;
use payments::time::Instant;
use provider::{AnonymousCharges, AttemptPeriodListing, LookUpReply};
use reconcile::{CandidateMatchStrength, ChargeListingOrigin, LookedUpPayment, OrderSearchResult};
use store::operations::attribution::SentIds;

use super::anonymous::SharedReading;
use super::{BatchLookup, ProviderRole};
use crate::lookup::LookupPurpose;

/// A payment that is being looked up.
#[derive(Clone)]
pub(super) struct Subject<'q> {
    pub own: &'q ProviderLookUpQuery,
    /// The same query, with its ids in the form in which the service sent them to the provider.
    pub sent: ProviderLookUpQuery,
    pub life: OrderTimeSpan,
    pub first_row_at: Option<Instant>,
}

/// What the provider has shown for one payment.
pub(super) struct OwnCharges<'q> {
    pub subject: Subject<'q>,
    pub evidence: Evidence,
    /// What the provider's own search for the order's charges returned, if it was read completely.
    pub search: Option<OrderSearchResult>,
    /// The charges whose data may be out of date, so that they have to be read by their ids.
    pub unconfirmed: Vec<ProviderRef>,
    pub unlinked_declines: Vec<ObservedCharge>,
    /// The reason why a connected account may have a charge that this lookup has not seen.
    pub left_out: Option<String>,
    pub shared: Option<Arc<SharedReading>>,
}

impl Subject<'_> {
    /// Whether the order is paid by another payment, and no charge carries an id of this one.
    pub fn is_paid_only_by_sibling(&self, evidence: &Evidence) -> bool {
        self.own.has_paid_sibling
            && !evidence.charges().iter().any(|charge| {
                charge.has_any_id_from_query(self.own) || charge.has_any_id_from_query(&self.sent)
            })
    }
}

impl<'q> OwnCharges<'q> {
    pub fn new(subject: Subject<'q>, reply: LookUpReply) -> Self {
        Self {
            subject,
            evidence: reply.evidence,
            search: reply.search,
            unconfirmed: reply.unconfirmed,
            unlinked_declines: reply.unlinked_declines,
            left_out: None,
            shared: None,
        }
    }

    pub fn provider_responded(&self) -> bool {
        !matches!(self.evidence.outcome, LookupOutcome::Unreachable { .. })
    }

    /// Returns the charges that carry an id of the payment itself.
    pub fn named_charges(&self) -> impl Iterator<Item = &ObservedCharge> {
        let charges = self.evidence.charges().iter();
        charges.filter(|charge| charge.has_any_id_from_query(&self.subject.sent))
    }

    pub fn is_paid(&self) -> bool {
        (self.named_charges()).any(|charge| charge.class.has_ever_moved_money())
    }
}

impl BatchLookup<'_> {
    pub(super) fn subjects<'q>(
        &self,
        queries: &'q [ProviderLookUpQuery],
        ids: SentIds,
    ) -> Vec<Subject<'q>> {
        let all_sent = ids.apply_to(queries, &self.links);
        // An order without times may have been charged at any time. The extra day keeps the margins before `began_at`
        // after the epoch, and with the earlier `changed_at` no list counts as outdated by a change of the order.
        let always = OrderTimeSpan {
            began_at: Instant::UNIX_EPOCH + chrono::TimeDelta::days(1),
            changed_at: Instant::UNIX_EPOCH,
        };
        let mut subjects = Vec::new();
        for (own, mut sent) in queries.iter().zip(all_sent) {
            if self.role == ProviderRole::Other {
                sent.query.account = None;
            }
            if let (None, Some(id)) = (&sent.query.account, &own.provider_ref) {
                sent.query.account = self.account.account_of_charge(id);
            }
            subjects.push(Subject {
                own,
                sent: sent.query,
                life: sent.life.unwrap_or(always),
                first_row_at: sent.first_row_at,
            });
        }
        subjects
    }

    pub(super) async fn ask_about_each<'q>(
        &self,
        subjects: Vec<Subject<'q>>,
    ) -> Vec<OwnCharges<'q>> {
        let (mut listing, mut skipping) = (Vec::new(), Vec::new());
        for (position, subject) in subjects.into_iter().enumerate() {
            if self.may_skip_attempt_period(&subject) {
                skipping.push((position, subject));
            } else {
                listing.push((position, subject));
            }
        }
        let sharing = if (listing.iter()).all(|(_, subject)| self.may_rely_on_list(subject)) {
            AttemptPeriodListing::ShareUnlisted
        } else {
            AttemptPeriodListing::Share
        };
        let mut all = Vec::new();
        for (period, subjects) in [(sharing, listing), (AttemptPeriodListing::Skip, skipping)] {
            let (positions, subjects): (Vec<usize>, Vec<_>) = subjects.into_iter().unzip();
            let found = Box::pin(self.ask_with_shared_lists(subjects, period)).await;
            all.extend(positions.into_iter().zip(found));
        }
        all.sort_by_key(|(position, _)| *position);
        all.into_iter().map(|(_, found)| found).collect()
    }

    async fn ask_with_shared_lists<'q>(
        &self,
        subjects: Vec<Subject<'q>>,
        period: AttemptPeriodListing,
    ) -> Vec<OwnCharges<'q>> {
        let sent: Vec<_> = (subjects.iter().map(|subject| subject.sent.clone())).collect();
        let (replies, anonymous) =
            Box::pin(self.account.provider().lookup_many(&sent, period)).await;
        let mut all: Vec<_> = (subjects.into_iter().zip(replies))
            .map(|(subject, reply)| OwnCharges::new(subject, reply))
            .collect();
        for AnonymousCharges { payments, charges } in anonymous {
            let sharing = (all.iter_mut().enumerate())
                .filter_map(|(position, found)| payments.contains(&position).then_some(found));
            Box::pin(self.hand_out_anonymous_charges(charges, sharing.collect())).await;
        }
        all
    }

    /// A plan authorises nothing, so it neither searches for the charges of an order whose whole life is listed, nor lists
    /// them again. The proof has to hold up to now, and not only up to an earlier time.
    fn may_rely_on_list(&self, subject: &Subject<'_>) -> bool {
        let request = self.proof_request(subject, None, ChargeListingOrigin::Saved);
        let proof = self.known.prove_all_charges_seen(&request);
        self.purpose == LookupPurpose::Plan
            && proof.is_ok_and(|proof| proof.holds_until().is_none())
    }

    /// In a busy shop, the list of the time of the attempts takes hundreds of pages. It is skipped there once the
    /// payment's charge is known.
    fn may_skip_attempt_period(&self, subject: &Subject<'_>) -> bool {
        if !self.state.is_high_volume_shop() {
            return false;
        }
        let mut candidates = self.known.candidate_charges(self.candidate_query(subject));
        candidates.any(|candidate| {
            candidate.claim == CandidateMatchStrength::Named
                && candidate.charge.class.has_ever_moved_money()
        })
    }

    pub(super) fn candidate_query<'q>(&'q self, subject: &'q Subject<'q>) -> LookedUpPayment<'q> {
        LookedUpPayment {
            own: subject.own,
            sent: &subject.sent,
            life: subject.life,
            database: self.account.index_of_database(self.store),
            links: &self.links,
            has_unseen_databases: !self.account.has_all_databases(),
        }
    }
}
