//! `unstuck audit`: verifies and exports the audit log, resolves unfinished actions, and disputes
//! lookups.
//!
//! Only the last two write, and never to the service's tables. The hash chain is always checked
//! here, not by the database.

mod dispute;
mod export;
mod markdown;
mod read_back;
mod verify;

use super::args::{self, AuditArgs, AuditCommand};
use super::format_timestamp;
use super::out::{CommandResult, Failure, Out};
use crate::cli::connect;
use config::settings::Settings;
use engine::service_store::ServiceStore;
use guard::chain::{
    AuditChainHeadHash, HashChainVerification, HashChainVerifier, LoggedActionWithoutOutcome,
};
use guard::server::DatabaseServerInfo;
use monitor::store_error::StoreError;
use payments::time::{self, Instant};
use store::audit::chain::AuditChainPage;

pub async fn run(args: &AuditArgs, settings: &Settings, out: &mut Out<'_>) -> CommandResult {
    let store =
        connect::build_store_for_command(settings).map_err(Failure::for_undetermined_result)?;
    let facts = store
        .connect()
        .await
        .map_err(Failure::for_undetermined_result)?;
    let log = DatabaseAuditLog { store, facts };
    match &args.what {
        AuditCommand::Verify(args) => verify::run(args, &log, out).await,
        AuditCommand::Export(args) => export::run(args, &log, out).await,
        AuditCommand::ReadBack(args) => read_back::run(args, &log, out).await,
        AuditCommand::Dispute(args) => dispute::run(args, &log, settings, out).await,
    }
}

/// Whether to read the next page of the audit log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PagingControl {
    On,
    Home,
}

/// The audit log of one database.
struct DatabaseAuditLog {
    store: ServiceStore,
    facts: DatabaseServerInfo,
}

impl DatabaseAuditLog {
    /// Describes the environment, database and server in one line.
    fn describe_location(&self) -> String {
        let Self { facts, .. } = self;
        let environment = facts.environment.as_ref().map_or_else(
            || "an unnamed environment".to_owned(),
            |place| format!("{place} ({})", place.kind.banner_label()),
        );
        format!(
            "{environment}, database {} on {}",
            facts.database, facts.server
        )
    }

    /// Calls `visit` for each page of the audit log, in order.
    async fn for_each_page(
        &self,
        mut visit: impl FnMut(&AuditChainPage) -> PagingControl,
    ) -> Result<(), StoreError> {
        let mut after = None;
        loop {
            let page = self.store.read_audit_log_page(after).await?;
            after = page.next;
            if visit(&page) == PagingControl::Home || after.is_none() {
                return Ok(());
            }
        }
    }

    /// Verifies the hash chain of the whole audit log, and prints which log was read and when. Also returns that time,
    /// by the database's clock.
    async fn verify_hash_chain(
        &self,
        noted: Option<AuditChainHeadHash>,
        out: &mut Out<'_>,
    ) -> Result<(HashChainVerification, Instant), Failure> {
        let (mut walk, mut read_at) = (HashChainVerifier::new(noted), None);
        let walking = self.for_each_page(|page| {
            page.rows.iter().for_each(|row| walk.verify_next_row(row));
            read_at = Some(page.at);
            PagingControl::On
        });
        walking.await.map_err(Failure::for_undetermined_result)?;
        let at = read_at
            .ok_or_else(|| Failure::for_undetermined_result("the audit log could not be read"))?;
        out.print_line(&format!(
            "Audit log of {}, read at {}",
            self.describe_location(),
            format_timestamp(at)
        ));
        Ok((self.finish_hash_chain_check(walk), at))
    }

    /// Completes the verification of the audit log's hash chain. An empty log counts as broken if the database has an
    /// environment name, because setting that name writes a log row and rows are never removed.
    fn finish_hash_chain_check(&self, walk: HashChainVerifier) -> HashChainVerification {
        let walked = walk.finish();
        if self.facts.environment.is_some() {
            walked.treat_empty_as_broken()
        } else {
            walked
        }
    }
}

/// Describes in one line an action that was logged as started and has no logged outcome.
fn describe_unfinished_action(open: &LoggedActionWithoutOutcome, now: Instant) -> String {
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
                format_timestamp(at)
            )
        },
    );
    format!(
        "{} {} on {target} by {}, {since}",
        open.id, open.action, open.operator
    )
}
