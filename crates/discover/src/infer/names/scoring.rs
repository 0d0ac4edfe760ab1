//! Scores a column for a role by its name, type, constraints and values.
//!
//! Every [`ColumnScoringRules`] has three short tables of evidence with weights. A guess is certain when its
//! score is high and well ahead of the next one.

use crate::infer::basis::Basis;
use crate::infer::names::lexicon::WordMeaning;
use crate::infer::names::{meanings_of_first_comment_words, name_meanings};
use crate::infer::states::classify_status_values;
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table};

pub struct ColumnScoringRules {
    pub name: &'static str,
    /// The column types that can hold the field to be mapped, each with the score that it adds. A column of any other
    /// type is ruled out.
    pub kinds: &'static [(ColumnTypeKind, i32)],
    /// The scores of the words in a column's name.
    pub words: &'static [(i32, &'static [WordMeaning])],
    /// The score that a column gets for a word in its name that is unrelated to the column role being searched for.
    pub other: i32,
    pub facts: &'static [(ColumnProperty, i32)],
    /// The minimum score at which a guessed column counts as certain, unless another candidate scores nearly as high.
    pub sure: i32,
    /// The minimum score at which a guessed column is shown to the user for confirmation. If it is `None`, the user is
    /// never asked.
    pub ask: Option<i32>,
}

/// A property of a column that the database catalogue proves, such as being unique or NOT NULL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnProperty {
    Primary,
    InPrimary,
    /// The column is unique by itself.
    Unique,
    /// The column is part of a unique key that spans several columns.
    InUnique,
    Required,
    /// The column is nullable, as is usual for a value that is filled in after the row is inserted.
    Optional,
    /// The column is text and not a foreign key, in a table whose own ids are not text. Such a column probably holds an
    /// id from another system.
    NotOurs,
    /// The column is the only one of its kind of type in the table.
    Only,
    /// The column defaults to the time of the insert.
    DefaultsToNow,
    Positive,
    /// The column looks like a currency code: it holds three letters, or has a default such as 'EUR'.
    LikeCurrency,
    /// Most of the column's values are payment status names, such as `succeeded` or `failed`.
    StateWords,
    /// The column is a foreign key to a table whose name has the given meaning.
    RefersTo(WordMeaning),
    /// The column is a foreign key to a table that does not hold customers, tenants or accounts.
    RefersElsewhere,
}

/// The minimum scores at which the best guess for a column or table is proposed to the user, and at which it counts as
/// certain.
#[derive(Debug, Clone, Copy)]
pub struct ScoreThresholds {
    /// The minimum score at which a guess counts as certain. The guess also has to beat the runner-up by `lead`.
    pub sure: i32,
    pub lead: i32,
    /// The minimum score at which a guessed column is offered to the user for confirmation. With `None` the user is
    /// never asked.
    pub ask: Option<i32>,
}

/// Returns the guess with the highest score, if that is high enough. The first one wins a tie.
pub fn highest_scoring_guess<T: Copy>(
    guesses: impl Iterator<Item = (i32, T)>,
    bar: ScoreThresholds,
) -> Option<(T, Basis)> {
    let mut guesses: Vec<(i32, T)> = guesses.collect();
    guesses.sort_by_key(|(weight, _)| std::cmp::Reverse(*weight));
    let (weight, best) = guesses.first().copied()?;
    let next = guesses.get(1).map_or(i32::MIN, |(weight, _)| *weight);
    if weight >= bar.sure && weight.saturating_sub(next) >= bar.lead {
        return Some((best, Basis::Proven));
    }
    (weight >= bar.ask?).then_some((best, Basis::Guess))
}

/// Returns the best column for a mapped field, such as the amount, among those not taken yet, if its score is high
/// enough.
pub fn best_scoring_column<'t>(
    role: &ColumnScoringRules,
    table: &'t Table,
    taken: &[&str],
) -> Option<(&'t CatalogueColumn, Basis)> {
    let free = table
        .columns
        .iter()
        .filter(|column| !taken.contains(&column.name.as_str()));
    let weighed =
        free.filter_map(|column| Some((score_candidate_column(role, table, column)?, column)));
    highest_scoring_guess(
        weighed,
        ScoreThresholds {
            sure: role.sure,
            lead: 2,
            ask: role.ask,
        },
    )
}

