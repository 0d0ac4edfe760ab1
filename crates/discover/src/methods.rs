//! Tells the provider's payments from bank transfers, gift cards and other methods in the same table.

use std::collections::{BTreeMap, BTreeSet};

use super::Inspector;
use super::catalogue::{Column, Kind, Table, literal};
use super::field;
use super::known_providers::{SAMPLED_IDS, recognise};
use super::lexicon::Sense as S;
use super::names::{senses, words};
use super::proposal::Relation;
use super::provider_ids::{id_condition, is_provider_id};
use super::values::Values;
use mapping::Source;

/// The provider whose ids are recognised by their values.
pub const STRIPE: &str = "stripe";

/// A column with more values than this does not name methods.
const MOST_METHODS: usize = 25;

const SAMPLE: usize = 2_000;

/// Words for such a column that the lexicon does not have.
const OTHER_NAMES: &[&str] = &[
    "variant", "source", "channel", "via", "backend", "driver", "proxy",
];

/// The column that says how a payment was made, and what its values mean.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Methods {
    pub column: String,
    /// The SQL of the method's name. For a foreign key it reads the other table.
    name_sql: String,
    /// Each known name, and how many sampled rows with it have a provider id.
    names: BTreeMap<String, usize>,
    /// A few provider ids of the rows with each name.
    sampled_ids: BTreeMap<String, Vec<String>>,
    /// The column's value in the newest row that has a provider id.
    usual_value: Option<String>,
    ids: Ids,
}

/// What shows that a row went to the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ids {
    /// Its id has the provider's form.
    Recognised,
    /// It has some id, which may also be that of another provider or a bank.
    Any,
}

impl Inspector<'_> {
    pub(super) async fn find_methods(
        &self,
        table: &Table,
        payments: &Relation,
        tables: &[Table],
        ids_are_recognised: bool,
    ) -> Option<Methods> {
        let ids = if ids_are_recognised {
            Ids::Recognised
        } else {
            Ids::Any
        };
        let columns = candidates(table, payments);
        let names: Vec<String> = columns
            .iter()
            .map(|column| name_sql(table, column, tables))
            .collect();
        let provider_ref = payments.sql(table, "provider_ref");
        let mut expressions = vec![provider_ref.unwrap_or_else(|| "NULL".to_owned())];
        for (column, name) in columns.iter().zip(&names) {
            expressions.extend([name.clone(), column.written.clone()]);
        }
        if columns.is_empty() {
            return None;
        }
        let rows = self.read_values(table, &expressions, "true", SAMPLE).await;
        let found = columns.iter().zip(names).zip((1..).step_by(2));
        found
            .map(|((column, name), position)| Methods::count(column, name, ids, &rows, position))
            .filter(|methods| methods.names.len() <= MOST_METHODS)
            .filter(|methods| {
                let says_method = table
                    .column(&methods.column)
                    .is_some_and(|column| senses(&column.name).contains(&Some(S::Method)));
                payments.column("provider") == Some(&methods.column)
                    || methods.mentions(STRIPE)
                        && (payments.get("provider").is_none() || methods.usual_value.is_some())
                    || says_method && ids == Ids::Recognised && methods.usual_value.is_some()
                    || payments.get("provider").is_none() && methods.names_known_providers()
            })
            .min_by_key(|methods| !methods.mentions(STRIPE))
    }
}

/// The column that is proposed for `provider`, and then others whose names speak of a method.
fn candidates<'t>(table: &'t Table, payments: &Relation) -> Vec<&'t Column> {
    let names_method = |column: &Column| {
        let name = senses(&column.name);
        let has = |any: &[S]| name.iter().flatten().any(|sense| any.contains(sense));
        let has_other_name = words(&column.name)
            .iter()
            .any(|word| OTHER_NAMES.contains(&word.as_str()));
        let is_id = has(&[S::Id, S::ProviderId, S::Reference, S::Key]);
        (has(&[S::Provider, S::ProviderId, S::Method, S::Type]) || has_other_name)
            && !has(&[
                S::Status,
                S::Reason,
                S::Response,
                S::Card,
                S::Customer,
                S::Account,
            ])
            && (!is_id || table.is_link(column))
    };
    let mut columns: Vec<&Column> = table
        .columns
        .iter()
        .filter(|column| match payments.role_of(&column.name) {
            Some(role) => role == "provider",
            None => names_method(column),
        })
        .filter(|column| {
            matches!(
                column.kind(),
                Kind::Text | Kind::Enum | Kind::Whole | Kind::Uuid
            )
        })
        .collect();
    columns.sort_by_key(|column| payments.role_of(&column.name).is_none());
    columns
}

fn name_sql(table: &Table, column: &Column, tables: &[Table]) -> String {
    let in_parent = field::parent_of(table, &column.name, tables).and_then(|parent| {
        let name = field::text_column(parent.table, &["code", "name", "type"])?;
        (name != parent.target).then(|| parent.field(name).sql("t") + "::text")
    });
    in_parent.unwrap_or_else(|| column.text_sql())
}

