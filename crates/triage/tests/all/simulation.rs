//! A simulation that knows the truth: what really happened to one or two orders, and a judge who sees only a part of it.
//!
//! Each seed is a history: clients that try again, a payment service with a flaw, a provider that loses answers, refunds,
//! disputes. The judge gets some of the sources, late, doubled, in any order. Right is what was true when the provider was
//! asked. What the simulation takes for granted:
//! - A call reaches the provider within the settle time, or never, and lookups and search indexes show it by then.
//! - Where a charge can lose its payment or its key, the provider can be asked by payment and by order.
//! - A provider tells of refunds on their way and of disputes in its answers, or at once in events that we keep.
//! - A customer who was shown an error and sent the whole order again is in the log of requests.
//! - A schema whose orders are paid several times says so.
//!
//! `UNSTUCK_WORLD_SEED=17` tells one history, with what is wrong with the answer.

mod charge;
mod check;
mod description;
mod faults;
mod history;
mod look_ups;
mod random;
mod shops;
mod sources;
mod truth;

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::thread;

use faults::{FAULTS, Fault};
use history::History;
use payments::policy::OperatorContext;
use payments::samples;
use random::Dice;
use sources::{KeySeen, Sources};
use triage::case::SupportCase;
use triage::inquiry::{IdempotencyKeyEvidence, answer_support_question};
use triage::verdict::{Confidence, SupportCaseVerdict};

/// Returns the number of histories to judge. `.ci/deep` raises it.
#[expect(
    clippy::disallowed_methods,
    reason = "only the test reads the environment"
)]
fn history_count() -> u64 {
    std::env::var("UNSTUCK_WORLD_HISTORIES").map_or(10_000, |count| {
        count.parse().expect("a number of histories")
    })
}

/// Set it to a seed to be told its history.
const SEED: &str = "UNSTUCK_WORLD_SEED";

/// So many failing histories are told whole.
const MOST_REPORTED: usize = 3;

/// A history, what was shown of it, and the answer.
struct Judged {
    history: History,
    sources: Sources,
    context: OperatorContext,
    case: SupportCase,
    triage: SupportCaseVerdict,
}

impl Judged {
    fn new(seed: u64, fault: Option<Fault>) -> Self {
        let mut dice = Dice::new(seed);
        let history = History::new(&mut dice);
        let mut sources = sources::show(&history, &mut dice);
        let mut context = samples::sample_operator_context();
        if let Some(fault) = fault {
            fault.distort(&mut sources, &mut context, history.now);
        }
        let (case, triage) = judge(&sources, &context);
        Self {
            history,
            sources,
            context,
            case,
            triage,
        }
    }

    /// Whether the same evidence in another order has the same answer.
    fn is_steady(&self, seed: u64) -> bool {
        let mut dice = Dice::new(!seed);
        let mut sources = self.sources.clone();
        sources.shuffle(&mut dice);
        let (is, then) = (&self.triage, judge(&sources, &self.context).1);
        (is.verdict, is.note, &is.charges, is.next, is.confidence)
            == (
                then.verdict,
                then.note,
                &then.charges,
                then.next,
                then.confidence,
            )
    }
}

fn judge(sources: &Sources, context: &OperatorContext) -> (SupportCase, SupportCaseVerdict) {
    let keys: Vec<IdempotencyKeyEvidence<'_>> = sources.keys.iter().map(KeySeen::file).collect();
    answer_support_question(
        &sources.case,
        &keys,
        context,
        sources.case.now.expect("a case has its time"),
    )
}

/// Judges the first `count` histories on all cores. `record` gets each seed with its answer and that answer's errors, in any order.
#[expect(clippy::disallowed_methods, reason = "only the test uses threads")]
fn judge_in_parallel(count: u64, record: impl FnMut(u64, Judged, Vec<String>) + Send) {
    let threads = thread::available_parallelism().map_or(1, usize::from);
    let record = &Mutex::new(record);
    thread::scope(|scope| {
        for first in 0..threads {
            scope.spawn(move || {
                for seed in (0..count).skip(first).step_by(threads) {
                    let judged = Judged::new(seed, None);
                    let mut wrongs = judged.wrongs();
                    if seed % 5 == 0 && !judged.is_steady(seed) {
                        wrongs.push(
                            "the same evidence in another order has another answer".to_owned(),
                        );
                    }
                    record.lock().unwrap()(seed, judged, wrongs);
                }
            });
        }
    });
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a variable can select one seed")]
fn no_answer_is_harmful_and_what_can_be_known_is_known() {
    if let Ok(seed) = std::env::var(SEED) {
        let judged = Judged::new(seed.parse().expect("a seed is a number"), None);
        println!(
            "{}\n{:#?}\n\n{}",
            description::describe(&judged),
            judged.wrongs(),
            description::case_file(&judged)
        );
        return;
    }
    let (mut decidable, mut right, mut failed) = (0, 0, Vec::new());
    let (mut verdicts, mut rows) = (BTreeSet::new(), BTreeSet::new());
    let histories = history_count();
    judge_in_parallel(histories, |seed, judged, wrongs| {
        if judged.is_decidable() {
            decidable += 1;
            right += u64::from(judged.triage.confidence == Confidence::High && judged.is_right());
        }
        if !wrongs.is_empty() {
            if failed.len() < MOST_REPORTED {
                println!(
                    "HISTORY {seed}\n{}\n\n{}",
                    description::describe(&judged),
                    description::case_file(&judged)
                );
            }
            failed.push((seed, wrongs));
        }
        verdicts.insert(judged.triage.verdict);
        rows.extend(
            judged
                .decisions()
                .map(|(_, decision)| decision.row.number()),
        );
    });
    println!(
        "{histories} histories; of {decidable} that can be decided {right} are answered right with HIGH"
    );
    assert!(failed.is_empty(), "{} histories: {failed:#?}", failed.len());
    assert!(
        decidable * 10 > histories,
        "too few histories can be decided: {decidable}"
    );
    assert!(
        right * 100 >= decidable * 95,
        "{right} of {decidable} are right"
    );
    // A world in which less happens proves less. Row 17 is for providers without keys.
    assert_eq!(verdicts.len(), 8, "{verdicts:?}");
    assert!(
        (1..=18)
            .filter(|row| *row != 17)
            .all(|row| rows.contains(&row)),
        "{rows:?}"
    );
}

/// In these histories an order may be paid several times, and one payment stores the charge of another.
#[test]
fn a_charge_that_the_wrong_payment_stores_leads_to_no_refund() {
    for seed in [42_613, 68_046, 90_834] {
        assert_eq!(Judged::new(seed, None).wrongs(), [""; 0], "{seed}");
    }
}

#[test]
fn each_fault_put_back_on_purpose_is_found() {
    let shows = |fault, seed| !Judged::new(seed, Some(fault)).wrongs().is_empty();
    let is_case = |fault, seed| shows(fault, seed) && Judged::new(seed, None).wrongs().is_empty();
    let lost: Vec<String> = FAULTS
        .into_iter()
        .filter(|(fault, seed)| !is_case(*fault, *seed))
        .map(|(fault, _)| {
            format!(
                "{fault:?} is shown by {:?}",
                (0..history_count()).find(|seed| is_case(fault, *seed))
            )
        })
        .collect();
    assert!(lost.is_empty(), "the histories have changed: {lost:#?}");
}
