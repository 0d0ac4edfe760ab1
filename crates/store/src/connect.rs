//! Inspects a database on connecting: its tables, the queries that can run, and the role's
//! privileges.
//!
//! A quick inspection is enough for the first poll, and the full one follows in the background. It is
//! also enough for a command that only reads payments. The result is a [`DatabaseInspection`], which
//! polls and actions share until the next connection.

mod key_stores;
mod rights;
pub(crate) mod version;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::options::{AccessCheck, QueryCheck, StoreOptions};
use crate::rows;
use crate::rows::Field;
use crate::sql::reading::{
    PrefetchRequests, ReadOnlyConnection, SqlParameter, TransactionAfterPrefetch, expect_single_row,
};
use crate::sql::{citus, operator_role, reading};
use guard::action::RequestedAction;
use guard::server::{DatabaseServerInfo, DisabledQuery, QueryDisabledReason};
use mapping::named_query::NamedQuery;
use mapping::profile::{NOT_INSTALLED_MESSAGE, QueryProfile, UPGRADE_NEEDED_MESSAGE};
use mapping::statement::Checked;
use mapping::{DatabaseTopology, Schema, calls, readiness};
use monitor::store_error::StoreError;
use payments::answer::DatabaseQueryOutcome;
use payments::environment::Environment;
use version::SchemaVersion;

/// How complete an inspection of the database was.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum InspectionStatus {
    /// The inspection is complete: every query that it checked can run on this database or has been turned off.
    Whole,
    /// A query cannot run because a column or a privilege is missing. Somebody may fix that later.
    Unfit,
    /// The inspection of the database is incomplete, because a lock or a timeout interrupted it.
    CutShort,
    /// Only a quick inspection was made. The queries have not been checked against the tables yet, so changes to
    /// payments are refused.
    Glanced,
}

/// The queries that can run on one database, and the reasons why the others cannot.
#[derive(Clone)]
pub(crate) struct DatabaseInspection {
    pub(crate) profile: QueryProfile,
    pub(crate) info: DatabaseServerInfo,
    pub(crate) schema: Schema,
    pub(crate) standing: InspectionStatus,
    pub(crate) version: SchemaVersion,
    /// The problem of the mapping for which resumes are refused.
    pub(crate) blocking_problem: Option<readiness::MappingProblem>,
    pub(crate) is_operator: bool,
    server: PostgresServerInfo,
}

/// A read-only transaction that runs the named queries of one inspected database.
pub(crate) struct QueryTransaction<'a> {
    pub(crate) bound: &'a DatabaseInspection,
    pub(crate) reading: &'a mut ReadOnlyConnection,
}

impl QueryTransaction<'_> {
    /// Sends several queries in one round trip and keeps their results. The caller still requests each query as usual
    /// where it needs the result.
    pub(crate) async fn prefetch(
        &mut self,
        requests: impl IntoIterator<Item = reading::StatementRequest>,
        then: TransactionAfterPrefetch,
    ) {
        self.reading
            .prefetch(PrefetchRequests::new(requests, then))
            .await;
    }

    pub(crate) async fn run_query<T: Field>(
        &mut self,
        query: NamedQuery,
        given: &[SqlParameter],
    ) -> Result<Vec<T>, StoreError> {
        self.reading
            .run_query(self.bound.profile.query_statement(query)?, given)
            .await
    }

    /// Runs a named query, and returns no rows if that query is disabled for this database. Any other failure is
    /// returned as an error.
    pub(crate) async fn run_optional_query<T: Field>(
        &mut self,
        query: NamedQuery,
        given: &[SqlParameter],
    ) -> Result<Vec<T>, StoreError> {
        match self.run_query(query, given).await {
            Err(StoreError::CannotAnswer { .. }) => Ok(Vec::new()),
            other => other,
        }
    }

    /// Runs the query of one panel. A failure is returned as that panel's result.
    pub(crate) async fn run_panel_query<T: Field>(
        &mut self,
        query: NamedQuery,
        given: &[SqlParameter],
    ) -> DatabaseQueryOutcome<Vec<T>> {
        let rows = self.run_query(query, given).await;
        self.query_result_to_panel_value(rows)
    }

    /// Converts a query's `Result` into the value that a panel shows: known on success, turned off if the database's
    /// tables cannot support the query, and not known after any other error.
    pub(crate) fn query_result_to_panel_value<T>(
        &self,
        asked: Result<T, StoreError>,
    ) -> DatabaseQueryOutcome<T> {
        match asked {
            Ok(value) => DatabaseQueryOutcome::known(value, self.reading.now),
            Err(StoreError::CannotAnswer { why }) => DatabaseQueryOutcome::disabled_for_schema(why),
            Err(why) => DatabaseQueryOutcome::not_known(why.to_string()),
        }
    }
}

