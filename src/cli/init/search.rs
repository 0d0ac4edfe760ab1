//! Completes the draft by rehearsing it, and keeps only what passes.

use super::ask::{self, Answers};
use super::draft::Draft;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse;
use discover::Finish;
use discover::commented::{self, LateWorker};
use discover::write::FinishText;
use engine::rehearse::Rehearsal;
use engine::session::Session;
use payments::evidence::Observed;
use payments::links::LinkColumn;
use provider::Adapter;
use rehearsal::history::{Outcome, Step};
use rehearsal::look_up::Verdict;
use rehearsal::report::Report;

/// The number of paid payments with which a guess is tried.
const TRIAL_SIZE: usize = 5;

/// The ids that a service may send as its reference, besides the payment's.
const REFERENCES: [LinkColumn; 4] = [
    LinkColumn::Order,
    LinkColumn::OrderCode,
    LinkColumn::Reference,
    LinkColumn::Key,
];

/// The usual provider keys, which are tried where no charge shows its key.
const KEY_TEMPLATES: [&str; 4] = ["{key}", "{scope}:{key}", "{payment}", "{order}"];

/// The time that a worker is given after its lease unless a person says otherwise.
pub const WORKER_LIFE: &str = "30m";

/// The look-ups of a draft, and the session in which they were made.
pub struct LookUps {
    pub session: Session,
    pub rehearsal: Rehearsal,
}

/// The steps of a proposed `[finish]` that pass the rehearsal.
pub struct Proven {
    pub steps: Vec<Step>,
    /// The rehearsal of those steps, or of the proposal if none passes.
    pub report: Report,
    /// The rehearsal of a step that was left out.
    pub left_out: Option<Report>,
}

impl LookUps {
    pub fn charges(&self) -> Vec<Option<&Observed>> {
        let results = self.rehearsal.results.iter();
        results.map(|result| result.charge.as_ref()).collect()
    }

    fn has_differences(&self) -> bool {
        let mut results = self.rehearsal.results.iter();
        self.rehearsal.is_uncalibrated()
            || results.any(|result| matches!(result.verdict, Verdict::Differs(_)))
    }

    fn all_agree(&self) -> bool {
        let mut results = self.rehearsal.results.iter();
        !self.has_differences() && results.any(|result| result.charge.is_some())
    }

    async fn begin(draft: &Draft<'_>) -> Result<Self, Failure> {
        let session = draft.session(FinishText::default()).await?;
        let rehearsal = match Rehearsal::begin(&session).await {
            Ok(rehearsal) => rehearsal,
            Err(why) => Rehearsal::without_history(&why),
        };
        Ok(Self { session, rehearsal })
    }

    /// The provider's reference, where calibration has found it and no link says so yet.
    async fn learned_reference(&self, draft: &Draft<'_>) -> Option<LinkColumn> {
        let is_chosen =
            |adapter: &&Adapter| draft.provider.as_deref() == Some(adapter.name.as_str());
        let adapter = draft.providers.iter().find(is_chosen)?;
        let learned = self.rehearsal.calibrations(&self.session).await;
        let column =
            rehearse::corrections::learned_reference(adapter, learned.get(&adapter.name)?)?;
        draft.links.to(column.target()).is_none().then_some(column)
    }

    /// Keeps only a few paid payments.
    fn shortened(mut self) -> Self {
        let operations = &mut self.rehearsal.history.operations;
        operations.retain(|operation| operation.outcome == Outcome::Paid);
        operations.truncate(TRIAL_SIZE);
        self
    }

    async fn run(mut self, out: &mut Out<'_>) -> Result<Self, Failure> {
        rehearse::look_up_all(&mut self.rehearsal, &self.session, out).await?;
        Ok(self)
    }
}

