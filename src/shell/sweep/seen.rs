//! What one database's console sees of the sweeps.

use tokio::sync::watch;

use payments::rule::{RuleReport, RuleState};
use payments::sweep::{self, Sweep};

/// One database's part of a provider's newest sweep. All parts change at once: a finding may stand in one only.
#[derive(Debug, Clone)]
pub struct Part {
    /// Empty before the first sweep.
    pub(super) all: watch::Receiver<Vec<Seen>>,
    pub(super) place: usize,
}

/// A finding stands with its payment; one without may be anybody's, and stands in all.
#[derive(Debug, Clone)]
pub(super) struct Seen {
    pub sweep: Sweep,
    /// Which charges it says nothing about.
    pub left_out: Option<String>,
    pub stage: Stage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// This database is still being asked.
    Behind,
    /// Others are.
    Ahead,
    Ended,
}

#[derive(Debug, Clone, Default)]
pub struct Sweeper {
    /// One for each provider.
    pub parts: Vec<Part>,
    /// Why a provider is not swept.
    pub off: Option<String>,
}

impl Sweeper {
    /// Ends when each provider's charges were compared with this database, or cannot be.
    pub async fn swept(&self) {
        for Part { mut all, place } in self.parts.iter().cloned() {
            // A sweep that is gone shows as one that was never made.
            let _ = all
                .wait_for(|all| {
                    all.get(place)
                        .is_some_and(|seen| seen.stage != Stage::Behind)
                })
                .await;
        }
    }

    /// Returns the rules for this database. Until each provider was swept, only those that are broken.
    pub fn rules(&self) -> Vec<RuleReport> {
        let (mut sweeps, mut off) = (Vec::new(), self.off.clone());
        for Seen {
            sweep, left_out, ..
        } in self.parts.iter().filter_map(Part::seen)
        {
            sweeps.push(sweep);
            off = off.or(left_out);
        }
        let state = |state| match (state, &off) {
            (state @ RuleState::Violated { .. }, _) => Some(state),
            _ if sweeps.len() < self.parts.len() => None,
            // What holds for some charges says nothing about those that were left out.
            (RuleState::Holds { .. } | RuleState::Off { .. }, Some(why)) => {
                Some(RuleState::Off { why: why.clone() })
            }
            (RuleState::Off { .. }, None) => None,
            (state, _) => Some(state),
        };
        let reports = sweep::reports(&sweeps).into_iter();
        reports
            .filter_map(|one| {
                Some(RuleReport {
                    state: state(one.state)?,
                    ..one
                })
            })
            .collect()
    }

    /// The same for a command that ends after one sweep.
    pub fn rules_of_one_sweep(&self) -> Vec<RuleReport> {
        if self.parts.iter().any(|part| part.seen().is_none()) {
            return self.rules_cut_short();
        }
        // An alarm must not end because its charge slid off the pages that were read.
        let why = "the last hour has more charges than one sweep reads; the console reads them all";
        self.rules()
            .into_iter()
            .map(|one| {
                if one.since().is_some() {
                    not_known(one, why)
                } else {
                    one
                }
            })
            .collect()
    }

    /// The same for one that ends before: a rule is broken, or not known.
    pub fn rules_cut_short(&self) -> Vec<RuleReport> {
        let why = "the provider's charges are not compared yet. Give it more time: --wait SECONDS";
        let so_far = self.rules();
        let broken = |one: &RuleReport| {
            so_far
                .iter()
                .find(|it| it.rule.id == one.rule.id && !it.breaches().is_empty())
        };
        sweep::reports(&[])
            .into_iter()
            .map(|one| broken(&one).cloned().unwrap_or_else(|| not_known(one, why)))
            .collect()
    }
}

impl Part {
    fn seen(&self) -> Option<Seen> {
        self.all.borrow().get(self.place).cloned()
    }
}

fn not_known(report: RuleReport, why: &str) -> RuleReport {
    RuleReport {
        state: RuleState::NotKnown {
            why: why.to_owned(),
        },
        ..report
    }
}
