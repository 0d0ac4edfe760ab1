//! `unstuck lab verify`: runs every scenario against both services and prints the results. The exit
//! code says whether they are as expected.

use serde_json::{Value, json};

use crate::cli::args::LabCommand;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use demo::LabError;
use demo::cluster::{Cluster, ClusterOptions, SynchronousCommit};
use demo::verify::{
    ALL_SCENARIOS, ComparisonScenario, CorrectAndFlawedDatabases, NaiveOrCorrectService,
    ScenarioResult,
};

mod table;

/// The number of scenario runs of `unstuck lab verify` that went as expected, differed, or could not be made.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct ScenarioOutcomeCounts {
    as_expected: usize,
    differ: usize,
    not_run: usize,
}

/// Runs `unstuck lab verify`, which tests every scenario against the demo's naive and correct payment services. It
/// reads no configuration and no database address.
pub async fn run(command: &LabCommand, out: &mut Out<'_>) -> CommandResult {
    let LabCommand::Verify { json } = *command;
    if !json {
        out.print_lines(table::INTRODUCTION_TEXT);
        out.print_line("");
    }
    Ok(run_all_scenarios(json, out)
        .await
        .map_err(Failure::for_undetermined_result)?
        .exit_code())
}

async fn run_all_scenarios(
    as_json: bool,
    out: &mut Out<'_>,
) -> Result<ScenarioOutcomeCounts, LabError> {
    let options = ClusterOptions {
        synchronous_commit: SynchronousCommit::On,
        ..ClusterOptions::from_env()
    };
    let cluster = Cluster::start(options).await?;
    let bench = CorrectAndFlawedDatabases::create_databases(&cluster).await?;
    if !as_json {
        out.print_line(&format!("Running on {}.", cluster.server_source()));
        out.print_line(
            "It uses temporary databases and removes them. No other database is touched.",
        );
        out.print_line("");
        print_each_line(&table::header_lines(), out);
    }
    let mut tally = ScenarioOutcomeCounts::default();
    let mut rows = Vec::new();
    for row in ALL_SCENARIOS {
        let naive = bench.run_scenario(row, NaiveOrCorrectService::Naive).await;
        let correct = bench
            .run_scenario(row, NaiveOrCorrectService::Correct)
            .await;
        tally.count_scenario_result(&naive);
        tally.count_scenario_result(&correct);
        if tally.not_run > 0 {
            // A scenario that could not run is only reported. If the server is gone, stop, or every
            // other scenario would wait for it.
            bench.check_connection().await?;
        }
        if as_json {
            rows.push(scenario_json(row, &naive, &correct));
        } else {
            print_each_line(
                &table::scenario_result_table_lines(row, &naive, &correct),
                out,
            );
        }
    }
    if as_json {
        let (as_expected, differ, not_run) = (tally.as_expected, tally.differ, tally.not_run);
        let server = cluster.server_source().to_string();
        out.print_json(
            &json!({"server": server, "rows": rows, "as_expected": as_expected, "differ": differ, "not_run": not_run}),
        );
    } else {
        out.print_line(&tally.summary_sentence());
    }
    // The results are complete, and our own server is removed anyway.
    if let Err(error) = bench.remove_databases().await {
        tracing::debug!(%error, "the databases of lab verify were not removed");
    }
    tokio::task::spawn_blocking(move || drop(cluster))
        .await
        .ok();
    Ok(tally)
}

fn print_each_line(lines: &[String], out: &mut Out<'_>) {
    for line in lines {
        out.print_line(line);
    }
}

impl ScenarioOutcomeCounts {
    fn count_scenario_result(&mut self, ended: &ScenarioResult) {
        match ended {
            ScenarioResult::NotInTable => {}
            ScenarioResult::AsExpected(_) => self.as_expected += 1,
            ScenarioResult::Differs(_) => self.differ += 1,
            ScenarioResult::NotRun(_) => self.not_run += 1,
        }
    }

    /// Returns the exit code for all scenario runs together. An unexpected result is a definite finding, so it takes
    /// precedence over a scenario that could not be run.
    fn exit_code(self) -> ExitCode {
        match self {
            Self { differ: 1.., .. } => ExitCode::Finding,
            Self { not_run: 1.., .. } => ExitCode::NotKnown,
            Self { .. } => ExitCode::Ok,
        }
    }

    fn summary_sentence(self) -> String {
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

fn scenario_json(
    row: &ComparisonScenario,
    naive: &ScenarioResult,
    correct: &ScenarioResult,
) -> Value {
    json!({"row": row.name, "what": row.what, "naive": service_result_json(row, NaiveOrCorrectService::Naive, naive), "correct": service_result_json(row, NaiveOrCorrectService::Correct, correct)})
}

/// Returns one service's result for a scenario as JSON, or null if the scenario does not apply to that service.
fn service_result_json(
    row: &ComparisonScenario,
    which: NaiveOrCorrectService,
    ended: &ScenarioResult,
) -> Value {
    let expected = row
        .expected_results_for_service(which)
        .map(|side| side.expected);
    match ended {
        ScenarioResult::NotInTable => Value::Null,
        ScenarioResult::AsExpected(seen) => {
            json!({"ended": "as_expected", "expected": expected, "seen": seen.0})
        }
        ScenarioResult::Differs(seen) => {
            json!({"ended": "differs", "expected": expected, "seen": seen.0})
        }
        ScenarioResult::NotRun(why) => {
            json!({"ended": "not_run", "expected": expected, "why": why})
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use demo::verify::ScenarioObservations;

    #[test]
    fn exit_code_ranks_differing_scenario_above_one_not_run() {
        let code = |ended: &[ScenarioResult]| {
            let mut tally = ScenarioOutcomeCounts::default();
            for one in ended {
                tally.count_scenario_result(one);
            }
            (tally.exit_code().number(), tally.summary_sentence())
        };
        let (fine, other) = (
            ScenarioResult::AsExpected(ScenarioObservations(vec![])),
            ScenarioResult::Differs(ScenarioObservations(vec![])),
        );
        let not_run = ScenarioResult::NotRun("no server".to_owned());
        assert_eq!(
            code(&[ScenarioResult::NotInTable, fine.clone()]),
            (0, "1 runs, all as expected.".to_owned())
        );
        assert_eq!(code(&[fine.clone(), not_run.clone()]).0, 3);
        let all = "3 runs: 1 as expected, 1 different, 1 could not be run.".to_owned();
        assert_eq!(code(&[fine, not_run, other]), (1, all));
    }
}
