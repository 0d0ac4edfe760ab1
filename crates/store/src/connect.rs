//! What is learned on connecting: which tables there are, what can be asked here, what our role may do.
//!
//! A glance is enough for the first poll; the closer look follows beside it. The result is a [`Bound`], which polls and
//! actions share until the next connect.

mod recognise;
mod rights;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::options::StoreOptions;
use super::profile::{Installed, NOT_INSTALLED, Profile};
use super::question::Question;
use super::reading::{Given, Reading, only};
use super::rows::{Field, rows};
use super::{calls, citus, mapping};
use guard::action::Request;
use guard::snapshot::{Lack, PanelOff, ServerFacts};
use guard::store_error::StoreError;
use payments::answer::Answer;
use payments::environment::Environment;

/// How well a look around went.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Standing {
    /// Every question can be asked, or is off.
    Whole,
    /// A column or a right is missing: somebody may put it right.
    Unfit,
    /// A lock or a time limit came first.
    CutShort,
    /// The questions were not compared with the tables yet. Nothing is changed.
    Glanced,
}

/// What the payments' amounts count. Rows tell it by the type of their column; documents do not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    Minor,
    Whole,
}

/// What can be asked of one database, and why the rest cannot.
pub(super) struct Bound {
    pub(super) profile: Profile,
    pub(super) facts: ServerFacts,
    pub(super) unit: Unit,
    pub(super) standing: Standing,
    pub(super) installed: Installed,
    server: Server,
}

/// A transaction in which the questions of one profile are asked.
pub(super) struct Asking<'a> {
    pub(super) bound: &'a Bound,
    pub(super) reading: &'a mut Reading,
}

impl Asking<'_> {
    pub(super) async fn ask<T: Field>(
        &mut self,
        question: Question,
        given: &[Given],
    ) -> Result<Vec<T>, StoreError> {
        self.reading
            .ask(self.bound.profile.question(question)?, given)
            .await
    }

    /// A question that is off has no rows; any other failure stays one.
    pub(super) async fn any<T: Field>(
        &mut self,
        question: Question,
        given: &[Given],
    ) -> Result<Vec<T>, StoreError> {
        match self.ask(question, given).await {
            Err(StoreError::CannotAnswer { .. }) => Ok(Vec::new()),
            other => other,
        }
    }

    /// A failure is an answer.
    pub(super) async fn panel<T: Field>(
        &mut self,
        question: Question,
        given: &[Given],
    ) -> Answer<Vec<T>> {
        let rows = self.ask(question, given).await;
        self.answer(rows)
    }

    /// Known, off where the schema has no answer, or not known.
    pub(super) fn answer<T>(&self, asked: Result<T, StoreError>) -> Answer<T> {
        match asked {
            Ok(value) => Answer::known(value, self.reading.now),
            Err(StoreError::CannotAnswer { why }) => Answer::off(why),
            Err(why) => Answer::not_known(why.to_string()),
        }
    }
}

const SERVER: &str = "SELECT pg_catalog.current_setting('server_version') AS version, \
    pg_catalog.current_database()::text AS database, session_user::text AS role, \
    pg_catalog.pg_is_in_recovery() AS standby, \
    EXISTS (SELECT 1 FROM pg_catalog.pg_namespace n WHERE n.nspname = 'unstuck') AS installed, \
    EXISTS (SELECT 1 FROM pg_catalog.pg_extension e WHERE e.extname = 'citus') AS citus";

/// Whether more than notes is installed: a database may have become Citus later.
const DECIDES: &str = "SELECT EXISTS (SELECT 1 FROM pg_catalog.pg_class c \
    WHERE c.relnamespace = pg_catalog.to_regnamespace('unstuck') AND c.relname = 'approval_request')";

/// The function that says which mapping schema `unstuck` was installed for.
const MAPPING: &str = "SELECT f.prosrc AS text FROM pg_catalog.pg_proc f \
    JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace \
    WHERE n.nspname = 'unstuck' AND f.proname = 'service_target'";

/// Those of the tables `$1` that are on another server, whole or in part.
const REMOTE: &str = "WITH RECURSIVE away AS (SELECT f.ftrelid AS id FROM pg_catalog.pg_foreign_table f \
    UNION SELECT i.inhparent FROM pg_catalog.pg_inherits i JOIN away ON away.id = i.inhrelid) \
    SELECT n.name FROM pg_catalog.unnest($1) AS n (name) JOIN away ON away.id = pg_catalog.to_regclass(n.name) ORDER BY 1";

