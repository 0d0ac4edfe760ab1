//! Proposes the zone of timestamps that have none, from the server's zone and the newest rows.

use super::catalogue::{Kind, Table};
use super::evidence::Certainty::{self, Sure, Unsure};
use super::proposal::Relation;
use super::sample::{part, statement};
use mapping::Source;
use mapping::zone::{ZoneFacts, ZoneVerdict};
use monitor::store_error::StoreError;
use store::reading::Reading;

/// Sets `time_zone`, unless the relation's times have a zone, or both the server and the rows are in UTC.
pub(super) async fn put_zone(
    table: &Table,
    relation: &mut Relation,
    reading: &mut Reading,
) -> Result<(), StoreError> {
    let created = relation
        .column("created_at")
        .and_then(|name| table.column(name));
    let Some(created) = created.filter(|column| column.kind() == Kind::LocalTime) else {
        return Ok(());
    };
    let rows = format!(
        "(SELECT {} AS at FROM {}{})",
        created.written,
        table.written,
        part(table)
    );
    let query = statement(
        "the time zone",
        mapping::zone::query_in_utc(&table.written, &rows),
        0,
    );
    let document = reading.ask::<serde_json::Value>(&query, &[]).await?.pop();
    let facts = document.and_then(|document| serde_json::from_value(document).ok());
    if let Some((zone, certainty)) = facts.and_then(choose) {
        relation.set("time_zone", Source::One(zone), certainty);
    }
    Ok(())
}

/// Where the rows leave it open, this takes the more westerly zone, in which a lease ends later.
fn choose(facts: ZoneFacts) -> Option<(String, Certainty)> {
    let utc = "UTC".to_owned();
    let in_servers = ZoneFacts {
        own_offset: facts.server_offset,
        ..facts.clone()
    };
    match facts.verdict() {
        ZoneVerdict::Contradicted if in_servers.verdict() == ZoneVerdict::Fits => {
            Some((facts.server_zone, Unsure))
        }
        ZoneVerdict::Contradicted => {
            let hours = facts.newest_ahead?.saturating_add(3_599) / 3_600;
            // POSIX counts westwards.
            Some((format!("Etc/GMT-{hours}"), Unsure))
        }
        ZoneVerdict::Fits => (facts.server_offset != 0).then_some((utc, Sure)),
        ZoneVerdict::LooksLikeServers => Some((facts.server_zone, Sure)),
        ZoneVerdict::MayBeServers if facts.server_offset < 0 => Some((facts.server_zone, Unsure)),
        ZoneVerdict::MayBeServers => Some((utc, Unsure)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_servers_zone_is_proposed_unless_the_rows_rule_it_out() {
        const HOUR: i64 = 3_600;
        for (server, newest, expected) in [
            (0, -HOUR, None),
            (0, 2 * HOUR - 60, Some(("Etc/GMT-2", Unsure))),
            (-8, -8 * HOUR - 5, Some(("server", Sure))),
            (-8, -20 * HOUR, Some(("server", Unsure))),
            (-8, -HOUR, Some(("UTC", Sure))),
            (2, HOUR, Some(("server", Unsure))),
            (2, -HOUR, Some(("UTC", Unsure))),
        ] {
            let facts = ZoneFacts {
                server_zone: "server".to_owned(),
                server_offset: server * HOUR,
                own_offset: 0,
                newest_ahead: Some(newest),
            };
            let expected = expected.map(|(zone, certainty)| (zone.to_owned(), certainty));
            assert_eq!(choose(facts), expected, "{server} {newest}");
        }
    }
}
