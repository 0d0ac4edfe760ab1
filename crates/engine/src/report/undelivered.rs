//! Tells the report which success events Stripe has not delivered in the last 30 days, if webhooks are resent.
//!
//! That reaches further back than the comparison, and shows what Stripe's retries may still bring. The list covers every
//! endpoint of the account, so an event counts only by what has become of its purchase.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use monitor::report::IncidentReport;
use monitor::snapshot::Snapshot;
use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::finding::{FindingAcknowledgementKey, FindingKind};
use payments::ids::{ProviderRef, RecordId};
use payments::record::PaymentRowState;
use provider::ListNotRead;
use reconcile::{PurchaseOfEvent, RowMatchStrength, UndeliveredEvent};

use crate::account::CONCURRENT_READS;
use crate::account::ProviderAccountContext;
use crate::act::session::OperatorSession;

/// The number of events without a paid row, the newest first, whose charge is read.
const MAX_CHARGES_READ: usize = 500;

const DATABASE_UNREAD: &str = "a database did not respond";

/// Returns the refunded purchases whose events may still arrive.
pub(super) async fn add_events(
    session: &OperatorSession,
    snapshot: &Snapshot,
    report: &mut IncidentReport,
) -> BTreeSet<RecordId> {
    let stripe = session
        .providers
        .iter()
        .find(|account| account.provider().is_stripe());
    let (Some(account), Some(endpoint)) = (stripe, session.store.resend_endpoint()) else {
        return BTreeSet::new();
    };
    if account.read_state(|state| !state.connected_accounts().is_empty()) {
        let limit = "The undelivered events of connected accounts are NOT KNOWN. Stripe's dashboard lists them.";
        report.limits.push(limit.to_owned());
    }
    let mut events = Vec::new();
    match account.provider().list_undelivered_events(endpoint, None, &mut events).await {
Ok(()) => {}
Err(ListNotRead::Forbidden) => report.limits.push("The API key may not read Stripe's events or endpoints, so undelivered events are not included.".to_owned()),
Err(ListNotRead::Failed) if events.is_empty() => report.problems.push(not_known("Stripe did not list them")),
Err(ListNotRead::Failed) => report.limits.push(format!("Only the newest {} undelivered events were read.", events.len())),
}
    let found: BTreeSet<&ProviderRef> = snapshot
        .open_findings()
        .map(|finding| &finding.charge)
        .collect();
    let late = session.context.policy.stuck_after.before(report.made_at);
    events.retain(|event| {
        event.created_at < late && !event.charge_ids().any(|id| found.contains(id))
    });
    if events.is_empty() {
        return BTreeSet::new();
    }
    let added = Reader { session, account }.add(events, report).await;
    added.unwrap_or_else(|why| {
        report.problems.push(not_known(&why));
        BTreeSet::new()
    })
}

fn not_known(why: &str) -> String {
    format!("The undelivered events are NOT KNOWN: {why}. Write the report again.")
}

struct Reader<'a> {
    session: &'a OperatorSession,
    account: &'a ProviderAccountContext,
}

