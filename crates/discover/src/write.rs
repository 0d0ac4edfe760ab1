//! The last stage. Adds the mapping to the text of the configuration. Existing text is kept as the user wrote it.

mod assemble;
mod commented;
mod correct;
pub mod environment;
pub mod finish;
mod own_sql;
pub mod presets;
pub mod provider_section;
mod response_table;
mod sections;

use std::collections::BTreeSet;
use std::fs::Permissions;
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::Path;

use crate::{ProposedDatabaseMapping, ProposedTableMapping};
use mapping::{ColumnRoleSource, KEYS_IN_PAYMENTS_TABLE_MARKER};
use payments::links::{ChargeFieldLinks, ChargeLinkColumn, FurtherLinks};
use toml_edit::{Array, DocumentMut, InlineTable, Item, Table, Value, value};

pub use correct::{correct, set_undecided};

pub use response_table::response_table_section;
use sections::Sections;

/// The first line of a new configuration file.
pub const NEW_FILE_HEADER: &str =
    "## Configuration for this database, written by unstuck init. You can edit it.\n";

/// The table mapping and the other settings that `unstuck init` adds to a configuration file.
#[derive(Debug, Clone, Copy)]
pub struct ProposedConfigSections<'a> {
    pub schema: &'a str,
    pub mapping: &'a ProposedDatabaseMapping,
    /// See [`crate::DiscoveredDatabase::declined`].
    pub declined: &'a BTreeSet<String>,
    /// The tables that, as a person has said, a resume need not write.
    pub ignored_tables: &'a [String],
    /// A provider's name, and which field of its charges holds which of our id columns, as learned from its charges.
    pub links: Option<(&'a str, &'a ChargeFieldLinks)>,
    pub further_links: &'a FurtherLinks,
    /// The column whose value the service sends to the provider in `links` as the merchant reference, if that value is
    /// not the payment's id.
    pub reference: Option<ChargeLinkColumn>,
    /// A commented-out provider section for the configuration file. It is written only when a new table mapping is
    /// added.
    pub provider_comment: Option<&'a str>,
}

/// Adds the draft to a configuration's text, or a person's answers to the mapping that it has.
///
/// # Errors
/// Fails if the text is not TOML, or if the schema is not written as sections.
pub fn merge_into_config(
    text: &str,
    addition: &ProposedConfigSections<'_>,
) -> Result<String, String> {
    let mut document = parse(text)?;
    let described = schema_section(&mut document, addition.schema)?;

    let Sections {
        is_new,
        takes_links,
        ..
    } = Sections::write(described, addition)?;

    extend_list(described, "ignored_tables", addition.ignored_tables)?;
    if takes_links && let Some((provider, links)) = addition.links {
        provider_section::add_charge_links_setting(
            &mut document,
            provider,
            links,
            addition.further_links,
        );
        if let Some(reference) = addition.reference {
            provider_section::add_reference_setting(&mut document, provider, reference);
        }
    }
    let mut text = document.to_string();

    if let Some(comment) = addition.provider_comment.filter(|_| is_new) {
        append_section(&mut text, comment);
    }

    Ok(text)
}

fn parse(text: &str) -> Result<DocumentMut, String> {
    text.parse::<DocumentMut>().map_err(|why| why.to_string())
}

fn schema_section<'d>(
    document: &'d mut DocumentMut,
    schema: &str,
) -> Result<&'d mut Table, String> {
    get_or_create_section(get_or_create_section(document, "schemas")?, schema)
}

pub fn has_provider_key(config: &str, provider: &str, key: &str) -> bool {
    let document = config.parse::<DocumentMut>().unwrap_or_default();
    let section = document.get("providers").and_then(|all| all.get(provider));
    section.is_some_and(|section| section.get(key).is_some())
}

/// Sets a key in a provider's section.
pub fn set_provider_key(
    config: &str,
    provider: &str,
    key: &str,
    word: &str,
) -> Result<String, String> {
    let mut document = parse(config)?;
    let providers = get_or_create_section(&mut document, "providers")?;
    get_or_create_section(providers, provider)?.insert(key, value(word));
    Ok(document.to_string())
}

/// Sets `last_send_after` in `[policy]`.
pub fn set_last_send_after(config: &str, period: &str) -> Result<String, String> {
    let mut document = parse(config)?;
    get_or_create_section(&mut document, "policy")?.insert("last_send_after", value(period));
    Ok(document.to_string())
}

