//! The demo's incidents, one per file.
//!
//! An incident is produced with real requests, a provider and a database. It lists what the console
//! must show, what to do, what not to do, and what is true once it is handled well. The same seed
//! gives the same orders, keys, amounts and charges, with times relative to the start.

mod calm;
mod cron_deletes_keys;
mod ending;
mod flash_sale;
mod global_key;
mod key_expired;
mod key_per_attempt;
mod lost_webhook;
mod oom_kill;
mod orphan_charges;
mod payload_reuse;
mod shipment_down;
mod short_lease;
mod slow_provider;
mod stage;
mod tight_fingerprint;
mod timeout_as_failed;

use futures_util::future::BoxFuture;

use super::LabError;
use super::service::{Flaw, Recoverer};
use super::system::System;

pub use ending::{Ended, Ending};
pub(super) use stage::Stage;

/// Every incident there is. The first one is told when none is asked for.
pub const ALL: &[&Incident] = &[
    &oom_kill::INCIDENT,
    &slow_provider::INCIDENT,
    &cron_deletes_keys::INCIDENT,
    &key_per_attempt::INCIDENT,
    &payload_reuse::INCIDENT,
    &timeout_as_failed::INCIDENT,
    &lost_webhook::INCIDENT,
    &short_lease::INCIDENT,
    &orphan_charges::INCIDENT,
    &key_expired::INCIDENT,
    &global_key::INCIDENT,
    &tight_fingerprint::INCIDENT,
    &shipment_down::INCIDENT,
    &flash_sale::INCIDENT,
    &calm::INCIDENT,
];

#[derive(Debug)]
pub struct Incident {
    /// What `unstuck demo NAME` calls it.
    pub name: &'static str,
    pub sentence: &'static str,
    /// What must be seen on the console.
    pub must_see: &'static [&'static str],
    pub should_do: &'static [&'static str],
    pub must_not: &'static [&'static str],
    /// What is true at the end when it was handled well.
    pub ends_well: &'static [Ending],
    pub(super) setting: Setting,
    /// Tells it; done when what must be seen can be seen.
    pub(super) tell: for<'a> fn(&'a Stage) -> BoxFuture<'a, Result<Story, LabError>>,
}

/// What the world of an incident is like.
#[derive(Debug, Clone, Copy)]
pub(super) struct Setting {
    /// Whether the service recovers by itself.
    pub(super) recoverer: Recoverer,
    /// What the service, its jobs and its clients do wrong.
    pub(super) flaws: &'static [Flaw],
    /// What there is beside payments.
    pub(super) systems: &'static [System],
}

impl Setting {
    /// Payments alone, and a service that does everything right.
    pub(super) const SOUND: Self = Self {
        recoverer: Recoverer::On,
        flaws: &[],
        systems: &[],
    };
}

/// The incidents as a table: their names and sentences.
pub fn markdown() -> String {
    let rows = ALL
        .iter()
        .map(|incident| format!("| `demo {}` | {} |\n", incident.name, incident.sentence));
    format!(
        "| incident | what happened |\n|---|---|\n{}",
        rows.collect::<String>()
    )
}

/// The incident of that name.
///
/// # Errors
/// [`LabError::NoSuchIncident`], which lists those there are.
pub fn find(name: &str) -> Result<&'static Incident, LabError> {
    ALL.iter()
        .copied()
        .find(|incident| incident.name == name)
        .ok_or_else(|| {
            let names: Vec<&str> = ALL.iter().map(|incident| incident.name).collect();
            LabError::NoSuchIncident(name.to_owned(), names.join(", "))
        })
}

/// What an incident left behind, for whoever checks what the console makes of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Story {
    /// The records it is about, the oldest first; in most stories they are stuck.
    pub records: Vec<StuckRecord>,
}

/// One record and the truth about it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StuckRecord {
    /// Scope of the key.
    pub scope: String,
    pub key: String,
    pub order: String,
    /// Minor units.
    pub amount: i64,
    pub currency: &'static str,
    /// What the provider has.
    pub truth: Truth,
}

/// What the provider has for a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Truth {
    /// One charge succeeded. Mark the payment as paid if the database does not show it.
    Charged,
    /// Two charges succeeded, and one has to be refunded.
    ChargedTwice,
    /// One charge that failed for good: finish as failed.
    Declined,
    /// One charge that is not final: wait.
    Open,
    /// Nothing: the call never arrived.
    Absent,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incidents_are_found_by_name_and_say_what_must_not_be_done() {
        assert_eq!(find("oom-kill").unwrap().name, "oom-kill");
        let error = find("flood").unwrap_err().to_string();
        assert!(
            error.contains("oom-kill") && error.contains("slow-provider"),
            "{error}"
        );
        for incident in ALL {
            let lists = [incident.must_see, incident.should_do, incident.must_not];
            assert!(
                lists.iter().all(|list| !list.is_empty()) && !incident.ends_well.is_empty(),
                "{}",
                incident.name
            );
            assert!(incident.sentence.ends_with('.'), "{}", incident.name);
        }
    }
}
