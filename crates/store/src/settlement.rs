//! Loads a settlement report into schema `unstuck`. Rows are staged, and become visible only when
//! the load is complete.
//!
//! One guarded function, `do_settle`, begins the load, accepts rows and finishes it. Finishing
//! compares the report with the payments in one transaction. An unfinished load leaves rows that
//! nothing reads.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};

use super::act::call::{Answered, CallOutcome, Failed, call};
use super::options::StoreOptions;
use super::postgres::PgStore;
use super::reading;
use monitor::store_error::StoreError;
use payments::ids::{LogId, Operator, ProviderName};
use payments::money::Totals;
use payments::settlement::{BreakKind, Report};
use pgconnect::Session;

/// The timeout for one batch, or for comparing a whole report. It is long because a report can have
/// a million lines.
pub const LOAD_TIMEOUT: Duration = Duration::from_mins(10);

impl PgStore {
    /// Returns the same store with timeouts that are long enough for a large report.
    #[must_use]
    pub fn for_reports(self) -> Self {
        Self::new(StoreOptions {
            act_within: LOAD_TIMEOUT,
            ..self.options
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Load(i64);

#[derive(Debug)]
pub enum Begun {
    Loading(Load),
    /// The same file was loaded before: what it came to.
    LoadedBefore(Box<Settled>),
}

#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
pub struct Settled {
    pub report: Report,
    pub breaks: BTreeMap<String, u64>,
    /// The number of lines of each kind that is never compared, such as `fee`.
    pub skipped: BTreeMap<String, u64>,
    /// The number of charges that have no time.
    pub without_time: u64,
    /// The other providers' names under which the same file is loaded.
    pub other_names: Vec<ProviderName>,
}

/// A request to take back a loaded report.
#[derive(Debug, Clone, Copy, serde::Serialize)]
pub struct Withdrawal<'a> {
    /// The report's file name, or at least eight digits of its hash.
    pub report: &'a str,
    pub provider: Option<&'a str>,
    pub reason: &'a str,
    pub ticket: Option<&'a str>,
}

#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
pub struct Withdrawn {
    pub log: LogId,
    /// A sentence that names the report.
    pub what: String,
}

impl Settled {
    /// How many charges name nothing by which they could be ours: they were not compared, which is no agreement.
    pub fn not_compared(&self) -> u64 {
        let missing = self
            .breaks
            .get(BreakKind::Missing.as_str())
            .copied()
            .unwrap_or(0);
        let broken = self.breaks.values().sum::<u64>().saturating_sub(missing);
        self.report
            .lines
            .saturating_sub(self.report.matched)
            .saturating_sub(broken)
    }

    /// Returns the number of lines that were compared with our payments.
    pub fn compared(&self) -> u64 {
        let left_out = self.skipped.values().sum::<u64>() + self.not_compared();
        self.report.lines.saturating_sub(left_out)
    }
}

#[derive(Debug, thiserror::Error)]
pub enum NotSettled {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("{0}")]
    Refused(String),
}

/// A connection on which a report is loaded.
pub struct Settling<'s> {
    store: &'s PgStore,
    line: Session,
    environment: String,
    operator: Operator,
}

impl<'s> Settling<'s> {
    /// Connects, when anything may be written here at all.
    pub async fn open(store: &'s PgStore, operator: Operator) -> Result<Self, StoreError> {
        let bound = store.bound().await?;
        let place = bound.facts.environment.as_ref();
        let environment =
            place
                .map(|place| place.name.clone())
                .ok_or_else(|| StoreError::CannotAnswer {
                    why: "schema unstuck is not installed, or no environment is recorded in it. \
                     Run unstuck install"
                        .to_owned(),
                })?;
        Ok(Self {
            store,
            line: reading::open(&store.options).await?,
            environment,
            operator,
        })
    }

    /// Begins a load. The same file, by its hash, is loaded once for each provider.
    pub async fn begin(
        &mut self,
        provider: &ProviderName,
        name: &str,
        hash: &str,
    ) -> Result<Begun, NotSettled> {
        let order = json!({"step": "begin", "provider": provider, "name": name, "hash": hash});
        let response = self.send(order).await?;
        match response.get("number").and_then(Value::as_i64) {
            Some(load) => Ok(Begun::Loading(Load(load))),
            None => Ok(Begun::LoadedBefore(Box::new(parse(response)?))),
        }
    }

    pub async fn rows(&mut self, load: Load, rows: Vec<Value>) -> Result<(), NotSettled> {
        self.send(json!({"step": "rows", "number": load.0, "rows": rows}))
            .await
            .map(|_| ())
    }

    /// Compares the whole report with the payments, and makes it visible.
    pub async fn finish(
        &mut self,
        load: Load,
        lines: u64,
        stated: Option<&Totals>,
    ) -> Result<Settled, NotSettled> {
        let response = self
            .send(json!({"step": "finish", "number": load.0, "lines": lines, "stated": stated}))
            .await?;
        parse(response)
    }

    /// Makes a report count nowhere, and writes that to the audit log. Its rows are kept.
    pub async fn withdraw(&mut self, withdrawal: Withdrawal<'_>) -> Result<Withdrawn, NotSettled> {
        let mut order = json!(withdrawal);
        if let Value::Object(order) = &mut order {
            order.insert("step".to_owned(), json!("withdraw"));
        }
        parse(self.send(order).await?)
    }

    pub async fn close(self) {
        self.line.close().await;
    }

    async fn send(&mut self, mut order: Value) -> Result<Value, NotSettled> {
        if let Value::Object(order) = &mut order {
            order.insert("environment".to_owned(), json!(self.environment));
            order.insert("operator".to_owned(), json!(self.operator));
        }
        match call(self.store, &mut self.line, "do_settle", order).await {
            Ok(Answered {
                word: CallOutcome::Done,
                read_back,
                ..
            }) => Ok(read_back.unwrap_or(Value::Null)),
            Ok(Answered { why, .. }) => {
                Err(NotSettled::Refused(why.unwrap_or_else(|| {
                    "the database refused the report".to_owned()
                })))
            }
            Err(Failed::Nothing(why) | Failed::Conflict(why)) => Err(NotSettled::Refused(why)),
            // What was staged stays unseen; the file can be loaded again.
            Err(Failed::Lost(why)) => Err(StoreError::Unreachable { why }.into()),
        }
    }
}

fn parse<T: serde::de::DeserializeOwned>(response: Value) -> Result<T, NotSettled> {
    serde_json::from_value(response).map_err(|why| {
        NotSettled::Refused(format!("the database's response cannot be read: {why}"))
    })
}
