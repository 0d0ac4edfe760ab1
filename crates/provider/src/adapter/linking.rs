//! Fits an adapter to one shop: its links, its extra headers, and what calibration learned about it.

use strum::VariantArray as _;

use payments::calibration::ProviderCalibrationReport;
use payments::links::{ChargeFieldLinks, ChargeLinkColumn, FurtherLinks, LinkedIdKind};
use reconcile::AccountSource;

use super::file::{headers, optional_duration, parse_keyword, parse_timeout};
use super::object::PARENT_JSON_FIELD;
use super::template::LookupIdKind;
use super::{
    Adapter, LookupConsistency, LookupDefinition, LookupResponseShape, WhoRetriesDeclinedIntent,
};
use crate::declared::TomlSection;
use crate::json::JsonPointer;

impl Adapter {
    /// Reads the keys of `[providers.NAME]` that change how the provider is asked.
    pub fn apply_provider_settings(&mut self, section: &mut TomlSection<'_>) {
        if let Some(links) = section.read_subtable("links") {
            self.links = parse_id_field_mappings(links);
        }
        if let Some(links) = section.read_subtable("further_links") {
            self.further_links = parse_further_links(links);
        }
        self.read_reference_setting(section);
        self.parse_confirms_setting(section);
        let sources = [
            ("listed", AccountSource::Provider),
            ("none", AccountSource::Rows),
        ];
        let parse = |word: &str| parse_keyword(word, &sources);
        if let Some(source) = section.parse_string("connected_accounts", parse) {
            self.account_source = source.into_inner();
        }
        self.apply_id_field_mappings(&self.links.clone());
        if let Some(parameters) = section.read_subtable("list_parameters") {
            self.read_list_parameters(parameters);
        }
        self.timeout = parse_timeout(section).or(self.timeout);
        let rate = super::file::capacity::parse_bounded_count(section, "requests_per_second");
        if rate.is_some() {
            self.capacity.requests_per_second = rate;
            self.capacity.requests_per_endpoint = None;
        }
        let escalate_after = optional_duration(section, "escalate_after");
        self.terms.escalate_after = escalate_after.or(self.terms.escalate_after);
        if let Some(more) = section.read_subtable("headers") {
            let secret = self.auth.as_ref().map(|auth| auth.header.as_str());
            self.headers.extend(headers::parse_headers(more, secret));
        }
    }

    /// Reads `reference`, which links one of our columns to the provider's field for the merchant's id.
    fn read_reference_setting(&mut self, section: &mut TomlSection<'_>) {
        let parse = |word: &str| {
            word.parse::<ChargeLinkColumn>()
                .map_err(|_| format!("must be {}", describe_mappable_id_columns()))
        };
        let Some(column) = section.parse_string("reference", parse) else {
            return;
        };
        let target = column.get_ref().linked_id_kind();
        let mistake = match &self.reference_field {
            None => "this adapter has no field for your reference; use `links` instead",
            Some(_) if self.links.link_for_id_kind(target).is_some() => {
                "`links` already has a field for this id; remove one of the two"
            }
            Some(field) => return self.links.set(*column.get_ref(), field.dotted_path()),
        };
        section.report_error(&column.span(), format!("`reference`: {mistake}"));
    }

    fn parse_confirms_setting(&mut self, section: &mut TomlSection<'_>) {
        let is_stripe = self.kind == "stripe";
        let parse = |word: &str| match word {
            "customer" => Ok(WhoRetriesDeclinedIntent::Customer),
            "server" if is_stripe => Ok(WhoRetriesDeclinedIntent::Server),
            "server" => Err("can be \"server\" only with the adapter `stripe`".to_owned()),
            _ => Err("must be one of: customer, server".to_owned()),
        };
        if let Some(confirms) = section.parse_string("confirms", parse) {
            self.confirms = confirms.into_inner();
        }
    }

    fn read_list_parameters(&mut self, mut section: TomlSection<'_>) {
        let text = |value: &toml::de::DeValue<'_>| value.as_str().map(str::to_owned);
        for (name, value) in section.read_remaining_values("a text in quotes", text) {
            // Some servers take the HTTP method from a parameter such as `_method`.
            if name.get_ref().to_lowercase().contains("method") {
                section.report_error(
                    &name.span(),
                    "this parameter cannot be set, because it may change the method",
                );
                continue;
            }
            let mut lists = self.look_ups.iter().chain(&self.reconciliation_list);
            if lists.any(|list| list.location_parameter.as_ref() == Some(name.get_ref())) {
                self.locations.insert(value);
                continue;
            }
            let all = self
                .look_ups
                .iter_mut()
                .chain(&mut self.reconciliation_list);
            let is_list = |one: &&mut LookupDefinition| {
                one.shape != LookupResponseShape::One
                    && one.matched != Some(LookupIdKind::ProviderRef)
            };
            for list in all.chain(&mut self.changes).filter(is_list) {
                list.path.add_parameter(name.get_ref(), &value);
            }
        }
    }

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

    fn apply_id_field_mappings(&mut self, links: &ChargeFieldLinks) {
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

fn describe_mappable_id_columns() -> String {
    let columns = ChargeLinkColumn::VARIANTS.iter().map(ToString::to_string);
    format!("one of: {}", columns.collect::<Vec<_>>().join(", "))
}

fn parse_id_field_mappings(mut section: TomlSection<'_>) -> ChargeFieldLinks {
    let mut links = ChargeFieldLinks::default();
    let expected = "the provider's field in quotes, such as \"metadata.order_id\"";
    for (name, field) in
        section.read_remaining_values(expected, |value| value.as_str().map(str::to_owned))
    {
        let place = name.span();
        let Ok(column) = name.get_ref().parse::<ChargeLinkColumn>() else {
            section.report_error(
                &place,
                format!("a link must be {}", describe_mappable_id_columns()),
            );
            continue;
        };
        if !is_dotted_field(&field) {
            section.report_error(&place, format!("`{column}` must be {expected}"));
        } else if let Some((other, _)) = links.link_for_id_kind(column.linked_id_kind()) {
            section.report_error(
                &place,
                format!("give either `{other}` or `{column}`, not both"),
            );
        } else {
            links.set(column, field);
        }
    }
    links
}

fn parse_further_links(mut section: TomlSection<'_>) -> FurtherLinks {
    let expected = "\"order\", \"order_code\", \"payment\" or \"reference\". Put a field with a dot in quotes, as in \"metadata.number\" = \"order_code\"";
    let column = |value: &toml::de::DeValue<'_>| {
        let column = value.as_str()?.parse().ok()?;
        (column != ChargeLinkColumn::Key).then_some(column)
    };
    let mut links = FurtherLinks::new();
    for (field, column) in section.read_remaining_values(expected, column) {
        if is_dotted_field(field.get_ref()) {
            links.insert(field.into_inner(), column);
        } else {
            section.report_error(&field.span(), "a field is written like \"metadata.number\"");
        }
    }
    links
}

fn is_dotted_field(field: &str) -> bool {
    !field.split('.').any(str::is_empty) && !field.starts_with('/')
}
