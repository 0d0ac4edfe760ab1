//! Plans resumes: finds the records, looks each one up, and saves the steps that can be carried out.

use std::collections::BTreeSet;

use super::ResumeArgs;
use super::plan_files::PlanFiles;
use super::report::{self, Saved, Watched};
use super::{progress, watch};
use crate::cli::list::check_complete;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::rehearse::last_result::LastResult;
use config::settings::Settings;
use console::world::Acting;
use engine::clock;
use engine::executor::EvidenceStorage;
use engine::group::Planning;
use engine::session::{Session, Stopped};
use guard::record_facts::RecordFacts;
use guard::saved_plan::{Proposal, SavedPlan};
use guard::server::key_store_warning;
use payments::answer::Answer;
use payments::application::Agreement;
use payments::ids::{OrderId, PaymentId, RecordId};
use payments::time::Seconds;
use pgconnect::Variable;
use triage::search_term::SearchTerm;

/// The word that replaces the scope when a payment is named by its id.
const PAYMENT: &str = "payment";

pub async fn run(
    args: &ResumeArgs,
    settings: &Settings,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let session = super::open_session(settings, variable, out).await?;
    let keeping = if settings.acting == Acting::On && session.server.read_only.is_none() {
        EvidenceStorage::Database
    } else {
        EvidenceStorage::Memory
    };
    let mut planner = Planner {
        session: &session,
        keeping,
        gaps: Vec::new(),
    };
    let proposals = match args.scope.as_ref().zip(args.key.as_ref()) {
        Some((scope, key)) => vec![
            planner
                .plan_one(RecordId::new(scope, key), args.order.as_ref())
                .await?,
        ],
        None => planner.plan_all(out).await?,
    };
    if let Err(warning) = session.store.sees_all_rows().await {
        planner.gaps.push(warning.to_string());
    }
    let saved = save(&proposals, &session, variable)?;
    if !args.json {
        report::print_plan(&proposals, &saved, settings, out);
    }
    let last_rehearsal = LastResult::of(settings, variable);
    let key_stores = &session.server.unmapped_key_stores;
    if !args.json && !proposals.is_empty() {
        let warnings = key_stores.iter().map(|table| key_store_warning(table));
        for line in last_rehearsal.iter().map(LastResult::line).chain(warnings) {
            out.line(&line);
        }
    }
    let awaited = awaited_charges(&proposals);
    let mut watched = Watched::new();
    if let Some(limit) = args.watch.filter(|_| !awaited.is_empty()) {
        if !args.json {
            report::print_watching(limit, out);
        }
        watched = planner.watch(&awaited, limit).await;
    }
    if args.json {
        let mut plan = report::plan_json(&proposals, &saved, &watched);
        if let Some(fields) = plan.as_object_mut() {
            fields.insert(
                "rehearsal".to_owned(),
                last_rehearsal.map(|last| last.json()).into(),
            );
            fields.insert("unmapped_key_stores".to_owned(), key_stores.clone().into());
        }
        out.json(&plan);
    } else {
        report::print_watched(&watched, out);
    }
    if !planner.gaps.is_empty() {
        return Err(Failure::not_known(planner.gaps.join("\n")));
    }
    let is_covered = |proposal: &Proposal| match saved {
        Saved::Plan { .. } if proposal.planned.is_some() => true,
        Saved::Plan { .. } | Saved::Nothing | Saved::Impossible(_) => proposal.step == "nothing",
    };
    let is_settled = |proposal: &Proposal| {
        let rows = watched.get(&proposal.record.id);
        rows.map_or_else(|| is_covered(proposal), |rows| rows.holds())
    };
    if proposals.iter().all(is_settled) {
        Ok(ExitCode::Ok)
    } else {
        Ok(ExitCode::Finding)
    }
}

/// The records whose charge the application has yet to record.
fn awaited_charges(proposals: &[Proposal]) -> Vec<&RecordId> {
    let awaited = proposals.iter().filter(|proposal| proposal.awaits_payment);
    awaited.map(|proposal| &proposal.record.id).collect()
}

fn save(
    proposals: &[Proposal],
    session: &Session,
    variable: Variable<'_>,
) -> Result<Saved, Failure> {
    if proposals.iter().all(|proposal| proposal.planned.is_none()) {
        return Ok(Saved::Nothing);
    }
    if let Some(why) = session.why_no_resume() {
        return Ok(Saved::Impossible(why.clone()));
    }
    let now = clock::now();
    let plan = SavedPlan::new(session.origin(), proposals, &session.context, now);
    Ok(Saved::Plan {
        id: PlanFiles::locate(variable)?.save(&plan, now)?,
        expires_at: plan.expires_at(),
    })
}

