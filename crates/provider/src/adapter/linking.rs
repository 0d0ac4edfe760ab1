//! Fits an adapter to one shop: its links, and what calibration learned about it.

use payments::calibration::ProviderCalibrationReport;
use payments::links::{ChargeFieldLinks, ChargeLinkColumn, LinkedIdKind};

use super::object::PARENT_JSON_FIELD;
use super::template::LookupIdKind;
use super::{Adapter, LookupConsistency, LookupDefinition};
use crate::json::JsonPointer;

impl Adapter {
    /// Returns the declared links from our ids to provider fields that can be verified by test lookups of paid
    /// payments (calibration). A charge that is fetched by its id may lack the merchant reference, as at Razorpay, so
    /// that link may be left out.
    pub(crate) fn id_links_visible_on_fetched_charge(&self) -> ChargeFieldLinks {
        let is_hidden = |field: &str| {
            self.is_reference_field(field)
                && !self.link_fields.is_empty()
                && !self
                    .link_fields
                    .iter()
                    .any(|at| field.starts_with(&at.dotted_path()))
        };
        let mut links = ChargeFieldLinks::default();
        for (column, field) in self.links.iter().filter(|(_, field)| !is_hidden(field)) {
            links.set(column, field);
        }
        links
    }

    pub(crate) fn is_reference_field(&self, field: &str) -> bool {
        self.reference_field == Some(JsonPointer::from_dotted(field))
    }

    /// Makes the lookups by merchant reference search for our order id or our idempotency key, because the shop sent
    /// that id to the provider as its merchant reference.
    fn use_id_as_merchant_reference(&mut self, target: LinkedIdKind) {
        let id = match target {
            LinkedIdKind::Payment => return,
            LinkedIdKind::Order => LookupIdKind::Order,
            LinkedIdKind::Key => LookupIdKind::ProviderKey,
        };
        if self.main.fields.reference == self.reference_field {
            self.set_id_field_for_all_object_kinds(LinkedIdKind::Payment, None);
        }
        for lookup in &mut self.look_ups {
            if lookup.matched == Some(LookupIdKind::Payment)
                && let Some(path) = lookup.path.replace_payment_placeholder(id)
            {
                lookup.path = path;
                lookup.matched = Some(id);
            }
        }
    }

    /// Returns the provider fields in which the adapter file itself expects our ids, such as `metadata.order_id`.
    pub(crate) fn default_id_field_mappings(&self) -> ChargeFieldLinks {
        let mut links = ChargeFieldLinks::default();
        for column in [
            ChargeLinkColumn::Order,
            ChargeLinkColumn::Payment,
            ChargeLinkColumn::Key,
        ] {
            if let Some(field) = self.main.fields.merchant_id_field(column.linked_id_kind()) {
                links.set(column, field.dotted_path());
            }
        }
        links
    }

    /// Returns a copy of the adapter that uses what the calibration learned about this shop, such as the charge fields
    /// that hold our ids.
    pub(crate) fn with_calibration_applied(&self, report: &ProviderCalibrationReport) -> Self {
        let mut adapter = self.clone();
        for (column, field) in self.default_id_field_mappings().iter() {
            if report.misleading_fields.contains(field) {
                adapter.set_id_field_for_all_object_kinds(column.linked_id_kind(), None);
            }
        }
        adapter.apply_id_field_mappings(&report.links);
        adapter.used_objects.extend(report.objects.iter().cloned());
        adapter.locations.extend(report.locations.iter().cloned());
        let misleads = |field: &String| self.is_reference_field(field);
        if report.misleading_fields.iter().any(misleads) {
            adapter.drop_useless_payment_id_searches();
        }
        adapter
    }

    /// Removes the adapter's searches by our payment id if a list of charges by time can replace them. This is for a
    /// shop that sends another value as its merchant reference, where such a search could only find another customer's
    /// charge.
    fn drop_useless_payment_id_searches(&mut self) {
        let is_listed = self.look_ups.iter().any(|one| one.matched.is_none());
        if is_listed && self.main.fields.reference.is_none() {
            self.look_ups.retain(|one| {
                one.matched != Some(LookupIdKind::Payment)
                    || one.consistency == LookupConsistency::Strong
            });
        }
    }

    /// Returns a copy of the adapter for a shop that sends the value of `column` to the provider as its merchant
    /// reference.
    pub(crate) fn with_merchant_reference_column(&self, column: ChargeLinkColumn) -> Option<Self> {
        let mut adapter = self.clone();
        adapter
            .links
            .set(column, self.reference_field.as_ref()?.dotted_path());
        adapter.apply_id_field_mappings(&adapter.links.clone());
        Some(adapter)
    }

    pub(super) fn apply_id_field_mappings(&mut self, links: &ChargeFieldLinks) {
        // The reference may equal two of our ids, as where a payment has the id of its order.
        let of_payment = links.link_for_id_kind(LinkedIdKind::Payment);
        let holds_payment = of_payment.is_some_and(|(_, field)| self.is_reference_field(field));
        for (column, field) in links.iter() {
            if self.is_reference_field(field) && !holds_payment {
                self.use_id_as_merchant_reference(column.linked_id_kind());
            }
            let pointer = JsonPointer::from_dotted(field);
            // A link through a field that only a wrapper has is useless unless that wrapper is read.
            let wrappers = self.objects.iter().filter(|object| {
                object.of_charge.is_some() && self.wrapper_fields.contains(&pointer)
            });
            let names: Vec<String> = wrappers.map(|object| object.name.clone()).collect();
            self.used_objects.extend(names);
            if pointer.starts_with_member(PARENT_JSON_FIELD) {
                self.used_objects.insert(PARENT_JSON_FIELD.to_owned());
            }
            self.set_id_field_for_all_object_kinds(column.linked_id_kind(), Some(&pointer));
            self.links.set(column, field);
        }
        // Often only the first search is sent, so the searches by a known link go first. Other lookups keep their places.
        let links = &self.links;
        let is_search = |lookup: &LookupDefinition| lookup.consistency == LookupConsistency::Search;
        for searches in self
            .look_ups
            .chunk_by_mut(|one, next| is_search(one) && is_search(next))
        {
            searches.sort_by_key(|search| {
                let target = search.matched.and_then(LookupIdKind::merchant_id_kind);
                target
                    .and_then(|target| links.link_for_id_kind(target))
                    .is_none()
            });
        }
    }

    fn set_id_field_for_all_object_kinds(
        &mut self,
        target: LinkedIdKind,
        field: Option<&JsonPointer>,
    ) {
        for object in self.objects.iter_mut().chain([&mut self.main]) {
            let own = field.map(|field| object.equivalent_of_charge_field(field).clone());
            object.fields.set_merchant_id_field(target, own);
        }
    }
}
