//! Which indexes a team's tables lack. The planner is asked, so an index counts however it is written.

use super::relation::{Bound, Types, UNFINISHED, quoted, source};
use super::vet::vetted;
use super::{Mapping, Relation, SAME_ROW, Source};
use crate::indexes::Index;
use crate::reading::Reading;
use crate::statement::Checked;
use guard::store_error::StoreError;

/// The role that an index is over, the states of its rows (none: all rows), and who needs it.
const NEEDS: &[(Relation, &str, &[&str], &str)] = &[
    (Relation::Payments, "created_at", UNFINISHED, "each poll"),
    (
        Relation::IdempotencyKeys,
        "created_at",
        &["in_progress"],
        "each poll",
    ),
    (Relation::Outbox, "created_at", &["unsent"], "each poll"),
    (Relation::Payments, "created_at", &[], "each rule"),
    (Relation::Payments, "updated_at", &[], "each rule"),
    (Relation::IdempotencyKeys, "created_at", &[], "rule I16"),
    (Relation::Payments, "order_id", &[], "each look at an order"),
    (
        Relation::Payments,
        "provider_ref",
        &[],
        "each look for a charge",
    ),
    (Relation::ApiRequests, "at", &[], "each poll"),
    (Relation::ProviderCalls, "at", &[], "each poll"),
    (Relation::WebhookEvents, "applied_at", &[], "each poll"),
    (Relation::WebhookEvents, "event_id", &[], "rule I11"),
    (
        Relation::WebhookEvents,
        "provider_ref",
        &[],
        "each look at a payment",
    ),
];

const ANY_INDEX: &str = "SELECT pg_catalog.set_config('enable_seqscan', 'off', true)";

/// What the planner adds to a scan that it was told to avoid, and the cost of about 10,000 rows: fewer need no index.
const PENALTY: f64 = 1e10;
const SMALL: f64 = 200.0;

pub(crate) async fn missing_indexes(
    mapping: &Mapping,
    reading: &mut Reading,
) -> Result<Vec<Index>, StoreError> {
    let mapping = vetted(mapping, reading).await?;
    reading.own::<String>(ANY_INDEX, &[]).await?;
    let mut missing = Vec::new();
    for (relation, role, states, who) in NEEDS {
        let Some(table) = mapping
            .tables
            .get(relation)
            .filter(|table| table.from != SAME_ROW)
        else {
            continue;
        };
        let Some(Source::One(column)) = table.source(role) else {
            continue;
        };
        let (column, from) = (quoted(column), source(table));
        let only = (!states.is_empty())
            .then(|| Bound::new(&mapping, *relation, table, Types::new()).one_of(states));
        let rows = only
            .clone()
            .unwrap_or_else(|| format!("{column} = (SELECT {column} FROM {from} WHERE false)"));
        let plan = reading
            .plan(&Checked::written(
                role,
                format!("SELECT t FROM {from} WHERE {rows}"),
                "",
            ))
            .await?;
        let only = only
            .map(|only| format!(" WHERE {only}"))
            .unwrap_or_default();
        for read in plan.iter().filter_map(|line| read_whole(line)) {
            // A view takes no index, and a partitioned table none without a lock on all of it.
            let on = if table.from.rsplit('.').next() == Some(read) {
                &table.from
            } else {
                read
            };
            let definition = format!("CREATE INDEX CONCURRENTLY ON {on} ({column}){only}");
            missing.push(Index {
                definition,
                why: format!("without it {who} reads all of {on}"),
            });
        }
    }
    Ok(missing)
}

/// The large table of a line such as `Seq Scan on transfers t  (cost=0.00..2041.00 rows=3 width=9)`.
fn read_whole(line: &str) -> Option<&str> {
    let (table, rest) = line.split_once("Seq Scan on ")?.1.split_once(' ')?;
    let cost: f64 = rest.split_once("..")?.1.split(' ').next()?.parse().ok()?;
    (cost % PENALTY > SMALL).then_some(table)
}
