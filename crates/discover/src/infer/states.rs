//! Maps status values to payment states.

use crate::infer::basis::Basis::{self, Guess, Proven};
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, StoredResponsePresence};
pub use vocabulary::{
    MappedPaymentState, classify_status_values, is_authorisation_hold_status, may_mean_refunded,
    state_implied_by_name,
};

/// The values that a status column may hold, with the payment state of each, and whether that mapping is certain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatusValues {
    states: Vec<(String, Option<MappedPaymentState>)>,
    pub basis: Basis,
}

impl StatusValues {
    pub fn from_column(column: &CatalogueColumn) -> Self {
        if column.kind() == ColumnTypeKind::Bool {
            let states = vec![
                ("false".to_owned(), Some(MappedPaymentState::Open)),
                ("true".to_owned(), Some(MappedPaymentState::Succeeded)),
            ];
            return Self {
                states,
                basis: Proven,
            };
        }
        let explained = column.values_explained_in_comment();
        let mut reported = column.known_values();
        if reported.is_empty() {
            reported = explained.iter().map(|(word, _)| word.clone()).collect();
        }
        if reported.is_empty() {
            return Self {
                states: column
                    .default_string_literal()
                    .map(|word| guess_statuses_from_column_default(&word))
                    .unwrap_or_default(),
                basis: Guess,
            };
        }
        if explained.is_empty() {
            reported = column.known_values_with_default();
        }
        let meaning = |word: &String| {
            explained
                .iter()
                .find(|(known, _)| known == word)
                .map_or_else(|| word.clone(), |(_, means)| means.clone())
        };
        let means: Vec<String> = reported.iter().map(meaning).collect();
        let mut states = classify_status_values(&means);
        // Whatever it is called, a record's status means finished if all its rows have a response to replay.
        for (word, state) in reported.iter().zip(&mut states) {
            if state.is_none()
                && column.stored_response_presence_for_status(word)
                    == StoredResponsePresence::Always
            {
                *state = Some(MappedPaymentState::Succeeded);
            }
        }
        for (word, state) in reported.iter().zip(&mut states) {
            let proven = column.proven.iter().find(|(known, _)| known == word);
            *state = proven.map(|(_, state)| *state).or(*state);
        }
        // A word that could be anything may belong to any of the states.
        let basis = if states.contains(&None) {
            Guess
        } else {
            Proven
        };
        let passing = |word: &String| {
            column
                .seen
                .iter()
                .any(|seen| seen.passes && seen.word == *word)
        };
        let or_open = |(word, state): (String, Option<MappedPaymentState>)| {
            let state = state.or_else(|| passing(&word).then_some(MappedPaymentState::Open));
            (word, state)
        };
        let states = reported.into_iter().zip(states).map(or_open).collect();
        Self { states, basis }
    }

    /// Returns the status values that could not be mapped to a state.
    pub fn unmapped_values(&self) -> Vec<String> {
        self.states
            .iter()
            .filter(|(_, state)| state.is_none())
            .map(|(word, _)| word.clone())
            .collect()
    }

    pub fn values_mapped_to_states(&self, wanted: &[MappedPaymentState]) -> Vec<String> {
        let mine = self
            .states
            .iter()
            .filter(|(_, state)| state.is_some_and(|state| wanted.contains(&state)));
        mine.map(|(word, _)| word.clone()).collect()
    }
}

/// Returns the usual status values for a status column of which only the default value is known. Mapping a value that
/// never occurs in the column does no harm.
fn guess_statuses_from_column_default(default: &str) -> Vec<(String, Option<MappedPaymentState>)> {
    let like_default = |word: &str| {
        if default == default.to_uppercase() {
            word.to_uppercase()
        } else {
            word.to_owned()
        }
    };
    let state = classify_status_values(&[default.to_owned()])
        .into_iter()
        .flatten()
        .next();
    let Some(state @ (MappedPaymentState::Created | MappedPaymentState::Open)) = state else {
        return Vec::new();
    };
    let more = [
        ("processing", MappedPaymentState::Open),
        ("completed", MappedPaymentState::Succeeded),
        ("failed", MappedPaymentState::Failed),
    ];
    let more = more
        .map(|(word, state)| (like_default(word), state))
        .into_iter()
        .filter(|(word, _)| word != default);
    let all = std::iter::once((default.to_owned(), state)).chain(more);
    all.map(|(word, state)| (word, Some(state))).collect()
}
