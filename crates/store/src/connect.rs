//! Inspects a database on connecting: its tables, the queries that can run, and the role's
//! privileges.
//!
//! A quick inspection is enough for the first poll, and the full one follows in the background. The
//! result is a [`Bound`], which polls and actions share until the next connection.

mod rights;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::options::StoreOptions;
use super::reading::{self, Ahead, Given, Reading, Then, only};
use super::rows::Field;
use super::version::{self, SchemaVersion};
use super::{citus, operator_role};
use crate::rows;
use guard::action::Request;
use guard::server::{DisabledQuery, DisabledReason, ServerFacts};
use mapping::calls;
use mapping::install::Generated;
use mapping::named_query::NamedQuery;
use mapping::profile::{Installed, NOT_INSTALLED, Profile, UPGRADE};
use mapping::readiness;
use mapping::statement::Checked;
use mapping::{Schema, WriteSupport};
use monitor::store_error::StoreError;
use payments::answer::Answer;
use payments::environment::Environment;

/// How complete an inspection of the database was.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Standing {
    /// Every query can run, or is turned off.
    Whole,
    /// A column or a privilege is missing, which somebody may fix later.
    Unfit,
    /// A lock or a timeout interrupted the inspection.
    CutShort,
    /// The queries have not been checked against the tables yet, so changes are refused.
    Glanced,
}

/// The queries that can run on one database, and the reasons why the others cannot.
pub(super) struct Bound {
    pub(super) profile: Profile,
    pub(super) facts: ServerFacts,
    pub(super) schema: Schema,
    pub(super) standing: Standing,
    pub(super) version: SchemaVersion,
    server: Server,
}

/// A transaction that runs the queries of one profile.
pub(super) struct Asking<'a> {
    pub(super) bound: &'a Bound,
    pub(super) reading: &'a mut Reading,
}