/// Returns the names of the columns that score high enough to be offered for a role.
pub fn candidate_columns(role: &ColumnScoringRules, table: &Table) -> Vec<String> {
    let least = role.ask.unwrap_or(role.sure);
    let mut names = Vec::new();
    for column in &table.columns {
        if score_candidate_column(role, table, column).is_some_and(|score| score >= least) {
            names.push(column.name.clone());
        }
    }
    names
}

/// Scores a column as a candidate for a mapped field, such as the amount. Returns `None` if the column's type does not
/// suit it.
pub fn score_candidate_column(
    role: &ColumnScoringRules,
    table: &Table,
    column: &CatalogueColumn,
) -> Option<i32> {
    let kind = role
        .kinds
        .iter()
        .find(|(kind, _)| *kind == column.kind())?
        .1;
    let own = name_meanings(&table.name);
    let name = score_column_name(role, &own, &name_meanings(&column.name));
    // The column's comment counts where it is stronger evidence than its name.
    let comment = column
        .comment
        .as_deref()
        .map(meanings_of_first_comment_words)
        .filter(|senses| !senses.is_empty());
    let comment = comment.map_or(i32::MIN, |senses| {
        score_column_name(role, &own, &senses).saturating_sub(1)
    });
    let facts = column_properties(table, column);
    let proven: i32 = role
        .facts
        .iter()
        .filter(|(fact, _)| facts.contains(fact))
        .map(|(_, weight)| *weight)
        .sum();
    Some(
        kind.saturating_add(name.max(comment))
            .saturating_add(proven),
    )
}

fn score_column_name(
    role: &ColumnScoringRules,
    own: &[Option<WordMeaning>],
    name: &[Option<WordMeaning>],
) -> i32 {
    let weight = |sense: &Option<WordMeaning>| {
        let listed = sense.and_then(|sense| {
            role.words
                .iter()
                .find(|(_, senses)| senses.contains(&sense))
        });
        let listed = listed.map(|(weight, _)| *weight);
        // `payment_status` of `payments` says no more than `status`.
        let repeats = sense.is_some() && own.contains(sense);
        listed
            .or((!repeats).then_some(role.other))
            .map_or(0, |weight| if repeats { weight.max(0) } else { weight })
    };
    name.iter().map(weight).sum()
}

/// Returns the properties of a column that the database catalogue proves, such as being unique or NOT NULL.
pub fn column_properties(table: &Table, column: &CatalogueColumn) -> Vec<ColumnProperty> {
    let mut facts = Vec::new();
    for index in table
        .indexes
        .iter()
        .filter(|index| index.unique && index.has_column(&column.name))
    {
        let alone = index.columns.len() == 1;
        facts.push(match (index.primary, alone) {
            (true, true) => ColumnProperty::Primary,
            (true, false) => ColumnProperty::InPrimary,
            (false, true) => ColumnProperty::Unique,
            (false, false) => ColumnProperty::InUnique,
        });
    }
    let default = column.default.as_deref().unwrap_or("").to_ascii_lowercase();
    let checked = |what: &str| column.checks.iter().any(|check| check.contains(what));
    let proven = [
        (ColumnProperty::Required, column.required),
        (ColumnProperty::Optional, !column.required),
        (
            ColumnProperty::NotOurs,
            column.kind() == ColumnTypeKind::Text
                && table.primary_key_kind() != Some(ColumnTypeKind::Text)
                && !table.is_foreign_key_column(column),
        ),
        (
            ColumnProperty::Only,
            table
                .columns
                .iter()
                .filter(|other| other.kind() == column.kind())
                .count()
                == 1,
        ),
        (
            ColumnProperty::DefaultsToNow,
            ["now()", "current_timestamp", "current_date"]
                .iter()
                .any(|now| default.contains(now)),
        ),
        (
            ColumnProperty::Positive,
            checked("> 0") || checked("> (0)") || checked(">= 0") || checked(">= (0)"),
        ),
        (
            ColumnProperty::LikeCurrency,
            looks_like_currency_column(column),
        ),
        (
            ColumnProperty::StateWords,
            has_payment_status_values(column),
        ),
    ];
    facts.extend(
        proven
            .into_iter()
            .filter(|(_, true_here)| *true_here)
            .map(|(fact, _)| fact),
    );
    if let Some(link) = table
        .links
        .iter()
        .find(|link| link.main_pair().is_some_and(|(own, _)| *own == column.name))
    {
        let other = name_meanings(&link.table);
        let persons = [
            WordMeaning::Customer,
            WordMeaning::Tenant,
            WordMeaning::Account,
            WordMeaning::Method,
            WordMeaning::Card,
            WordMeaning::Provider,
        ];
        if !persons.iter().any(|person| other.contains(&Some(*person))) {
            facts.push(ColumnProperty::RefersElsewhere);
        }
        facts.extend(other.into_iter().flatten().map(ColumnProperty::RefersTo));
    }
    facts
}