const SERVER_INFO_SQL: &str = "SELECT pg_catalog.current_setting('server_version') AS version, \
    pg_catalog.current_database()::text AS database, session_user::text AS role, \
    pg_catalog.pg_is_in_recovery() AS standby, \
    EXISTS (SELECT 1 FROM pg_catalog.pg_extension e WHERE e.extname = 'citus') AS citus";

/// Reads the source of the function that records the mapping for which schema `unstuck` was installed.
pub(crate) const INSTALLED_MAPPING_SQL: &str = "SELECT f.prosrc AS text FROM pg_catalog.pg_proc f \
    JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace \
    WHERE n.nspname = 'unstuck' AND f.proname = 'service_target'";

/// Lists the functions of schema `unstuck` that this login may not call. With a join, the server would first check the
/// privileges of all its thousands of functions.
const DENIED_FUNCTIONS_SQL: &str = "SELECT f.proname::text FROM pg_catalog.pg_proc f \
    WHERE CASE WHEN f.pronamespace = (SELECT n.oid FROM pg_catalog.pg_namespace n WHERE n.nspname = 'unstuck') \
        THEN NOT pg_catalog.has_function_privilege(f.oid, 'EXECUTE') END";

/// Selects a row if a role holds the recoverer's right. Since PostgreSQL 16 the installing user administers that role,
/// which makes it no recoverer.
const RECOVERERS_SQL: &str = "SELECT m.member::text FROM pg_catalog.pg_auth_members m, pg_catalog.pg_proc f, pg_catalog.aclexplode(f.proacl) a \
    WHERE f.pronamespace = (SELECT n.oid FROM pg_catalog.pg_namespace n WHERE n.nspname = 'unstuck') AND f.proname = 'recoverer_take' \
        AND a.grantee <> f.proowner AND m.roleid = a.grantee AND NOT m.admin_option LIMIT 1";

/// The PostgreSQL server's version and settings, and the database and role of this session.
#[derive(Clone)]
struct PostgresServerInfo {
    version: String,
    database: String,
    role: String,
    standby: bool,
    citus: bool,
}

rows! { PostgresServerInfo { version, database, role, standby, citus } }

/// Returns the queries with which every inspection of the database begins.
pub(crate) fn initial_inspection_queries(options: &StoreOptions) -> PrefetchRequests {
    let mut requests = vec![
        reading::StatementRequest::catalogue_query(SERVER_INFO_SQL, &[]),
        version::detect_installed_schema_request(),
    ];
    if let Some(mapping) = &options.mapping {
        let (sql, tables) = mapping::catalog_query(mapping);
        let given = [SqlParameter::Texts(tables)];
        requests.push(reading::StatementRequest::catalogue_query(sql, &given));
    }
    PrefetchRequests::new(requests, TransactionAfterPrefetch::Continue)
}

/// Runs a quick inspection that reads only what the first poll needs.
pub(crate) async fn inspect_database_quickly(
    options: &StoreOptions,
    reading: &mut ReadOnlyConnection,
) -> Result<DatabaseInspection, StoreError> {
    let server: PostgresServerInfo =
        expect_single_row(reading.query_catalogue(SERVER_INFO_SQL, &[]).await?)?;
    let installed = version::detect_installation(reading).await?;
    let writes = if server.citus {
        DatabaseTopology::Distributed
    } else {
        DatabaseTopology::OneServer
    };
    let mut schema = mapping::resolve_schema(options.mapping.as_deref(), writes, reading).await?;
    Box::pin(schema.find_unindexed_searches(reading)).await;
    let version = version::read_schema_version(installed, reading).await?;
    let mut profile = QueryProfile::for_schema(&schema, installed);
    profile.disable_unconfigured_rules(&options.policy.rules);
    mapping::own_rules::apply_rule_settings(&options.rules, &mut profile, reading).await;
    let not_yet = "The tables have not been inspected yet.";
    let info = DatabaseServerInfo {
        profile: profile.name.clone(),
        server: format!(
            "PostgreSQL {}",
            server.version.split(' ').next().unwrap_or("")
        ),
        database: server.database.clone(),
        role: server.role.clone(),
        operator_role: operator_role::DEFAULT_OPERATOR_ROLE.to_owned(),
        environment: None,
        excess_rights: DatabaseQueryOutcome::not_known(not_yet),
        off: Vec::new(),
        sql: Arc::default(),
        read_only: Some(not_yet.to_owned()),
        lacks_operator_role: false,
        closed: BTreeMap::new(),
        unmapped_key_stores: Vec::new(),
        unattended: profile.unattended.clone(),
        allows_corrections: !profile.corrections.is_off(),
        has_code_for_rowless_charges: profile.records_rowless_charges,
        resend_endpoint: profile
            .application
            .as_ref()
            .and_then(|application| application.resend.clone()),
    };
    Ok(DatabaseInspection {
        profile,
        info,
        schema,
        standing: InspectionStatus::Glanced,
        version,
        blocking_problem: None,
        is_operator: false,
        server,
    })
}