/// Saves the order that the operator named with the step, and fails if the rows name another.
fn with_named_order(mut proposal: Proposal, named: Option<&OrderId>) -> Result<Proposal, Failure> {
    if let (Some(named), Some(stored)) = (named, &proposal.record.order)
        && named != stored
    {
        return Err(Failure::finding(format!(
            "{} belongs to order {stored}, not {named}. Leave out --order.",
            proposal.record.id
        )));
    }
    if let Some(step) = &mut proposal.planned {
        step.named_order = named.cloned();
    }
    Ok(proposal)
}

struct Planner<'a> {
    session: &'a Session,
    keeping: EvidenceStorage,
    /// Everything that could not be determined. The steps are still printed, and the command exits
    /// with 3.
    gaps: Vec<String>,
}

impl Planner<'_> {
    async fn plan_one(
        &mut self,
        typed: RecordId,
        order: Option<&OrderId>,
    ) -> Result<Proposal, Failure> {
        let id = self.resolve(typed).await?;
        if let Some(order) = order {
            self.session.store.name_order(&id, order.clone());
        }
        match self.propose(&id).await {
            Ok(proposal) => with_named_order(proposal, order),
            Err(missing @ Stopped::NoRecord(_)) => {
                let warning = self.session.store.sees_all_rows().await;
                warning.map_err(Failure::no_answer)?;
                Err(Failure::finding(missing.to_string()))
            }
            Err(why) => Err(Failure::no_answer(why)),
        }
    }

    /// Waits until payment and order agree for each of these records, and returns what their rows say then.
    async fn watch(&mut self, ids: &[&RecordId], limit: Seconds) -> Watched {
        let agrees = |facts: &RecordFacts| Agreement::of(&facts.detail).holds();
        watch::until(self.session, ids, limit, agrees).await;
        let mut watched = Watched::new();
        for id in ids {
            match self.session.read(id).await {
                Ok(facts) => {
                    watched.insert((*id).clone(), Agreement::of(&facts.detail));
                }
                Err(why) => self.gaps.push(format!("NOT KNOWN: {id}. {why}")),
            }
        }
        watched
    }

    /// Turns `payment ID` into the record of that payment, if it has one.
    async fn resolve(&self, typed: RecordId) -> Result<RecordId, Failure> {
        if typed.scope.as_str() != PAYMENT {
            return Ok(typed);
        }
        let store = &self.session.store;
        let payment = Some(PaymentId::new(typed.key.as_str()));
        let literal = store.record_facts(&typed).await?;
        if literal.is_some_and(|facts| facts.detail.record.payment != payment) {
            // A tenant really is called "payment".
            return Ok(typed);
        }
        let candidates = store.find(&SearchTerm::Id(typed.key.to_string())).await?;
        let record = candidates
            .into_iter()
            .find(|candidate| candidate.payment == payment && candidate.id != typed);
        Ok(record.map_or(typed, |candidate| candidate.id))
    }

    async fn plan_all(&mut self, out: &mut Out<'_>) -> Result<Vec<Proposal>, Failure> {
        let ids = self.backlog().await?;
        let mut planning = Planning::new(self.session, &ids, self.keeping);
        let mut advance = progress::bar("Looking up", ids.len(), out);
        while let Some(batch) = Box::pin(planning.next_batch()).await {
            advance(batch.len(), out);
        }
        let (proposals, gaps) = planning.finish();
        self.gaps.extend(gaps);
        Ok(proposals)
    }

    /// Returns every record that is stuck or unknown, once.
    async fn backlog(&mut self) -> Result<Vec<RecordId>, Failure> {
        let backlog = self.session.backlog().await;
        let backlog = backlog.map_err(Failure::no_answer)?;
        if let (Answer::Off { why }, Answer::Off { .. }) = (&backlog.stuck, &backlog.unknown) {
            return Err(Failure::no_answer(why));
        }
        let mut ids = Vec::new();
        for answer in [backlog.stuck, backlog.unknown] {
            match answer {
                Answer::Known { value: list, .. } => {
                    self.gaps
                        .extend(check_complete(&list).err().map(|cut| cut.why));
                    let records = list
                        .records
                        .iter()
                        .filter(|one| !self.session.awaits_transfer(one));
                    ids.extend(records.map(|record| record.id.clone()));
                }
                Answer::NotKnown { why } => return Err(Failure::no_answer(why)),
                Answer::Off { .. } => {}
            }
        }
        let mut seen = BTreeSet::new();
        ids.retain(|id| seen.insert(id.clone()));
        Ok(ids)
    }

    /// Plans a group of one. It fails only if the record cannot be read.
    async fn propose(&mut self, id: &RecordId) -> Result<Proposal, Stopped> {
        let mut planning = Planning::new(self.session, std::slice::from_ref(id), self.keeping);
        let results = Box::pin(planning.next_batch()).await.unwrap_or_default();
        let (proposal, gaps) = planning.finish_single();
        self.gaps.extend(gaps);
        proposal.ok_or_else(|| {
            let error = results.into_iter().find_map(|(_, result)| result.err());
            error.unwrap_or_else(|| Stopped::NoRecord(id.clone()))
        })
    }
}
