//! The reason why a charge may not be ours.

use serde::{Deserialize, Serialize};

/// Released bundles store this text for [`ChargeWarning::OtherDatabase`], so it must not change.
const OTHER_DATABASE: &str = "a charge names only the order, and another database that uses this provider may have an \
 order with the same id. Look for the charge in that database. If order ids are unique \
 across databases, set unique_orders in [policy]";

/// A bundle stores a warning as its text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum ChargeWarning {
    /// The charge may belong to another database, which prevents any verdict on the purchase.
    OtherDatabase,
    /// Any other reason, as a clause. It only lowers the confidence.
    Other(String),
}

impl ChargeWarning {
    pub fn as_str(&self) -> &str {
        match self {
            Self::OtherDatabase => OTHER_DATABASE,
            Self::Other(why) => why,
        }
    }
}

impl From<String> for ChargeWarning {
    fn from(text: String) -> Self {
        if text == OTHER_DATABASE {
            Self::OtherDatabase
        } else {
            Self::Other(text)
        }
    }
}

impl From<ChargeWarning> for String {
    fn from(warning: ChargeWarning) -> Self {
        warning.as_str().to_owned()
    }
}