/// Completes a quick inspection: checks every query against the tables, and finds out whether changes are allowed.
pub(crate) async fn complete_inspection(
    mut bound: DatabaseInspection,
    options: &StoreOptions,
    reading: &mut ReadOnlyConnection,
) -> Result<DatabaseInspection, StoreError> {
    bound.explain_queries_and_rules(options, reading).await;
    bound.record_disabled_features();
    let unsafe_to_write =
        match readiness::find_problem_blocking_resumes(&bound.schema, reading).await {
            Ok(problem) => {
                bound.blocking_problem.clone_from(&problem);
                problem.map(|problem| problem.message_with_fix())
            }
            Err(why) => Some(format!(
                "The mapping could not be checked against the rows: {why}."
            )),
        };
    reading.prefetch(bound.permission_check_queries()).await;
    let denied: Vec<String> = reading.query_catalogue(DENIED_FUNCTIONS_SQL, &[]).await?;
    if let Some(name) = reading
        .query_catalogue(operator_role::OPERATOR_ROLE_SQL, &[])
        .await?
        .pop()
    {
        bound.info.operator_role = name;
    }
    // If the server hides its roles, a recoverer may exist.
    let recoverers: Result<Vec<String>, _> = reading.query_catalogue(RECOVERERS_SQL, &[]).await;
    if recoverers.is_ok_and(|found| found.is_empty()) {
        bound.profile.unattended = bound.profile.steps_left_to_recoverer();
        bound.info.unattended = bound.profile.unattended.clone();
    }
    bound.info.unmapped_key_stores = Box::pin(bound.unmapped_idempotency_tables(reading)).await;
    let mut asking = QueryTransaction {
        bound: &bound,
        reading,
    };
    let environment = asking
        .run_query(NamedQuery::Environment, &[])
        .await
        .map(|mut named| named.pop());
    bound.info.excess_rights = rights::read_extra_privileges(&mut asking).await;
    bound.info.environment = environment.clone().ok().flatten();
    let no_right = format!(
        "Database user {} is not an operator. Ask an administrator for the role {}.",
        bound.server.role, bound.info.operator_role
    );
    let why_not = |name: &str| {
        let is_denied = denied.iter().any(|denied| denied == name);
        bound
            .guarded_call_statement_if_supported(name)
            .err()
            .or(is_denied.then(|| no_right.clone()))
    };
    let closed = RequestedAction::ALL
        .iter()
        .filter_map(|asked| {
            let writes_rows = matches!(asked, RequestedAction::Resume | RequestedAction::Hold);
            let why = why_not(asked.database_function()?)
                .or(unsafe_to_write.clone().filter(|_| writes_rows));
            Some((*asked, why?))
        })
        .collect();
    let is_hidden = bound.version == SchemaVersion::Current
        && matches!(environment, Err(StoreError::CannotAnswer { .. }));
    let read_only = if is_hidden {
        Some(no_right.clone())
    } else {
        let may_change = bound
            .check_changes_allowed(options, environment, reading)
            .await;
        may_change.err().or(why_not("do_intent"))
    };
    bound.is_operator = !denied.iter().any(|name| name == "do_acknowledge");
    bound.info.closed = closed;
    bound.info.read_only = read_only;
    bound.info.lacks_operator_role = is_hidden
        || (bound.version == SchemaVersion::Current
            && denied.iter().any(|name| name == "do_intent"));
    Ok(bound)
}

