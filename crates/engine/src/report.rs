//! Gathers an incident report: finds the affected payments, reads them again and looks them up.
//! Nothing is changed or stored.

use crate::ask_provider::Basis;
use std::collections::BTreeSet;

use guard::record_facts::RecordFacts;
use monitor::report::{Affected, Outcome, RefundOwed, Report, is_resume, work_of};
use monitor::snapshot::{ChangeEvent, Snapshot};
use monitor::store_error::StoreError;
use payments::answer::Answer;
use payments::evidence::Class;
use payments::ids::RecordId;
use payments::live::{FindingKind, Status};
use payments::query::Window;
use payments::time::{self, Instant, Seconds};
use triage::verdict::Verdict;

use crate::inquiry::{self, Inquiry};
use crate::look_up::{LookedUp, look_up_records};
use crate::session::Session;

/// The number of payments that are looked up together.
const AT_ONCE: usize = 500;

/// A change is listed if it was made at most this long before the first affected payment.
const CHANGES_BEFORE: Seconds = Seconds(3_600);

/// The time that a report covers unless another is given.
pub const DEFAULT_PERIOD: Seconds = Seconds(86_400);

/// The incident to report on.
#[derive(Debug, Clone)]
pub enum Subject {
    /// The payments that were created or resumed in this time.
    Period(Window),
    /// The payments that were acted on under this ticket, and those that are still open from the
    /// time of the first of them until the last action.
    Ticket(String),
}

#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    #[error(
        "the audit log has no action with ticket {0}. Check the ticket, or give a time range with --since"
    )]
    NoSuchTicket(String),
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Gathers the report. `snapshot` supplies the results of live reconciliation and the recent changes.
pub async fn gather(
    session: &Session,
    subject: Subject,
    snapshot: &Snapshot,
) -> Result<Report, ReportError> {
    let (range, ticket) = match subject {
        Subject::Period(range) => (range, None),
        Subject::Ticket(ticket) => (
            Window {
                from: Instant::UNIX_EPOCH,
                to: Seconds(86_400).after(snapshot.db_now),
            },
            Some(ticket),
        ),
    };
    let mut report = Report {
        environment: session.context.environment.name.clone(),
        ticket,
        range,
        made_at: snapshot.db_now,
        payments: Vec::new(),
        changes: Vec::new(),
        work: Vec::new(),
        refunds: Vec::new(),
        problems: Vec::new(),
        limits: Vec::new(),
    };
    let actions = match session.store.actions(range, report.ticket.as_deref()).await {
        Err(StoreError::CannotAnswer { why }) if report.ticket.is_none() => {
            report
                .limits
                .push(format!("Operators' actions are not listed. {why}"));
            Vec::new()
        }
        actions => actions?,
    };
    let concerned = actions.iter().filter(|entry| {
        is_resume(entry) || (report.ticket.is_some() && entry.action != "acknowledge")
    });
    let mut ids: BTreeSet<RecordId> = concerned.filter_map(|entry| entry.target.clone()).collect();
    Box::pin(examine(session, &ids, &mut report)).await?;
    if let Some(ticket) = &report.ticket {
        let (first, last) = actions
            .first()
            .zip(actions.last())
            .ok_or_else(|| ReportError::NoSuchTicket(ticket.clone()))?;
        let from = report
            .affected_from_to()
            .map_or(first.at, |affected| affected.from);
        report.range = Window { from, to: last.at };
    }
    report.work = work_of(actions);
    let mut others = still_open(session, &mut report).await?;
    others.extend(findings(snapshot, &mut report));
    others.retain(|id| ids.insert(id.clone()));
    Box::pin(examine(session, &others, &mut report)).await?;
    report.payments.sort_by_key(|one| one.record.created_at);
    report.changes = changes_before(session, snapshot, &report).await;
    if let Some(why) = snapshot.changes.why_not() {
        report
            .limits
            .push(format!("Deploys and other changes are not listed: {why}"));
    }
    if let Err(warning) = session.store.sees_all_rows().await {
        report.problems.push(warning.to_string());
    }
    Ok(report)
}

fn covers(range: Window, at: Instant) -> bool {
    (range.from..=range.to).contains(&at)
}

/// Returns the payments of the report's time that are stuck or have an unknown outcome.
async fn still_open(
    session: &Session,
    report: &mut Report,
) -> Result<BTreeSet<RecordId>, StoreError> {
    let backlog = session.backlog().await?;
    let mut ids = BTreeSet::new();
    let mut outside = BTreeSet::new();
    for answer in [backlog.stuck, backlog.unknown] {
        match answer {
            Answer::Known { value: list, .. } => {
                if list.is_cut_off {
                    report
                        .problems
                        .push("There are too many open payments to read them all.".to_owned());
                }
                let open = list.records.into_iter();
                for record in open.filter(|record| !session.awaits_transfer(record)) {
                    if covers(report.range, record.created_at) {
                        ids.insert(record.id);
                    } else {
                        outside.insert(record.id);
                    }
                }
            }
            Answer::NotKnown { why } => report
                .problems
                .push(format!("The open payments are NOT KNOWN: {why}")),
            Answer::Off { .. } => {}
        }
    }
    for affected in &report.payments {
        outside.remove(&affected.record.id);
    }
    if !outside.is_empty() {
        report.limits.push(format!("Open payments from outside this time are not included ({} now). See unstuck list stuck and unstuck list unknown.", outside.len()));
    }
    Ok(ids)
}

