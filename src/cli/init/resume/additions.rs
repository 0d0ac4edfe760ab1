//! Offers what the `[finish]` of the file lacks: marking as failed, and corrections.

use discover::ProposedResumeWrites;
use discover::write::finish::{self, Finish};
use engine::rehearse::Rehearsal;
use mapping::finish::DirectWriteAction;
use rehearsal::history::RehearsedRecoveryStep;

use super::{Off, Outcome, rehearse_config};
use crate::cli::init::ask::{PromptInputReader, finish as ask};
use crate::cli::init::draft::ConfigDraft;
use crate::cli::out::{Failure, Out};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Addition {
    Fail,
    Corrections,
}

/// Adds to `outcome` what `--finish` or a person accepts, and notes the rest. Both additions build on marking as paid,
/// so nothing is offered unless that passes its rehearsal.
pub(super) async fn offer(
    draft: &ConfigDraft<'_>,
    proposal: &ProposedResumeWrites,
    rehearsal: &Rehearsal,
    outcome: &mut Outcome,
    mut answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<(), Failure> {
    let (setup, schema) = (draft.setup, &draft.schema);
    let settings = setup.resolve_settings(&outcome.config)?;
    let Some(current) = settings.mapping.and_then(|mapping| mapping.finish) else {
        return Ok(());
    };
    let lacks_fail = !current.steps.contains_key(&DirectWriteAction::Fail);
    let lacks_corrections = finish::leaves_corrections_open(&outcome.config, schema);
    if !(lacks_fail || lacks_corrections) || Off::for_missing_answers(rehearsal).is_some() {
        return Ok(());
    }
    let report = rehearse_config(setup, Ok(outcome.config.clone()), rehearsal).await;
    if !report.is_ok_and(|report| report.validates_recovery_step(RehearsedRecoveryStep::Adopt)) {
        return Ok(());
    }
    let unchanged = |why: String| setup.config_left_unchanged_failure(&why);
    if lacks_fail {
        let mut proposal = proposal.only_fail();
        if let Some(answers) = &mut answers {
            ask::ask_for_open_columns(&mut proposal, None, answers, out);
        }
        if let Some(fail) = rehearse_fail(draft, &proposal, rehearsal, &outcome.config).await {
            let answers = answers.as_deref_mut();
            if setup.args.finish
                || answers.is_some_and(|answers| ask::ask_to_add_fail(&fail, answers, out))
            {
                outcome.config = fail.add_to(&outcome.config).map_err(unchanged)?;
            } else {
                outcome.not_added.push(Addition::Fail);
            }
        }
    }
    if lacks_corrections {
        if setup.args.finish || answers.is_some_and(|answers| answers.agrees(ask::MAY_CORRECT, out))
        {
            outcome.config =
                finish::allow_corrections(&outcome.config, schema).map_err(unchanged)?;
        } else {
            outcome.not_added.push(Addition::Corrections);
        }
    }
    Ok(())
}

async fn rehearse_fail(
    draft: &ConfigDraft<'_>,
    proposal: &ProposedResumeWrites,
    rehearsal: &Rehearsal,
    config: &str,
) -> Option<Finish> {
    let trial = proposal.trial_of_fail(&draft.schema)?;
    let report = rehearse_config(draft.setup, trial.rehearsal(config), rehearsal).await;
    trial.pass(&report.ok()?)
}