/// Whether the installed functions are those with this hash.
pub(crate) async fn has_functions(
    hash: &str,
    reading: &mut ReadOnlyConnection,
) -> Result<bool, StoreError> {
    let sources: Vec<String> = reading.query_catalogue(INSTALLED_MAPPING_SQL, &[]).await?;
    Ok(sources.iter().any(|source| source.contains(hash)))
}

impl DatabaseInspection {
    pub(crate) fn is_complete(&self) -> bool {
        self.standing != InspectionStatus::Glanced
    }

    /// Whether payments can be read with what has been inspected so far.
    pub(crate) fn suffices_for_reading(&self, options: &StoreOptions) -> bool {
        self.is_complete()
            || (options.access_check == AccessCheck::OnUse && !self.plans_queries(options))
    }

    /// With Citus or an older schema, some failures turn a query off, and that must be known before it is used.
    fn plans_queries(&self, options: &StoreOptions) -> bool {
        options.query_check == QueryCheck::OnConnecting
            || self.server.citus
            || matches!(self.version, SchemaVersion::Older(_))
    }

    /// Returns the request that runs a named query, or `None` if the query cannot run on this database.
    pub(crate) fn named_query_request(
        &self,
        query: NamedQuery,
        given: &[SqlParameter],
    ) -> Option<reading::StatementRequest> {
        let checked = self.profile.query_statement(query).ok()?;
        Some(reading::StatementRequest::fetch_rows(checked, given))
    }

    /// Returns the queries that decide whether this login may make changes.
    fn permission_check_queries(&self) -> PrefetchRequests {
        let mut requests = vec![
            reading::StatementRequest::catalogue_query(DENIED_FUNCTIONS_SQL, &[]),
            reading::StatementRequest::catalogue_query(operator_role::OPERATOR_ROLE_SQL, &[]),
            reading::StatementRequest::catalogue_query(RECOVERERS_SQL, &[]),
        ];
        requests.extend(self.idempotency_table_search_query());
        requests.extend(self.named_query_request(NamedQuery::Environment, &[]));
        requests.extend(self.named_query_request(NamedQuery::Rights, &[]));
        requests.extend(self.named_query_request(NamedQuery::AcceptedRights, &[]));
        if self.version == SchemaVersion::Current {
            requests.push(reading::StatementRequest::catalogue_query(
                INSTALLED_MAPPING_SQL,
                &[],
            ));
            let calls = calls::GUARDED_FUNCTIONS
                .iter()
                .filter_map(|name| self.guarded_call_statement_if_supported(name).ok());
            requests.extend(calls.map(|call| reading::StatementRequest::validate_only(&call)));
        }
        PrefetchRequests::new(requests, TransactionAfterPrefetch::Commit)
    }

    pub(crate) fn was_standby(&self) -> bool {
        self.server.standby
    }

    /// Returns the statement that calls the guarded database function `name`, or the reason why that function cannot be
    /// used with the mapped tables.
    pub(crate) fn guarded_call_statement_if_supported(
        &self,
        name: &str,
    ) -> Result<Checked, String> {
        match self.profile.query_statement(NamedQuery::Reports) {
            Err(StoreError::CannotAnswer { why }) if name == "do_settle" => Err(format!(
                "Settlement reports cannot be used: {}.",
                why.trim_end_matches('.')
            )),
            Ok(_) | Err(_) => calls::guarded_function_statement(name),
        }
    }

    /// Records the features, other than queries, that are turned off on this database.
    fn record_disabled_features(&mut self) {
        let off = |name: &str, why: &str| DisabledQuery {
            query: name.to_owned(),
            why: why.to_owned(),
            lack: QueryDisabledReason::Off,
        };
        let remote = self.schema.remote_tables();
        if !remote.is_empty() {
            let why = format!(
                "rows of {} are stored on other servers. Run unstuck doctor on each of them",
                remote.join(", ")
            );
            self.info
                .off
                .push(off("the check of indexes and row security", &why));
        }
        self.info.off.extend(
            self.schema
                .disabled_direct_write_actions()
                .iter()
                .map(|(name, why)| off(name, why)),
        );
        self.info.off.extend(
            self.profile
                .rules_off
                .iter()
                .map(|(rule, why)| off(&rule.id, why)),
        );
    }