/// Our functions that this login may not call.
const DENIED: &str = "SELECT f.proname::text FROM pg_catalog.pg_proc f JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace \
    WHERE n.nspname = 'unstuck' AND NOT pg_catalog.has_function_privilege(f.oid, 'EXECUTE')";

/// What the server says about itself.
struct Server {
    version: String,
    database: String,
    role: String,
    standby: bool,
    installed: bool,
    citus: bool,
}

rows! { Server { version, database, role, standby, installed, citus } }

/// Learns what the first poll needs, and nothing else.
pub(super) async fn glance(
    options: &StoreOptions,
    reading: &mut Reading,
) -> Result<Bound, StoreError> {
    let server: Server = only(reading.own(SERVER, &[]).await?)?;
    let installed = match server {
        Server {
            installed: false, ..
        } => Installed::No,
        Server { citus: true, .. } if !only::<bool>(reading.own(DECIDES, &[]).await?)? => {
            Installed::Notes
        }
        Server { .. } => Installed::Yes,
    };
    let mut profile = match &options.mapping {
        Some(mapping) => mapping::read(mapping, installed, reading).await?,
        None => recognise::recognise(installed, reading).await?,
    };
    if server.citus {
        profile.calls_off = Some(calls::CITUS);
        if options.mapping.is_none() {
            citus::copy_when_needed(&mut profile);
        }
    }
    crate::own_rules::apply(&options.rules, &mut profile, reading).await;
    let not_yet = "The tables were not looked at yet.";
    let facts = ServerFacts {
        profile: profile.name.clone(),
        server: format!(
            "PostgreSQL {}",
            server.version.split(' ').next().unwrap_or("")
        ),
        database: server.database.clone(),
        role: server.role.clone(),
        environment: None,
        excess_rights: Answer::not_known(not_yet),
        off: Vec::new(),
        sql: Arc::default(),
        read_only: Some(not_yet.to_owned()),
        closed: BTreeMap::new(),
    };
    Ok(Bound {
        profile,
        facts,
        unit: Unit::Minor,
        standing: Standing::Glanced,
        installed,
        server,
    })
}

/// Compares every question with the tables, and finds out whether anything may be changed.
pub(super) async fn look_around(
    options: &StoreOptions,
    reading: &mut Reading,
) -> Result<Bound, StoreError> {
    let mut bound = glance(options, reading).await?;
    if let Ok(priced) = bound
        .profile
        .question(Question::Unknown)
        .or(bound.profile.question(Question::Record))
        && reading
            .describe(priced)
            .await
            .unwrap_or_default()
            .get("amount")
            .is_some_and(|kind| kind == "numeric")
    {
        bound.unit = Unit::Whole;
        if options.mapping.is_none() {
            let why =
                "amounts are whole units (numeric) here: find the payment by an id".to_owned();
            bound
                .profile
                .questions
                .insert(Question::FindPaid, Err(StoreError::CannotAnswer { why }));
        }
    }
    let remote: Vec<String> = reading
        .own(REMOTE, &[Given::Texts(bound.profile.tables.clone())])
        .await?;
    let denied: Vec<String> = reading.own(DENIED, &[]).await?;
    bound.plan(reading).await;
    bound.list_off(&remote);
    let mut asking = Asking {
        bound: &bound,
        reading,
    };
    let environment = asking
        .ask(Question::Environment, &[])
        .await
        .map(|mut named| named.pop());
    bound.facts.excess_rights = rights::read(&mut asking).await;
    bound.facts.environment = environment.clone().ok().flatten();
    let no_right = format!(
        "Login {} is no operator. Ask for the role unstuck_operator.",
        bound.server.role
    );
    let why_not = |name: &str| {
        let is_denied = denied.iter().any(|denied| denied == name);
        calls::call(name, bound.profile.calls_off)
            .err()
            .or(is_denied.then(|| no_right.clone()))
    };
    bound.facts.closed = Request::ALL
        .iter()
        .filter_map(|asked| Some((*asked, why_not(asked.function()?)?)))
        .collect();
    bound.facts.read_only = bound
        .may_change(options, environment, reading)
        .await
        .err()
        .or(why_not("do_intent"));
    Ok(bound)
}

impl Bound {
    pub(super) fn was_standby(&self) -> bool {
        self.server.standby
    }

