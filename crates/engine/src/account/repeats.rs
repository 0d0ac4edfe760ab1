//! Notes on a paid charge that its customer has bought the same again, where our rows may not show that.
//!
//! Marking such a payment as paid needs an approver, and correcting it is refused. A few payments take one request each.
//! A group shares one list of the charges since its first payment, unless that list is longer than asking about each
//! customer.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use futures_util::stream::{self, StreamExt as _};
use payments::evidence::{ChargeStatusClass, LookupOutcome, ObservedCharge, RepeatedPurchase};
use payments::ids::{OrderId, ProviderAccount, ProviderRef};
use payments::money::Money;
use payments::payment::PaymentStatus;
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::record::RecordStatus;
use payments::time::{Instant, Seconds};
use provider::HttpProvider;

use super::missed_event::{FinishedLookup, may_be_finished};
use super::{CONCURRENT_READS, MIN_PAYMENTS_TO_SHARE, ProviderAccountContext};
use crate::charges::{Slice, read_charges};
use crate::clock;
use crate::service_store::ServiceStore;

/// It is shorter than a day, so that a daily renewal is no repeat. `get_plan_facts.sql` has the same period.
const REPEAT_WITHIN: Seconds = Seconds(20 * 3_600);

/// A failed payment can be corrected for this long, and its customer may have bought again at any time since.
const REPEAT_OF_FAILED_WITHIN: Seconds = Seconds(72 * 3_600);

/// How long the batches of a plan, and its last lookups, share a list.
const LIST_LIFE: Seconds = Seconds(600);

/// The provider's clock may differ from ours, so the newest part of a list is read again.
const LIST_OVERLAP: Seconds = Seconds(60);

/// What the search needs to know about a charge that holds money.
#[derive(Debug, Clone)]
struct Purchase {
    charge: ProviderRef,
    /// The provider's id for the customer, or else the address in small letters.
    payer: String,
    order: Option<OrderId>,
    money: Money,
    at: Instant,
}

impl Purchase {
    fn of(charge: &ObservedCharge) -> Option<Self> {
        if !charge.holds_money() {
            return None;
        }
        Some(Self {
            charge: charge.provider_ref.clone(),
            payer: (charge.details.customer.clone())
                .or_else(|| Some(charge.details.email.as_ref()?.to_lowercase()))?,
            order: charge.order.clone(),
            money: charge.money(),
            at: charge.made_at()?,
        })
    }

    /// A second charge of the same order is a double charge, which the balance judges.
    fn repeats(&self, first: &Self, within: Seconds) -> bool {
        self.charge != first.charge
            && self.payer == first.payer
            && self.money == first.money
            && (self.order.is_none() || self.order != first.order)
            && (first.at..within.after(first.at)).contains(&self.at)
    }
}

/// The purchases of a period on the API key's own account. They are never saved.
#[derive(Debug)]
struct Listed {
    period: TimeWindow,
    first_read_at: Instant,
    purchases: BTreeMap<ProviderRef, Purchase>,
}

#[derive(Default)]
pub(crate) struct RecentPurchases(Mutex<Option<Listed>>);

impl RecentPurchases {
    fn replace(&self, listed: Option<Listed>) -> Option<Listed> {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::replace(&mut kept, listed)
    }
}

/// A paid charge whose repeat is searched for.
struct Sought<'a> {
    charge: &'a mut ObservedCharge,
    account: Option<ProviderAccount>,
    within: Seconds,
}

pub(crate) async fn note_repeats(
    store: &ServiceStore,
    account: &ProviderAccountContext,
    lookups: &mut [FinishedLookup<'_>],
) {
    let provider = account.provider();
    if !provider.can_list_charges_of_customer() && !provider.lists_addresses() {
        return;
    }
    // The charges of a group may come from saved evidence, which holds no payer.
    let may_lack_payers = (lookups.iter()).any(|lookup| lookup.evidence.is_from_saved_evidence());
    let is_group = lookups.len() >= MIN_PAYMENTS_TO_SHARE;
    let mut sought = paid_charges(store, provider, lookups).await;
    if !may_lack_payers {
        sought.retain(|sought| sought.charge.payer().is_some());
    }
    // A guest's charges can be found only in the list of all.
    let has_own_list = |sought: &Sought<'_>| {
        provider.can_list_charges_of_customer() && sought.charge.details.customer.is_some()
    };
    if (is_group || !sought.iter().all(has_own_list))
        && let Some(listed) = Box::pin(list_purchases(account, &sought)).await
    {
        let mut by_customer: BTreeMap<&str, Vec<&Purchase>> = BTreeMap::new();
        for purchase in listed.purchases.values() {
            let of_customer = by_customer.entry(&purchase.payer).or_default();
            of_customer.push(purchase);
        }
        for Sought { charge, within, .. } in
            sought.extract_if(.., |sought| sought.account.is_none())
        {
            let own = listed.purchases.get(&charge.provider_ref).cloned();
            if let Some(first) = &own.or_else(|| Purchase::of(charge)) {
                let all = by_customer.get(first.payer.as_str());
                charge.details.repeated =
                    first_repeat(first, within, all.into_iter().flatten().copied());
            }
        }
        account.purchases.replace(Some(listed));
    }
    let mut searches = Vec::new();
    for Sought {
        charge,
        account,
        within,
    } in sought
    {
        searches.push(async move {
            charge.details.repeated = Box::pin(ask_about_customer(
                provider,
                charge,
                account.as_ref(),
                within,
            ))
            .await
            .unwrap_or(Some(RepeatedPurchase::NotKnown));
        });
    }
    let searches = stream::iter(searches).buffer_unordered(CONCURRENT_READS);
    searches.collect::<()>().await;
}

