//! Settlement reports in the place of a look-up, for a provider that cannot be asked.

use super::names::Names;
use super::report::{Lines, settled};
use crate::case::{Case, SettlementLine};
use payments::evidence::{
    Absence, Class, Evidence, IN_REPORTS, LookupOutcome, LookupStep, Mode, Observed, ObservedMoney,
};
use payments::ids::{OrderId, PaymentId, ProviderName, ProviderRef};
use payments::query::Query;
use payments::time::{Instant, clock};

/// Returns what loaded reports say about the charges of a payment. `None`: no line names one, or a line lacks its charge,
/// amount or currency, so nothing may be concluded.
///
/// The reports were loaded into this environment's own database, so their charges are in its `mode`.
pub fn report_evidence(
    case: &Case,
    query: &Query,
    provider: &ProviderName,
    mode: Option<Mode>,
    now: Instant,
) -> Option<Evidence> {
    let settled = settled(case, &Names::new(case));
    let read = settled.values().map(|lines| Some((lines.charge?, observed(lines, query, provider, mode)?)));
    let charges: Vec<(&SettlementLine, Observed)> = read.collect::<Option<_>>()?;
    let step = |(line, hit): &(&SettlementLine, Observed)| LookupStep {
        asked: format!("{IN_REPORTS}, line of {}", hit.provider_ref),
        answered: format!("{} at {}", hit.money(), line.at.map_or_else(|| "an unknown time".to_owned(), clock)),
        body_sha256: None,
        retry_after_s: None,
        request_id: None,
    };
    let steps: Vec<LookupStep> = charges.iter().map(step).collect();
    let observed: Vec<Observed> = charges.into_iter().map(|(_, hit)| hit).collect();
    (!observed.is_empty()).then(|| Evidence {
        id: None,
        operator: query.operator.clone(),
        provider: provider.clone(),
        started_at: now,
        outcome: LookupOutcome::Found { observed, unanswered: None, others: Absence::MayHaveMissed },
        steps,
        disputed: None,
    })
}

fn observed(lines: &Lines<'_>, query: &Query, provider: &ProviderName, mode: Option<Mode>) -> Option<Observed> {
    let line = lines.charge?;
    let amount = line.amount?.checked_abs()?;
    let refunded = lines.refunded();
    let class = match refunded {
        _ if lines.charged_back() => Class::ChargedBack,
        back if back >= amount => Class::Reversed,
        _ => Class::Succeeded,
    };
    // Another provider's charge is never this payment's, whatever it names.
    let ours = query.payment.as_ref().filter(|_| line.provider.as_ref() == Some(provider));
    let named = line.order.iter().map(OrderId::as_str).chain(line.aliases.iter().map(ProviderRef::as_str));
    let reference: Option<PaymentId> = ours.filter(|ours| named.into_iter().any(|name| name == ours.as_str())).cloned();
    Some(Observed {
        provider_ref: line.provider_ref.clone()?,
        aliases: line.aliases.clone(),
        order: line.order.clone().filter(|_| reference.is_none()),
        reference,
        provider_key: None,
        class,
        raw: "settled".to_owned(),
        money: ObservedMoney {
            amount,
            captured: Some(amount),
            refunded: Some(refunded),
            currency: line.currency.clone()?,
        },
        created_at: line.at,
        mode,
    })
}