impl Methods {
    /// The provider's id is the first value of a row. The method's name is at `position`, and the column's value after it.
    fn count(
        column: &Column,
        name_sql: String,
        ids: Ids,
        rows: &[Values],
        position: usize,
    ) -> Self {
        let mut names: BTreeMap<String, usize> =
            column.words().into_iter().map(|word| (word, 0)).collect();
        let mut usual_value = None;
        let mut sampled_ids: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for row in rows {
            let Some(name) = row.get(position) else {
                continue;
            };
            let sampled = sampled_ids.entry(name.to_owned()).or_default();
            let id = row
                .get(0)
                .filter(|id| !id.is_empty() && sampled.len() < SAMPLED_IDS);
            sampled.extend(id.map(str::to_owned));
            let has_id = row
                .get(0)
                .is_some_and(|id| ids == Ids::Any || is_provider_id(id));
            let with_id = names.entry(name.to_owned()).or_default();
            *with_id = with_id.saturating_add(usize::from(has_id));
            if has_id && usual_value.is_none() {
                usual_value = row.get(position.saturating_add(1)).map(str::to_owned);
            }
        }
        Self {
            column: column.name.clone(),
            name_sql,
            names,
            sampled_ids,
            usual_value,
            ids,
        }
    }

    pub fn mentions(&self, provider: &str) -> bool {
        self.names.keys().any(|name| contains(name, provider))
    }

    /// Each name that belongs to a provider with a built-in adapter other than Stripe's, with that adapter.
    pub(super) fn recognised(&self) -> impl Iterator<Item = (&str, &'static str)> {
        self.names.keys().filter_map(|name| {
            let ids = self.sampled_ids.get(name).map(Vec::as_slice);
            Some((name.as_str(), recognise(name, ids.unwrap_or_default())?))
        })
    }

    /// Whether the names tell providers apart: one names a known provider, and no other method has provider ids.
    fn names_known_providers(&self) -> bool {
        let mut with_ids = self.sampled_ids.iter().filter(|(_, ids)| !ids.is_empty());
        self.names.keys().any(|name| recognise(name, &[]).is_some())
            && with_ids.all(|(name, ids)| recognise(name, ids).is_some())
    }

    /// Whether the names are read from another table.
    pub(super) fn is_in_parent(&self) -> bool {
        self.name_sql.contains("SELECT")
    }

    pub(super) fn name_sql(&self) -> &str {
        &self.name_sql
    }

    pub(super) fn usual_value(&self) -> Option<&str> {
        self.usual_value.as_deref()
    }

    /// The text that the provider's methods have in their names.
    fn keyword<'p>(&self, provider: &'p str) -> &'p str {
        match self.ids {
            Ids::Recognised if !self.mentions(provider) => STRIPE,
            Ids::Recognised | Ids::Any => provider,
        }
    }

    /// The names of the methods that go to this provider.
    pub(super) fn of_provider(&self, provider: &str) -> BTreeSet<&str> {
        let keyword = self.keyword(provider);
        let with_ids = || self.names.iter().filter(|(_, with_id)| **with_id > 0);
        let ids_decide = match self.ids {
            // Beside Stripe there may be a second provider, which is the one that is meant.
            Ids::Recognised => contains(keyword, STRIPE) || !self.mentions(STRIPE),
            Ids::Any => !self.mentions(keyword) && with_ids().count() == 1,
        };
        let by_name = self.names.keys().filter(|name| contains(name, keyword));
        let by_ids = with_ids().map(|(name, _)| name).filter(|_| ids_decide);
        by_name.chain(by_ids).map(String::as_str).collect()
    }

    /// The names of the other methods, about which the provider knows nothing.
    pub fn others(&self, provider: &str) -> Vec<&str> {
        let ours = self.of_provider(provider);
        let names = self.names.keys().map(String::as_str);
        names
            .filter(|name| !ours.is_empty() && !ours.contains(name))
            .collect()
    }

    /// An expression that gives the provider's rows its configured name, and leaves the others their own word.
    ///
    /// A method that appears later counts as another one, because "not charged" must not be said about cash.
    pub(super) fn source(
        &self,
        table: &Table,
        payments: &Relation,
        provider: &str,
    ) -> Option<Source> {
        let ours = self.of_provider(provider);
        let name = &self.name_sql;
        if ours.is_empty() {
            return None;
        }
        let keyword = self.keyword(provider).to_lowercase();
        let mut conditions = Vec::new();
        if self.mentions(&keyword) {
            conditions.push(format!("strpos(lower({name}), {}) > 0", literal(&keyword)));
        }
        let listed: Vec<String> = ours
            .iter()
            .filter(|name| !contains(name, &keyword) && !name.contains('\\'))
            .map(|name| literal(name))
            .collect();
        if !listed.is_empty() {
            conditions.push(format!("{name} IN ({})", listed.join(", ")));
            if let (Ids::Recognised, Some(id)) =
                (self.ids, payments.expression(table, "provider_ref"))
            {
                conditions.push(id_condition(&id));
            }
        }
        // Many applications store the method only once the customer has paid.
        if table
            .column(&self.column)
            .is_some_and(|column| !column.required)
        {
            conditions.push(format!("{name} IS NULL"));
        }
        Some(Source::Sql(format!(
            "CASE WHEN {} THEN {} ELSE {name} END",
            conditions.join(" OR "),
            literal(provider)
        )))
    }
}

fn contains(name: &str, keyword: &str) -> bool {
    name.to_lowercase().contains(&keyword.to_lowercase())
}
