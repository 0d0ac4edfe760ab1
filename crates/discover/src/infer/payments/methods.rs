//! Tells the provider's payments from bank transfers, gift cards and other methods in the same table.

use std::collections::{BTreeMap, BTreeSet};

use super::Payments;
use crate::infer::basis::Basis;
use crate::infer::field;
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::{means_any, split_name_into_words};
use crate::infer::payments::ids::{is_provider_id, looks_like_provider_id_sql};
use crate::infer::payments::known_providers::{SAMPLED_ID_COUNT, recognise_provider};
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table, quote_sql_literal};
use crate::sample::row;
use crate::sample::{Missing, Sample, Sampled};
use mapping::ColumnRoleSource;
use rehearsal::value::is_uuid;

/// The name of the provider Stripe, whose ids are recognised by their format.
pub const STRIPE: &str = "stripe";

/// A column with more distinct values than this is not treated as a payment method column.
const MAX_DISTINCT_METHODS: usize = 25;

/// Words that the lexicon lacks and that suggest a payment method column.
const EXTRA_METHOD_COLUMN_WORDS: &[&str] = &[
    "variant", "source", "channel", "via", "backend", "driver", "proxy",
];

/// The column that says how a payment was made, and what its values mean.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentMethodColumn {
    pub column: String,
    /// The SQL expression that gives the payment method's name. If the column is a foreign key, the expression reads
    /// the referenced table.
    name_sql: String,
    /// Each known payment method name, and how many sampled rows with it have a provider id.
    names: BTreeMap<String, usize>,
    /// A few sampled provider ids for each payment method name.
    sampled_ids: BTreeMap<String, Vec<String>>,
    /// The payment method of the newest payment row that stores a provider's id.
    usual_value: Option<String>,
    ids: ProviderIdEvidence,
}

/// The kind of id that shows that a payment row was sent to the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProviderIdEvidence {
    /// The payment row stores an id in the provider's format, which shows that the payment went to that provider.
    Recognised,
    /// The payment row stores an id of any format, which may also come from another provider or a bank.
    Any,
}

/// What tells the provider's rows from the others.
pub(crate) struct Methods {
    pub column: Option<PaymentMethodColumn>,
    /// The adapter that the stored ids suggest, if no column names the provider.
    pub only_provider: Option<&'static str>,
}

impl Methods {
    pub fn apply(&self, mapping: &mut ProposedTableMapping) {
        let Some(methods) = &self.column else {
            // A column that was taken for the provider has too many values, or only numbers.
            mapping.remove_field_mapping("provider");
            return;
        };
        if methods.ids == ProviderIdEvidence::Recognised
            || mapping.column("provider") != Some(&methods.column)
        {
            let source = ColumnRoleSource::One(methods.column.clone());
            mapping.set_field_mapping("provider", source, Basis::Proven);
        }
    }
}

pub(crate) fn find(sample: &Sample, payments: &Payments) -> Sampled<Methods> {
    let mapping = &payments.mapping;
    let columns = possible_payment_method_columns(&payments.table, mapping).into_iter();
    let all =
        Missing::gather(columns.map(|column| PaymentMethodColumn::read(sample, payments, column)))?;
    let column = all
        .into_iter()
        .filter(|methods| {
            methods.names.len() <= MAX_DISTINCT_METHODS && methods.tells_providers_apart(mapping)
        })
        .min_by_key(|methods| !methods.mentions_provider(STRIPE))
        // A number or a UUID that leads to no name, such as the key of a gateway's account, names no provider.
        .filter(PaymentMethodColumn::has_names);
    let mut only_provider = None;
    if column.is_none() && !payments.has_stripe_ids {
        let ids = payments.pairs.ids.iter().flatten().take(SAMPLED_ID_COUNT);
        let name = mapping.column("provider_ref").unwrap_or_default();
        only_provider = recognise_provider(name, &ids.cloned().collect::<Vec<_>>());
    }
    Ok(Methods {
        column,
        only_provider,
    })
}

