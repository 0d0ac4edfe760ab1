//! Stops `init` while row security hides rows, and prints the policies that show them.

use config::settings::Settings;
use discover::{DatabaseInspector, DiscoveredDatabase};
use rehearsal::footprint::table::names_table;
use store::sql::quote_identifier;

use super::show::print_wrapped;
use crate::cli::out::{Failure, Out};

pub async fn require_visible_rows(
    inspector: &DatabaseInspector<'_>,
    found: &DiscoveredDatabase,
    settings: &Settings,
    out: &mut Out<'_>,
) -> Result<(), Failure> {
    let mut hidden = inspector.find_hidden_rows(found).await?;
    for ignored in settings
        .mapping
        .iter()
        .flat_map(|mapping| &mapping.ignored_tables)
    {
        hidden.others.retain(|table| !names_table(ignored, table));
    }
    let user = &found.user;
    for (tables, purpose) in [
        (&hidden.needed, "that the mapping needs"),
        (
            &hidden.others,
            "that the rehearsal reads before [finish] can be turned on",
        ),
    ] {
        if tables.is_empty() {
            continue;
        }
        print_wrapped(
            "",
            &format!(
                "Row security hides rows {purpose}. To let {user} read them, the tables' owner runs:"
            ),
            out,
        );
        for table in tables {
            out.print_line(&format!(
                "  CREATE POLICY {} ON {table} FOR SELECT TO {} USING (true);",
                quote_identifier(&format!("unstuck_{user}")),
                quote_identifier(user)
            ));
        }
        out.print_line("");
    }
    if hidden.needed.is_empty() {
        return Ok(());
    }
    Err(Failure::problem_or_refusal(
        "Nothing was mapped, because hidden rows prove nothing. Add the policies, exempt\nthis user from any restrictive one, and run unstuck init again.",
    ))
}