impl Asking<'_> {
    /// Sends these requests in one round trip. Each is still asked for where its result is needed.
    pub(super) async fn prefetch(
        &mut self,
        requests: impl IntoIterator<Item = reading::Request>,
        then: Then,
    ) {
        self.reading.prefetch(Ahead::new(requests, then)).await;
    }

    pub(super) async fn ask<T: Field>(
        &mut self,
        query: NamedQuery,
        given: &[Given],
    ) -> Result<Vec<T>, StoreError> {
        self.reading
            .ask(self.bound.profile.query(query)?, given)
            .await
    }

    /// Runs a query. One that is turned off returns no rows, and any other failure is an error.
    pub(super) async fn any<T: Field>(
        &mut self,
        query: NamedQuery,
        given: &[Given],
    ) -> Result<Vec<T>, StoreError> {
        match self.ask(query, given).await {
            Err(StoreError::CannotAnswer { .. }) => Ok(Vec::new()),
            other => other,
        }
    }

    /// Runs the query of one panel. A failure is returned as that panel's result.
    pub(super) async fn panel<T: Field>(
        &mut self,
        query: NamedQuery,
        given: &[Given],
    ) -> Answer<Vec<T>> {
        let rows = self.ask(query, given).await;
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
    pg_catalog.current_setting('default_transaction_isolation') = 'read committed' \
        AND pg_catalog.current_setting('default_transaction_read_only') = 'off' AS has_usual_transactions, \
    EXISTS (SELECT 1 FROM pg_catalog.pg_extension e WHERE e.extname = 'citus') AS citus";

/// The function that says which mapping schema `unstuck` was installed for.
const MAPPING: &str = "SELECT f.prosrc AS text FROM pg_catalog.pg_proc f \
    JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace \
    WHERE n.nspname = 'unstuck' AND f.proname = 'service_target'";

/// Our functions that this login may not call.
const DENIED: &str = "SELECT f.proname::text FROM pg_catalog.pg_proc f JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace \
    WHERE n.nspname = 'unstuck' AND NOT pg_catalog.has_function_privilege(f.oid, 'EXECUTE')";

/// What the server says about itself.
struct Server {
    version: String,
    database: String,
    role: String,
    standby: bool,
    has_usual_transactions: bool,
    citus: bool,
}

rows! { Server { version, database, role, standby, has_usual_transactions, citus } }

/// Returns the requests with which every inspection begins.
pub(super) fn first_requests() -> Ahead {
    Ahead::new(
        [reading::Request::own(SERVER, &[]), version::first_request()],
        Then::Continue,
    )
}

/// Learns what the first poll needs, and nothing else.
pub(super) async fn glance(
    options: &StoreOptions,
    reading: &mut Reading,
) -> Result<Bound, StoreError> {
    let server: Server = only(reading.own(SERVER, &[]).await?)?;
    let (version, installed) = version::read(reading).await?;
    let writes = if server.citus {
        WriteSupport::Distributed
    } else {
        WriteSupport::OneServer
    };
    let schema = mapping::resolve(options.mapping.as_deref(), writes, reading).await?;
    let mut profile = Profile::of(&schema, installed);
    profile.turn_off_unconfigured(&options.policy.rules);
    mapping::own_rules::apply(&options.rules, &mut profile, reading).await;
    let not_yet = "The tables have not been inspected yet.";
    let facts = ServerFacts {
        profile: profile.name.clone(),
        server: format!(
            "PostgreSQL {}",
            server.version.split(' ').next().unwrap_or("")
        ),
        database: server.database.clone(),
        role: server.role.clone(),
        operator_role: operator_role::USUAL.to_owned(),
        environment: None,
        excess_rights: Answer::not_known(not_yet),
        off: Vec::new(),
        sql: Arc::default(),
        read_only: Some(not_yet.to_owned()),
        closed: BTreeMap::new(),
        unmapped_key_stores: Vec::new(),
    };
    Ok(Bound {
        profile,
        facts,
        schema,
        standing: Standing::Glanced,
        version,
        server,
    })
}

/// Checks every query against the tables, and finds out whether changes are allowed.
pub(super) async fn inspect(
    options: &StoreOptions,
    reading: &mut Reading,
) -> Result<Bound, StoreError> {
    let mut bound = glance(options, reading).await?;
    bound.plan(options, reading).await;
    bound.list_off();
    let unsafe_to_write = match readiness::blocking_problem(&bound.schema, reading).await {
        Ok(problem) => problem.map(|problem| problem.sentences()),
        Err(why) => Some(format!(
            "The mapping could not be checked against the rows: {why}."
        )),
    };
    reading.prefetch(bound.requests_about_rights()).await;
    let denied: Vec<String> = reading.own(DENIED, &[]).await?;
    if let Some(name) = reading.own(operator_role::QUERY, &[]).await?.pop() {
        bound.facts.operator_role = name;
    }
    bound.facts.unmapped_key_stores = Box::pin(bound.unmapped_key_stores(reading)).await;
    let mut asking = Asking {
        bound: &bound,
        reading,
    };
    let environment = asking
        .ask(NamedQuery::Environment, &[])
        .await
        .map(|mut named| named.pop());
    bound.facts.excess_rights = rights::read(&mut asking).await;
    bound.facts.environment = environment.clone().ok().flatten();
    let no_right = format!(
        "Database user {} is not an operator. Ask an administrator for the role {}.",
        bound.server.role, bound.facts.operator_role
    );
    let why_not = |name: &str| {
        let is_denied = denied.iter().any(|denied| denied == name);
        bound
            .call(name)
            .err()
            .or(is_denied.then(|| no_right.clone()))
    };
    let closed = Request::ALL
        .iter()
        .filter_map(|asked| {
            let writes_rows = matches!(asked, Request::Resume | Request::Hold);
            let why =
                why_not(asked.function()?).or(unsafe_to_write.clone().filter(|_| writes_rows));
            Some((*asked, why?))
        })
        .collect();
    let is_hidden = bound.version == SchemaVersion::Current
        && matches!(environment, Err(StoreError::CannotAnswer { .. }));
    let read_only = if is_hidden {
        Some(no_right.clone())
    } else {
        let may_change = bound.may_change(options, environment, reading).await;
        may_change.err().or(why_not("do_intent"))
    };
    bound.facts.closed = closed;
    bound.facts.read_only = read_only;
    Ok(bound)
}

impl Bound {
    /// Returns the request for a query, or `None` if the query cannot run here.
    pub(super) fn request(&self, query: NamedQuery, given: &[Given]) -> Option<reading::Request> {
        let checked = self.profile.query(query).ok()?;
        Some(reading::Request::rows(checked, given))
    }

    /// Returns the requests that decide whether changes are allowed.
    fn requests_about_rights(&self) -> Ahead {
        let mut requests = vec![
            reading::Request::own(DENIED, &[]),
            reading::Request::own(operator_role::QUERY, &[]),
        ];
        requests.extend(self.key_stores_request());
        requests.extend(self.request(NamedQuery::Environment, &[]));
        requests.extend(self.request(NamedQuery::Rights, &[]));
        if self.version == SchemaVersion::Current {
            requests.push(reading::Request::own(MAPPING, &[]));
            let calls = calls::CALLS.iter().filter_map(|name| self.call(name).ok());
            requests.extend(calls.map(|call| reading::Request::validity(&call)));
        }
        Ahead::new(requests, Then::Commit)
    }

    /// Whether a transaction is READ COMMITTED and may write, unless it asks for something else.
    pub(super) fn has_usual_transactions(&self) -> bool {
        self.server.has_usual_transactions
    }

    pub(super) fn was_standby(&self) -> bool {
        self.server.standby
    }

    /// The statement that calls a guarded function, or why it is not called on these tables.
    pub(super) fn call(&self, name: &str) -> Result<Checked, String> {
        match self.profile.query(NamedQuery::Reports) {
            Err(StoreError::CannotAnswer { why }) if name == "do_settle" => Err(format!(
                "Settlement reports cannot be used: {}.",
                why.trim_end_matches('.')
            )),
            Ok(_) | Err(_) => calls::call(name),
        }
    }

    /// Lists the features besides queries that are turned off.
    fn list_off(&mut self) {
        let off = |name: &str, why: &str| DisabledQuery {
            query: name.to_owned(),
            why: why.to_owned(),
            lack: DisabledReason::Off,
        };
        let remote = self.schema.remote_tables();
        if !remote.is_empty() {
            let why = format!(
                "rows of {} are stored on other servers. Run unstuck doctor on each of them",
                remote.join(", ")
            );
            self.facts
                .off
                .push(off("the check of indexes and row security", &why));
        }
        self.facts.off.extend(
            self.schema
                .steps_off()
                .iter()
                .map(|(name, why)| off(name, why)),
        );
        self.facts.off.extend(
            self.profile
                .rules_off
                .iter()
                .map(|(rule, why)| off(&rule.id, why)),
        );
    }

    /// Lets the server plan every query and rule. An error in one file affects only its own panel.
    async fn plan(&mut self, options: &StoreOptions, reading: &mut Reading) {
        // Citus refuses some rules with NULL for their parameters, and runs them with values.
        let given = if self.server.citus {
            let now = Given::At(reading.now);
            vec![now.clone(), now, Given::json(&options.policy.rules)]
        } else {
            Vec::new()
        };
        let queries = self.profile.queries.values().flatten();
        let queries = queries.map(|checked| reading::Request::plan(checked, &[]));
        let rules = self
            .profile
            .rules
            .iter()
            .filter(|file| file.unfit.is_none());
        let rules = rules.map(|file| reading::Request::plan(&file.checked, &given));
        let ahead = Ahead::new(queries.chain(rules), Then::Continue);
        reading.prefetch(ahead).await;
        let sql = Arc::make_mut(&mut self.facts.sql);
        let is_older = matches!(self.version, SchemaVersion::Older(_));
        for (query, statement) in &mut self.profile.queries {
            if let Ok(checked) = statement {
                match reading.plan(checked).await {
                    Ok(_) => drop(sql.insert(checked.file().to_owned(), checked.shared_sql())),
                    Err(StoreError::Database { .. } | StoreError::Contract { .. })
                        if is_older && query.needs() > Installed::No =>
                    {
                        *statement = Err(StoreError::CannotAnswer {
                            why: UPGRADE.to_owned(),
                        });
                    }
                    Err(why) => *statement = Err(why),
                }
            }
        }
        for file in &mut self.profile.rules {
            if file.unfit.is_some() {
                continue;
            }
            let name = format!("rules {}: {}", file.rule.id, file.rule.sentence);
            sql.insert(name, file.checked.shared_sql());
            file.unfit = reading.plan_with(&file.checked, &given).await.err();
        }
        if self.server.citus {
            citus::turn_off_refused(&mut self.profile);
        }
        let named_queries = self
            .profile
            .queries
            .iter()
            .map(|(query, asked)| (query.as_str(), asked.as_ref().err()));
        let rules = self
            .profile
            .rules
            .iter()
            .map(|file| (file.rule.id.as_str(), file.unfit.as_ref()));
        let troubles = named_queries
            .chain(rules)
            .filter_map(|(name, why)| Some((name.to_owned(), why?)));
        self.standing = Standing::Whole;
        for (query, why) in troubles {
            self.standing = self.standing.max(match why {
                StoreError::TimedOut { .. } | StoreError::Unreachable { .. } => Standing::CutShort,
                StoreError::Contract { .. }
                | StoreError::WrongRule { .. }
                | StoreError::Database { .. }
                | StoreError::Denied { .. } => Standing::Unfit,
                StoreError::CannotAnswer { .. } => Standing::Whole,
            });
            let lack = if matches!(why, StoreError::CannotAnswer { .. }) {
                DisabledReason::Off
            } else {
                DisabledReason::Failed
            };
            self.facts.off.push(DisabledQuery {
                query,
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
        if self.version == SchemaVersion::Missing {
            return Err(NOT_INSTALLED.to_owned());
        }
        if let Some(why) = self.version.mismatch() {
            return Err(why);
        }
        if self.server.standby {
            return Err("This server is a read-only standby.".to_owned());
        }
        let theirs = environment.map_err(|why| why.to_string())?;
        let theirs = theirs.ok_or(
            "No environment name is stored in this database. Set one with unstuck install",
        )?;
        if let Some(ours) = options.environment.as_ref().filter(|ours| **ours != theirs) {
            let [theirs, ours] =
                [&theirs, ours].map(|place| format!("{} ({})", place.name, place.kind.band()));
            return Err(format!(
                "The database's environment is {theirs}, but the configuration says {ours}."
            ));
        }
        let made: Vec<String> = reading
            .own(MAPPING, &[])
            .await
            .map_err(|why| why.to_string())?;
        let generated = Generated::new(&self.schema);
        if !made.iter().any(|text| text.contains(generated.mark())) {
            return Err(
                "Schema unstuck was installed for a different mapping of these tables. Run \
             unstuck install --apply"
                    .to_owned(),
            );
        }
        for name in calls::CALLS {
            if let Ok(checked) = self.call(name) {
                reading
                    .validate(&checked)
                    .await
                    .map_err(|why| why.to_string())?;
            }
        }
        rights::too_many(
            &theirs,
            &self.facts.excess_rights,
            &self.facts.operator_role,
        )
        .map_or(Ok(()), Err)
    }
}
