//! Has live reconciliation judge a few pages of a provider's history, to show whether a mapping is right.
//!
//! It keeps the books of an ordinary round on an empty state, and saves nothing.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::account::ProviderAccountContext;
use crate::account::databases::SlowDatabasePolicy;
use crate::act::session::OperatorSession;
use crate::clock;
use crate::live::comparer::Comparer;
use crate::service_store::ServiceStore;
use crate::watch::observer::{Observer, SnapshotDetailLevel};
use crate::watch::sources::ExternalDataSources;
use monitor::store_error::StoreError;
use payments::ids::{PaymentId, ProviderAccount};
use payments::query::TimeWindow;
use payments::time::Instant;
use provider::{ChargeSample, SAMPLE_REACH};
use reconcile::rule::RuleReport;
use reconcile::{
    ChargeListingPurpose, ChargePeriodToList, DatabaseRowMatches, ListedCharge, ListedPeriod,
    ListingReach, ReconciliationFailure, ReconciliationRound, ReconciliationState,
    RowMatchStrength,
};
use rehearsal::comparison::{JudgedSample, SampledCharge, SampledFinding, SampledRow, Tie};
use store::comparing::sample::{Accounts, MAX_SAMPLED_ROWS, RowSelection, RowWithStatus};

/// The connected accounts with the newest payments that are sampled beside the key's own.
const MAX_CONNECTED_ACCOUNTS: usize = 4;

/// The most charges that are read by a stored id, because no list has shown them.
const MAX_READS: usize = 200;

/// Samples every provider that can list its charges. Without one, it reads only the newest rows.
pub async fn judge_sample(session: &OperatorSession) -> Result<JudgedSample, StoreError> {
    let now = clock::now().0;
    let mut sample = JudgedSample::default();
    for account in &session.providers {
        if account.provider().can_list_charges_by_time() {
            sample.providers.push(account.name().clone());
            Box::pin(add_provider(&mut sample, &session.store, account, now)).await?;
        }
    }
    if sample.charges.is_empty() {
        for row in newest_rows(&session.store).await? {
            add_row(&mut sample, row);
        }
    }
    Ok(sample)
}

async fn newest_rows(store: &ServiceStore) -> Result<Vec<RowWithStatus>, StoreError> {
    let everything = RowSelection {
        periods: &[TimeWindow {
            from: Instant::UNIX_EPOCH,
            to: clock::now().0,
        }],
        accounts: Accounts::All,
        named: Vec::new(),
    };
    store.sampled_rows(everything).await
}

/// Checks the rules on all rows, as an audit does. Returns `None` where that is too much work.
pub async fn check_rules_of_small_tables(
    session: &OperatorSession,
) -> Result<Option<Vec<RuleReport>>, StoreError> {
    // Only its rows show the size of a view or a SELECT.
    if session.store.may_have_large_table()
        || newest_rows(&session.store).await?.len() >= MAX_SAMPLED_ROWS
    {
        return Ok(None);
    }
    let observer = Observer::new(Arc::clone(&session.store), ExternalDataSources::default());
    let snapshot = Box::pin(observer.take_snapshot(SnapshotDetailLevel::AllViolations)).await?;
    Ok(Some(snapshot.rules))
}

/// What one provider has listed, and the rows of those periods.
#[derive(Default)]
struct Reading {
    charges: Vec<ListedCharge>,
    ties: Vec<Ties>,
    rows: Vec<RowWithStatus>,
}

/// The strongest tie of a charge, and the further rows that store its id.
#[derive(Clone)]
struct Ties {
    tie: Tie,
    also_stored_by: Vec<PaymentId>,
}

struct Sampler<'s, 'r> {
    store: &'s ServiceStore,
    comparer: Comparer<'s, 'r>,
    reading: Reading,
    obstacle: Option<String>,
}

