//! Requests that concern no particular payment of ours: reading one charge by any of its ids, and
//! checking what the key may read.

use futures_util::FutureExt as _;

use payments::calibration::probe::Inspected;
use payments::evidence::LookupStep;
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::Window;

use super::ask::{Asking, Completeness};
use super::checkout;
use super::clock;
use super::http::HttpProvider;
use super::object::ObjectKind;

/// Whether the key may read one kind of object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Right {
    /// The name of the list that was tried, such as "charges by time".
    pub list: String,
    /// Whether look-ups or live reconciliation read that list for this shop.
    pub is_needed: bool,
    /// The reason why the list could not be read.
    pub refusal: Option<String>,
}

impl HttpProvider {
    /// Reads one charge by any of its ids. `None`: the provider says that it has no such object.
    pub async fn inspect(
        &self,
        id: &ProviderRef,
        account: Option<&ProviderAccount>,
    ) -> Result<Option<Inspected>, String> {
        self.check_pause()?;
        let found = self
            .inspect_now(id, account, Wrappers::Used, &mut Vec::new())
            .await?;
        if let Some(location) = found.as_ref().and_then(|one| one.location.as_ref()) {
            self.add_location(location);
        }
        Ok(found)
    }

    pub(super) async fn inspect_now(
        &self,
        id: &ProviderRef,
        account: Option<&ProviderAccount>,
        wrappers: Wrappers,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Option<Inspected>, String> {
        let adapter = self.adapter();
        let wrappers: Vec<&ObjectKind> = if wrappers == Wrappers::All || !self.is_calibrated() {
            adapter.objects.iter().collect()
        } else {
            adapter.used_wrappers().collect()
        };
        let mut asking = self.asking(&[], &adapter);
        asking.account = account.cloned();
        let found = read(&mut asking, id, &wrappers, steps).boxed().await;
        found.map_err(|rest| self.explain(rest))
    }

    /// Sends one request to each list by time, to learn what the key may read.
    pub async fn rights(&self) -> Vec<Right> {
        let adapter = self.adapter();
        let asking = self.asking(&[], &adapter);
        let now = clock::now();
        let window = Window { from: now, to: now };
        let lists = adapter.look_ups.iter().chain(&adapter.changes);
        let lists = lists.chain(adapter.reconciliation_list.iter());
        let mut rights = Vec::new();
        for look_up in lists.filter(|look_up| look_up.matched.is_none()) {
            let refusal = match asking.list_of_time(look_up, window, None, 1).await.rest {
                Completeness::NoResponse { why, .. } => Some(why),
                Completeness::Complete
                | Completeness::Unpaged
                | Completeness::TooLong(_)
                | Completeness::FilterIgnored
                | Completeness::NotAsked(_)
                | Completeness::Unsupported(_) => None,
            };
            rights.push(Right {
                list: look_up.name.clone(),
                is_needed: adapter.sends(look_up, None),
                refusal,
            });
        }
        rights
    }
}

/// The wrappers of a charge that are looked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Wrappers {
    /// Those that the shop is known to use, or all while that is not known.
    Used,
    All,
}

async fn read(
    asking: &mut Asking<'_>,
    id: &ProviderRef,
    wrappers: &[&ObjectKind],
    steps: &mut Vec<LookupStep>,
) -> Result<Option<Inspected>, Completeness> {
    let Some(first) = asking.by_id(id, steps).await? else {
        return Ok(None);
    };
    let object = first.object.clone();
    let payments = asking.with_payments(first, steps).await?;
    let Some(first) = checkout::representative(payments) else {
        return Ok(None);
    };
    let charge = asking.follow(first, steps).await?;
    let mut charge = asking.with_parent(charge, steps).await;
    for wrapper in wrappers.iter().filter(|wrapper| wrapper.name != object) {
        // A key without the right to read wrappers still finds the charge.
        if let Ok(Some(found)) = asking.wrapper_of(&charge, wrapper, steps).await {
            charge = charge.joined_with(&found);
        }
    }
    let charge = asking.with_disputes(charge, steps).await;
    Ok(Some(Inspected {
        charge: charge.whole.map_err(super::ask::no_response)?,
        fields: charge.link_fields,
        wrapper_fields: charge.wrapper_fields,
        location: charge.location,
        object: Some(object).filter(|name| !name.is_empty()),
    }))
}
