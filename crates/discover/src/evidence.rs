//! Scores a column for a role by its name, type, constraints and values.
//!
//! Every [`Role`] has three short tables of evidence with weights. A guess is certain when its
//! score is high and well ahead of the next one.

use super::catalogue::{Column, Kind, Table};
use super::lexicon::Sense;
use super::names::{comment_senses, senses};
use super::states::states;

pub struct Role {
    pub name: &'static str,
    /// The types that fit; others are impossible.
    pub kinds: &'static [(Kind, i32)],
    /// What the words of the name weigh.
    pub words: &'static [(i32, &'static [Sense])],
    /// The score of a word that is unrelated to the role.
    pub other: i32,
    pub facts: &'static [(Fact, i32)],
    /// The score from which a guess is certain, unless another guess comes close.
    pub sure: i32,
    /// The weight at which the user is asked to confirm. With `None` the user is never asked.
    pub ask: Option<i32>,
}

/// What the catalogue proves about a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fact {
    Primary,
    InPrimary,
    /// Unique without another column.
    Unique,
    /// One of the columns that are unique together.
    InUnique,
    Required,
    /// Null until somebody knows it.
    Optional,
    /// A text where our own ids are none, and no foreign key: another system's id.
    NotOurs,
    /// No other column has a type like it.
    Only,
    /// A new row has the time of the insert.
    DefaultsToNow,
    Positive,
    /// Three letters, or a default such as 'EUR'.
    LikeCurrency,
    /// Most of its words are states of a payment.
    StateWords,
    /// A foreign key, by what the other table's name means.
    RefersTo(Sense),
    /// A foreign key to something that is neither a customer, a tenant nor an account.
    RefersElsewhere,
}

/// How far a guess can be trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Certainty {
    Unsure,
    Sure,
}

/// When the heaviest guess is taken, and when it is sure.
#[derive(Debug, Clone, Copy)]
pub struct Bar {
    /// The score from which a guess is certain, and the lead that it needs over the next one.
    pub sure: i32,
    pub lead: i32,
    /// The weight at which the user is asked to confirm. With `None` the user is never asked.
    pub ask: Option<i32>,
}

/// Returns the guess with the highest score, if that is high enough. The first one wins a tie.
pub fn heaviest<T: Copy>(
    guesses: impl Iterator<Item = (i32, T)>,
    bar: Bar,
) -> Option<(T, Certainty)> {
    let mut guesses: Vec<(i32, T)> = guesses.collect();
    guesses.sort_by_key(|(weight, _)| std::cmp::Reverse(*weight));
    let (weight, best) = guesses.first().copied()?;
    let next = guesses.get(1).map_or(i32::MIN, |(weight, _)| *weight);
    if weight >= bar.sure && weight.saturating_sub(next) >= bar.lead {
        return Some((best, Certainty::Sure));
    }
    (weight >= bar.ask?).then_some((best, Certainty::Unsure))
}

/// The best column for a role that is not taken yet, when one is good enough.
pub fn choose<'t>(
    role: &Role,
    table: &'t Table,
    taken: &[&str],
) -> Option<(&'t Column, Certainty)> {
    let free = table
        .columns
        .iter()
        .filter(|column| !taken.contains(&column.name.as_str()));
    let weighed = free.filter_map(|column| Some((weigh(role, table, column)?, column)));
    heaviest(
        weighed,
        Bar {
            sure: role.sure,
            lead: 2,
            ask: role.ask,
        },
    )
}