/// Returns the charges with which a payment could be marked as paid.
async fn paid_charges<'a>(
    store: &ServiceStore,
    provider: &HttpProvider,
    lookups: &'a mut [FinishedLookup<'_>],
) -> Vec<Sought<'a>> {
    let (mut queries, mut groups) = (Vec::new(), Vec::new());
    for FinishedLookup { detail, evidence } in lookups {
        let operator = evidence.operator.clone();
        let has_failed = detail.record.payment_status == Some(PaymentStatus::Failed);
        // A correction serves an order that the shop has given up, so it does not rely on our rows alone.
        let is_correction = has_failed || detail.record.status == RecordStatus::Done;
        if let LookupOutcome::Found { observed, .. } = &mut evidence.outcome
            && may_be_finished(detail)
            && (is_correction || !store.knows_payers())
        {
            queries.push(ProviderLookUpQuery::for_idempotency_record(
                detail, operator,
            ));
            let within = if has_failed {
                REPEAT_OF_FAILED_WITHIN
            } else {
                REPEAT_WITHIN
            };
            groups.push((observed, within));
        }
    }
    if queries.is_empty() {
        return Vec::new();
    }
    let links = provider.charge_fields_holding_our_ids();
    let sent = store.translate_to_provider_ids(&queries, &links).await;
    let mut sought = Vec::new();
    for (nth, (charges, within)) in groups.into_iter().enumerate() {
        for charge in charges {
            if charge.class != ChargeStatusClass::Succeeded
                || charge.is_matched_only_by_amount_and_time()
            {
                continue;
            }
            match sent.as_ref().ok().and_then(|sent| sent.get(nth)) {
                Some(sent) => sought.push(Sought {
                    charge,
                    account: sent.account.clone(),
                    within,
                }),
                None => charge.details.repeated = Some(RepeatedPurchase::NotKnown),
            }
        }
    }
    sought
}

fn first_repeat<'p>(
    first: &Purchase,
    within: Seconds,
    all: impl Iterator<Item = &'p Purchase>,
) -> Option<RepeatedPurchase> {
    let repeats = all.filter(|later| later.repeats(first, within));
    let earliest = repeats.min_by_key(|later| later.at)?;
    Some(RepeatedPurchase::With(earliest.charge.clone()))
}

async fn ask_about_customer(
    provider: &HttpProvider,
    charge: &ObservedCharge,
    account: Option<&ProviderAccount>,
    within: Seconds,
) -> Result<Option<RepeatedPurchase>, String> {
    if !provider.can_list_charges_of_customer() {
        return Ok(None);
    }
    let mut charge = charge.clone();
    if charge.payer().is_none()
        && let Some(read) = provider
            .inspect_charge(&charge.provider_ref, account)
            .await?
    {
        charge = read.charge;
    }
    let (Some(customer), Some(first)) = (&charge.details.customer, Purchase::of(&charge)) else {
        return Ok(None);
    };
    // An intent is listed by its creation, which may be long before it is paid.
    let period = [TimeWindow {
        from: REPEAT_WITHIN.before(first.at),
        to: within.after(first.at),
    }];
    let listed = provider.list_charges_of_customer(customer, &period, account);
    let listed = listed.await.transpose()?.unwrap_or_default();
    let all: Vec<Purchase> = listed.iter().filter_map(Purchase::of).collect();
    // The lookup has replaced the order as it was sent by our own id.
    let as_sent = all.iter().find(|listed| listed.charge == first.charge);
    Ok(first_repeat(as_sent.unwrap_or(&first), within, all.iter()))
}

/// Lists the purchases that may repeat these, or returns `None` if that fails or takes more requests than there are charges.
async fn list_purchases(account: &ProviderAccountContext, sought: &[Sought<'_>]) -> Option<Listed> {
    let now = clock::now().0;
    let own = || sought.iter().filter(|sought| sought.account.is_none());
    let from = own().filter_map(|sought| sought.charge.created_at).min()?;
    let ends = own().filter_map(|sought| Some(sought.within.after(sought.charge.made_at()?)));
    let to = ends.max()?.min(LIST_OVERLAP.after(now));
    let earlier = account.purchases.replace(None);
    let earlier = earlier.filter(|listed| {
        (listed.period.from..=listed.period.to).contains(&from)
            && LIST_LIFE.after(listed.first_read_at) > now
    });
    let mut listed = earlier.unwrap_or(Listed {
        period: TimeWindow { from, to: from },
        first_read_at: now,
        purchases: BTreeMap::new(),
    });
    if listed.period.to >= to {
        return Some(listed);
    }
    let unlisted = TimeWindow {
        from: listed.period.to,
        to,
    };
    let has_customers = own().any(|sought| sought.charge.payer().is_some());
    let slice = Slice::new(None, unlisted).page_by_page();
    let mut reading = read_charges(&account.provider, vec![slice.with_at_most(sought.len())]);
    let mut lacks_payers = false;
    while let Some(page) = reading.next_charges(0).await {
        for purchase in page
            .iter()
            .filter_map(|listed| Purchase::of(&listed.charge))
        {
            listed.purchases.insert(purchase.charge.clone(), purchase);
        }
        // A shop in which a whole page of charges has no customer does not tell the provider who pays.
        lacks_payers = !has_customers && listed.purchases.is_empty();
        if lacks_payers {
            break;
        }
    }
    let is_covered = reading.into_coverage().of(None).is_ok();
    listed.period.to = to.min(LIST_OVERLAP.before(now)).max(listed.period.to);
    (is_covered || lacks_payers).then_some(listed)
}