    /// Lets the server plan the queries and rules that are not checked on use. An error in one file affects only its own
    /// panel.
    async fn explain_queries_and_rules(
        &mut self,
        options: &StoreOptions,
        reading: &mut ReadOnlyConnection,
    ) {
        // Citus refuses some rules with NULL for their parameters, and runs them with values.
        let given = if self.server.citus {
            let now = SqlParameter::At(reading.now);
            vec![now.clone(), now, SqlParameter::json(&options.policy.rules)]
        } else {
            Vec::new()
        };
        let is_older = matches!(self.version, SchemaVersion::Older(_));
        let plans_queries = self.plans_queries(options);
        let plans_rules = plans_queries || options.query_check == QueryCheck::RulesOnConnecting;
        let mut requests = Vec::new();
        if plans_queries {
            for checked in self.profile.queries.values().flatten() {
                requests.push(reading::StatementRequest::for_query_plan_only(checked, &[]));
            }
        }
        let rules = self
            .profile
            .rules
            .iter()
            .filter(|file| file.unfit.is_none());
        let rules =
            rules.map(|file| reading::StatementRequest::for_query_plan_only(&file.checked, &given));
        if plans_rules {
            requests.extend(rules);
        }
        let ahead = PrefetchRequests::new(requests, TransactionAfterPrefetch::Continue);
        reading.prefetch(ahead).await;
        let sql = Arc::make_mut(&mut self.info.sql);
        for (query, statement) in &mut self.profile.queries {
            if plans_queries && let Ok(checked) = statement {
                match reading.explain_query(checked).await {
                    Ok(_) => drop(
                        sql.insert(checked.source_file_name().to_owned(), checked.shared_sql()),
                    ),
                    Err(StoreError::Database { .. } | StoreError::Contract { .. })
                        if is_older && query.needs_installation() =>
                    {
                        *statement = Err(StoreError::CannotAnswer {
                            why: UPGRADE_NEEDED_MESSAGE.to_owned(),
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
            if plans_rules {
                file.unfit = reading
                    .explain_with_parameters(&file.checked, &given)
                    .await
                    .err();
            }
        }
        if self.server.citus {
            citus::disable_unsupported_queries(&mut self.profile);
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
        self.standing = InspectionStatus::Whole;
        for (query, why) in troubles {
            self.standing = self.standing.max(match why {
                StoreError::TimedOut { .. } | StoreError::Unreachable { .. } => {
                    InspectionStatus::CutShort
                }
                StoreError::Contract { .. }
                | StoreError::WrongRule { .. }
                | StoreError::Database { .. }
                | StoreError::Denied { .. } => InspectionStatus::Unfit,
                StoreError::CannotAnswer { .. } => InspectionStatus::Whole,
            });
            let lack = if matches!(why, StoreError::CannotAnswer { .. }) {
                QueryDisabledReason::Off
            } else {
                QueryDisabledReason::Failed
            };
            self.info.off.push(DisabledQuery {
                query,
                why: why.to_string(),
                lack,
            });
        }
    }

    /// Checks that changes are allowed in this database. The error says why they are not.
    async fn check_changes_allowed(
        &self,
        options: &StoreOptions,
        environment: Result<Option<Environment>, StoreError>,
        reading: &mut ReadOnlyConnection,
    ) -> Result<(), String> {
        if self.version == SchemaVersion::Missing {
            return Err(NOT_INSTALLED_MESSAGE.to_owned());
        }
        if let Some(why) = self.version.version_mismatch_message() {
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
            let [theirs, ours] = [&theirs, ours]
                .map(|place| format!("{} ({})", place.name, place.kind.banner_label()));
            return Err(format!(
                "The database's environment is {theirs}, but the configuration says {ours}."
            ));
        }
        let expected = self.profile.version.as_ref().ok_or(NOT_INSTALLED_MESSAGE)?;
        if !has_functions(&expected.installed, reading)
            .await
            .map_err(|why| why.to_string())?
        {
            return Err(
                "Schema unstuck was installed for a different mapping of these tables. Run \
             unstuck install --apply"
                    .to_owned(),
            );
        }
        for name in calls::GUARDED_FUNCTIONS {
            if let Ok(checked) = self.guarded_call_statement_if_supported(name) {
                reading
                    .validate_statement(&checked)
                    .await
                    .map_err(|why| why.to_string())?;
            }
        }
        rights::extra_privileges_refusal(
            &theirs,
            &self.info.excess_rights,
            &self.info.operator_role,
        )
        .map_or(Ok(()), Err)
    }
}
