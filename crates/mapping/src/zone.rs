//! The time zone of a team's timestamps that have none, and a check of it against the server's setting and the newest rows.

use serde::Deserialize;

use super::database::Database;
use super::readiness::{Problem, Severity};
use super::relation::Bound;
use super::sql::literal;
use super::statement::Checked;
use super::{Kind, Relation, Schema};
use monitor::store_error::StoreError;
use payments::time::Instant;

/// A row counts as dated in the future from this many seconds on. Every zone differs from its neighbours by more.
const AHEAD: i64 = 600;

/// An expression for the zone in which a session of the service starts. `table` is an expression for one of its tables.
///
/// Our own sessions ask for UTC when they connect, which hides the server's `timezone`. The settings of the database and of the roles
/// that write the table are in the catalogue. For the whole server `log_timezone` stands in, which `initdb` sets to the same zone.
fn of_server(table: &str) -> String {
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

fn server_zone(schema: &Schema) -> String {
    let mut main = [Relation::Payments, Relation::IdempotencyKeys].into_iter();
    let table = main.find_map(|relation| schema.found(relation));
    of_server(&table.map_or_else(|| "NULL".to_owned(), |table| literal(&table.whole_name())))
}

/// An expression for the zone in which the team's triggers and defaults run.
///
/// That is the mapping's. If it has no timestamp without a zone and names none, it is the server's.
pub(crate) fn of_team(schema: &Schema) -> String {
    let main =
        [Relation::Payments, Relation::IdempotencyKeys].map(|relation| schema.bound(relation));
    let others = schema
        .mapping
        .tables
        .keys()
        .map(|relation| schema.bound(*relation));
    let declared = main
        .into_iter()
        .chain(others)
        .find(|bound| bound.table.has("time_zone"));
    match declared.or_else(|| main.into_iter().find(Bound::has_local_times)) {
        Some(bound) => bound.zone(),
        None => server_zone(schema),
    }
}

/// Returns the name of the team's zone, and the seconds by which it was ahead of UTC at a time.
pub async fn of_shop(
    schema: &Schema,
    at: Instant,
    reading: &mut impl Database,
) -> Result<(String, i32), StoreError> {
    let select = format!(
        "SELECT jsonb_build_array(z.name, extract(epoch FROM (z.at AT TIME ZONE z.name) - (z.at AT TIME ZONE 'UTC'))::bigint) AS zone \
         FROM (SELECT {}::text AS name, to_timestamp({}) AS at) z",
        of_team(schema),
        at.timestamp()
    );
    let checked = Checked::written("the shop's time zone", select, "");
    let document = reading.fetch_generated(&checked).await?;
    serde_json::from_value(document).map_err(|error| StoreError::CannotAnswer {
        why: format!("the shop's time zone could not be read: {error}"),
    })
}

/// An expression for the zone of the timestamps in a table that `[finish]` writes.
pub(crate) fn of_table(schema: &Schema, from: &str) -> String {
    let mapped = schema
        .mapping
        .tables
        .keys()
        .map(|relation| schema.bound(*relation));
    let mut own = mapped.filter(|bound| bound.table.from == from);
    own.find(|bound| bound.table.has("time_zone") || bound.has_local_times())
        .map_or_else(|| of_team(schema), |bound| bound.zone())
}

impl Bound<'_> {
    fn is_local_time(&self, role: &str) -> bool {
        self.source(role)
            .is_some_and(|source| self.type_of(source) == "timestamp")
    }

    fn has_local_times(&self) -> bool {
        let mut roles = self.relation.roles().iter();
        roles.any(|(role, kind, _)| *kind == Kind::Time && self.is_local_time(role))
    }
}

/// What the server says about one table's timestamps. All numbers are seconds.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ZoneFacts {
    pub server_zone: String,
    /// How far the server's zone is ahead of UTC.
    pub server_offset: i64,
    /// How far the zone in which we read the table is ahead of UTC.
    pub own_offset: i64,
    /// How far the newest row is ahead of the clock when it is read as UTC.
    pub newest_ahead: Option<i64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ZoneVerdict {
    Fits,
    /// The newest row would be from the future.
    Contradicted,
    /// The server has another zone, and the rows do not rule that one out.
    MayBeServers,
    /// The newest row was written just now if it is in the server's zone.
    LooksLikeServers,
}

impl ZoneFacts {
    pub fn verdict(&self) -> ZoneVerdict {
        let ahead_in = |offset: i64| self.newest_ahead.map(|ahead| ahead.saturating_sub(offset));
        let in_servers = ahead_in(self.server_offset);
        if ahead_in(self.own_offset).is_some_and(|ahead| ahead > AHEAD) {
            ZoneVerdict::Contradicted
        } else if self.server_offset == self.own_offset
            || in_servers.is_some_and(|ahead| ahead > AHEAD)
        {
            ZoneVerdict::Fits
        } else if in_servers.is_some_and(|ahead| ahead > -AHEAD) {
            ZoneVerdict::LooksLikeServers
        } else {
            ZoneVerdict::MayBeServers
        }
    }
}

/// Which tables to check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tables {
    All,
    /// Those that can block a resume: they name no zone, and the server is west of UTC.
    Blocking,
}

