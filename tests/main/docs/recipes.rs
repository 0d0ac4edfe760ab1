//! Reads each TOML recipe of the guides as part of a shop's configuration. `tests/deep/manual.rs` runs their commands.

use config::{ConfigError, parse_config};
use toml::{Table, Value};

use super::pages::{page, pages};
use crate::support::source::fenced_blocks;

/// The shop that `docs/start/setup.md` sets up.
const SHOP: &str = r#"
[environments.prod]
kind = "staging"

[providers.stripe]
base_url = "http://127.0.0.1:9"

[schemas.shop.tables.payments]
from = "public.payments"
id = "id"
order_id = "order_id"
amount = "amount_cents"
currency = "currency"
provider_ref = "stripe_id"
created_at = "created_at"
status = "status"
open = ["pending"]
succeeded = ["paid"]

[schemas.shop.tables.orders]
from = "public.orders"
id = "id"
code = "number"
"#;

/// The recipes for a shop that writes its own rows are added to these lines.
const ROW_WRITES: &str = r#"
[schemas.shop.finish]
late_worker = "guarded"

[schemas.shop.finish.adopt]
payments = { status = "paid" }
"#;

fn merge(into: &mut Table, recipe: Table) {
    for (key, value) in recipe {
        match (into.get_mut(&key), value) {
            (Some(Value::Table(known)), Value::Table(more)) => merge(known, more),
            (_, value) => {
                into.insert(key, value);
            }
        }
    }
}

fn read_with_shop(base: &str, recipe: &str) -> Result<(), ConfigError> {
    let mut whole: Table = base.parse().unwrap();
    merge(&mut whole, recipe.parse().unwrap());
    // The recipe for rules names this folder.
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("rules")).unwrap();
    let no_files = |path: &std::path::Path| Err(ConfigError::Missing(path.to_owned()));
    let file = folder.path().join("unstuck.toml");
    parse_config(&file, &whole.to_string(), &no_files).map(drop)
}

#[test]
fn every_toml_recipe_of_the_guides_is_a_valid_configuration() {
    let mut count = 0;
    for name in pages() {
        if !name.starts_with("docs/guides") && !name.starts_with("docs/start") {
            continue;
        }
        let writes_rows = name.ends_with("corrections.md");
        let base = [SHOP, if writes_rows { ROW_WRITES } else { "" }].concat();
        for recipe in fenced_blocks(&page(&name), "toml") {
            read_with_shop(&base, recipe).unwrap_or_else(|why| panic!("{name}: {why}\n{recipe}"));
            count += 1;
        }
    }
    assert!(count >= 10, "{count}");
    assert!(read_with_shop(SHOP, "[policy]\ncompare_onyl = 1").is_err());
}