fn looks_like_currency_column(column: &CatalogueColumn) -> bool {
    let code = |word: &String| word.len() == 3 && word.chars().all(|c| c.is_ascii_uppercase());
    let words = column.known_values();
    column.type_name.ends_with("(3)") && column.kind() == ColumnTypeKind::Text
        || column
            .default_string_literal()
            .is_some_and(|word| code(&word))
        || !words.is_empty() && words.iter().all(code)
}

fn has_payment_status_values(column: &CatalogueColumn) -> bool {
    let words: Vec<String> = column
        .known_values()
        .into_iter()
        .chain(column.default_string_literal())
        .collect();
    let known = classify_status_values(&words).iter().flatten().count();
    known > 0 && known.saturating_mul(3) >= words.len().saturating_mul(2)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::infer::names::roles;

    fn payments_table_with_columns(columns: &[(&str, &str)]) -> Table {
        let column = |(name, type_name): &(&str, &str)| CatalogueColumn {
            name: (*name).to_owned(),
            type_name: (*type_name).to_owned(),
            ..CatalogueColumn::default()
        };
        Table {
            name: "payments".to_owned(),
            columns: columns.iter().map(column).collect(),
            ..Table::default()
        }
    }

    fn best_column_among(
        role: &ColumnScoringRules,
        columns: &[(&str, &str)],
    ) -> Option<(String, Basis)> {
        let table = payments_table_with_columns(columns);
        best_scoring_column(role, &table, &[]).map(|(column, basis)| (column.name.clone(), basis))
    }

    #[test]
    fn column_guess_is_sure_only_without_close_rival() {
        let one = [("gateway_reference", "text"), ("customer_id", "text")];
        assert_eq!(
            best_column_among(&roles::PROVIDER_REF_COLUMN_RULES, &one),
            Some(("gateway_reference".to_owned(), Basis::Proven))
        );
        let two = [("gateway_reference", "text"), ("psp_reference", "text")];
        assert_eq!(
            best_column_among(&roles::PROVIDER_REF_COLUMN_RULES, &two)
                .unwrap()
                .1,
            Basis::Guess
        );
    }

    #[test]
    fn column_of_unsuitable_type_is_rejected_despite_its_name() {
        assert_eq!(
            best_column_among(&roles::AMOUNT_COLUMN_RULES, &[("amount", "text")]),
            None
        );
        assert_eq!(
            best_column_among(
                &roles::CREATED_AT_COLUMN_RULES,
                &[("created_at", "boolean")]
            ),
            None
        );
    }

    #[test]
    fn fee_refund_and_customer_columns_are_not_chosen_as_amount_or_charge_id() {
        assert_eq!(
            best_column_among(
                &roles::AMOUNT_COLUMN_RULES,
                &[("fee_amount", "numeric"), ("amount_refunded", "numeric")]
            ),
            None
        );
        assert_eq!(
            best_column_among(
                &roles::PROVIDER_REF_COLUMN_RULES,
                &[("provider_customer_id", "text")]
            ),
            None
        );
    }
}
