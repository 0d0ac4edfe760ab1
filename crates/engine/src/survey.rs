//! Looks up the open payments in the background, so that the first screen can say what happened
//! to their money. The results are kept in memory, and no change is ever based on them.

use crate::ask_provider::Basis;
use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::watch;

use crate::account::Account;
use crate::clock;
use crate::look_up::look_up_records;
use guard::payment_state::PaymentState;
use monitor::cause::{records_at, unresolved_positions};
use monitor::snapshot::{Attention, Snapshot};
use monitor::survey::{Survey, Surveyed};
use payments::ids::{RecordId, Target};
use payments::live::Status;
use payments::policy::Context;
use payments::query::Window;
use payments::record::Record;
use payments::time::{Instant, Seconds, age};
use store::postgres::PgStore;

/// The size of the first batch, which is small so that its result comes soon, and of the largest.
const FIRST_BATCH: usize = 50;
const LARGEST_BATCH: usize = 400;

/// The shortest time until a payment is looked up again, with and without a final answer. It grows
/// to a tenth of the payment's age, up to [`LONGEST_WAIT`].
const FINAL_WAIT: Seconds = Seconds(300);
const OPEN_WAIT: Seconds = Seconds(30);
const LONGEST_WAIT: Seconds = Seconds(6 * 3_600);

/// After a batch of repeated look-ups, the next one waits this many times as long as it took.
const REST_AFTER_REPEATS: u32 = 10;

/// An incident is at most this old, and may have begun this long before its oldest stuck payment.
const LONGEST_INCIDENT: Seconds = Seconds(86_400);
const INCIDENT_LEAD: Seconds = Seconds(900);

/// The pause when nothing is due, or after the database has failed.
const IDLE: Duration = Duration::from_secs(5);

/// Hands the open payments of each snapshot to the background task, and its results back.
pub struct SurveyFeed {
    wanted: watch::Sender<Vec<Target>>,
    results: watch::Receiver<Arc<Survey>>,
    store: Arc<PgStore>,
    /// The creation times of the oldest and the newest payment that was seen stuck.
    incident: Mutex<Option<Window>>,
}

impl SurveyFeed {
    /// Starts the background task. It ends when the feed is dropped.
    pub fn start(store: Arc<PgStore>, providers: Vec<Arc<Account>>, context: Context) -> Self {
        let (wanted, open) = watch::channel(Vec::new());
        let (published, results) = watch::channel(Arc::default());
        let surveyor = Surveyor {
            store: Arc::clone(&store),
            providers,
            context,
            published,
            known: BTreeMap::new(),
        };
        tokio::spawn(surveyor.run(open));
        Self {
            wanted,
            results,
            store,
            incident: Mutex::default(),
        }
    }

    pub fn watcher(&self) -> watch::Receiver<Arc<Survey>> {
        self.results.clone()
    }

    pub fn add_to(&self, snapshot: &mut Snapshot) {
        // Until live reconciliation has a first result, the lists may be full of abandoned checkouts.
        let is_ready = snapshot
            .live
            .iter()
            .all(|one| one.status != Status::NotStarted);
        if is_ready && self.store.attention() != Attention::Distant {
            let positions = unresolved_positions(snapshot, self.store.policy().stuck_after);
            let mut open = records_at(snapshot, &positions);
            let incident = self.incident(&open, snapshot.db_now);
            // A shop always has abandoned checkouts, so only those of the incident are looked up.
            open.extend(snapshot.details.set_aside.iter().filter(|record| {
                incident.is_some_and(|Window { from, to }| {
                    (INCIDENT_LEAD.before(from)..=INCIDENT_LEAD.after(to))
                        .contains(&record.created_at)
                })
            }));
            // A payment with a finding already has a state, so it comes last.
            let findings = snapshot.live.iter().flat_map(|one| &one.findings);
            let found: HashSet<&RecordId> =
                findings.filter_map(|one| one.record.as_ref()).collect();
            open.sort_by_key(|record| found.contains(&record.id));
            let open: Vec<Target> = open.into_iter().map(Record::target).collect();
            self.wanted
                .send_if_modified(|wanted| std::mem::replace(wanted, open) != *wanted);
        }
        snapshot.survey = Some(Arc::clone(&self.results.borrow()));
    }