/// Adds [`payments::policy::ChargeFilter::WITHOUT_RENEWALS`] to `[policy]`.
pub fn leave_out_renewals(config: &str) -> Result<String, String> {
    let mut document = parse(config)?;
    let policy = get_or_create_section(&mut document, "policy")?;
    let except = policy
        .entry("compare_except")
        .or_insert(value(InlineTable::new()));
    let except = except
        .as_table_like_mut()
        .ok_or("compare_except must be a table")?;
    except.insert("renewal", value("true"));
    Ok(document.to_string())
}

/// Sets the limit of a currency in `[policy.approval]`.
pub fn set_approval_limit(config: &str, limit: &payments::money::Money) -> Result<String, String> {
    let mut document = parse(config)?;
    let policy = get_or_create_section(&mut document, "policy")?;
    get_or_create_section(policy, "approval")?.insert(limit.currency.code(), value(limit.minor));
    Ok(document.to_string())
}

fn extend_list(schema: &mut Table, key: &str, items: &[String]) -> Result<(), String> {
    if items.is_empty() {
        return Ok(());
    }
    let list = schema.entry(key).or_insert(value(Array::new()));
    list.as_array_mut()
        .ok_or_else(|| format!("{key} must be a list"))?
        .extend(items);
    Ok(())
}

/// Adds a section at the end of a text, after an empty line.
pub fn append_section(text: &mut String, section: &str) {
    while !text.is_empty() && !text.ends_with("\n\n") {
        text.push('\n');
    }
    text.push_str(section);
}

fn is_same_table(existing: &Item, proposed: &Table) -> bool {
    let name = |from: Option<&Item>| {
        let from = from?.as_str()?;
        Some(from.strip_prefix("public.").unwrap_or(from).to_owned())
    };
    name(existing.get("from")) == name(proposed.get("from"))
}

/// Puts comment lines below a section's last setting.
fn append_comments(table: &mut Table, lines: &str) {
    let last = table.iter_mut().last();
    if let Some(value) = last.and_then(|(_, item)| item.as_value_mut())
        && !lines.is_empty()
    {
        value
            .decor_mut()
            .set_suffix(format!("\n{}", lines.trim_end()));
    }
}

/// Replaces the file atomically, so that a full disk cannot destroy the configuration.
pub fn save_config_atomically(file: &Path, text: &str) -> io::Result<()> {
    let file = file.canonicalize().or_else(|_| std::path::absolute(file))?;
    let folder = file.parent().unwrap_or(&file);
    let mut new = tempfile::Builder::new()
        .permissions(Permissions::from_mode(0o666))
        .tempfile_in(folder)?;
    if let Ok(old) = file.metadata() {
        new.as_file().set_permissions(old.permissions())?;
        chown(&new, Some(old.uid()), Some(old.gid())).ok();
    }
    new.write_all(text.as_bytes())?;
    new.as_file().sync_all()?;
    Ok(new.persist(file).map(drop)?)
}

/// Returns the table mappings to write, each with its section name in the configuration.
fn table_mappings_to_write(
    proposal: &ProposedDatabaseMapping,
) -> impl Iterator<Item = (&'static str, &ProposedTableMapping)> {
    let all = [
        ("payments", proposal.payments.as_ref()),
        ("orders", proposal.orders.as_ref()),
        ("idempotency_keys", proposal.written_records()),
        ("outbox", proposal.outbox.as_ref()),
    ];
    all.into_iter()
        .filter_map(|(name, mapping)| Some((name, mapping?)))
}

/// Returns the TOML section `name` of `parent`, and creates it if necessary. The header of a new section is written
/// only if the section gets settings.
fn get_or_create_section<'t>(parent: &'t mut Table, name: &str) -> Result<&'t mut Table, String> {
    let mut empty = Table::new();
    empty.set_implicit(true);
    let item = parent.entry(name).or_insert(Item::Table(empty));
    item.as_table_mut()
        .ok_or_else(|| format!("`{name}` must be a section of its own: [{name}]"))
}