async fn add_provider(
    sample: &mut JudgedSample,
    store: &ServiceStore,
    account: &ProviderAccountContext,
    now: Instant,
) -> Result<(), StoreError> {
    let mut scope = account.scope.clone();
    scope.back = SAMPLE_REACH;
    let mut state = ReconciliationState::new(&scope);
    let mut databases = account.databases();
    databases.slow_databases = SlowDatabasePolicy::Await;
    let mut sampler = Sampler {
        store,
        comparer: Comparer {
            account,
            databases: &mut databases,
            books: &mut ReconciliationRound::begin(&mut state, &scope, now),
        },
        reading: Reading::default(),
        obstacle: None,
    };
    Box::pin(sampler.run()).await?;
    sampler.add_to(sample);
    Ok(())
}

impl Sampler<'_, '_> {
    async fn run(&mut self) -> Result<(), StoreError> {
        let calibrated = Box::pin(self.comparer.calibrate()).await;
        self.note(calibrated);
        for account in self.accounts().await? {
            let (provider, now) = (self.comparer.account.provider(), self.comparer.books.now());
            let listed = Box::pin(provider.sample_charges(account.as_ref(), now)).await;
            Box::pin(self.compare_listed(listed, account)).await?;
        }
        let mut reads = 0;
        loop {
            self.comparer.judge().await;
            self.note(self.comparer.databases.ensure_any_responds());
            let ids = self.comparer.books.ids_to_read();
            if ids.is_empty() {
                break;
            }
            if reads >= MAX_READS || self.obstacle.is_some() {
                let why = format!("{} stored ids match no listed charge", ids.len());
                self.obstacle.get_or_insert(why);
                break;
            }
            let ids: Vec<_> = ids.into_iter().take(MAX_READS - reads).collect();
            reads += ids.len();
            let read = Box::pin(self.comparer.read(ids)).await;
            self.note(read);
        }
        // A reading can show that a stored id, such as that of a checkout, belongs to a listed charge.
        if reads > 0 {
            let mut charges = std::mem::take(&mut self.reading.charges);
            self.reading.ties = ties_of(&self.match_rows(&mut charges).await?, charges.len());
            self.reading.charges = charges;
        }
        Ok(())
    }

    /// A failure would make `check` say NOT KNOWN. The sample goes on, since it can still show why.
    fn note(&mut self, result: Result<(), ReconciliationFailure>) {
        if let Err(failure) = result {
            self.obstacle.get_or_insert_with(|| failure.to_string());
        }
    }

    async fn accounts(&self) -> Result<Vec<Option<ProviderAccount>>, StoreError> {
        if !self.store.knows_provider_accounts() {
            return Ok(vec![None]);
        }
        let since = SAMPLE_REACH.before(self.comparer.books.now());
        let mut groups = self.store.payment_methods_and_accounts(since).await?;
        groups.sort_by_key(|group| std::cmp::Reverse(group.newest));
        let mut accounts = vec![None];
        for group in groups {
            if accounts.len() <= MAX_CONNECTED_ACCOUNTS && !accounts.contains(&group.account) {
                accounts.push(group.account);
            }
        }
        Ok(accounts)
    }

    async fn match_rows(
        &mut self,
        charges: &mut [ListedCharge],
    ) -> Result<Vec<Option<DatabaseRowMatches>>, StoreError> {
        let (provider, state) = (
            self.comparer.account.provider(),
            self.comparer.books.state(),
        );
        let databases = &mut *self.comparer.databases;
        let matches = databases.rows_matching_listed_charges(provider, state, charges);
        let matches = Box::pin(matches).await;
        match databases.first_failure() {
            Some(failure) => Err(StoreError::CannotAnswer {
                why: failure.to_string(),
            }),
            None => Ok(matches),
        }
    }

