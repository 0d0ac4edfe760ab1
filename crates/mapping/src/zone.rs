//! The time zone of a team's timestamps that have none, and a check of it against the server's setting and the newest rows.

use serde::Deserialize;

use super::database::Database;
use super::readiness::{MappingProblem, MappingProblemSeverity};
use super::relation::MappedRelation;
use super::sql::quote_literal;
use super::statement::Checked;
use super::{ColumnRoleKind, Relation, Schema};
use monitor::store_error::StoreError;

/// A row counts as dated in the future once it is this many seconds ahead of the clock. Neighbouring time zones always
/// differ by more.
const FUTURE_TIMESTAMP_TOLERANCE_SECONDS: i64 = 600;

/// An expression for the zone in which a session of the service starts. `table` is an expression for one of its tables.
///
/// Our own sessions ask for UTC when they connect, which hides the server's `timezone`. The settings of the database and of the roles
/// that write the table are in the catalogue. For the whole server `log_timezone` stands in, which `initdb` sets to the same zone.
fn session_time_zone_sql(table: &str) -> String {
    format!(
        "coalesce((SELECT substr(c.setting, strpos(c.setting, '=') + 1) \
         FROM pg_catalog.pg_db_role_setting s CROSS JOIN LATERAL unnest(s.setconfig) AS c (setting) \
         LEFT JOIN pg_catalog.pg_class x ON x.oid = to_regclass({table}) \
         WHERE starts_with(lower(c.setting), 'timezone=') \
         AND s.setdatabase IN (0, (SELECT d.oid FROM pg_catalog.pg_database d WHERE d.datname = current_database())) \
         AND (s.setrole IN (0, x.relowner) OR EXISTS (SELECT 1 FROM aclexplode(x.relacl) g \
         WHERE g.privilege_type = 'INSERT' AND s.setrole = g.grantee)) \
         ORDER BY s.setrole = 0, s.setdatabase = 0, s.setrole LIMIT 1), current_setting('log_timezone'))"
    )
}

fn server_time_zone_sql(schema: &Schema) -> String {
    let mut main = [Relation::Payments, Relation::IdempotencyKeys].into_iter();
    let table = main.find_map(|relation| schema.catalog_entry_for_relation(relation));
    session_time_zone_sql(&table.map_or_else(
        || "NULL".to_owned(),
        |table| quote_literal(&table.qualified_name()),
    ))
}

/// An expression for the zone in which the team's triggers and defaults run.
///
/// That is the mapping's. If it has no timestamp without a zone and names none, it is the server's.
pub(crate) fn application_time_zone_sql(schema: &Schema) -> String {
    let main = [Relation::Payments, Relation::IdempotencyKeys]
        .map(|relation| schema.mapped_relation(relation));
    let others = schema
        .mapping
        .tables
        .keys()
        .map(|relation| schema.mapped_relation(*relation));
    let declared = main
        .into_iter()
        .chain(others)
        .find(|bound| bound.table.has_column_role("time_zone"));
    match declared.or_else(|| {
        main.into_iter()
            .find(MappedRelation::has_timestamps_without_zone)
    }) {
        Some(bound) => bound.time_zone_literal(),
        None => server_time_zone_sql(schema),
    }
}

/// Returns the query for the `name` of the time zone that the team's application uses, and the seconds by which that zone
/// was `ahead` of UTC at the time `$1`.
pub fn application_time_zone_query(schema: &Schema) -> Checked {
    let select = format!(
        "SELECT z.name, extract(epoch FROM (z.at AT TIME ZONE z.name) - (z.at AT TIME ZONE 'UTC'))::integer AS ahead \
         FROM (SELECT {}::text AS name, $1::timestamptz AS at) z",
        application_time_zone_sql(schema)
    );
    Checked::from_generated_sql("the shop's time zone", select, "$1")
}

/// Returns an SQL expression for the time zone of the timestamps in a table that `[finish]` writes.
pub(crate) fn table_time_zone_sql(schema: &Schema, from: &str) -> String {
    let mapped = schema
        .mapping
        .tables
        .keys()
        .map(|relation| schema.mapped_relation(*relation));
    let mut own = mapped.filter(|bound| bound.table.from == from);
    own.find(|bound| {
        bound.table.has_column_role("time_zone") || bound.has_timestamps_without_zone()
    })
    .map_or_else(
        || application_time_zone_sql(schema),
        |bound| bound.time_zone_literal(),
    )
}

impl MappedRelation<'_> {
    fn is_timestamp_without_zone(&self, role: &str) -> bool {
        self.column_role_source(role)
            .is_some_and(|source| self.column_source_type(source) == "timestamp")
    }

    fn has_timestamps_without_zone(&self) -> bool {
        let mut roles = self.relation.column_roles().iter();
        roles.any(|(role, kind, ..)| {
            *kind == ColumnRoleKind::Time && self.is_timestamp_without_zone(role)
        })
    }
}

