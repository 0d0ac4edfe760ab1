//! Explains why a provider does not know a stored id, where the key and the account are not the reason.

use payments::evidence::{LookupOutcome, LookupTraceEntry, UnknownIdReason};
use payments::ids::ProviderRef;
use payments::query::ProviderLookUpQuery;

use crate::adapter::{Adapter, LookupDefinition};

impl Adapter {
    /// Returns the kind of object that an id names, if `[other_ids]` has its prefix.
    pub(crate) fn unsupported_object_kind(&self, id: &ProviderRef) -> Option<&str> {
        let mut kinds = self.other_ids.iter();
        let (_, kind) = kinds.rfind(|(prefix, _)| id.as_str().starts_with(*prefix))?;
        self.object_kind_for_id(id).name.is_empty().then_some(kind)
    }

    /// Whether `lookup` fetches by provider id and accepts ids of this format.
    fn lookup_accepts_id(&self, lookup: &LookupDefinition, id: &ProviderRef) -> bool {
        let object = self.object_kind_by_name(&lookup.object);
        lookup.is_by_provider_id()
            && (object.prefixes.is_empty() || object.is_identified_by_id_prefix(id))
            && lookup.values.accepts_value(id.as_str())
    }

    /// Returns sentences that name the kind of an id, if no lookup is meant for that kind.
    pub fn explain_unsupported_id(&self, id: &ProviderRef) -> Option<String> {
        let name = &self.name;
        let fits = self
            .look_ups
            .iter()
            .any(|lookup| self.lookup_accepts_id(lookup, id));
        let what = match self.unsupported_object_kind(id) {
            Some(kind) => format!("is the id of {kind}, which unstuck cannot look up at {name}"),
            None if fits || !self.has_lookup_by_id() => return None,
            None => format!("is not a kind of id that unstuck can look up at {name}"),
        };
        Some(format!(
            "{id}, which our database stores, {what}. Map `provider_ref` to the id of the payment \
             or of its checkout, and `provider` if the table also holds other payment methods."
        ))
    }
}

/// If a provider lookup did not find the stored charge id, adds the reason to its request trace.
pub fn explain_unknown_stored_id(
    adapter: &Adapter,
    query: &ProviderLookUpQuery,
    outcome: &mut LookupOutcome,
    steps: &mut Vec<LookupTraceEntry>,
) {
    let Some(id) = &query.provider_ref else {
        return;
    };
    match outcome {
        LookupOutcome::Found { observed, .. } => {
            if adapter.unsupported_object_kind(id).is_some() {
                // Our own id on a charge shows that the stored id stands for that charge.
                for charge in observed.iter_mut() {
                    if charge.has_any_id_from_query(query) && !charge.is_known_by_id(id) {
                        charge.aliases.push(id.clone());
                    }
                }
            }
            if observed.iter().any(|charge| charge.is_known_by_id(id)) {
                return;
            }
        }
        LookupOutcome::NotFound { .. } => {}
        LookupOutcome::Unreachable { .. } => return,
    }
    if let Some(why) = adapter.explain_unsupported_id(id) {
        steps.push(UnknownIdReason::OtherKind(why).into());
    } else if let Some(why) = &adapter.caveats.unknown_id {
        let name = &adapter.name;
        let why = format!("{name} does not know {id}, which our database stores. {why}");
        steps.push(UnknownIdReason::HiddenIfUnpaid(why).into());
    }
}
