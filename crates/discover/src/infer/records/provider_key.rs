//! Learns the idempotency key that a service sends to its provider, from charges that show it.

use std::collections::BTreeSet;

use payments::evidence::ObservedCharge;
use rehearsal::history::{PaymentHistorySample, PaymentOperationRowKind, SampledPaymentOperation};

use crate::infer::basis::Basis::{self, Answered, Proven};
use crate::sample::row;
use crate::{DiscoveredDatabase, ProposedDatabaseMapping};
use mapping::ColumnRoleSource;

/// The maximum length of a provider idempotency key for which a template is searched.
const MAX_KEY_LENGTH: usize = 255;

/// The minimum length of a placeholder's value when the idempotency key's template is inferred from a single charge. A
/// shorter value could match by chance.
const MIN_VALUE_LENGTH_FOR_SINGLE_SAMPLE: usize = 8;

/// A sample from which the template of the provider's idempotency key is inferred: the key that one charge shows, and
/// the value of each placeholder for that charge's payment.
struct ProviderKeyExample<'a> {
    key: &'a str,
    values: Vec<&'a str>,
}

impl ProposedDatabaseMapping {
    /// Returns the placeholders that this table mapping allows in a template of the idempotency key sent to the
    /// provider.
    pub fn provider_key_placeholders(&self) -> Vec<&'static str> {
        let early_payments = self
            .payments
            .as_ref()
            .filter(|_| !self.lacks_idempotency_link() && !self.inserts_payment_on_completion());
        let with_order = early_payments.or(self.idempotency_table_if_separate());
        let sources = [
            ("{key}", self.written_records(), "key"),
            ("{scope}", self.written_records(), "scope"),
            ("{payment}", early_payments, "id"),
            ("{order}", with_order, "order_id"),
        ];
        sources
            .into_iter()
            .filter(|(_, relation, role)| {
                relation.is_some_and(|found| found.field_mapping_for_role(role).is_some())
            })
            .map(|(placeholder, ..)| placeholder)
            .collect()
    }

    fn unmap_provider_key(&mut self) {
        for relation in self.payments.iter_mut().chain(&mut self.records) {
            relation.remove_field_mapping("provider_key");
        }
    }

    /// Sets the template of the provider's idempotency key on the table of records, or on the payments if there is none.
    pub fn set_provider_key_template(&mut self, template: String, basis: Basis) {
        self.unmap_provider_key();
        let is_separate = self.idempotency_table_if_separate().is_some();
        let relation = if is_separate {
            &mut self.records
        } else {
            &mut self.payments
        };
        if let Some(relation) = relation {
            relation.set_field_mapping("provider_key", ColumnRoleSource::Template(template), basis);
        }
    }
}

impl DiscoveredDatabase {
    /// Maps the idempotency key that the service sends to the provider. `charges` has the provider's charge for each
    /// operation of `history`.
    ///
    /// A column that holds the key beats a template, whose fixed text may fit only the sampled charges, as `_attempt1` does.
    pub fn infer_provider_idempotency_key(
        &mut self,
        history: &PaymentHistorySample,
        charges: &[Option<&ObservedCharge>],
    ) {
        let mut tables = self.proposal.payments.iter().chain(&self.proposal.records);
        if tables.any(|table| table.basis_of("provider_key") == Some(Answered)) {
            return;
        }
        let pairs: Vec<(&SampledPaymentOperation, &str)> = history
            .operations
            .iter()
            .zip(charges)
            .filter_map(|(operation, charge)| {
                Some((operation, (*charge)?.provider_key.as_ref()?.as_str()))
            })
            .collect();
        if let Some(column) = column_with_keys(history, &pairs) {
            self.proposal.unmap_provider_key();
            if let Some(payments) = &mut self.proposal.payments {
                payments.set_field_mapping("provider_key", ColumnRoleSource::One(column), Proven);
            }
            return;
        }
        let names = self.proposal.provider_key_placeholders();
        let examples: Vec<ProviderKeyExample<'_>> = pairs
            .iter()
            .map(|(operation, key)| ProviderKeyExample {
                key,
                values: names
                    .iter()
                    .map(|name| placeholder_value(operation, name, history))
                    .collect(),
            })
            .collect();
        if let Some(template) = find_idempotency_key_template(&names, &examples) {
            self.proposal.set_provider_key_template(template, Proven);
        }
    }
}

/// Returns the payments' column that has each charge's key, and that is filled before the call. A column with another
/// role, such as the client's key, has its placeholder.
fn column_with_keys(
    history: &PaymentHistorySample,
    pairs: &[(&SampledPaymentOperation, &str)],
) -> Option<String> {
    let payment = PaymentOperationRowKind::Payment;
    let table = history.tables.get(&payment)?;
    if pairs.is_empty() || history.inserts_payment_row_on_completion() {
        return None;
    }
    let holds = |operation: &SampledPaymentOperation, name: &str, key: &str| {
        operation.written(payment, name) == Some(&key.into())
    };
    for column in &table.columns {
        let name = &column.name;
        let is_free = matches!(column.role.as_deref(), None | Some("provider_key"));
        let mut operations = pairs.iter().map(|(operation, _)| operation);
        let has_client_keys = table.own_key.as_ref() == Some(name)
            || operations.any(|paid| holds(paid, name, paid.detail.record.id.key.as_str()));
        let has_every_key = pairs.iter().all(|(paid, key)| holds(paid, name, key));
        let mut open_rows = table.unfinished.iter();
        let is_filled_early = open_rows.all(|open| !row::is_column_null(&open.values, name));
        if is_free && !has_client_keys && has_every_key && is_filled_early {
            return Some(name.clone());
        }
    }
    None
}