/// The time zone offsets that the database server reports for one table's timestamps. All offsets are in seconds.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct TableTimeZoneOffsets {
    pub server_zone: String,
    /// The UTC offset of the database server's time zone, in seconds.
    pub server_offset: i64,
    /// The UTC offset, in seconds, of the time zone in which we interpret the table's timestamps.
    pub own_offset: i64,
    /// The number of seconds by which the newest row's timestamp, read as UTC, is ahead of the current time.
    pub newest_ahead: Option<i64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeZoneCheckResult {
    Fits,
    /// In the assumed time zone, the table's newest row would be dated in the future.
    Contradicted,
    /// The timestamps may be in the database server's time zone, which differs from the assumed one. The table's rows
    /// do not rule that out.
    MayBeServers,
    /// The table's timestamps seem to be in the database server's time zone, because in that zone its newest row was
    /// written just now.
    LooksLikeServers,
}

impl TableTimeZoneOffsets {
    pub fn check_assumed_time_zone(&self) -> TimeZoneCheckResult {
        let ahead_in = |offset: i64| self.newest_ahead.map(|ahead| ahead.saturating_sub(offset));
        let in_servers = ahead_in(self.server_offset);
        if ahead_in(self.own_offset).is_some_and(|ahead| ahead > FUTURE_TIMESTAMP_TOLERANCE_SECONDS)
        {
            TimeZoneCheckResult::Contradicted
        } else if self.server_offset == self.own_offset
            || in_servers.is_some_and(|ahead| ahead > FUTURE_TIMESTAMP_TOLERANCE_SECONDS)
        {
            TimeZoneCheckResult::Fits
        } else if in_servers.is_some_and(|ahead| ahead > -FUTURE_TIMESTAMP_TOLERANCE_SECONDS) {
            TimeZoneCheckResult::LooksLikeServers
        } else {
            TimeZoneCheckResult::MayBeServers
        }
    }
}

/// The tables that the time zone check covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TimeZoneCheckScope {
    All,
    /// Only the tables whose time zone could block a resume are checked. These are the tables that declare no time
    /// zone, on a server whose time zone is west of UTC.
    Blocking,
}

/// Checks the assumed time zone of every table whose timestamps have no zone, and returns the problems that it finds.
pub(crate) async fn find_time_zone_problems(
    schema: &Schema,
    tables: TimeZoneCheckScope,
    reading: &mut impl Database,
) -> Result<Vec<MappingProblem>, StoreError> {
    let mut problems = Vec::new();
    let mut is_utc_proven = false;
    // Records and payments come first. Only they are known to have an index on their time, and other tables go by their rows.
    let relations: Vec<Relation> = schema.mapping.tables.keys().copied().collect();
    for relation in relations {
        let bound = schema.mapped_relation(relation);
        let is_declared = bound.table.has_column_role("time_zone");
        if !bound.has_timestamps_without_zone()
            || (is_declared && tables == TimeZoneCheckScope::Blocking)
        {
            continue;
        }
        let document = reading
            .fetch_generated(&time_zone_check_query(&bound, tables))
            .await?;
        let facts: TableTimeZoneOffsets =
            serde_json::from_value(document).map_err(|error| StoreError::CannotAnswer {
                why: format!("the server's time zone could not be read: {error}"),
            })?;
        if is_utc_proven && !is_declared && facts.newest_ahead.is_none() {
            continue;
        }
        is_utc_proven |=
            facts.own_offset == 0 && facts.check_assumed_time_zone() == TimeZoneCheckResult::Fits;
        problems.extend(time_zone_problem(&bound, &facts));
    }
    Ok(problems)
}

/// Returns the query for the [`TableTimeZoneOffsets`] of a table whose timestamps are assumed to be UTC. `rows` is a
/// subquery that returns those timestamps in a column named `at`.
pub fn utc_table_time_zone_offsets_sql(table: &str, rows: &str) -> String {
    time_zone_offsets_sql(
        &session_time_zone_sql(&quote_literal(table)),
        "'UTC'",
        &newest_row_seconds_ahead_sql(rows),
    )
}

fn time_zone_check_query(bound: &MappedRelation<'_>, tables: TimeZoneCheckScope) -> Checked {
    let is_sampled = matches!(
        bound.relation,
        Relation::Payments | Relation::IdempotencyKeys
    );
    let newest = if is_sampled && bound.is_timestamp_without_zone("created_at") {
        let (created_at, _) = bound.raw_and_timestamptz_sql(bound.column_role_source("created_at"));
        let newest = newest_row_seconds_ahead_sql(&format!(
            "(SELECT {created_at} AS at {})",
            bound.filtered_from_clause_sql()
        ));
        match tables {
            TimeZoneCheckScope::All => newest,
            TimeZoneCheckScope::Blocking => format!(
                "CASE WHEN {} < 0 THEN {newest} END",
                utc_offset_sql("z.name")
            ),
        }
    } else {
        "NULL".to_owned()
    };
    let select = time_zone_offsets_sql(
        &server_time_zone_sql(bound.schema),
        &bound.time_zone_literal(),
        &newest,
    );
    Checked::from_generated_sql("the check of the time zone", select, "")
}

