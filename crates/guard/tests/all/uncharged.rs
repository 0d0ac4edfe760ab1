//! The waits of the proof that a record has no charge.

use chrono::TimeDelta;
use guard::samples::sample_record_with_look_ups;
use guard::uncharged::ProofWait;
use payments::evidence::Evidence;
use payments::resume::UnchargedStep;
use payments::samples::{empty_lookup, sample_now, sample_operator_context, stuck_record_detail};
use payments::time::{Instant, Seconds};

/// Returns the wait after empty lookups at these times, for a record that settles long after the sample's present.
fn wait_after(starts: &[Instant]) -> Option<ProofWait> {
    let mut context = sample_operator_context();
    context.policy.skew = Seconds(3600);
    let lookup_at = |&started_at| Evidence {
        started_at,
        ..empty_lookup(0)
    };
    let lookups = starts.iter().map(lookup_at).collect();
    let mut record = sample_record_with_look_ups(stuck_record_detail(), lookups);
    record.at = *starts.last().unwrap();
    record.wait_for_proof(UnchargedStep::LetRetry, &context)
}

#[test]
fn one_gap_after_the_settling_time_completes_the_proof() {
    for milliseconds in [0, 1, 999] {
        let early = sample_now() + TimeDelta::milliseconds(milliseconds);
        let Some(ProofWait::Settling(settling)) = wait_after(&[early]) else {
            panic!("the record is not settling");
        };
        let first = settling.after(early);
        let Some(ProofWait::Gap(gap)) = wait_after(&[early, first]) else {
            panic!("the proof has not begun");
        };
        assert_eq!(wait_after(&[early, first, gap.after(first)]), None);
    }
}
