//! Proposes the zone of timestamps that have none, from the server's zone and the newest rows.

use mapping::ColumnRoleSource;
use mapping::zone::{TableTimeZoneOffsets, TimeZoneCheckResult};

use super::basis::Basis::{self, Guess, Proven};
use super::basis::Claim;
use super::proposal::ProposedTableMapping;
use crate::sample::catalogue::{ColumnTypeKind, Table};
use crate::sample::{Sample, Sampled};

/// Proposes a `time_zone` for a table, unless its timestamps have a zone, or both the server and the rows are in UTC.
pub(crate) fn claim(
    sample: &Sample,
    table: &Table,
    mapping: &ProposedTableMapping,
) -> Sampled<Option<Claim>> {
    let created = mapping
        .column("created_at")
        .and_then(|name| table.column(name));
    let Some(created) = created.filter(|column| column.kind() == ColumnTypeKind::LocalTime) else {
        return Ok(None);
    };
    let zone = sample
        .zone_offsets(table, created)?
        .and_then(choose_time_zone);
    Ok(zone.map(|(zone, basis)| Claim::new("time_zone", ColumnRoleSource::One(zone), basis)))
}

/// Chooses the time zone of timestamps that are stored without one. If the rows fit more than one zone, it chooses the
/// more westerly one, in which a lease ends later.
fn choose_time_zone(facts: TableTimeZoneOffsets) -> Option<(String, Basis)> {
    let utc = "UTC".to_owned();
    let in_servers = TableTimeZoneOffsets {
        own_offset: facts.server_offset,
        ..facts.clone()
    };
    match facts.check_assumed_time_zone() {
        TimeZoneCheckResult::Contradicted
            if in_servers.check_assumed_time_zone() == TimeZoneCheckResult::Fits =>
        {
            Some((facts.server_zone, Guess))
        }
        TimeZoneCheckResult::Contradicted => {
            let hours = facts.newest_ahead?.saturating_add(3_599) / 3_600;
            // POSIX counts westwards.
            Some((format!("Etc/GMT-{hours}"), Guess))
        }
        TimeZoneCheckResult::Fits => (facts.server_offset != 0).then_some((utc, Proven)),
        TimeZoneCheckResult::LooksLikeServers => Some((facts.server_zone, Proven)),
        TimeZoneCheckResult::MayBeServers if facts.server_offset < 0 => {
            Some((facts.server_zone, Guess))
        }
        TimeZoneCheckResult::MayBeServers => Some((utc, Guess)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_time_zone_is_proposed_unless_newest_row_contradicts_it() {
        const HOUR: i64 = 3_600;
        for (server, newest, expected) in [
            (0, -HOUR, None),
            (0, 2 * HOUR - 60, Some(("Etc/GMT-2", Guess))),
            (-8, -8 * HOUR - 5, Some(("server", Proven))),
            (-8, -20 * HOUR, Some(("server", Guess))),
            (-8, -HOUR, Some(("UTC", Proven))),
            (2, HOUR, Some(("server", Guess))),
            (2, -HOUR, Some(("UTC", Guess))),
        ] {
            let facts = TableTimeZoneOffsets {
                server_zone: "server".to_owned(),
                server_offset: server * HOUR,
                own_offset: 0,
                newest_ahead: Some(newest),
            };
            let expected = expected.map(|(zone, basis)| (zone.to_owned(), basis));
            assert_eq!(choose_time_zone(facts), expected, "{server} {newest}");
        }
    }
}
