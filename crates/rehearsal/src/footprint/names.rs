//! The values by which a row of another table can name a payment, and where a row holds them.

use serde_json::Value;

use super::table::{Column, Kind, Table};
use crate::history::{
    PaymentHistorySample, PaymentOperationRowKind, SampledPaymentOperation, SampledRow,
    UnfinishedOperation,
};
use crate::value::scalar_text;

/// A number with fewer digits may be any table's row number.
const MIN_DISTINCTIVE_DIGITS: usize = 10;

/// The maximum length of a text that is searched for ids.
const MAX_SEARCHED_TEXT: usize = 20_000;

#[derive(Debug, Clone)]
pub(super) struct Name {
    pub value: String,
    pub subject: Subject,
    /// The table whose row the value identifies, if that is known.
    table: Option<String>,
    /// A lower-case word that other tables probably use for that row, such as `order`.
    word: String,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    Payment,
    Order,
    Key,
    Charge,
    /// A row that this column of the payment or its order refers to, such as the customer. Other payments may share it.
    Related(String),
}

impl Subject {
    pub fn label(&self) -> String {
        match self {
            Self::Payment => "the payment".to_owned(),
            Self::Order => "its order".to_owned(),
            Self::Key => "its idempotency key".to_owned(),
            Self::Charge => "its charge".to_owned(),
            Self::Related(column) => format!("its {column}"),
        }
    }
}

impl Name {
    fn is_small_number(&self) -> bool {
        self.value.len() < MIN_DISTINCTIVE_DIGITS && self.value.bytes().all(|c| c.is_ascii_digit())
    }

    /// Whether the constraints allow that this column means this row. Row numbers of different tables overlap.
    pub fn fits(&self, table: &Table, column: &Column) -> bool {
        if !self.is_small_number() {
            true
        } else if !column.parents.is_empty() {
            let is_parent = |own: &String| column.parents.contains(own);
            self.table.as_ref().is_none_or(is_parent)
        } else if column.is_key && column.name().eq_ignore_ascii_case("id") {
            match &self.table {
                Some(own) => *own == table.name,
                None => letters(&table.short_name()).contains(&self.word),
            }
        } else {
            true
        }
    }

    /// Whether a column is the key of the named row, or a foreign key to it.
    pub fn is_held_by(&self, table: &Table, column: &Column) -> bool {
        self.table.as_ref().is_some_and(|own| {
            column.parents.contains(own) || (column.is_key && *own == table.name)
        })
    }

    /// Whether the value is the key of a row of this table. Without a foreign key, the table's name has to say so.
    pub fn is_key_of(&self, table: &Table) -> bool {
        let Some(key) = table.last_key() else {
            return false;
        };
        if self.table.is_some() {
            return self.is_held_by(table, key);
        }
        let word = word_of_table(table);
        !word.is_empty() && self.word.ends_with(&word)
    }

    pub fn is_held_in(&self, table: &Table) -> bool {
        let mut columns = table.columns.iter();
        columns.any(|column| self.is_held_by(table, column))
    }

    /// Whether the value in this cell means this payment even if nothing else, such as a time, agrees.
    pub fn is_certain_in(&self, column: &Column, cell: &Value) -> bool {
        let is_declared = self
            .table
            .as_ref()
            .is_some_and(|own| column.parents.contains(own));
        let says_so = |text: &str| !self.word.is_empty() && letters(text).contains(&self.word);
        !matches!(self.subject, Subject::Related(_))
            && (!self.is_small_number()
                || is_declared
                || says_so(column.name())
                || says_so(&cell.to_string()))
    }
}

fn letters(text: &str) -> String {
    let all = text.chars().filter(|c| c.is_alphabetic());
    all.flat_map(char::to_lowercase).collect()
}

/// Returns the last word of a table's name in the singular: `order` for `shop_orders`.
fn word_of_table(table: &Table) -> String {
    let name = table.short_name();
    let last = letters(name.rsplit('_').next().unwrap_or(&name));
    last.strip_suffix('s').unwrap_or(&last).to_owned()
}

fn mapped_table<'t>(
    history: &PaymentHistorySample,
    part: PaymentOperationRowKind,
    tables: &'t [Table],
) -> Option<&'t Table> {
    let mapped = history.tables.get(&part)?;
    tables.iter().find(|table| table.is_named(&mapped.name))
}

pub(super) fn names_of_unfinished(
    history: &PaymentHistorySample,
    operation: &UnfinishedOperation,
    tables: &[Table],
) -> Vec<Name> {
    let ids = [
        (Subject::Payment, operation.payment_id.clone()),
        (Subject::Order, operation.order_id.clone()),
        (Subject::Key, operation.key.clone()),
    ];
    own_names(history, ids, tables)
}

