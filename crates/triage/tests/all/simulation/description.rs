//! A history in sentences, and as a case file: what a failing run prints.

use super::Judged;
use super::history::History;
use super::truth::Truth;
use payments::evidence::{Evidence, LookupOutcome};
use payments::time::Instant;
use triage::verdict::DoubleChargeVerdict;

/// What happened, what was seen of it, and what was answered.
pub(super) fn describe(judged: &Judged) -> String {
    let Judged {
        history,
        sources,
        case,
        triage,
        ..
    } = judged;
    let mut lines = vec![format!(
        "{:?}, orders are paid {:?}, {:?}",
        history.flaw, history.paid, history.provider
    )];
    lines.extend(happened(history));
    let now = case.now.expect("a case has its time");
    let ago = |at: Option<Instant>| at.map_or(0, |at| (now - at).num_seconds());
    lines.push(format!(
        "SEEN{}",
        if sources.fresh {
            ", all of it fresh"
        } else {
            ""
        }
    ));
    for key in &sources.keys {
        lines.extend(key.evidence.iter().map(|one| {
            format!(
                "{:>8}s ago {}: {}",
                ago(Some(one.started_at)),
                key.id,
                reported(one)
            )
        }));
    }
    for event in case.webhooks.iter().flatten() {
        let (kind, of) = (
            event.kind.as_deref().unwrap_or_default(),
            event.provider_ref.as_ref(),
        );
        lines.push(format!(
            "{:>8}s ago event {kind} of {}",
            ago(event.at),
            of.map_or("-", |of| of.as_str())
        ));
    }
    for line in case.settlements.iter().flatten() {
        let (kind, of) = (
            line.kind.as_deref().unwrap_or_default(),
            line.provider_ref.as_ref(),
        );
        let (of, amount) = (
            of.map_or("-", |of| of.as_str()),
            line.amount.unwrap_or_default(),
        );
        lines.push(format!(
            "{:>8}s ago report {kind} {amount} of {of}",
            ago(line.at)
        ));
    }
    let sources = [
        ("requests", case.requests.is_some()),
        ("records", case.records.is_some()),
        ("payments", case.payments.is_some()),
        ("transitions", case.transitions.is_some()),
        ("events", case.webhooks.is_some()),
        ("report", case.settlements.is_some()),
    ];
    let missing: Vec<&str> = sources
        .iter()
        .filter(|(_, there)| !there)
        .map(|(name, _)| *name)
        .collect();
    lines.push(format!(
        "missing: {missing:?}, order paid: {:?}",
        case.order_paid
    ));
    let asked = case.asked.as_deref().unwrap_or("everything");
    lines.push(format!(
        "ASKED about {asked}, ANSWERED {:?} {:?}",
        triage.verdict, triage.confidence
    ));
    lines.push(format!(
        "  {:?} {:?} charges {:?}",
        triage.next, triage.note, triage.charges
    ));
    lines.extend(triage.because.iter().map(|why| format!("  - {why}")));
    lines.extend(case.steps.iter().map(|step| {
        format!(
            "  step {:?} not charged {:?} {:?}",
            step.next, step.not_charged, step.why
        )
    }));
    lines.join("\n")
}

/// The case with the truth as its expected answer, for `tests/fixtures/triage/own`.
pub(super) fn case_file(judged: &Judged) -> String {
    let asked = judged.asked();
    let truth = Truth {
        history: &judged.history,
        orders: &asked,
        at: judged.history.now,
    };
    let case = toml::to_string(&triage::bundle::Bundle::from(judged.case.clone()))
        .unwrap_or_else(|why| format!("# no case: {why}"));
    let verdict = VERDICTS
        .into_iter()
        .find(|verdict| truth.is(*verdict))
        .unwrap_or(DoubleChargeVerdict::NotKnown);
    let verdict = serde_json::to_string(&verdict).expect("a word");
    let charges: Vec<&str> = truth
        .standing()
        .into_iter()
        .map(|charge| charge.name.as_str())
        .collect();
    format!("about = \"\"\n{case}\n[expect]\nverdict = {verdict}\ncharges = {charges:?}\n")
}

/// The verdicts that can be true, the most telling first.
const VERDICTS: [DoubleChargeVerdict; 7] = [
    DoubleChargeVerdict::ChargedTwice,
    DoubleChargeVerdict::LatentDouble,
    DoubleChargeVerdict::PaidNotRecorded,
    DoubleChargeVerdict::InDoubt,
    DoubleChargeVerdict::TwoOrders,
    DoubleChargeVerdict::ChargedOnce,
    DoubleChargeVerdict::NotCharged,
];

/// Everything that happened, in the order in which it did.
fn happened(history: &History) -> Vec<String> {
    let mut all = vec![(history.now, "SUPPORT ASKS".to_owned())];
    for payment in &history.payments {
        let (id, key, order) = (
            &payment.id,
            &payment.key,
            history.orders[payment.order].name,
        );
        all.push((
            payment.made,
            format!(
                "{id} for {order} with {key}, purchase {}{}",
                payment.purchase,
                if payment.is_recorded {
                    ""
                } else {
                    " (rolled back)"
                }
            ),
        ));
        all.extend(
            payment
                .calls
                .iter()
                .map(|(at, key)| (*at, format!("{id} calls the provider with {key:?}"))),
        );
        for (at, to, by, of) in payment.changes.iter().skip(1) {
            all.push((
                *at,
                format!("{id} is {to} ({by}) {}", of.as_deref().unwrap_or_default()),
            ));
        }
        all.extend(
            payment
                .removed
                .map(|at| (at, format!("the record of {id} is removed"))),
        );
    }
    for charge in &history.charges {
        let of = &history.payments[charge.payment].id;
        all.extend(
            charge
                .life
                .iter()
                .map(|(at, turn)| (*at, format!("{} of {of}: {turn:?}", charge.name))),
        );
    }
    for request in &history.requests {
        let again = if request.replayed { ", replayed" } else { "" };
        all.push((
            request.at,
            format!(
                "request of {}: {}{again}",
                history.payments[request.payment].id, request.status
            ),
        ));
    }
    all.sort_by_key(|(at, _)| *at);
    all.into_iter()
        .map(|(at, what)| format!("{at:>8} {what}"))
        .collect()
}

fn reported(evidence: &Evidence) -> String {
    match &evidence.outcome {
        LookupOutcome::Found {
            observed,
            unanswered,
            others,
        } => {
            let all: Vec<String> = observed
                .iter()
                .map(|one| {
                    let money = &one.money;
                    format!(
                        "{} {:?} {:?}-{:?}",
                        one.provider_ref,
                        one.class,
                        money.captured.unwrap_or(0),
                        money.refunded.unwrap_or(0)
                    )
                })
                .collect();
            format!("{} ({others:?}, {unanswered:?})", all.join(", "))
        }
        LookupOutcome::NotFound { absence, .. } => format!("nothing ({absence:?})"),
        LookupOutcome::Unreachable { .. } => "no answer".to_owned(),
    }
}
