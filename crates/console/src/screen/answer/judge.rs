//! Computes the answer for the open case from the database's rows and this session's look-ups.

use std::collections::BTreeSet;

use crate::world::World;
use payments::ids::RecordId;
use payments::time::Instant;
use triage::case::Case;
use triage::inquiry::{self, KeyFile};
use triage::lanes::Lanes;
use triage::verdict::Triage;

/// A case with its answer.
#[derive(Debug)]
pub struct Answered {
    pub id: RecordId,
    /// The case as it was read from the database. `read_at` is the database's time of that read.
    pub read: Case,
    pub read_at: Instant,
    /// The case including this session's look-ups.
    pub case: Case,
    pub triage: Triage,
    pub lanes: Lanes,
}

impl Answered {
    pub fn new(world: &World, id: RecordId, read: Case, read_at: Instant) -> Self {
        let mut ids: BTreeSet<RecordId> = read.keys_to_ask().into_iter().collect();
        ids.insert(id.clone());
        let keys: Vec<KeyFile<'_>> = ids.iter().filter_map(|id| key_file(world, id)).collect();
        let latest = keys
            .iter()
            .flat_map(|key| key.evidence)
            .map(|evidence| evidence.started_at);
        let readings = ids
            .iter()
            .filter_map(|id| Some(world.records.get(id)?.at))
            .chain(read.now);
        let now = readings.chain(latest).max().unwrap_or(Instant::MIN_UTC);
        let (case, triage) = inquiry::answer(&read, &keys, &world.setup.context, now);
        Self {
            id,
            read,
            read_at,
            lanes: Lanes::from_case(&case),
            case,
            triage,
        }
    }
}

/// Returns what is known about one key: its full record, or else this session's look-ups.
fn key_file<'a>(world: &'a World, id: &'a RecordId) -> Option<KeyFile<'a>> {
    match (world.records.get(id), world.session_evidence.get(id)) {
        (Some(facts), _) => Some(KeyFile {
            id,
            detail: Some(&facts.detail),
            evidence: &facts.evidence,
        }),
        (None, Some(evidence)) => Some(KeyFile {
            id,
            detail: None,
            evidence,
        }),
        (None, None) => None,
    }
}