    async fn compare_listed(
        &mut self,
        mut listed: ChargeSample,
        account: Option<ProviderAccount>,
    ) -> Result<(), StoreError> {
        if let Some(failure) = listed.failure {
            self.note(Err(failure.into()));
        }
        let matches = self.match_rows(&mut listed.charges).await?;
        let ties = ties_of(&matches, listed.charges.len());
        let purpose = ChargeListingPurpose::Compare;
        let page = listed.charges.clone();
        let processed = (self.comparer.books).process_charge_page(page, purpose, &matches);
        self.note(processed);
        let named = matches.iter().flatten().flat_map(|matches| &matches.rows);
        let selection = RowSelection {
            periods: &listed.periods,
            accounts: account.as_ref().map_or(Accounts::Own, Accounts::Connected),
            named: named.map(|hit| hit.row.payment.clone()).collect(),
        };
        let rows = self.store.sampled_rows(selection).await?;
        for window in listed.periods {
            let paid = rows
                .iter()
                .map(|sampled| &sampled.row)
                .filter(|row| row.was_paid() && (window.from..window.to).contains(&row.created_at));
            let listing = ChargePeriodToList {
                window,
                purpose,
                reach: ListingReach::AllAccounts,
                accounts: vec![account.clone()],
            };
            let found = ListedPeriod {
                paid: vec![Some(paid.cloned().collect())],
                ..ListedPeriod::default()
            };
            self.comparer.books.process_listed_period(&listing, found);
        }
        self.reading.charges.extend(listed.charges);
        self.reading.ties.extend(ties);
        self.reading.rows.extend(rows);
        Ok(())
    }

    fn add_to(self, sample: &mut JudgedSample) {
        let filter = &self.comparer.account.scope.filter;
        for (listed, ties) in self.reading.charges.into_iter().zip(self.reading.ties) {
            if matches!(ties.tie, Tie::Stored(_)) || listed.charge.passes(filter, &listed.fields) {
                sample.charges.push(SampledCharge {
                    charge: listed.charge,
                    tie: ties.tie,
                    also_stored_by: ties.also_stored_by,
                });
            }
        }
        let findings = self.comparer.books.state().findings();
        sample
            .findings
            .extend(findings.map(|finding| SampledFinding {
                kind: finding.kind,
                charge: finding.charge.clone(),
                payment: finding.payment.clone(),
                at: finding.at,
            }));
        let charged = sample.charges.iter().flat_map(SampledCharge::payments);
        let with_finding = sample.findings.iter().flat_map(|finding| &finding.payment);
        let concerned: BTreeSet<PaymentId> = charged.chain(with_finding).cloned().collect();
        for sampled in self.reading.rows {
            let row = &sampled.row;
            // Its charge lies outside the sampled periods, and was read by its id.
            let has_unlisted_charge =
                row.was_paid() && row.provider_ref.is_some() && self.obstacle.is_none();
            if concerned.contains(&row.payment)
                || (self.comparer.books.is_own_method(&row.method) && !has_unlisted_charge)
            {
                add_row(sample, sampled);
            }
        }
        sample.obstacle = sample.obstacle.take().or(self.obstacle);
    }
}

/// Returns the ties of each of `count` charges.
fn ties_of(matches: &[Option<DatabaseRowMatches>], count: usize) -> Vec<Ties> {
    let mut hits: Vec<_> = matches.iter().flatten().flat_map(|all| &all.rows).collect();
    hits.sort_by_key(|hit| (hit.tie, hit.row.was_paid()));
    let untied = Ties {
        tie: Tie::None,
        also_stored_by: Vec::new(),
    };
    let mut all = vec![untied; count];
    for hit in hits {
        let Some(ties) = all.get_mut(hit.charge) else {
            continue;
        };
        let payment = hit.row.payment.clone();
        let stronger = if hit.tie == RowMatchStrength::Stored {
            Tie::Stored(payment.clone())
        } else {
            Tie::Named(payment.clone())
        };
        if let Tie::Stored(other) = std::mem::replace(&mut ties.tie, stronger) {
            ties.also_stored_by.push(other);
        }
        ties.also_stored_by.retain(|other| *other != payment);
    }
    all
}

fn add_row(sample: &mut JudgedSample, sampled: RowWithStatus) {
    let row = SampledRow {
        status: sampled.status,
        state: sampled.row.state,
        money: sampled.row.money,
        created_at: sampled.row.created_at,
        order: sampled.row.order,
        has_address: sampled.has_address,
    };
    sample.rows.insert(sampled.row.payment, row);
}