fn table_mapping_to_toml(
    name: &str,
    relation: &ProposedTableMapping,
    proposal: &ProposedDatabaseMapping,
) -> Table {
    let mut table = Table::new();
    let on_payment = name == "idempotency_keys" && proposal.is_idempotency_key_on_payment_row();
    table.insert(
        "from",
        value(if on_payment {
            KEYS_IN_PAYMENTS_TABLE_MARKER
        } else {
            &relation.from
        }),
    );
    // A key on the payment row uses the payment's own states and times.
    let written_here = |role: &&str| !on_payment || ["key", "scope"].contains(role);
    let roles = name
        .parse::<mapping::Relation>()
        .map_or(&[][..], mapping::Relation::column_roles)
        .iter()
        .map(|(role, ..)| *role);
    for entry in roles
        .filter(written_here)
        .filter_map(|role| relation.field_mapping_for_role(role))
    {
        let mut text = field_mapping_to_toml(entry.role, &entry.source);
        if let ("record", Some(parts), Some(key)) = (
            entry.role,
            text.as_inline_table_mut(),
            relation.field_mapping_for_role(crate::IDEMPOTENCY_KEY_SQL_FIELD),
        ) {
            parts.insert("key", field_mapping_to_toml(key.role, &key.source));
        }
        table.insert(entry.role, Item::Value(text));
    }
    table
}

fn field_mapping_to_toml(role: &str, source: &ColumnRoleSource) -> Value {
    let named = |name: &str, text: &str| {
        let mut table = InlineTable::new();
        table.insert(name, text.into());
        Value::InlineTable(table)
    };
    match source {
        ColumnRoleSource::One(text) => text.into(),
        // A list of columns is compared as joined text, which no index has.
        ColumnRoleSource::Many(columns) if let ("scope", [column]) = (role, columns.as_slice()) => {
            column.into()
        }
        ColumnRoleSource::Many(texts) => Value::Array(texts.iter().collect::<Array>()),
        ColumnRoleSource::Value(text) => named("value", text),
        ColumnRoleSource::Where(condition) => named("where", condition),
        ColumnRoleSource::Sql(expression) => named("sql", expression),
        ColumnRoleSource::Template(template) => named("template", template),
        ColumnRoleSource::Parts(parts) => {
            let part = |words: &Vec<String>| match words.as_slice() {
                [column] if role == "record" => Value::from(column),
                _ => Value::Array(words.iter().collect()),
            };
            Value::InlineTable(
                parts
                    .iter()
                    .map(|(name, words)| (name, part(words)))
                    .collect(),
            )
        }
    }
}

/// Returns the name for a new mapping: the database's name, made valid for a TOML heading.
pub fn schema_name_for_database(database: &str) -> String {
    let plain = |c: char| {
        if c.is_ascii_alphanumeric() || c == '_' {
            c.to_ascii_lowercase()
        } else {
            '-'
        }
    };
    database.chars().map(plain).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Basis;
    use crate::ProposedFieldMapping;

    fn sample_mapping_proposal() -> ProposedDatabaseMapping {
        let entry = |role, text: &str, basis| ProposedFieldMapping {
            role,
            source: ColumnRoleSource::One(text.to_owned()),
            basis,
        };
        let entries = vec![
            entry("created_at", "made", Basis::Proven),
            entry("id", "id", Basis::Proven),
            entry("provider_ref", "ref", Basis::Guess),
        ];
        let from = "public.\"Payment\"".to_owned();
        let payments = ProposedTableMapping {
            from,
            rows: 1.0,
            basis: Basis::Proven,
            entries,
            unnamed: Vec::new(),
        };
        ProposedDatabaseMapping {
            payments: Some(payments),
            ..ProposedDatabaseMapping::default()
        }
    }

    fn add_proposal(text: &str) -> Result<String, String> {
        let addition = ProposedConfigSections {
            schema: "shop",
            declined: &BTreeSet::new(),
            ignored_tables: &[],
            mapping: &sample_mapping_proposal(),
            reference: None,
            links: None,
            further_links: &FurtherLinks::new(),
            provider_comment: None,
        };
        merge_into_config(text, &addition)
    }

    #[test]
    fn new_schema_is_appended_after_existing_config() {
        let before = "# ours\npoll = \"5s\" # slow\n";
        let text = add_proposal(before).unwrap();
        let expected = "# ours\npoll = \"5s\" # slow\n\n[schemas.shop]\nnot_confirmed = [\"payments.provider_ref\"]\n\n\
            [schemas.shop.tables.payments]\nfrom = 'public.\"Payment\"'\nid = \"id\"\nprovider_ref = \"ref\"\ncreated_at = \"made\"\n";
        assert!(text.starts_with(expected), "{text}");
    }

    #[test]
    fn existing_table_mapping_is_not_overwritten() {
        let mine = "[schemas.shop.tables.payments]\nfrom = \"mine\" # changed\n";
        assert_eq!(add_proposal(mine).unwrap(), mine);
        assert!(add_proposal("schemas = 3").unwrap_err().contains("schemas"));
    }
}
