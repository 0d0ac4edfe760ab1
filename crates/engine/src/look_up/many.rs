//! Looks up many payments together, with the same steps as for one.

use std::sync::Arc;

use futures_util::stream::{self, StreamExt as _};

use super::{NotAsked, Source, incomplete};
use crate::ask_provider::ask_provider;
use crate::clock;
use crate::missed_event::add_missed_event;
use guard::record_facts::RecordFacts;
use payments::evidence::Evidence;
use payments::ids::{Operator, RecordId};
use payments::query::Query;
use provider::HttpProvider;
use store::postgres::PgStore;

/// The number of payments whose missed webhook event is searched for at the same time.
const EVENTS_AT_ONCE: usize = 8;

/// A record, and the look-up that was just made for it.
#[derive(Debug)]
pub struct LookedUp {
    pub facts: RecordFacts,
    pub evidence: Result<Evidence, NotAsked>,
}

impl LookedUp {
    /// Returns the record with this look-up as its only new one. Without a look-up it has none at
    /// all, so that an older one is not taken for the present.
    pub fn into_current(mut self) -> RecordFacts {
        match self.evidence {
            Ok(evidence) => {
                self.facts
                    .evidence
                    .retain(|old| old.started_at < evidence.started_at);
                self.facts.evidence.insert(0, evidence);
            }
            Err(_) => self.facts.evidence.clear(),
        }
        self.facts
    }
}

/// Looks up each record at its provider, and returns the results in the same order. Nothing is stored.
pub async fn look_up_many(
    store: &PgStore,
    providers: &[Arc<HttpProvider>],
    operator: &Operator,
    records: Vec<RecordFacts>,
) -> Vec<LookedUp> {
    let elapsed = clock::stopwatch();
    let mut all = Vec::with_capacity(records.len());
    let mut by_provider: Vec<Vec<(usize, RecordFacts)>> = vec![Vec::new(); providers.len()];
    for (position, facts) in records.into_iter().enumerate() {
        let name = facts.detail.record.provider.as_ref();
        let mut lists = providers.iter().zip(&mut by_provider);
        if let Some((_, list)) = lists.find(|(provider, _)| Some(provider.name()) == name) {
            list.push((position, facts));
            continue;
        }
        let evidence = match Source::find(store, providers, operator, facts.detail.clone()).await {
            Ok(source) => Ok(Box::pin(source.answer()).await),
            Err(why) => Err(why),
        };
        all.push((position, LookedUp { facts, evidence }));
    }
    for (provider, list) in providers.iter().zip(by_provider) {
        let (positions, records): (Vec<usize>, Vec<RecordFacts>) = list.into_iter().unzip();
        let results = Box::pin(at_provider(store, provider, operator, records)).await;
        for (position, (facts, evidence)) in positions.into_iter().zip(results) {
            all.push((
                position,
                LookedUp {
                    facts,
                    evidence: Ok(evidence),
                },
            ));
        }
    }
    all.sort_by_key(|(position, _)| *position);
    // A look-up must not seem to lie in the future of the record that it is judged with.
    let passed = chrono::TimeDelta::from_std(elapsed()).unwrap_or_default();
    let advance = |(_, mut one): (usize, LookedUp)| {
        one.facts.at = one
            .facts
            .at
            .checked_add_signed(passed)
            .unwrap_or(one.facts.at);
        one
    };
    all.into_iter().map(advance).collect()
}

async fn at_provider(
    store: &PgStore,
    provider: &HttpProvider,
    operator: &Operator,
    records: Vec<RecordFacts>,
) -> Vec<(RecordFacts, Evidence)> {
    let queries: Vec<Query> = records
        .iter()
        .map(|facts| query(store, facts, operator))
        .collect();
    let first = ask(store, provider, &queries).await;
    let mut all: Vec<(RecordFacts, Evidence)> = records.into_iter().zip(first).collect();
    // A response may reveal an id that our rows lack, such as the order. Those payments are asked about again.
    let mut repeated = reread_enlightened(store, all.iter_mut().collect()).await;
    let queries: Vec<Query> = repeated
        .iter()
        .map(|(facts, _)| query(store, facts, operator))
        .collect();
    for ((_, evidence), second) in repeated
        .iter_mut()
        .zip(ask(store, provider, &queries).await)
    {
        *evidence = if second.charges().is_empty() {
            incomplete(
                evidence.clone(),
                &format!("a second request gave: {}", second.outcome.word()),
            )
        } else {
            second
        };
    }
    reread_enlightened(store, repeated).await;
    let mut searches = Vec::new();
    for (facts, evidence) in &mut all {
        searches.push(add_missed_event(store, provider, &facts.detail, evidence));
    }
    stream::iter(searches)
        .buffer_unordered(EVENTS_AT_ONCE)
        .collect::<()>()
        .await;
    all
}

async fn ask(store: &PgStore, provider: &HttpProvider, queries: &[Query]) -> Vec<Evidence> {
    if queries.is_empty() {
        return Vec::new();
    }
    ask_provider(store, provider, queries).await
}

fn query(store: &PgStore, facts: &RecordFacts, operator: &Operator) -> Query {
    Query::about(&facts.detail, operator.clone()).until_last_send(&facts.detail, store.policy())
}

/// Reads those records again whose look-up has revealed something new, and returns them. A look-up
/// whose record cannot be read is marked as incomplete.
async fn reread_enlightened<'a>(
    store: &PgStore,
    mut all: Vec<&'a mut (RecordFacts, Evidence)>,
) -> Vec<&'a mut (RecordFacts, Evidence)> {
    all.retain(|(facts, evidence)| store.learn_from(&facts.detail, evidence));
    if all.is_empty() {
        return all;
    }
    let ids: Vec<RecordId> = all
        .iter()
        .map(|(facts, _)| facts.detail.record.id.clone())
        .collect();
    let (read, why) = match store.facts_of(&ids).await {
        Ok(read) => (read, "the record no longer exists".to_owned()),
        Err(error) => (Vec::new(), error.to_string()),
    };
    let mut read = read.into_iter();
    all.retain_mut(|(facts, evidence)| {
        let Some(newer) = read.next().flatten() else {
            *evidence = incomplete(evidence.clone(), &why);
            return false;
        };
        *facts = newer;
        true
    });
    all
}