/// Adds the findings of live reconciliation in the report's time, and returns their records.
fn findings(snapshot: &Snapshot, report: &mut Report) -> Vec<RecordId> {
    let mut ids = Vec::new();
    for summary in &snapshot.live {
        let is_compared = summary.status == Status::Compared
            && summary
                .compared
                .is_some_and(|window| window.from <= report.range.from);
        if !is_compared {
            let from = summary.compared.map_or_else(
                || "none were".to_owned(),
                |window| format!("only those since {} were", time::stamp(window.from)),
            );
            report.limits.push(format!(
                "A charge at {} without a payment row may be missing here, because not all charges of this time were compared with the database ({from}).",
                summary.provider
            ));
        }
        for gap in &summary.not_covered {
            report.limits.push(format!(
                "The comparison with {} does not cover {}.",
                summary.provider,
                gap.describe()
            ));
        }
        for finding in summary
            .findings
            .iter()
            .filter(|finding| covers(report.range, finding.at))
        {
            ids.extend(finding.record.clone());
            // An unrecorded or second charge of a known record shows in that record's own look-up.
            let is_examined = finding.record.is_some()
                && matches!(
                    finding.kind,
                    FindingKind::NotRecorded | FindingKind::ChargedTwice
                );
            if !is_examined {
                report.problems.push(format!(
                    "Charge {} at {}: {}.",
                    finding.charge, finding.provider, finding.detail
                ));
            }
        }
    }
    ids
}

/// Reads and looks up these payments, and adds them and their refunds to the report.
async fn examine(
    session: &Session,
    ids: &BTreeSet<RecordId>,
    report: &mut Report,
) -> Result<(), StoreError> {
    let ids: Vec<RecordId> = ids.iter().cloned().collect();
    for ids in ids.chunks(AT_ONCE) {
        let mut records = Vec::new();
        for (id, facts) in ids.iter().zip(session.store.facts_of(ids).await?) {
            match facts {
                Some(facts) => records.push(facts),
                None => report.problems.push(format!(
                    "Record {id} no longer exists, so it could not be read back."
                )),
            }
        }
        let looked_up = look_up_records(
            &session.store,
            &session.providers,
            &session.context.operator,
            records,
            Basis::Saved,
        )
        .await;
        for facts in looked_up.into_iter().map(LookedUp::into_current) {
            if has_several_charges(&facts) {
                Box::pin(add_refunds(session, &facts.detail.record.id, report)).await?;
            }
            let outcome = Outcome::of(&facts, &session.context);
            report.payments.push(Affected {
                record: facts.detail.record,
                outcome,
            });
        }
    }
    Ok(())
}

fn has_several_charges(facts: &RecordFacts) -> bool {
    let charges = facts
        .newest_evidence()
        .map(|evidence| evidence.deciding_charges());
    let charged = charges
        .into_iter()
        .flatten()
        .filter(|charge| charge.class == Class::Succeeded);
    charged.count() > 1
}

/// Asks the support verdict whether the order of a record was charged twice.
async fn add_refunds(
    session: &Session,
    id: &RecordId,
    report: &mut Report,
) -> Result<(), StoreError> {
    let Some(mut inquiry) = Inquiry::read(&session.store, std::slice::from_ref(id)).await? else {
        return Ok(());
    };
    let inquiries = std::slice::from_mut(&mut inquiry);
    inquiry::look_up(
        &session.store,
        &session.providers,
        &session.context.operator,
        inquiries,
        &mut Vec::new(),
    )
    .await;
    let (_, triage) = inquiry.answer(&session.context);
    for owed in triage.to_refund() {
        if report
            .refunds
            .iter()
            .all(|known| known.charge != owed.charge)
        {
            report.refunds.push(RefundOwed {
                id: id.clone(),
                charge: owed.charge.clone(),
                money: owed.money.clone(),
                why: owed.why.clone(),
            });
        }
    }
    let is_harmless = matches!(triage.verdict, Verdict::ChargedOnce | Verdict::TwoOrders);
    if !is_harmless && triage.to_refund().next().is_none() {
        report.problems.push(format!(
            "The order of {id} has several charges. Check it with unstuck triage."
        ));
    }
    Ok(())
}

async fn changes_before(
    session: &Session,
    snapshot: &Snapshot,
    report: &Report,
) -> Vec<ChangeEvent> {
    let Some(affected) = report.affected_from_to() else {
        return Vec::new();
    };
    let before = Window {
        from: CHANGES_BEFORE.before(affected.from),
        to: affected.from,
    };
    let mut changes = session
        .store
        .changes_since(before.from)
        .await
        .unwrap_or_default();
    for change in snapshot.changes.value().into_iter().flatten() {
        if !changes.contains(change) {
            changes.push(change.clone());
        }
    }
    changes.retain(|change| covers(before, change.at) && !monitor::cause::is_routine(change));
    changes.sort_by_key(|change| change.at);
    changes
}