impl Reader<'_> {
    async fn add(
        &self,
        events: Vec<UndeliveredEvent>,
        report: &mut IncidentReport,
    ) -> Result<BTreeSet<RecordId>, String> {
        let recorded = self.positions_with_paid_row(&events).await?;
        let (mut harmless, mut unrecorded) = (Vec::new(), Vec::new());
        for (position, event) in events.iter().enumerate() {
            if recorded.contains(&position) {
                harmless.push(event);
            } else {
                unrecorded.push(event);
            }
        }
        if unrecorded.len() > MAX_CHARGES_READ {
            report.limits.push(format!("Of {} undelivered events without a paid row, only the newest {MAX_CHARGES_READ} were judged.", unrecorded.len()));
            unrecorded.truncate(MAX_CHARGES_READ);
        }
        let mut unserved: BTreeSet<RecordId> = report
            .open_payments()
            .map(|payment| payment.record.id.clone())
            .collect();
        let mut refunded = BTreeSet::new();
        for batch in unrecorded.chunks(CONCURRENT_READS) {
            let mut reads = Vec::new();
            for event in batch {
                reads.push(self.judge(event));
            }
            for (event, purchase) in batch.iter().zip(join_all(reads).await) {
                let purchase = purchase?;
                if let PurchaseOfEvent::Unserved(id) = &purchase
                    && !unserved.insert(id.clone())
                {
                    continue;
                }
                let Some(problem) = event.problem(&purchase, report.made_at) else {
                    harmless.push(event);
                    continue;
                };
                report.add_problem(Some(event.created_at), problem);
                if let PurchaseOfEvent::Refunded(id) = purchase
                    && report.given.contains(event.created_at)
                {
                    refunded.insert(id);
                }
            }
        }
        add_harmless(harmless, report);
        Ok(refunded)
    }

    async fn positions_with_paid_row(
        &self,
        events: &[UndeliveredEvent],
    ) -> Result<BTreeSet<usize>, String> {
        let mut charges = Vec::new();
        for event in events {
            let mut charge =
                ObservedCharge::with_id_only(event.object.clone(), ChargeStatusClass::Succeeded);
            charge.aliases.clone_from(&event.aliases);
            charges.push(charge);
        }
        let mut positions = BTreeSet::new();
        for matches in self
            .account
            .databases()
            .rows_matching_charges(self.account.provider(), &charges)
            .await
        {
            let hits = matches.ok_or(DATABASE_UNREAD)?.rows.into_iter();
            positions.extend(
                hits.filter(|hit| {
                    hit.tie == RowMatchStrength::Stored && hit.row.state == PaymentRowState::Paid
                })
                .map(|hit| hit.charge),
            );
        }
        Ok(positions)
    }

    async fn judge(&self, event: &UndeliveredEvent) -> Result<PurchaseOfEvent, String> {
        let provider = self.account.provider();
        let Some(read) = provider.inspect_charge(&event.object, None).await? else {
            return Ok(PurchaseOfEvent::Accounted);
        };
        let charge = &read.charge;
        let mut databases = self.account.databases();
        let all = databases
            .rows_matching_charges(provider, std::slice::from_ref(charge))
            .await;
        let own = all
            .get(self.account.index_of_database(&self.session.store))
            .and_then(Option::as_ref)
            .ok_or(DATABASE_UNREAD)?;
        // The handler may insert the order too, so a charge that no database knows is ours if it carries one of our ids.
        let is_unclaimed = all.iter().flatten().all(|matches| {
            matches.rows.is_empty()
                && matches.orders.is_empty()
                && matches.with_reused_id.is_empty()
        });
        let is_named = !own.orders.is_empty()
            || (is_unclaimed && (charge.order.is_some() || charge.reference.is_some()));
        if own.rows.is_empty()
            && !(is_named && charge.passes(&self.account.scope.filter, &read.fields))
        {
            return Ok(PurchaseOfEvent::Accounted);
        }
        let purchase = PurchaseOfEvent::judge(
            charge,
            &own.rows.iter().collect::<Vec<_>>(),
            own.orders.get(&0),
        );
        let keys = [FindingKind::NotRecorded, FindingKind::ChargedTwice].map(|kind| {
            FindingAcknowledgementKey::for_charge(
                provider.name(),
                kind,
                &charge.provider_ref,
                charge.kept().as_ref(),
            )
        });
        if matches!(purchase, PurchaseOfEvent::Unserved(_))
            && !databases
                .acknowledged_findings(keys.into())
                .await
                .is_empty()
        {
            return Ok(PurchaseOfEvent::Acknowledged);
        }
        Ok(purchase)
    }
}

/// Names the events of resumed payments, which the handler may get a second time, and counts the others.
fn add_harmless(mut events: Vec<&UndeliveredEvent>, report: &mut IncidentReport) {
    let resumed: BTreeSet<&ProviderRef> = report
        .payments
        .iter()
        .filter(|payment| payment.resumed_with.is_some())
        .filter_map(|payment| payment.record.provider_ref.as_ref())
        .collect();
    let resent: Vec<&str> = events
        .extract_if(.., |event| {
            event.charge_ids().any(|id| resumed.contains(id))
        })
        .map(|event| event.id.as_str())
        .collect();
    if !resent.is_empty() {
        report.limits.push(format!("Stripe still lists these events of resumed payments as undelivered, and retries each for three days: {}.", resent.join(", ")));
    }
    if !events.is_empty() {
        report.limits.push(format!(
            "Other undelivered events, for which no customer of this shop waits: {}.",
            events.len()
        ));
    }
}
