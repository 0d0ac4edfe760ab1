//! A value that its copies share until one of them changes it.
//!
//! Live reconciliation copies its whole state for each round, lookup and save. In a large incident that state holds tens
//! of thousands of charges, so each copy must cost a pointer and no more.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// Behaves as a `T`. Any mutable access copies the value if it is shared, so check first whether it has to change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Shared<T>(Arc<T>);

impl<T> From<T> for Shared<T> {
    fn from(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Shared<T> {
    pub fn is_shared_with(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl<T: Clone> Shared<T> {
    pub fn into_inner(self) -> T {
        Arc::unwrap_or_clone(self.0)
    }

    pub fn to_inner(&self) -> T {
        T::clone(self)
    }
}

impl<T: PartialEq> Shared<T> {
    /// Takes a new value, but goes on sharing the old one if they are equal.
    pub fn set(&mut self, value: T) {
        if **self != value {
            *self = value.into();
        }
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for Shared<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}
