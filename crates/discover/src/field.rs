//! Values that belong to a row and may stand in another table: its currency, e-mail address and provider account.

use super::catalogue::{Column, Kind, Table};
use super::evidence::Certainty::{self, Sure, Unsure};
use super::evidence::choose;
use super::lexicon::Sense as S;
use super::names::{senses, words};
use super::roles;
use mapping::Source;

/// A column of a row, or of the row that one of its foreign keys refers to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Field {
    name: String,
    written: String,
    hop: Option<Hop>,
}

/// A foreign key of one column. All names are as SQL has to write them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Hop {
    pub(super) column: String,
    pub(super) table: String,
    pub(super) target: String,
}

impl Hop {
    /// Reads an expression over the other row, whose alias is `inner`, for the row with the alias `outer`.
    pub(super) fn select(&self, expression: &str, inner: &str, outer: &str) -> String {
        let Self {
            column,
            table,
            target,
        } = self;
        format!(
            "(SELECT {expression} FROM {table} {inner} WHERE {inner}.{target} = {outer}.{column})"
        )
    }
}

impl Field {
    pub(super) fn own(column: &Column) -> Self {
        Self {
            name: column.name.clone(),
            written: column.written.clone(),
            hop: None,
        }
    }

    pub(super) fn sql(&self, alias: &str) -> String {
        match &self.hop {
            Some(hop) => hop.select(&format!("r.{}", self.written), "r", alias),
            None => format!("{alias}.{}", self.written),
        }
    }

    pub(super) fn source(&self) -> Source {
        match self.hop {
            Some(_) => Source::Sql(self.sql("t")),
            None => Source::One(self.name.clone()),
        }
    }
}

/// A table that a foreign key refers to.
pub(super) struct Parent<'t> {
    pub(super) column: &'t Column,
    pub(super) table: &'t Table,
    pub(super) target: &'t Column,
}

impl Parent<'_> {
    pub(super) fn hop(&self) -> Hop {
        Hop {
            column: self.column.written.clone(),
            table: self.table.written.clone(),
            target: self.target.written.clone(),
        }
    }

    pub(super) fn field(&self, column: &Column) -> Field {
        Field {
            hop: Some(self.hop()),
            ..Field::own(column)
        }
    }

    fn is(&self, sense: S) -> bool {
        senses(&self.table.name).last() == Some(&Some(sense))
            || senses(&self.column.name).contains(&Some(sense))
    }
}

/// The readable tables that a table's foreign keys of one column refer to. Those that every row has come first.
pub(super) fn parents<'t>(table: &'t Table, tables: &'t [Table]) -> Vec<Parent<'t>> {
    let mut parents: Vec<Parent<'t>> = table
        .links
        .iter()
        .filter(|link| link.written != table.written)
        .filter_map(|link| {
            let ([column], [target]) = (link.columns.as_slice(), link.targets.as_slice()) else {
                return None;
            };
            let other = tables.iter().find(|other| other.written == link.written)?;
            Some(Parent {
                column: table.column(column)?,
                table: other,
                target: other.column(target)?,
            })
        })
        .collect();
    parents.sort_by_key(|parent| !parent.column.required);
    parents
}

pub(super) fn parent_of<'t>(
    table: &'t Table,
    column: &str,
    tables: &'t [Table],
) -> Option<Parent<'t>> {
    parents(table, tables)
        .into_iter()
        .find(|parent| parent.column.name == column)
}

fn is_text(column: &Column) -> bool {
    matches!(column.kind(), Kind::Text | Kind::Enum)
}

/// The first text column whose name has one of these words. Earlier words are preferred.
pub(super) fn text_column<'t>(table: &'t Table, wanted: &[&str]) -> Option<&'t Column> {
    wanted.iter().find_map(|wanted| {
        table
            .columns
            .iter()
            .filter(|column| is_text(column))
            .filter(|column| words(&column.name).iter().any(|word| word == wanted))
            .min_by_key(|column| column.name.len())
    })
}

/// The currency code of a table's rows: in its own column, in a table of currencies, or on a parent such as an event or a shop.
pub(super) fn currency(table: &Table, tables: &[Table]) -> Option<(Field, Certainty)> {
    if let Some((column, certainty)) = choose(&roles::CURRENCY, table, &[]) {
        return Some((currency_code(table, column, tables)?, certainty));
    }
    let mut found = parents(table, tables).into_iter().filter_map(|parent| {
        let (column, certainty) = choose(&roles::CURRENCY, parent.table, &[])?;
        // A customer's preferred currency need not be the one that was charged.
        let certainty = if parent.is(S::Customer) {
            Unsure
        } else {
            certainty
        };
        is_text(column).then(|| (parent.field(column), certainty))
    });
    let (field, certainty) = found.next()?;
    let is_only_one = found.next().is_none();
    Some((field, if is_only_one { certainty } else { Unsure }))
}

/// The code that a currency column holds or refers to.
pub(super) fn currency_code(table: &Table, column: &Column, tables: &[Table]) -> Option<Field> {
    let in_parent = parent_of(table, &column.name, tables).and_then(|parent| {
        let code = text_column(parent.table, &["iso", "code", "currency", "name"])?;
        (code != parent.target).then(|| parent.field(code))
    });
    in_parent.or_else(|| is_text(column).then(|| Field::own(column)))
}

/// The customer's e-mail address, on the row itself or on its customer.
pub(super) fn email(table: &Table, tables: &[Table]) -> Option<Field> {
    let find = |table| text_column(table, &["email", "mail", "correo", "courriel"]);
    let on_customer = || {
        parents(table, tables)
            .into_iter()
            .filter(|parent| parent.is(S::Customer))
            .find_map(|parent| Some(parent.field(find(parent.table)?)))
    };
    find(table).map(Field::own).or_else(on_customer)
}

/// The columns of a row and its parents that may hold a connected account's id.
pub(super) fn accounts(table: &Table, tables: &[Table]) -> Vec<Field> {
    let may_be_account = |column: &&Column| {
        let name = senses(&column.name);
        is_text(column)
            && [S::Account, S::Provider, S::ProviderId]
                .iter()
                .any(|sense| name.contains(&Some(*sense)))
    };
    let own = table.columns.iter().filter(may_be_account);
    let mut fields: Vec<Field> = own.map(Field::own).collect();
    for parent in parents(table, tables) {
        let columns = parent.table.columns.iter().filter(may_be_account);
        fields.extend(columns.map(|column| parent.field(column)));
    }
    fields
}

/// When a row was created, for a table whose names do not say so: any time that it has, or seconds since 1970.
pub(super) fn any_time(table: &Table) -> Option<(Source, Certainty)> {
    let is_expiry = |column: &Column| senses(&column.name).contains(&Some(S::Until));
    let time = table
        .columns
        .iter()
        .filter(|column| matches!(column.kind(), Kind::Instant | Kind::LocalTime | Kind::Date))
        .filter(|column| !is_expiry(column))
        .min_by_key(|column| !column.required);
    let seconds = table.columns.iter().find(|column| {
        let name = senses(&column.name);
        column.kind() == Kind::Whole
            && matches!(
                name.as_slice(),
                [Some(S::Created)] | [Some(S::Created), Some(S::At)]
            )
    });
    match (seconds, time) {
        // Some applications count milliseconds. No time in seconds is that large.
        (Some(Column { written, .. }), _) => Some((
            Source::Sql(format!(
                "to_timestamp(CASE WHEN {written} > 1e11 THEN {written} / 1000 ELSE {written} END)"
            )),
            Sure,
        )),
        (None, time) => Some((Source::One(time?.name.clone()), Unsure)),
    }
}
