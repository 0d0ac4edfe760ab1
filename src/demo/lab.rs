//! `unstuck lab verify`: runs every scenario against both services and prints the results. The exit
//! code says whether they are as expected.

use serde_json::{Value, json};

use crate::cli::args::LabCommand;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use demo::LabError;
use demo::cluster::{Cluster, ClusterOptions, SynchronousCommit};
use demo::verify::{ALL, Ended, Row, TestServer, Which};

mod table;

/// The number of runs with each outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct JobReport {
    as_expected: usize,
    differ: usize,
    not_run: usize,
}

/// Measures both services. Reads no configuration and no database address.
pub async fn run(command: &LabCommand, out: &mut Out<'_>) -> CommandResult {
    let LabCommand::Verify { json } = *command;
    if !json {
        out.block(table::ABOUT);
        out.line("");
    }
    Ok(measure(json, out).await.map_err(Failure::no_answer)?.code())
}

async fn measure(as_json: bool, out: &mut Out<'_>) -> Result<JobReport, LabError> {
    let options = ClusterOptions {
        synchronous_commit: SynchronousCommit::On,
        ..ClusterOptions::from_env()
    };
    let cluster = Cluster::start(options).await?;
    let bench = TestServer::open(&cluster).await?;
    if !as_json {
        out.line(&format!("Running on {}.", cluster.source()));
        out.line("It uses temporary databases and removes them. No other database is touched.");
        out.line("");
        say(&table::head(), out);
    }
    let mut tally = JobReport::default();
    let mut rows = Vec::new();
    for row in ALL {
        let naive = bench.run(row, Which::Naive).await;
        let correct = bench.run(row, Which::Correct).await;
        tally.count(&naive);
        tally.count(&correct);
        if tally.not_run > 0 {
            // A scenario that could not run is only reported. If the server is gone, stop, or every
            // other scenario would wait for it.
            bench.reach().await?;
        }
        if as_json {
            rows.push(json(row, &naive, &correct));
        } else {
            say(&table::row(row, &naive, &correct), out);
        }
    }
    if as_json {
        let (as_expected, differ, not_run) = (tally.as_expected, tally.differ, tally.not_run);
        let server = cluster.source().to_string();
        out.json(
            &json!({"server": server, "rows": rows, "as_expected": as_expected, "differ": differ, "not_run": not_run}),
        );
    } else {
        out.line(&tally.sentence());
    }
    // The results are complete, and our own server is removed anyway.
    if let Err(error) = bench.close().await {
        tracing::debug!(%error, "the databases of lab verify were not removed");
    }
    tokio::task::spawn_blocking(move || drop(cluster))
        .await
        .ok();
    Ok(tally)
}

fn say(lines: &[String], out: &mut Out<'_>) {
    for line in lines {
        out.line(line);
    }
}

impl JobReport {
    fn count(&mut self, ended: &Ended) {
        match ended {
            Ended::NotInTable => {}
            Ended::AsExpected(_) => self.as_expected += 1,
            Ended::Differs(_) => self.differ += 1,
            Ended::NotRun(_) => self.not_run += 1,
        }
    }

    /// A difference is certain, so it takes precedence over a run that could not be made.
    fn code(self) -> ExitCode {
        match self {
            Self { differ: 1.., .. } => ExitCode::Finding,
            Self { not_run: 1.., .. } => ExitCode::NotKnown,
            Self { .. } => ExitCode::Ok,
        }
    }

    fn sentence(self) -> String {
        let Self {
            as_expected,
            differ,
            not_run,
        } = self;
        let runs = as_expected + differ + not_run;
        match self {
            Self {
                differ: 0,
                not_run: 0,
                ..
            } => format!("{runs} runs, all as expected."),
            Self { .. } => {
                format!(
                    "{runs} runs: {as_expected} as expected, {differ} different, {not_run} could not be run."
                )
            }
        }
    }
}

fn json(row: &Row, naive: &Ended, correct: &Ended) -> Value {
    json!({"row": row.name, "what": row.what, "naive": cell(row, Which::Naive, naive), "correct": cell(row, Which::Correct, correct)})
}

/// Returns one cell as JSON, or null if the scenario does not apply to that service.
fn cell(row: &Row, which: Which, ended: &Ended) -> Value {
    let expected = row.side(which).map(|side| side.expected);
    match ended {
        Ended::NotInTable => Value::Null,
        Ended::AsExpected(seen) => {
            json!({"ended": "as_expected", "expected": expected, "seen": seen.0})
        }
        Ended::Differs(seen) => json!({"ended": "differs", "expected": expected, "seen": seen.0}),
        Ended::NotRun(why) => json!({"ended": "not_run", "expected": expected, "why": why}),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use demo::verify::Observations;

    #[test]
    fn the_exit_code_says_what_is_certain_first() {
        let code = |ended: &[Ended]| {
            let mut tally = JobReport::default();
            for one in ended {
                tally.count(one);
            }
            (tally.code().number(), tally.sentence())
        };
        let (fine, other) = (
            Ended::AsExpected(Observations(vec![])),
            Ended::Differs(Observations(vec![])),
        );
        let not_run = Ended::NotRun("no server".to_owned());
        assert_eq!(
            code(&[Ended::NotInTable, fine.clone()]),
            (0, "1 runs, all as expected.".to_owned())
        );
        assert_eq!(code(&[fine.clone(), not_run.clone()]).0, 3);
        let all = "3 runs: 1 as expected, 1 different, 1 could not be run.".to_owned();
        assert_eq!(code(&[fine, not_run, other]), (1, all));
    }
}