/// Returns the column that is proposed as `provider`, and then others whose names suggest a payment method.
fn possible_payment_method_columns<'t>(
    table: &'t Table,
    payments: &ProposedTableMapping,
) -> Vec<&'t CatalogueColumn> {
    let names_method = |column: &CatalogueColumn| {
        let has = |any: &[S]| means_any(&column.name, any);
        let has_other_name = split_name_into_words(&column.name)
            .iter()
            .any(|word| EXTRA_METHOD_COLUMN_WORDS.contains(&word.as_str()));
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
            && (!is_id || table.is_foreign_key_column(column))
    };
    let mut columns: Vec<&CatalogueColumn> = table
        .columns
        .iter()
        .filter(
            |column| match payments.field_mapped_to_column(&column.name) {
                Some(role) => role == "provider",
                None => names_method(column),
            },
        )
        .filter(|column| {
            matches!(
                column.kind(),
                ColumnTypeKind::Text
                    | ColumnTypeKind::Enum
                    | ColumnTypeKind::Whole
                    | ColumnTypeKind::Uuid
            )
        })
        .collect();
    columns.sort_by_key(|column| payments.field_mapped_to_column(&column.name).is_none());
    columns
}

fn method_name_sql(table: &Table, column: &CatalogueColumn, tables: &[Table]) -> String {
    let in_parent = field::parent_table_of_column(table, &column.name, tables).and_then(|parent| {
        let name = field::find_text_column_by_name(parent.table, &["code", "name", "type"])?;
        (name != parent.target)
            .then(|| parent.joined_column(name).value_sql_for_alias("t") + "::text")
    });
    in_parent.unwrap_or_else(|| column.text_sql())
}

impl PaymentMethodColumn {
    /// Whether the sampled values are words, if there are any.
    pub(crate) fn has_names(&self) -> bool {
        let is_id = |name: &String| name.parse::<i64>().is_ok() || is_uuid(&name.as_str().into());
        self.names.is_empty() || !self.names.keys().all(is_id)
    }

    /// Counts the sampled rows with a provider's id for each method.
    fn read(sample: &Sample, payments: &Payments, column: &CatalogueColumn) -> Sampled<Self> {
        let name_sql = method_name_sql(&payments.table, column, &sample.tables);
        let names = sample.evaluate(&payments.table, &payments.rows, &name_sql)?;
        let mut methods = Self {
            column: column.name.clone(),
            name_sql,
            names: column
                .known_values()
                .into_iter()
                .map(|word| (word, 0))
                .collect(),
            sampled_ids: BTreeMap::new(),
            usual_value: None,
            ids: if payments.has_stripe_ids {
                ProviderIdEvidence::Recognised
            } else {
                ProviderIdEvidence::Any
            },
        };
        let values = row::texts(&payments.rows, &column.name);
        for ((name, id), value) in names.into_iter().zip(&payments.pairs.ids).zip(values) {
            let Some(name) = name else {
                continue;
            };
            let sampled = methods.sampled_ids.entry(name.clone()).or_default();
            if sampled.len() < SAMPLED_ID_COUNT {
                sampled.extend(id.clone());
            }
            let has_id = id
                .as_ref()
                .is_some_and(|id| !payments.has_stripe_ids || is_provider_id(id));
            *methods.names.entry(name).or_default() += usize::from(has_id);
            if has_id && methods.usual_value.is_none() {
                methods.usual_value = value;
            }
        }
        Ok(methods)
    }

    fn tells_providers_apart(&self, payments: &ProposedTableMapping) -> bool {
        let has_ids = self.usual_value.is_some();
        let is_free = !payments.has("provider");
        payments.column("provider") == Some(&self.column)
            || (self.mentions_provider(STRIPE) && (is_free || has_ids))
            || (means_any(&self.column, &[S::Method])
                && self.ids == ProviderIdEvidence::Recognised
                && has_ids)
            || (is_free && self.distinguishes_known_providers())
    }

    pub(crate) fn mentions_provider(&self, provider: &str) -> bool {
        self.names
            .keys()
            .any(|name| contains_ignoring_case(name, provider))
    }