fn time_zone_offsets_sql(server: &str, own: &str, newest: &str) -> String {
    format!(
        "SELECT jsonb_build_object('server_zone', z.name, 'server_offset', {}, 'own_offset', {}, 'newest_ahead', {newest}) AS facts \
         FROM (SELECT {server} AS name) z",
        utc_offset_sql("z.name"),
        utc_offset_sql(own)
    )
}

fn utc_offset_sql(zone: &str) -> String {
    format!("extract(epoch FROM (now() AT TIME ZONE {zone}) - (now() AT TIME ZONE 'UTC'))::bigint")
}

/// Returns SQL for the seconds by which the newest row is ahead of UTC. It ignores a row that is more than a day ahead,
/// which is wrong in every zone and is reported by rule I16.
fn newest_row_seconds_ahead_sql(rows: &str) -> String {
    format!(
        "(SELECT extract(epoch FROM max(r.at) - (now() AT TIME ZONE 'UTC'))::bigint FROM {rows} r \
         WHERE r.at > '-infinity' AND r.at < (now() AT TIME ZONE 'UTC') + interval '1 day')"
    )
}

fn time_zone_problem(
    bound: &MappedRelation<'_>,
    facts: &TableTimeZoneOffsets,
) -> Option<MappingProblem> {
    let declared = bound.table.column_name_for_role("time_zone");
    let (zone, server) = (declared.unwrap_or("UTC"), &facts.server_zone);
    let name = bound.relation.as_str();
    let section = bound.schema.mapping.config_section_name(bound.relation);
    let (severity, what) = match (facts.check_assumed_time_zone(), declared) {
        (TimeZoneCheckResult::Fits, _) | (TimeZoneCheckResult::MayBeServers, Some(_)) => {
            return None;
        }
        (TimeZoneCheckResult::Contradicted, _) => (
            MappingProblemSeverity::Wrong,
            format!(
                "read as {zone}, the newest row of {name} is from the future. The server's zone is {server}"
            ),
        ),
        (TimeZoneCheckResult::LooksLikeServers, Some(_)) => (
            MappingProblemSeverity::Warning,
            format!(
                "the mapping reads {name} as {zone}, but in the server's zone, {server}, its newest row was written just now"
            ),
        ),
        (TimeZoneCheckResult::MayBeServers | TimeZoneCheckResult::LooksLikeServers, None) => (
            // West of UTC, a live lease would look as if it had expired hours ago.
            if facts.server_offset < 0 {
                MappingProblemSeverity::BlocksResumes
            } else {
                MappingProblemSeverity::Warning
            },
            format!(
                "{name} has timestamps without a zone, the mapping names none, and the server's is {server}, so the end of a lease is not known"
            ),
        ),
    };
    let proposal = if facts.server_offset == facts.own_offset {
        "the zone in which your service writes".to_owned()
    } else {
        format!(
            "\"{server}\" if your service writes the server's local time, or to \"UTC\" if it writes UTC"
        )
    };
    Some(MappingProblem {
        severity,
        what: format!("time zone: {what}"),
        fix: format!("set time_zone in {section} to {proposal}, and run unstuck install --apply"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_timestamp_can_contradict_assumed_time_zone() {
        const HOUR: i64 = 3_600;
        for (server, own, newest, expected) in [
            (0, 0, Some(-HOUR), TimeZoneCheckResult::Fits),
            (0, 0, Some(HOUR), TimeZoneCheckResult::Contradicted),
            (-8, 0, Some(-HOUR), TimeZoneCheckResult::Fits),
            (
                -8,
                0,
                Some(-8 * HOUR - 5),
                TimeZoneCheckResult::LooksLikeServers,
            ),
            (-8, 0, Some(-9 * HOUR), TimeZoneCheckResult::MayBeServers),
            (-8, 0, None, TimeZoneCheckResult::MayBeServers),
            (-8, -8, Some(-5), TimeZoneCheckResult::Contradicted),
            (2, 2, Some(2 * HOUR), TimeZoneCheckResult::Fits),
        ] {
            let facts = TableTimeZoneOffsets {
                server_zone: String::new(),
                server_offset: server * HOUR,
                own_offset: own * HOUR,
                newest_ahead: newest,
            };
            assert_eq!(facts.check_assumed_time_zone(), expected, "{facts:?}");
        }
    }
}
