//! Reads what a payment status means from the provider's charges, where its name does not say: a number, a word of the
//! team's own, a word such as `returned` that may mean failed or refunded, or an `authorized` that no status follows.

use payments::evidence::ChargeStatusClass;
use payments::ids::ProviderRef;
use provider::HttpProvider;

use super::catalogue::{CatalogueColumn, Table};
use super::proposal::ProposedTableMapping;
use super::states::MappedPaymentState::{self, Failed, Open, Refunded, Succeeded};
use super::{DatabaseInspector, DiscoveredDatabase};

/// The number of rows of each status whose charges are read.
const ROWS_PER_STATUS: usize = 3;

/// The maximum number of statuses that are asked about.
const MAX_STATUSES: usize = 8;

impl DatabaseInspector<'_> {
    /// Proposes the mapping again if the charges show what a status means, and returns a sentence that says so.
    pub(super) async fn read_statuses_from_charges(
        &self,
        found: &mut DiscoveredDatabase,
        provider: &HttpProvider,
    ) -> Option<String> {
        let (table, payments) = found.mapped_payments_table()?;
        let status = table.column(payments.column("status")?)?;
        let is_unnamed = |word: &String| payments.unnamed.contains(word);
        let may_be_paid = |word: &String| {
            is_unnamed(word)
                || (payments.mapped_values("succeeded").is_empty()
                    && super::states::is_authorisation_hold_status(word))
        };
        let in_doubt = status.seen.iter().map(|seen| &seen.word).filter(|word| {
            let is_failed = payments.mapped_values("failed").contains(word);
            may_be_paid(word) || (is_failed && super::states::may_mean_refunded(word))
        });
        let default = status.default_value();
        let mut proven: Vec<(String, MappedPaymentState)> = Vec::new();
        // The most frequent status comes first, and the default last.
        let (defaults, others): (Vec<&String>, Vec<&String>) =
            in_doubt.partition(|word| default.as_ref() == Some(word));
        for word in others.into_iter().take(MAX_STATUSES).chain(defaults) {
            let is_known = |state, role| {
                proven.iter().any(|(_, known)| *known == state)
                    || !payments.mapped_values(role).is_empty()
            };
            let is_default = default.as_ref() == Some(word);
            let shown = self
                .state_of_charges(table, payments, status, word, provider)
                .await;
            // Stuck rows have succeeded or failed charges too, so a second status of either kind is left to a person.
            let state = match shown {
                Some(Refunded) => Some(Refunded),
                Some(Succeeded) if may_be_paid(word) && !is_known(Succeeded, "succeeded") => {
                    Some(Succeeded)
                }
                _ if !is_unnamed(word) => None,
                _ if is_default => Some(Open),
                Some(Failed) if !is_known(Failed, "failed") => Some(Failed),
                _ => None,
            };
            proven.extend(state.map(|state| (word.clone(), state)));
        }
        if proven.is_empty() || !status.proven.is_empty() {
            return None;
        }
        let meanings: Vec<String> = proven
            .iter()
            .map(|(word, state)| format!("{word} is {}", label(*state)))
            .collect();
        let (from, name) = (table.written.clone(), status.name.clone());
        let table = found
            .tables
            .iter_mut()
            .find(|table| table.written == from)?;
        table
            .columns
            .iter_mut()
            .find(|column| column.name == name)?
            .proven = proven;
        Box::pin(self.propose_mapping(found, Some(&from))).await;
        Some(format!(
            "The charges show what {name} means: {}.",
            meanings.join(", ")
        ))
    }

    /// Returns the state that the charges of the newest rows with one status all have.
    async fn state_of_charges(
        &self,
        table: &Table,
        payments: &ProposedTableMapping,
        status: &CatalogueColumn,
        word: &str,
        provider: &HttpProvider,
    ) -> Option<MappedPaymentState> {
        let id = payments.mapped_field_sql(table, "provider_ref")?;
        let condition = format!(
            "{} AND ({id})::text <> ''",
            status.in_list_sql(&[word.to_owned()])
        );
        let rows = self
            .evaluate_sql_on_newest_rows(table, &[id], &condition, ROWS_PER_STATUS)
            .await;
        let mut states = Vec::new();
        for id in rows.iter().filter_map(|row| row.get(0)) {
            let charge = provider
                .inspect_charge(&ProviderRef::new(id), None)
                .await
                .ok()??
                .charge;
            states.push(match charge.class {
                ChargeStatusClass::Succeeded | ChargeStatusClass::Settled => Succeeded,
                ChargeStatusClass::Reversed => Refunded,
                ChargeStatusClass::Failed => Failed,
                ChargeStatusClass::Open if charge.details.declined_because.is_some() => Failed,
                ChargeStatusClass::Authorised
                | ChargeStatusClass::Pending
                | ChargeStatusClass::Open
                | ChargeStatusClass::Refunding
                | ChargeStatusClass::Disputed
                | ChargeStatusClass::ChargedBack
                | ChargeStatusClass::Unrecognised => return None,
            });
        }
        let first = *states.first()?;
        states.iter().all(|state| *state == first).then_some(first)
    }
}

fn label(state: MappedPaymentState) -> &'static str {
    match state {
        Succeeded => "paid",
        Refunded => "refunded",
        Failed => "failed",
        Open | MappedPaymentState::Created | MappedPaymentState::Unknown => "open",
    }
}
