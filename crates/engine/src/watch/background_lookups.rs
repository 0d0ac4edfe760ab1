//! Looks up the open payments in the background, so that the first screen can say what happened
//! to their money. The results are kept in memory, and no change is ever based on them.

use crate::account::MIN_PAYMENTS_TO_SHARE;
use crate::lookup::LookupPurpose;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use payments::next_step::NextStep;
use tokio::sync::watch;

use crate::account::ProviderAccountContext;
use crate::clock;
use crate::lookup::look_up_idempotency_records;
use crate::service_store::ServiceStore;
use guard::standing::Standing;
use monitor::backlog::made_during_incident;
use monitor::incident::{FindingsByPurchase, Payment, Queue, Risk, Sources};
use monitor::snapshot::{OperatorAttentionLevel, Snapshot};
use monitor::survey::Survey;
use payments::balance::PaymentState;
use payments::evidence::{Evidence, LookUpCalibrationResult, LookupOutcome};
use payments::finding::FindingKind;
use payments::ids::{RecordId, Version};
use payments::policy::OperatorContext;
use payments::record::Record;
use payments::time::{Instant, Seconds, age};
use reconcile::LiveReconciliationStatus;

/// The size of the first batch of background provider lookups. It is small so that its result comes soon.
const FIRST_BATCH_SIZE: usize = 50;
const MAX_BATCH_SIZE: usize = 400;

/// The minimum delay before a payment is looked up again after the provider reported a final state; otherwise
/// `OPEN_RESULT_RECHECK_DELAY` applies. The delay grows to a tenth of the payment's age, up to [`MAX_REPEAT_LOOK_UP_DELAY`].
const FINAL_RESULT_RECHECK_DELAY: Seconds = Seconds(300);
const OPEN_RESULT_RECHECK_DELAY: Seconds = Seconds(30);
const MAX_REPEAT_LOOK_UP_DELAY: Seconds = Seconds(6 * 3_600);

/// After a batch of repeated provider lookups, the pause before the next batch is this many times the batch's
/// duration.
const PAUSE_TO_BATCH_DURATION_RATIO: u32 = 10;

/// The pause when no provider lookup is due, or after a database error.
const IDLE_SLEEP_DURATION: Duration = Duration::from_secs(5);

/// Passes the open payments of each snapshot to the background task that looks them up at their providers, and returns
/// the task's results.
pub struct LookupTask {
    wanted: watch::Sender<Vec<Target>>,
    results: watch::Receiver<Arc<Survey>>,
    store: Arc<ServiceStore>,
}

impl LookupTask {
    /// Starts the background task that looks up open payments at their providers. The task ends when the feed is
    /// dropped.
    pub fn start(
        store: Arc<ServiceStore>,
        providers: Vec<Arc<ProviderAccountContext>>,
        context: OperatorContext,
    ) -> Self {
        let (wanted, open) = watch::channel(Vec::new());
        let (published, results) = watch::channel(Arc::default());
        let surveyor = LookupWorker {
            store: Arc::clone(&store),
            providers,
            context,
            published,
            known: BTreeMap::new(),
            passing_since: HashMap::new(),
            kept: HashMap::new(),
        };
        tokio::spawn(surveyor.run(open));
        Self {
            wanted,
            results,
            store,
        }
    }

    pub(crate) fn subscribe_to_results(&self) -> watch::Receiver<Arc<Survey>> {
        self.results.clone()
    }

    pub(crate) fn add_to_snapshot(&self, snapshot: &mut Snapshot) {
        // Until live reconciliation has a first result, the lists may be full of abandoned checkouts.
        let is_ready = snapshot
            .live
            .iter()
            .all(|one| one.status != LiveReconciliationStatus::NotStarted);
        if is_ready && self.store.current_operator_attention() != OperatorAttentionLevel::Distant {
            let mut open = snapshot.stuck_payments();
            open.extend(self.unpaid_of_incident(snapshot, &open));
            let open = targets(open, snapshot);
            self.wanted
                .send_if_modified(|wanted| std::mem::replace(wanted, open) != *wanted);
        }
        snapshot.survey = Some(Arc::clone(&self.results.borrow()));
    }

    /// Most shops always have abandoned checkouts, so only those of the incident are looked up. Those that are to be
    /// ended stay when the stuck payments are done.
    fn unpaid_of_incident<'s>(&self, snapshot: &'s Snapshot, stuck: &[&Record]) -> Vec<&'s Record> {
        let set_aside = &snapshot.details.set_aside;
        let results = self.results.borrow();
        let payment = |record| Payment {
            record,
            risk: Risk::SetAside,
            standing: results.of_record(record).cloned(),
        };
        let sources = Sources {
            payments: &Vec::from_iter(set_aside.iter().map(payment)),
            findings: &FindingsByPurchase::default(),
            order_model: snapshot.order_model,
        };
        let mut unpaid = made_during_incident(set_aside, stuck, snapshot.db_now);
        let entries = set_aside.iter().zip(sources.entries());
        unpaid.extend(
            entries
                .filter(|(_, entry)| entry.queue != Queue::Idle)
                .map(|(record, _)| record),
        );
        let mut seen = HashSet::new();
        unpaid.retain(|record| seen.insert(&record.id));
        unpaid
    }
}

