//! A statement with its values, and what is wanted from the server for it.

use payments::ids::RecordId;
use serde::Serialize;
use serde_json::value::RawValue;

use mapping::statement::Checked;

/// The value of one parameter.
#[derive(Debug, Clone)]
pub enum Given {
    Int(i64),
    Text(String),
    Texts(Vec<String>),
    Null,
    At(payments::time::Instant),
    Json(Box<RawValue>),
}

impl Given {
    pub(crate) fn int(number: impl TryInto<i64>) -> Self {
        Self::Int(number.try_into().unwrap_or(i64::MAX))
    }

    /// Serialises the value at once, because a JSON tree takes ten times the memory of its text.
    pub(crate) fn json(value: &impl Serialize) -> Self {
        serde_json::value::to_raw_value(value).map_or(Self::Null, Self::Json)
    }

    /// Returns a record's scope and key, and a row limit.
    pub(crate) fn record(id: &RecordId, most: i64) -> [Self; 3] {
        [
            Self::Text(id.scope.as_str().to_owned()),
            Self::Text(id.key.as_str().to_owned()),
            Self::Int(most),
        ]
    }
}

impl PartialEq for Given {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Int(one), Self::Int(other)) => one == other,
            (Self::Text(one), Self::Text(other)) => one == other,
            (Self::Texts(one), Self::Texts(other)) => one == other,
            (Self::At(one), Self::At(other)) => one == other,
            (Self::Json(one), Self::Json(other)) => one.get() == other.get(),
            (Self::Null, Self::Null) => true,
            _ => false,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RequestKind {
    /// The statement is run, and stays prepared.
    Rows,
    /// The statement is only planned.
    Plan,
    /// The statement is only prepared, which resolves the names in it.
    Validity,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Request {
    pub(super) wanted: RequestKind,
    /// One value for each parameter of the statement.
    pub(super) given: Vec<Given>,
    pub(super) checked: Checked,
}

impl Request {
    fn new(wanted: RequestKind, checked: &Checked, given: &[Given]) -> Self {
        let values = given.iter().cloned().chain(std::iter::repeat(Given::Null));
        Self {
            wanted,
            given: values.take(usize::from(checked.parameters())).collect(),
            checked: checked.clone(),
        }
    }

    pub(crate) fn rows(checked: &Checked, given: &[Given]) -> Self {
        Self::new(RequestKind::Rows, checked, given)
    }

    /// Requests the rows of a literal statement about the server itself.
    pub(crate) fn own(sql: &'static str, given: &[Given]) -> Self {
        let checked = Checked::literal("the catalogue", sql);
        Self::rows(&checked, given)
    }

    pub(crate) fn plan(checked: &Checked, given: &[Given]) -> Self {
        Self::new(RequestKind::Plan, checked, given)
    }

    pub(crate) fn validity(checked: &Checked) -> Self {
        Self::new(RequestKind::Validity, checked, &[])
    }
}

/// Selects what happens to the transaction after a set of requests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Then {
    #[default]
    Continue,
    /// It ends in the same message. A later query starts a new transaction.
    Commit,
}

/// Requests that are sent together, before their results are needed.
#[derive(Debug, Default)]
pub(crate) struct Ahead {
    pub(super) requests: Vec<Request>,
    pub(super) then: Then,
}

impl Ahead {
    pub(crate) fn new(requests: impl IntoIterator<Item = Request>, then: Then) -> Self {
        Self {
            requests: requests.into_iter().collect(),
            then,
        }
    }
}