    /// Widens the time of the incident by these stuck payments, and returns it.
    fn incident(&self, stuck: &[&Record], now: Instant) -> Option<Window> {
        let mut incident = self.incident.lock().unwrap_or_else(PoisonError::into_inner);
        let known = incident.iter().flat_map(|known| [known.from, known.to]);
        let times = stuck.iter().map(|record| record.created_at).chain(known);
        let recent: Vec<Instant> = times
            .filter(|at| LONGEST_INCIDENT.after(*at) > now)
            .collect();
        let ends = recent.iter().min().zip(recent.iter().max());
        *incident = ends.map(|(&from, &to)| Window { from, to });
        *incident
    }
}

struct Surveyor {
    store: Arc<PgStore>,
    providers: Vec<Arc<Account>>,
    context: Context,
    published: watch::Sender<Arc<Survey>>,
    /// Each result, with the time at which its payment is looked up again.
    known: BTreeMap<RecordId, (Surveyed, Instant)>,
}

impl Surveyor {
    async fn run(mut self, mut wanted: watch::Receiver<Vec<Target>>) {
        let mut size = FIRST_BATCH;
        let mut repeats_from = clock::now().0;
        while wanted.has_changed().is_ok() {
            let open = wanted.borrow_and_update().clone();
            let now = clock::now().0;
            let listed: HashSet<&RecordId> = open.iter().map(|target| &target.id).collect();
            self.known.retain(|id, _| listed.contains(id));
            let (mut new, old): (Vec<&Target>, Vec<&Target>) = open.iter().partition(|target| {
                self.known
                    .get(&target.id)
                    .is_none_or(|(known, _)| known.version != target.version)
            });
            let is_repeat = new.is_empty();
            if is_repeat && now >= repeats_from {
                let is_due = |target: &&Target| {
                    self.known
                        .get(&target.id)
                        .is_some_and(|(_, due)| *due <= now)
                };
                new = old.into_iter().filter(is_due).collect();
            }
            let batch: Vec<Target> = new.into_iter().take(size).cloned().collect();
            let elapsed = clock::stopwatch();
            if batch.is_empty() {
                size = FIRST_BATCH;
                clock::within(IDLE, wanted.changed()).await;
            } else if Box::pin(self.look_up(&batch)).await.is_none() {
                clock::pause(IDLE).await;
            } else if is_repeat {
                repeats_from =
                    Seconds((elapsed() * REST_AFTER_REPEATS).as_secs()).after(clock::now().0);
            } else {
                size = size.saturating_mul(4).min(LARGEST_BATCH);
            }
        }
    }

    /// Looks up these payments and publishes the results. Returns `None` if they could not be read.
    async fn look_up(&mut self, targets: &[Target]) -> Option<()> {
        let ids: Vec<RecordId> = targets.iter().map(|target| target.id.clone()).collect();
        let read = self.store.facts_of(&ids).await.ok()?;
        let records = read.into_iter().flatten().collect();
        let looked_up = look_up_records(
            &self.store,
            &self.providers,
            &self.context.operator,
            records,
            Basis::Saved,
        )
        .await;
        let now = clock::now().0;
        let mut results = BTreeMap::new();
        for facts in looked_up
            .into_iter()
            .map(crate::look_up::LookedUp::into_current)
        {
            if let Some(result) = Surveyed::of(&facts, &self.context) {
                results.insert(
                    result.id.clone(),
                    (result, age(facts.detail.record.created_at, now)),
                );
            }
        }
        for target in targets {
            // A payment that has changed meanwhile is looked up again when the list shows its new version.
            let result = results
                .remove(&target.id)
                .filter(|(result, _)| result.version == target.version);
            let (result, age) = result.unwrap_or_else(|| (not_known(target, now), Seconds(0)));
            let least = if result.is_finishable {
                FINAL_WAIT
            } else {
                OPEN_WAIT
            };
            let wait = Seconds(age.0 / 10).clamp(least, LONGEST_WAIT);
            self.known
                .insert(target.id.clone(), (result, wait.after(now)));
        }
        let all = self.known.values().map(|(result, _)| result.clone());
        self.published
            .send_replace(Arc::new(Survey::new(all.collect())));
        Some(())
    }
}

fn not_known(target: &Target, at: Instant) -> Surveyed {
    Surveyed {
        id: target.id.clone(),
        version: target.version.clone(),
        at,
        state: PaymentState::NotKnown,
        next: "lookup".to_owned(),
        is_finishable: false,
    }
}