/// A payment to look up. It is looked up again as soon as its row or its findings change, or its lease expires.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Target {
    id: RecordId,
    /// Absent for a payment that is in no list.
    version: Option<Version>,
    findings: BTreeSet<FindingKind>,
    /// The end of a lease that is still live. A lookup during the lease can only say to wait.
    leased_until: Option<Instant>,
}

/// Returns the open payments, then the finished ones that may need a correction, and then those with another finding.
fn targets(open: Vec<&Record>, snapshot: &Snapshot) -> Vec<Target> {
    let mut found: HashMap<RecordId, BTreeSet<FindingKind>> = HashMap::new();
    for finding in snapshot.open_findings() {
        let kinds = found.entry(finding.operation()).or_default();
        kinds.insert(finding.kind);
    }
    let target = |id: &RecordId, record: Option<&Record>| Target {
        id: id.clone(),
        version: record.map(|record| record.version.clone()),
        leased_until: record
            .and_then(|record| record.lease.until)
            .filter(|until| *until > snapshot.db_now),
        findings: found.get(id).cloned().unwrap_or_default(),
    };
    let listed: HashSet<&RecordId> = open.iter().map(|record| &record.id).collect();
    let mut all: Vec<Target> = (open.into_iter())
        .map(|record| target(&record.id, Some(record)))
        .collect();
    // A payment with a finding already has a state, so it comes last.
    all.sort_by_key(|target| !target.findings.is_empty());
    let candidates = snapshot.correction_candidates();
    // A lookup may know more than the list behind a finding, such as that a decline can still be overturned.
    let others: BTreeSet<&RecordId> = snapshot
        .open_findings()
        .filter(|finding| finding.kind != FindingKind::ChargedTwice)
        .filter_map(|finding| finding.record.as_ref())
        .filter(|id| !candidates.contains(id))
        .collect();
    let unlisted = candidates
        .iter()
        .chain(others)
        .filter(|id| !listed.contains(id))
        .take(FIRST_BATCH_SIZE);
    all.extend(unlisted.map(|id| target(id, None)));
    let rowless = snapshot.rowless_operations();
    all.extend(
        rowless
            .iter()
            .take(MAX_BATCH_SIZE)
            .map(|id| target(id, None)),
    );
    all
}

struct LookupWorker {
    store: Arc<ServiceStore>,
    providers: Vec<Arc<ProviderAccountContext>>,
    context: OperatorContext,
    published: watch::Sender<Arc<Survey>>,
    /// The provider lookup result of each payment, with the time at which that payment is looked up again.
    known: BTreeMap<RecordId, (Target, Option<Standing>, Instant)>,
    /// The first of each payment's passing answers in a row. Its age sets the delay, in place of the payment's.
    passing_since: HashMap<RecordId, Instant>,
    /// The time of each result that was kept because the newest lookup has failed.
    kept: HashMap<RecordId, Instant>,
}

impl LookupWorker {
    async fn run(mut self, mut wanted: watch::Receiver<Vec<Target>>) {
        let mut size = FIRST_BATCH_SIZE;
        let mut repeats_from = clock::now().0;
        while wanted.has_changed().is_ok() {
            let open = wanted.borrow_and_update().clone();
            let now = clock::now().0;
            let listed: HashSet<&RecordId> = open.iter().map(|target| &target.id).collect();
            self.known.retain(|id, _| listed.contains(id));
            self.passing_since.retain(|id, _| listed.contains(id));
            if self.kept.keys().any(|id| !listed.contains(id)) {
                self.kept.retain(|id, _| listed.contains(id));
                self.publish();
            }
            let (mut new, old): (Vec<&Target>, Vec<&Target>) = open.iter().partition(|target| {
                self.known
                    .get(&target.id)
                    .is_none_or(|(known, ..)| known != *target)
            });
            let is_repeat = new.is_empty();
            if is_repeat && now >= repeats_from {
                let is_due = |target: &&Target| {
                    self.known
                        .get(&target.id)
                        .is_some_and(|(.., due)| *due <= now)
                };
                new = old.into_iter().filter(is_due).collect();
            }
            let batch: Vec<Target> = new.into_iter().take(size).cloned().collect();
            let elapsed = clock::stopwatch();
            if batch.is_empty() {
                size = FIRST_BATCH_SIZE;
                clock::with_timeout(IDLE_SLEEP_DURATION, wanted.changed()).await;
            } else if Box::pin(self.look_up_payments_and_publish_results(&batch))
                .await
                .is_none()
            {
                clock::sleep_for(IDLE_SLEEP_DURATION).await;
            } else if is_repeat {
                repeats_from = Seconds((elapsed() * PAUSE_TO_BATCH_DURATION_RATIO).as_secs())
                    .after(clock::now().0);
            } else {
                size = size.saturating_mul(4).min(MAX_BATCH_SIZE);
            }
        }
    }