    /// Returns each payment method that belongs to a provider with a built-in adapter, together with that adapter's
    /// name. Stripe's methods are left out.
    pub(crate) fn methods_with_adapters(&self) -> impl Iterator<Item = (&str, &'static str)> {
        self.names.keys().filter_map(|name| {
            let ids = self.sampled_ids.get(name).map(Vec::as_slice);
            Some((
                name.as_str(),
                recognise_provider(name, ids.unwrap_or_default())?,
            ))
        })
    }

    /// Whether the column's payment method names identify providers. That requires one name of a known provider, and no
    /// unrecognised method whose rows store provider ids.
    fn distinguishes_known_providers(&self) -> bool {
        let mut with_ids = self.sampled_ids.iter().filter(|(_, ids)| !ids.is_empty());
        self.names
            .keys()
            .any(|name| recognise_provider(name, &[]).is_some())
            && with_ids.all(|(name, ids)| recognise_provider(name, ids).is_some())
    }

    /// Whether the payment method names are read from another table.
    pub(crate) fn is_read_from_parent_table(&self) -> bool {
        self.name_sql.contains("SELECT")
    }

    pub(crate) fn name_sql(&self) -> &str {
        &self.name_sql
    }

    /// Returns the text that the names of this provider's payment methods contain.
    fn provider_keyword<'p>(&self, provider: &'p str) -> &'p str {
        match self.ids {
            ProviderIdEvidence::Recognised if !self.mentions_provider(provider) => STRIPE,
            ProviderIdEvidence::Recognised | ProviderIdEvidence::Any => provider,
        }
    }

    /// The names of the methods that go to this provider.
    pub(crate) fn methods_of_provider(&self, provider: &str) -> BTreeSet<&str> {
        let keyword = self.provider_keyword(provider);
        let with_ids = || self.names.iter().filter(|(_, with_id)| **with_id > 0);
        let ids_decide = match self.ids {
            // Beside Stripe there may be a second provider, which is the one that is meant.
            ProviderIdEvidence::Recognised => {
                contains_ignoring_case(keyword, STRIPE) || !self.mentions_provider(STRIPE)
            }
            ProviderIdEvidence::Any => !self.mentions_provider(keyword) && with_ids().count() == 1,
        };
        let by_name = self
            .names
            .keys()
            .filter(|name| contains_ignoring_case(name, keyword));
        let by_ids = with_ids().map(|(name, _)| name).filter(|_| ids_decide);
        by_name.chain(by_ids).map(String::as_str).collect()
    }

    /// An expression that gives the provider's rows its configured name, and leaves the others their own word.
    ///
    /// A method that appears later counts as another one, because "not charged" must not be said about cash.
    pub(crate) fn provider_name_expression(
        &self,
        table: &Table,
        payments: &ProposedTableMapping,
        provider: &str,
    ) -> Option<ColumnRoleSource> {
        let ours = self.methods_of_provider(provider);
        let name = &self.name_sql;
        if ours.is_empty() {
            return None;
        }
        let keyword = self.provider_keyword(provider).to_lowercase();
        let mut conditions = Vec::new();
        if self.mentions_provider(&keyword) {
            conditions.push(format!(
                "strpos(lower({name}), {}) > 0",
                quote_sql_literal(&keyword)
            ));
        }
        let listed: Vec<String> = ours
            .iter()
            .filter(|name| !contains_ignoring_case(name, &keyword) && !name.contains('\\'))
            .map(|name| quote_sql_literal(name))
            .collect();
        if !listed.is_empty() {
            conditions.push(format!("{name} IN ({})", listed.join(", ")));
            if let (ProviderIdEvidence::Recognised, Some(id)) =
                (self.ids, payments.quoted_column(table, "provider_ref"))
            {
                conditions.push(looks_like_provider_id_sql(&id));
            }
        }
        // Many applications store the method only once the customer has paid.
        if table
            .column(&self.column)
            .is_some_and(|column| !column.required)
        {
            conditions.push(format!("{name} IS NULL"));
        }
        Some(ColumnRoleSource::Sql(format!(
            "CASE WHEN {} THEN {} ELSE {name} END",
            conditions.join(" OR "),
            quote_sql_literal(provider)
        )))
    }
}

fn contains_ignoring_case(name: &str, keyword: &str) -> bool {
    name.to_lowercase().contains(&keyword.to_lowercase())
}
