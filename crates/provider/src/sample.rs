//! Lists a few pages of charges of different ages, because the newest charges may all belong to an incident.

use payments::evidence::ObservedCharge;
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds};
use reconcile::{ListFailure, ListedCharge};

use crate::http::HttpProvider;
use crate::lookup::ask::ChargeListCursor;

const DAY: u64 = 86_400;

/// One page of charges is listed from each of these ages on.
const SAMPLED_AGES: [Seconds; 4] = [
    Seconds(0),
    Seconds(DAY),
    Seconds(7 * DAY),
    Seconds(30 * DAY),
];

/// The age of the oldest charge that a sample can have.
pub const SAMPLE_REACH: Seconds = Seconds(90 * DAY);

#[derive(Debug, Default)]
pub struct ChargeSample {
    pub charges: Vec<ListedCharge>,
    /// The periods of which the sample has all charges, the newest first.
    pub periods: Vec<TimeWindow>,
    /// Why the listing stopped early.
    pub failure: Option<ListFailure>,
}

impl HttpProvider {
    /// The sample is empty if the provider cannot list its charges by time.
    pub async fn sample_charges(
        &self,
        account: Option<&ProviderAccount>,
        now: Instant,
    ) -> ChargeSample {
        let mut sample = ChargeSample::default();
        if !self.can_list_charges_by_time() {
            return sample;
        }
        for age in SAMPLED_AGES {
            let wanted = TimeWindow {
                from: SAMPLE_REACH.before(now),
                to: sample.oldest().unwrap_or(now).min(age.before(now)),
            };
            let cursor = ChargeListCursor::from(wanted).in_account(account.cloned());
            let page = match Box::pin(self.list_next_charge_pages(cursor.page_by_page())).await {
                Ok(page) => page,
                Err(failure) => {
                    sample.failure = Some(failure);
                    break;
                }
            };
            let times: Vec<Instant> = page
                .charges
                .iter()
                .filter_map(ObservedCharge::made_at)
                .collect();
            sample.periods.extend(match page.rest {
                Some(_) => period_of_page(&times, wanted),
                None => Some(wanted),
            });
            for (charge, fields) in page.charges.into_iter().zip(page.fields) {
                sample.add(ListedCharge {
                    charge,
                    fields,
                    account: account.cloned(),
                });
            }
            if page.rest.is_none() || !self.can_filter_charge_list_by_time() {
                break;
            }
        }
        sample
    }
}

impl ChargeSample {
    fn oldest(&self) -> Option<Instant> {
        let times = self.charges.iter();
        times.filter_map(|listed| listed.charge.created_at).min()
    }

    /// Two pages overlap at the second in which the newer one ends.
    fn add(&mut self, listed: ListedCharge) {
        let id = &listed.charge.provider_ref;
        let mut known = self.charges.iter();
        if known.all(|known| known.charge.provider_ref != *id) {
            self.charges.push(listed);
        }
    }
}

/// Returns the part of the wanted period that the first page of a longer list covers.
fn period_of_page(times: &[Instant], wanted: TimeWindow) -> Option<TimeWindow> {
    let (oldest, newest) = (*times.iter().min()?, *times.iter().max()?);
    let is_newest_first = times.first() == Some(&newest);
    Some(TimeWindow {
        from: oldest,
        to: if is_newest_first { wanted.to } else { newest },
    })
}
