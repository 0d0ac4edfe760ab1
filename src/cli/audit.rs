//! `unstuck audit`: verifies and exports the audit log, resolves unfinished actions, and disputes
//! look-ups.
//!
//! Only the last two write, and never to the service's tables. The hash chain is always checked
//! here, not by the database.

mod dispute;
mod export;
mod markdown;
mod read_back;
mod verify;

use super::args::{self, AuditArgs, AuditCommand};
use super::out::{CommandResult, Failure, Out};
use super::stamp;
use crate::cli::connect;
use config::settings::Settings;
use guard::chain::{Head, Open, Walk, Walked};
use guard::server::ServerFacts;
use monitor::store_error::StoreError;
use payments::time::{self, Instant};
use store::chain::ChainPage;
use store::postgres::PgStore;

pub async fn run(args: &AuditArgs, settings: &Settings, out: &mut Out<'_>) -> CommandResult {
    let store = connect::patient_store(settings).map_err(Failure::no_answer)?;
    let facts = store.connect().await.map_err(Failure::no_answer)?;
    let log = Log { store, facts };
    match &args.what {
        AuditCommand::Verify(args) => verify::run(args, &log, out).await,
        AuditCommand::Export(args) => export::run(args, &log, out).await,
        AuditCommand::ReadBack(args) => read_back::run(args, &log, out).await,
        AuditCommand::Dispute(args) => dispute::run(args, &log, settings, out).await,
    }
}

/// Whether to read the next page of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Go {
    On,
    Home,
}

/// The audit log of one database.
struct Log {
    store: PgStore,
    facts: ServerFacts,
}

impl Log {
    /// Describes the environment, database and server in one line.
    fn place(&self) -> String {
        let Self { facts, .. } = self;
        let environment = facts.environment.as_ref().map_or_else(
            || "an unnamed environment".to_owned(),
            |place| format!("{place} ({})", place.kind.band()),
        );
        format!(
            "{environment}, database {} on {}",
            facts.database, facts.server
        )
    }

    /// Visits every page of the log, in order.
    async fn pages(&self, mut visit: impl FnMut(&ChainPage) -> Go) -> Result<(), StoreError> {
        let mut after = None;
        loop {
            let page = self.store.chain(after).await?;
            after = page.next;
            if visit(&page) == Go::Home || after.is_none() {
                return Ok(());
            }
        }
    }

    /// Checks the whole log and prints which log was read, and when. Also returns that time, which
    /// is the database's.
    async fn walk(
        &self,
        noted: Option<Head>,
        out: &mut Out<'_>,
    ) -> Result<(Walked, Instant), Failure> {
        let (mut walk, mut read_at) = (Walk::new(noted), None);
        let walking = self.pages(|page| {
            page.rows.iter().for_each(|row| walk.step(row));
            read_at = Some(page.at);
            Go::On
        });
        walking.await.map_err(Failure::no_answer)?;
        let at = read_at.ok_or_else(|| Failure::no_answer("the audit log could not be read"))?;
        out.line(&format!(
            "Audit log of {}, read at {}",
            self.place(),
            stamp(at)
        ));
        Ok((self.finish(walk), at))
    }

    /// Ends the check. Naming an environment writes a row and rows are never removed, so the log of
    /// a named environment must not be empty.
    fn finish(&self, walk: Walk) -> Walked {
        let walked = walk.finish();
        if self.facts.environment.is_some() {
            walked.never_empty()
        } else {
            walked
        }
    }
}

/// Describes an intent without an outcome in one line.
fn unfinished(open: &Open, now: Instant) -> String {
    let target = open
        .target
        .as_ref()
        .map_or_else(|| "no record".to_owned(), ToString::to_string);
    let since = open.at.map_or_else(
        || "start time not known".to_owned(),
        |at| {
            format!(
                "unfinished for {}, since {}",
                time::format_duration(time::age(at, now)),
                stamp(at)
            )
        },
    );
    format!(
        "{} {} on {target} by {}, {since}",
        open.id, open.action, open.operator
    )
}