/// Learns the lease, the provider key and the reference, and returns the look-ups of the result.
pub async fn settle_look_ups(
    draft: &mut Draft<'_>,
    answers: Option<&mut Answers<'_>>,
    out: &mut Out<'_>,
) -> Result<LookUps, Failure> {
    let first = LookUps::begin(draft).await?;
    draft.found.learn_lease(&first.rehearsal.history);
    if !draft.providers.is_empty() {
        let mut by_id = first.shortened();
        let crash = &mut by_id.rehearsal.history.crash;
        *crash = crash.with_provider_id();
        let by_id = by_id.run(out).await?;
        if let Some(key) = draft
            .found
            .learn_provider_key(&by_id.rehearsal.history, &by_id.charges())
        {
            out.line(&format!(
                "  Your service sends the provider this idempotency key: {key}"
            ));
        }
    }
    let mut look_ups = LookUps::begin(draft).await?.run(out).await?;
    if look_ups.has_differences()
        && let Some(better) = Box::pin(try_guesses(draft, out)).await
    {
        *draft = better;
        look_ups = LookUps::begin(draft).await?.run(out).await?;
    }
    if draft.reference.is_none() {
        draft.reference = look_ups.learned_reference(draft).await;
    }
    if let Some(answers) = answers.filter(|_| !look_ups.all_agree())
        && ask::provider_key(&mut draft.found.proposal, answers, out)
    {
        look_ups = LookUps::begin(draft).await?.run(out).await?;
    }
    Ok(look_ups)
}

/// Returns the first variant of a draft with which the provider finds a few paid payments.
async fn try_guesses<'a>(draft: &Draft<'a>, out: &mut Out<'_>) -> Option<Draft<'a>> {
    let mut guesses: Vec<(Draft<'a>, String)> = Vec::new();
    for column in REFERENCES {
        let mut guess = draft.clone();
        guess.reference = Some(column);
        guesses.push((
            guess,
            format!("The provider finds your payments with reference = \"{column}\"."),
        ));
    }
    let proposal = &draft.found.proposal;
    let placeholders = proposal.key_placeholders();
    for template in KEY_TEMPLATES
        .into_iter()
        .filter(|_| !proposal.has_provider_key())
    {
        if template.split(':').all(|part| placeholders.contains(&part)) {
            let mut guess = draft.clone();
            guess.found.proposal.set_key_template(template.to_owned());
            guesses.push((
                guess,
                format!("The provider finds your payments by the idempotency key {template}."),
            ));
        }
    }
    let unchanged = draft.text(FinishText::default()).ok()?.text;
    for (guess, finding) in guesses {
        if guess.text(FinishText::default()).is_ok_and(|merged| merged.text != unchanged)
            && let Ok(trial) = LookUps::begin(&guess).await
            && let Ok(trial) = trial.shortened().run(out).await
            && trial.all_agree()
            // The guess has to be what makes these payments agree.
            && !LookUps::begin(draft).await.ok()?.shortened().run(out).await.ok()?.all_agree()
        {
            out.line(&format!("  {finding}"));
            return Some(guess);
        }
    }
    None
}

/// Rehearses the proposed `[finish]`. Marking as failed is turned on only together with marking as paid.
/// `kept` names the columns that a person has chosen to leave as they are.
pub async fn prove_finish(
    draft: &Draft<'_>,
    finish: &Finish,
    kept: &[String],
    look_ups: &LookUps,
) -> Result<Proven, Failure> {
    let mut steps: Vec<Step> = Step::ALL
        .into_iter()
        .take_while(|step| finish.step(*step).is_complete())
        .collect();
    let mut left_out = None;
    while !steps.is_empty() {
        let late_worker = LateWorker::LivesFor(WORKER_LIFE.to_owned());
        let sections = commented::finish_sections(&draft.schema, finish, &steps, &late_worker);
        let text = FinishText {
            active: Some(&sections),
            ..FinishText::default()
        };
        if let Ok(session) = draft.session(text).await {
            let report = Box::pin(look_ups.rehearsal.report(&session)).await?;
            if steps.iter().all(|step| report.proves_except(*step, kept)) {
                return Ok(Proven {
                    steps,
                    report,
                    left_out,
                });
            }
            left_out.get_or_insert(report);
        }
        steps.pop();
    }
    let report = Box::pin(look_ups.rehearsal.report(&look_ups.session)).await?;
    Ok(Proven {
        steps,
        report,
        left_out,
    })
}