fn placeholder_value<'a>(
    operation: &'a SampledPaymentOperation,
    placeholder: &str,
    history: &PaymentHistorySample,
) -> &'a str {
    let record = &operation.detail.record;
    // Where the payment carries its own key, the operation is named by the payment's id.
    let own_key = || {
        let table = history.tables.get(&PaymentOperationRowKind::Payment)?;
        let column = table.own_key.as_ref()?;
        operation
            .rows
            .get(&PaymentOperationRowKind::Payment)?
            .get(column)?
            .as_str()
    };
    match placeholder {
        "{key}" => own_key().unwrap_or(record.id.key.as_str()),
        "{scope}" => record.id.scope.as_str(),
        "{payment}" => record.payment.as_ref().map_or("", |id| id.as_str()),
        _ => record.order.as_ref().map_or("", |id| id.as_str()),
    }
}

/// Finds a template, such as `pay:{scope}:{key}`, that reproduces the provider's idempotency key of every example.
/// Placeholders that come earlier in `names` are preferred, and any placeholder is preferred to fixed text.
fn find_idempotency_key_template(
    names: &[&str],
    examples: &[ProviderKeyExample<'_>],
) -> Option<String> {
    let keys: Vec<&str> = examples.iter().map(|example| example.key).collect();
    let first = keys.first()?;
    if keys.iter().any(|key| key.len() > MAX_KEY_LENGTH) {
        return None;
    }
    let template = template_for_key_suffixes(names, examples, &keys, &mut BTreeSet::new())?;
    let identifies = |(nth, name): (usize, &&str)| {
        let is_distinctive = keys.iter().any(|key| key != first)
            || examples.iter().all(|one| {
                one.values
                    .get(nth)
                    .is_some_and(|value| value.len() >= MIN_VALUE_LENGTH_FOR_SINGLE_SAMPLE)
            });
        *name != "{scope}" && template.contains(name) && is_distinctive
    };
    names.iter().enumerate().any(identifies).then_some(template)
}

/// Returns a template that produces the still unmatched suffix of every example idempotency key. `dead_ends` holds the
/// suffix lengths for which no template exists, so that they are not tried again.
fn template_for_key_suffixes(
    names: &[&str],
    examples: &[ProviderKeyExample<'_>],
    rests: &[&str],
    dead_ends: &mut BTreeSet<Vec<usize>>,
) -> Option<String> {
    if rests.iter().all(|rest| rest.is_empty()) {
        return Some(String::new());
    }
    if !dead_ends.insert(rests.iter().map(|rest| rest.len()).collect()) {
        return None;
    }
    for (nth, name) in names.iter().enumerate() {
        let after = rests.iter().zip(examples).map(|(rest, example)| {
            rest.strip_prefix(example.values.get(nth).filter(|value| !value.is_empty())?)
        });
        if let Some(after) = after.collect::<Option<Vec<&str>>>()
            && let Some(tail) = template_for_key_suffixes(names, examples, &after, dead_ends)
        {
            return Some(format!("{name}{tail}"));
        }
    }
    let letter = rests.first()?.chars().next()?;
    let after: Option<Vec<&str>> = rests.iter().map(|rest| rest.strip_prefix(letter)).collect();
    let tail = template_for_key_suffixes(names, examples, &after?, dead_ends)?;
    let doubled = ['{', '}'].contains(&letter).then_some(letter);
    Some(
        std::iter::once(letter)
            .chain(doubled)
            .chain(tail.chars())
            .collect(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn infer_template_from_examples(examples: &[(&str, [&str; 3])]) -> Option<String> {
        let examples: Vec<ProviderKeyExample<'_>> = examples
            .iter()
            .map(|(key, values)| ProviderKeyExample {
                key,
                values: values.to_vec(),
            })
            .collect();
        find_idempotency_key_template(&["{key}", "{scope}", "{payment}"], &examples)
    }

    #[test]
    fn template_must_reproduce_every_example_key() {
        let scoped = [
            ("pay:acme:k1", ["k1", "acme", "1"]),
            ("pay:acme:k2", ["k2", "acme", "2"]),
        ];
        assert_eq!(
            infer_template_from_examples(&scoped).unwrap(),
            "pay:{scope}:{key}"
        );
        let numbered = [("v1-1", ["a", "s", "1"]), ("v1-12", ["b", "s", "12"])];
        assert_eq!(
            infer_template_from_examples(&numbered).unwrap(),
            "v1-{payment}"
        );
        let hashed = [("9f86d0", ["a", "s", "9"]), ("60303a", ["b", "s", "6"])];
        assert_eq!(infer_template_from_examples(&hashed), None);
    }

    #[test]
    fn key_template_is_not_inferred_from_one_short_value_or_scope_alone() {
        assert_eq!(
            infer_template_from_examples(&[("charge-1", ["a", "s", "1"])]),
            None
        );
        assert_eq!(
            infer_template_from_examples(&[("t:a", ["x", "a", "1"]), ("t:b", ["y", "b", "2"])]),
            None
        );
        assert_eq!(
            infer_template_from_examples(&[("c-7f3a9b21", ["7f3a9b21", "s", "1"])]).unwrap(),
            "c-{key}"
        );
    }
}