/// Scores a column for a role. Returns `None` if the column's type does not suit the role.
pub fn weigh(role: &Role, table: &Table, column: &Column) -> Option<i32> {
    let kind = role
        .kinds
        .iter()
        .find(|(kind, _)| *kind == column.kind())?
        .1;
    let own = senses(&table.name);
    let name = words_weigh(role, &own, &senses(&column.name));
    // The column's comment counts where it is stronger evidence than its name.
    let comment = column
        .comment
        .as_deref()
        .map(comment_senses)
        .filter(|senses| !senses.is_empty());
    let comment = comment.map_or(i32::MIN, |senses| {
        words_weigh(role, &own, &senses).saturating_sub(1)
    });
    let facts = facts(table, column);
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

fn words_weigh(role: &Role, own: &[Option<Sense>], name: &[Option<Sense>]) -> i32 {
    let weight = |sense: &Option<Sense>| {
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

/// What the catalogue proves about a column.
pub fn facts(table: &Table, column: &Column) -> Vec<Fact> {
    let mut facts = Vec::new();
    for index in table
        .indexes
        .iter()
        .filter(|index| index.unique && index.has(&column.name))
    {
        let alone = index.columns.len() == 1;
        facts.push(match (index.primary, alone) {
            (true, true) => Fact::Primary,
            (true, false) => Fact::InPrimary,
            (false, true) => Fact::Unique,
            (false, false) => Fact::InUnique,
        });
    }
    let default = column.default.as_deref().unwrap_or("").to_ascii_lowercase();
    let checked = |what: &str| column.checks.iter().any(|check| check.contains(what));
    let proven = [
        (Fact::Required, column.required),
        (Fact::Optional, !column.required),
        (
            Fact::NotOurs,
            column.kind() == Kind::Text
                && table.own_ids() != Some(Kind::Text)
                && !table.is_link(column),
        ),
        (
            Fact::Only,
            table
                .columns
                .iter()
                .filter(|other| other.kind() == column.kind())
                .count()
                == 1,
        ),
        (
            Fact::DefaultsToNow,
            ["now()", "current_timestamp", "current_date"]
                .iter()
                .any(|now| default.contains(now)),
        ),
        (
            Fact::Positive,
            checked("> 0") || checked("> (0)") || checked(">= 0") || checked(">= (0)"),
        ),
        (Fact::LikeCurrency, like_currency(column)),
        (Fact::StateWords, has_state_words(column)),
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
        .find(|link| link.columns == [column.name.as_str()])
    {
        let other = senses(&link.table);
        let persons = [
            Sense::Customer,
            Sense::Tenant,
            Sense::Account,
            Sense::Method,
            Sense::Card,
            Sense::Provider,
        ];
        if !persons.iter().any(|person| other.contains(&Some(*person))) {
            facts.push(Fact::RefersElsewhere);
        }
        facts.extend(other.into_iter().flatten().map(Fact::RefersTo));
    }
    facts
}

fn like_currency(column: &Column) -> bool {
    let code = |word: &String| word.len() == 3 && word.chars().all(|c| c.is_ascii_uppercase());
    let words = column.words();
    column.type_name.ends_with("(3)") && column.kind() == Kind::Text
        || column.default_word().is_some_and(|word| code(&word))
        || !words.is_empty() && words.iter().all(code)
}

fn has_state_words(column: &Column) -> bool {
    let words: Vec<String> = column
        .words()
        .into_iter()
        .chain(column.default_word())
        .collect();
    let known = states(&words).iter().flatten().count();
    known > 0 && known.saturating_mul(3) >= words.len().saturating_mul(2)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::roles;

    fn table(columns: &[(&str, &str)]) -> Table {
        let column = |(name, type_name): &(&str, &str)| Column {
            name: (*name).to_owned(),
            type_name: (*type_name).to_owned(),
            ..Column::default()
        };
        Table {
            name: "payments".to_owned(),
            columns: columns.iter().map(column).collect(),
            ..Table::default()
        }
    }

    fn chosen(role: &Role, columns: &[(&str, &str)]) -> Option<(String, Certainty)> {
        let table = table(columns);
        choose(role, &table, &[]).map(|(column, certainty)| (column.name.clone(), certainty))
    }

    #[test]
    fn a_guess_is_sure_only_when_nothing_comes_near() {
        let one = [("gateway_reference", "text"), ("customer_id", "text")];
        assert_eq!(
            chosen(&roles::PROVIDER_REF, &one),
            Some(("gateway_reference".to_owned(), Certainty::Sure))
        );
        let two = [("gateway_reference", "text"), ("psp_reference", "text")];
        assert_eq!(
            chosen(&roles::PROVIDER_REF, &two).unwrap().1,
            Certainty::Unsure
        );
    }

    #[test]
    fn a_type_that_cannot_hold_it_is_stronger_than_any_name() {
        assert_eq!(chosen(&roles::AMOUNT, &[("amount", "text")]), None);
        assert_eq!(chosen(&roles::CREATED, &[("created_at", "boolean")]), None);
    }

    #[test]
    fn what_belongs_to_a_person_or_a_fee_is_no_payment() {
        assert_eq!(
            chosen(
                &roles::AMOUNT,
                &[("fee_amount", "numeric"), ("amount_refunded", "numeric")]
            ),
            None
        );
        assert_eq!(
            chosen(&roles::PROVIDER_REF, &[("provider_customer_id", "text")]),
            None
        );
    }
}