    /// Lists what is off besides questions, with these tables on other servers.
    fn list_off(&mut self, remote: &[String]) {
        let off = |name: &str, why: &str| PanelOff {
            question: name.to_owned(),
            why: why.to_owned(),
            lack: Lack::Off,
        };
        if !remote.is_empty() {
            self.profile.calls_off.get_or_insert(calls::REMOTE);
            let why = format!(
                "rows of {} are on other servers: run unstuck doctor on each",
                remote.join(", ")
            );
            self.facts
                .off
                .push(off("the look at indexes and row security", &why));
        }
        let (names, why) = self.profile.calls_off.unwrap_or_default();
        self.facts
            .off
            .extend(names.iter().map(|name| off(name, why)));
        self.facts.off.extend(
            self.profile
                .rules_off
                .iter()
                .map(|(rule, why)| off(&rule.id, why)),
        );
    }

    /// Lets the server plan every question and rule. A file's own fault takes only its panel away.
    async fn plan(&mut self, reading: &mut Reading) {
        let sql = Arc::make_mut(&mut self.facts.sql);
        for statement in self.profile.questions.values_mut() {
            if let Ok(checked) = statement {
                match reading.plan(checked).await {
                    Ok(_) => drop(sql.insert(checked.file().to_owned(), Arc::clone(&checked.sql))),
                    Err(why) => *statement = Err(why),
                }
            }
        }
        for file in &mut self.profile.rules {
            if file.unfit.is_some() {
                continue;
            }
            let name = format!("rules {}: {}", file.rule.id, file.rule.sentence);
            sql.insert(name, Arc::clone(&file.checked.sql));
            file.unfit = reading.plan(&file.checked).await.err();
        }
        if self.server.citus {
            citus::turn_off_refused(&mut self.profile);
        }
        let questions = self
            .profile
            .questions
            .iter()
            .map(|(question, asked)| (question.word(), asked.as_ref().err()));
        let rules = self
            .profile
            .rules
            .iter()
            .map(|file| (file.rule.id.as_str(), file.unfit.as_ref()));
        let troubles = questions
            .chain(rules)
            .filter_map(|(name, why)| Some((name.to_owned(), why?)));
        self.standing = Standing::Whole;
        for (question, why) in troubles {
            self.standing = self.standing.max(match why {
                StoreError::TimedOut { .. } | StoreError::Unreachable { .. } => Standing::CutShort,
                StoreError::Contract { .. }
                | StoreError::WrongRule { .. }
                | StoreError::Database { .. }
                | StoreError::Denied { .. } => Standing::Unfit,
                StoreError::CannotAnswer { .. } => Standing::Whole,
            });
            let lack = if matches!(why, StoreError::CannotAnswer { .. }) {
                Lack::Off
            } else {
                Lack::Failed
            };
            self.facts.off.push(PanelOff {
                question,
                why: why.to_string(),
                lack,
            });
        }
    }

    /// Says why nothing can be changed here.
    async fn may_change(
        &self,
        options: &StoreOptions,
        environment: Result<Option<Environment>, StoreError>,
        reading: &mut Reading,
    ) -> Result<(), String> {
        if !self.server.installed {
            return Err(NOT_INSTALLED.to_owned());
        }
        if self.server.standby {
            return Err("This server is a standby: it only reads.".to_owned());
        }
        let theirs = environment.map_err(|why| why.to_string())?;
        let theirs = theirs
            .ok_or("This database does not say which environment it is. See: unstuck install")?;
        if let Some(ours) = options.environment.as_ref().filter(|ours| **ours != theirs) {
            let [theirs, ours] =
                [&theirs, ours].map(|place| format!("{} ({})", place.name, place.kind.band()));
            return Err(format!(
                "The database says it is {theirs}, the configuration says {ours}."
            ));
        }
        if let Some(mapping) = options.mapping.as_ref().filter(|_| !self.server.citus) {
            let made: Vec<String> = reading
                .own(MAPPING, &[])
                .await
                .map_err(|why| why.to_string())?;
            if !made.iter().any(|text| text.contains(&mapping.mark())) {
                let why = "Schema unstuck was installed for another description of these tables";
                return Err(format!("{why}. See: unstuck install --print"));
            }
        } else if self.unit == Unit::Whole && !self.server.citus {
            // The functions compare a plan's minor units with the payment's own column.
            let why = "Amounts of payments are whole units (numeric): they are shown, and nothing is changed here.";
            return Err(why.to_owned());
        }
        for name in calls::CALLS {
            if let Ok(checked) = calls::call(name, self.profile.calls_off) {
                reading
                    .describe(&checked)
                    .await
                    .map_err(|why| why.to_string())?;
            }
        }
        rights::too_many(&theirs, &self.facts.excess_rights).map_or(Ok(()), Err)
    }
}