pub(super) fn names_of_finished(
    history: &PaymentHistorySample,
    operation: &SampledPaymentOperation,
    tables: &[Table],
) -> Vec<Name> {
    let record = &operation.detail.record;
    let payment = record.payment.as_ref().map(ToString::to_string);
    // A payment without a record has its own id in the place of a key.
    let key = Some(record.id.key.to_string()).filter(|key| Some(key) != payment.as_ref());
    let ids = [
        (Subject::Payment, payment),
        (
            Subject::Order,
            record.order.as_ref().map(ToString::to_string),
        ),
        (Subject::Key, key),
        (
            Subject::Charge,
            record.provider_ref.as_ref().map(ToString::to_string),
        ),
    ];
    let mut names = own_names(history, ids, tables);
    for (part, row) in &operation.rows {
        let Some(table) = mapped_table(history, *part, tables) else {
            continue;
        };
        let roles = history.tables.get(part);
        for column in &table.columns {
            let role = roles.and_then(|roles| roles.role_of_column(column.name()));
            let is_id = column.may_hold_ids() || role == Some("code");
            let value = row.get(column.name()).and_then(scalar_text);
            if let Some(value) = value.filter(|value| is_id && !value.is_empty()) {
                let name = name_in_column(*part, table, column, role, value);
                let is_known = |known: &Name| {
                    known.value == name.value
                        && (known.table == name.table || role == Some("order_id"))
                };
                if !names.iter().any(is_known) {
                    names.push(name);
                }
            }
        }
    }
    names
}

/// Returns the rows that a row's foreign keys refer to.
pub(super) fn names_in_row(
    history: &PaymentHistorySample,
    part: PaymentOperationRowKind,
    row: &SampledRow,
    tables: &[Table],
) -> Vec<Name> {
    let Some(table) = mapped_table(history, part, tables) else {
        return Vec::new();
    };
    table
        .columns
        .iter()
        .filter(|column| !column.parents.is_empty())
        .filter_map(|column| {
            let value = scalar_text(row.get(column.name())?)?;
            Some(name_in_column(part, table, column, None, value))
        })
        .collect()
}

/// A row's primary key names it even if another column is mapped as its id.
fn name_in_column(
    part: PaymentOperationRowKind,
    table: &Table,
    column: &Column,
    role: Option<&str>,
    value: String,
) -> Name {
    if table
        .last_key()
        .is_some_and(|key| key.name() == column.name())
        || role == Some("code")
    {
        return Name {
            value,
            subject: match part {
                PaymentOperationRowKind::Record => Subject::Key,
                PaymentOperationRowKind::Payment => Subject::Payment,
                PaymentOperationRowKind::Order => Subject::Order,
            },
            table: Some(table.name.clone()),
            word: word_of_table(table),
        };
    }
    let word = letters(column.name());
    Name {
        value,
        subject: Subject::Related(column.name().to_owned()),
        table: column.parents.first().cloned(),
        word: word.strip_suffix("id").unwrap_or(&word).to_owned(),
    }
}

fn own_names(
    history: &PaymentHistorySample,
    ids: impl IntoIterator<Item = (Subject, Option<String>)>,
    tables: &[Table],
) -> Vec<Name> {
    let name = |(subject, value): (Subject, Option<String>)| {
        let (part, word) = match subject {
            Subject::Payment => (Some(PaymentOperationRowKind::Payment), "payment"),
            Subject::Order => (Some(PaymentOperationRowKind::Order), "order"),
            Subject::Key => (Some(PaymentOperationRowKind::Record), "key"),
            Subject::Charge | Subject::Related(_) => (None, "charge"),
        };
        let table = part.and_then(|part| mapped_table(history, part, tables));
        Some(Name {
            value: value?,
            subject,
            table: table.map(|table| table.name.clone()),
            word: table.map_or_else(|| word.to_owned(), word_of_table),
        })
    };
    ids.into_iter().filter_map(name).collect()
}

/// Calls `found` with every part of a cell that may be an id: the value, the values of a document, and the words of a
/// text such as `order:12`, `sale,28` or `/orders/12/pay`.
pub(super) fn for_each_token(column: &Column, cell: &Value, found: &mut impl FnMut(&str)) {
    if column.is_time() || matches!(column.kind, Kind::Decimal | Kind::Bool) {
        return;
    }
    match cell {
        Value::Number(number) => found(&number.to_string()),
        Value::String(text) => {
            found(text);
            if column.kind == Kind::Uuid || text.len() > MAX_SEARCHED_TEXT {
                return;
            }
            let words = text.split(|c: char| !c.is_alphanumeric() && !"_-".contains(c));
            for word in words.filter(|word| !word.is_empty()) {
                found(word);
                // In `order-12` the id follows a prefix of letters.
                let prefixes = word.char_indices().take_while(|(_, c)| !c.is_numeric());
                for (position, _) in prefixes.filter(|(_, c)| "_-".contains(*c)) {
                    found(word.get(position + 1..).unwrap_or_default());
                }
            }
        }
        Value::Array(items) => {
            for item in items {
                for_each_token(column, item, found);
            }
        }
        Value::Object(fields) => {
            for field in fields.values() {
                for_each_token(column, field, found);
            }
        }
        Value::Null | Value::Bool(_) => {}
    }
}
