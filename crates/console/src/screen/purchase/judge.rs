//! Computes the answer for the open case from the database's rows and this session's lookups.

use std::collections::BTreeSet;

use crate::data::ConsoleData;
use guard::record_history::RecordWithHistory;
use payments::evidence::Evidence;
use payments::ids::RecordId;
use payments::next_step::Underway;
use payments::time::Instant;
use triage::case::SupportCase;
use triage::inquiry::{self, IdempotencyKeyEvidence, TicketProviderLookups};
use triage::lanes::CaseTimeline;
use triage::verdict::SupportCaseVerdict;

/// A support case with its verdict and its timeline.
#[derive(Debug)]
pub struct SupportCaseWithVerdict {
    pub id: RecordId,
    /// The support case as it was read from the database. `read_at` is the database's time of that read.
    pub read: SupportCase,
    pub read_at: Instant,
    /// The support case, including the provider lookups of this session.
    pub case: SupportCase,
    pub triage: SupportCaseVerdict,
    pub lanes: CaseTimeline,
}

impl SupportCaseWithVerdict {
    pub fn new(
        data: &ConsoleData,
        id: RecordId,
        read: SupportCase,
        read_at: Instant,
        look_up: Option<&TicketProviderLookups>,
    ) -> Self {
        let mut ids: BTreeSet<RecordId> = read.keys_to_look_up().into_iter().collect();
        ids.insert(id.clone());
        let evidence: Vec<Vec<Evidence>> = ids
            .iter()
            .map(|id| lookups_for_record(data, id, look_up))
            .collect();
        let keys: Vec<IdempotencyKeyEvidence<'_>> = ids
            .iter()
            .zip(&evidence)
            .map(|(id, evidence)| {
                let record = data.records.get(id);
                IdempotencyKeyEvidence {
                    id,
                    detail: record.map(|record| &record.detail),
                    evidence,
                    underway: record.map_or(Underway::Nothing, RecordWithHistory::underway),
                }
            })
            .filter(|key| key.detail.is_some() || !key.evidence.is_empty())
            .collect();
        let latest = keys
            .iter()
            .flat_map(|key| key.evidence)
            .map(|evidence| evidence.started_at);
        let readings = ids
            .iter()
            .filter_map(|id| Some(data.records.get(id)?.at))
            .chain(read.now);
        let now = readings.chain(latest).max().unwrap_or(Instant::MIN_UTC);
        let with_payer = SupportCase {
            payer: look_up.and_then(|look_up| look_up.payer.clone()),
            ..read.clone()
        };
        let (mut case, triage) =
            inquiry::answer_support_question(&with_payer, &keys, &data.setup.context, now);
        case.zone = look_up.and_then(|look_up| look_up.zone.clone());
        Self {
            id,
            read,
            read_at,
            lanes: CaseTimeline::from_case(&case),
            case,
            triage,
        }
    }
}

/// Returns the provider lookups of one idempotency key, newest first.
fn lookups_for_record(
    data: &ConsoleData,
    id: &RecordId,
    look_up: Option<&TicketProviderLookups>,
) -> Vec<Evidence> {
    let known = data.records.get(id).map(|record| &record.evidence);
    let known = known.or(data.session_evidence.get(id));
    let own = look_up.into_iter().flat_map(|look_up| &look_up.evidence);
    let own = own.filter(|(of, _)| of == id).map(|(_, evidence)| evidence);
    let mut all: Vec<Evidence> = own.chain(known).flatten().cloned().collect();
    all.sort_by_key(|one| std::cmp::Reverse(one.started_at));
    all.dedup();
    all
}