    /// Looks up these payments at their providers and publishes the results. Returns `None` if the payments could not
    /// be read from the database.
    async fn look_up_payments_and_publish_results(&mut self, targets: &[Target]) -> Option<()> {
        let ids: Vec<RecordId> = targets.iter().map(|target| target.id.clone()).collect();
        Box::pin(crate::lookup::rowless::load_operations(
            &self.store,
            &self.providers,
            &ids,
        ))
        .await;
        let read = self.store.load_records_with_history(&ids).await.ok()?;
        let records = read.into_iter().flatten().collect();
        // A few payments get the whole lookup, which their pages show. For many, that would take too many requests.
        let purpose = if ids.len() < MIN_PAYMENTS_TO_SHARE {
            LookupPurpose::Ticket
        } else {
            LookupPurpose::Plan
        };
        let looked_up = look_up_idempotency_records(
            &self.store,
            &self.providers,
            &self.context.operator,
            records,
            purpose,
        )
        .await;
        let mut records: Vec<_> = looked_up
            .into_iter()
            .map(crate::lookup::RecordWithLookup::into_record)
            .collect();
        let all = records.iter_mut().collect();
        Box::pin(crate::lookup::other_purchases::search(&self.store, all)).await;
        let now = clock::now().0;
        let mut results = BTreeMap::new();
        self.kept.retain(|id, _| !ids.contains(id));
        for record in records {
            if let Some(mut result) = record.standing(&self.context, record.at) {
                let is_unanswered = record.newest_provider_look_up().is_some_and(has_failed);
                if is_unanswered
                    && let Some((_, Some(earlier), _)) = self.known.get(&result.id)
                    && earlier.outlasts(&result)
                {
                    self.kept.insert(earlier.id.clone(), earlier.at);
                    result = earlier.clone();
                }
                // An old payment must not stay NOT KNOWN for hours after a short outage, or wait as long for its refund.
                let is_passing = is_unanswered || awaits_refund_or_outcome(&result);
                let since = if is_passing {
                    *self.passing_since.entry(result.id.clone()).or_insert(now)
                } else {
                    self.passing_since.remove(&result.id);
                    record.detail.record.created_at
                };
                results.insert(result.id.clone(), (result, age(since, now)));
            }
        }
        for target in targets {
            // A payment that has changed meanwhile is looked up again when the list shows its new version.
            let result = results.remove(&target.id).filter(|(result, _)| {
                target
                    .version
                    .as_ref()
                    .is_none_or(|own| *own == result.version)
            });
            let (result, age) = result.map_or_else(
                || (not_known(target, now), Seconds(0)),
                |(result, age)| (Some(result), age),
            );
            let least = if result
                .as_ref()
                .is_some_and(|result| result.next.fits_bulk_plan())
            {
                FINAL_RESULT_RECHECK_DELAY
            } else {
                OPEN_RESULT_RECHECK_DELAY
            };
            let wait = Seconds(age.0 / 10).clamp(least, MAX_REPEAT_LOOK_UP_DELAY);
            self.known
                .insert(target.id.clone(), (target.clone(), result, wait.after(now)));
        }
        self.publish();
        Some(())
    }

    fn publish(&self) {
        let all = self
            .known
            .values()
            .filter_map(|(_, result, _)| result.clone());
        let mut lookups = Survey::new(all.collect());
        lookups.kept_since = self.kept.values().min().copied();
        self.published.send_replace(Arc::new(lookups));
    }
}

/// Whether the money of a payment may move at any moment, without a change in its rows.
fn awaits_refund_or_outcome(result: &Standing) -> bool {
    let has_money = result.state.is_charged() || result.state == PaymentState::Refunded;
    result.next == NextStep::Refund || (result.next == NextStep::Wait && has_money)
}

fn has_failed(lookup: &Evidence) -> bool {
    if lookup.had_nothing_to_ask() {
        return false;
    }
    matches!(
        lookup.outcome,
        LookupOutcome::Unreachable { .. }
            | LookupOutcome::Found {
                unanswered: Some(_),
                ..
            }
    ) || matches!(
        lookup.provider_calibration_result(),
        Some(LookUpCalibrationResult::Failed { .. })
    )
}

fn not_known(target: &Target, at: Instant) -> Option<Standing> {
    let (id, version) = (target.id.clone(), target.version.clone()?);
    Some(Standing::new(
        id,
        version,
        at,
        PaymentState::NotKnown,
        NextStep::LookUp,
    ))
}
