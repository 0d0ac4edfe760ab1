//! Facts about the database server and the privileges of the database user, read on connecting.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::action::Request;
use payments::answer::Answer;
use payments::environment::Environment;

/// What was learned on connecting: shown in the band and by `doctor`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerFacts {
    pub profile: String,
    /// `PostgreSQL 15.18`.
    pub server: String,
    pub database: String,
    /// The role the console logged in as.
    pub role: String,
    /// The environment as the database knows it; `None` without schema `unstuck`.
    pub environment: Option<Environment>,
    /// Rights the role has beyond SELECT and EXECUTE; empty is good. `NotKnown` when the catalogue did not answer.
    pub excess_rights: Answer<Vec<String>>,
    /// Panels that are off, each with file, column and both types, or with what the profile cannot answer.
    pub off: Vec<PanelOff>,
    /// The SQL behind each question, as it is sent: shown by `s`, so that every number can be followed.
    #[serde(skip)]
    pub sql: Arc<BTreeMap<String, Arc<str>>>,
    /// Why nothing can be changed here, when it cannot: no schema `unstuck`, a read-only profile, environments that disagree.
    pub read_only: Option<String>,
    /// What this login cannot do on these tables, and why.
    pub closed: BTreeMap<Request, String>,
}

/// A question that is not asked, and why.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PanelOff {
    /// The question: `get_stuck`.
    pub question: String,
    pub why: String,
    pub lack: Lack,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Lack {
    /// These tables have no answer, and nobody waits for one.
    Off,
    /// The server refused the question: its answer is not known.
    Failed,
}