/// Checks every table that has timestamps without a zone.
pub(crate) async fn problems(
    schema: &Schema,
    tables: Tables,
    reading: &mut impl Database,
) -> Result<Vec<Problem>, StoreError> {
    let mut problems = Vec::new();
    let mut is_utc_proven = false;
    // Records and payments come first. Only they are known to have an index on their time, and other tables go by their rows.
    let relations: Vec<Relation> = schema.mapping.tables.keys().copied().collect();
    for relation in relations {
        let bound = schema.bound(relation);
        let is_declared = bound.table.has("time_zone");
        if !bound.has_local_times() || (is_declared && tables == Tables::Blocking) {
            continue;
        }
        let document = reading.fetch_generated(&query(&bound, tables)).await?;
        let facts: ZoneFacts =
            serde_json::from_value(document).map_err(|error| StoreError::CannotAnswer {
                why: format!("the server's time zone could not be read: {error}"),
            })?;
        if is_utc_proven && !is_declared && facts.newest_ahead.is_none() {
            continue;
        }
        is_utc_proven |= facts.own_offset == 0 && facts.verdict() == ZoneVerdict::Fits;
        problems.extend(problem(&bound, &facts));
    }
    Ok(problems)
}

/// Returns the query for the [`ZoneFacts`] of a table that is read as UTC. `rows` is a subquery with its times as `at`.
pub fn query_in_utc(table: &str, rows: &str) -> String {
    facts_query(&of_server(&literal(table)), "'UTC'", &newest_ahead(rows))
}

fn query(bound: &Bound<'_>, tables: Tables) -> Checked {
    let is_sampled = matches!(
        bound.relation,
        Relation::Payments | Relation::IdempotencyKeys
    );
    let newest = if is_sampled && bound.is_local_time("created_at") {
        let (created_at, _) = bound.time(bound.source("created_at"));
        let newest = newest_ahead(&format!("(SELECT {created_at} AS at {})", bound.rows()));
        match tables {
            Tables::All => newest,
            Tables::Blocking => format!("CASE WHEN {} < 0 THEN {newest} END", offset("z.name")),
        }
    } else {
        "NULL".to_owned()
    };
    let select = facts_query(&server_zone(bound.schema), &bound.zone(), &newest);
    Checked::written("the check of the time zone", select, "")
}

fn facts_query(server: &str, own: &str, newest: &str) -> String {
    format!(
        "SELECT jsonb_build_object('server_zone', z.name, 'server_offset', {}, 'own_offset', {}, 'newest_ahead', {newest}) AS facts \
         FROM (SELECT {server} AS name) z",
        offset("z.name"),
        offset(own)
    )
}

fn offset(zone: &str) -> String {
    format!("extract(epoch FROM (now() AT TIME ZONE {zone}) - (now() AT TIME ZONE 'UTC'))::bigint")
}

/// A row that is more than a day ahead is wrong in every zone, which rule I16 reports.
fn newest_ahead(rows: &str) -> String {
    format!(
        "(SELECT extract(epoch FROM max(r.at) - (now() AT TIME ZONE 'UTC'))::bigint FROM {rows} r \
         WHERE r.at > '-infinity' AND r.at < (now() AT TIME ZONE 'UTC') + interval '1 day')"
    )
}

fn problem(bound: &Bound<'_>, facts: &ZoneFacts) -> Option<Problem> {
    let declared = bound.table.column("time_zone");
    let (zone, server) = (declared.unwrap_or("UTC"), &facts.server_zone);
    let name = bound.relation.as_str();
    let section = bound.schema.mapping.section(bound.relation);
    let (severity, what) = match (facts.verdict(), declared) {
        (ZoneVerdict::Fits, _) | (ZoneVerdict::MayBeServers, Some(_)) => return None,
        (ZoneVerdict::Contradicted, _) => (
            Severity::Wrong,
            format!(
                "read as {zone}, the newest row of {name} is from the future. The server's zone is {server}"
            ),
        ),
        (ZoneVerdict::LooksLikeServers, Some(_)) => (
            Severity::Warning,
            format!(
                "the mapping reads {name} as {zone}, but in the server's zone, {server}, its newest row was written just now"
            ),
        ),
        (ZoneVerdict::MayBeServers | ZoneVerdict::LooksLikeServers, None) => (
            // West of UTC, a live lease would look as if it had expired hours ago.
            if facts.server_offset < 0 {
                Severity::BlocksResumes
            } else {
                Severity::Warning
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
    Some(Problem {
        severity,
        what: format!("time zone: {what}"),
        fix: format!("set time_zone in {section} to {proposal}, and run unstuck install --apply"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_row_can_rule_a_zone_out() {
        const HOUR: i64 = 3_600;
        for (server, own, newest, expected) in [
            (0, 0, Some(-HOUR), ZoneVerdict::Fits),
            (0, 0, Some(HOUR), ZoneVerdict::Contradicted),
            (-8, 0, Some(-HOUR), ZoneVerdict::Fits),
            (-8, 0, Some(-8 * HOUR - 5), ZoneVerdict::LooksLikeServers),
            (-8, 0, Some(-9 * HOUR), ZoneVerdict::MayBeServers),
            (-8, 0, None, ZoneVerdict::MayBeServers),
            (-8, -8, Some(-5), ZoneVerdict::Contradicted),
            (2, 2, Some(2 * HOUR), ZoneVerdict::Fits),
        ] {
            let facts = ZoneFacts {
                server_zone: String::new(),
                server_offset: server * HOUR,
                own_offset: own * HOUR,
                newest_ahead: newest,
            };
            assert_eq!(facts.verdict(), expected, "{facts:?}");
        }
    }
}
