//! Fits an adapter to one shop: its links, its extra headers, and what calibration learned about it.

use strum::VariantArray as _;

use payments::calibration::CalibrationReport;
use payments::links::{LinkColumn, LinkTarget, Links};

use super::adapter::{Adapter, Confirms, Consistency, LookUp, Shape};
use super::declared::Section;
use super::file::{duration, headers, timeout};
use super::json::Pointer;
use super::object::PARENT;
use super::template::Id;

impl Adapter {
    /// Reads the keys of `[providers.NAME]` that change how the provider is asked.
    pub fn configure(&mut self, section: &mut Section<'_>) {
        if let Some(links) = section.section("links") {
            self.links = read_links(links);
        }
        self.read_reference(section);
        self.read_confirms(section);
        self.apply(&self.links.clone());
        if let Some(parameters) = section.section("list_parameters") {
            self.read_list_parameters(parameters);
        }
        self.timeout = timeout(section).or(self.timeout);
        let rate = super::file::capacity::count(section, "requests_per_second");
        self.capacity.requests_per_second = rate.or(self.capacity.requests_per_second);
        let escalate_after = duration(section, "escalate_after");
        self.terms.escalate_after = escalate_after.or(self.terms.escalate_after);
        if let Some(more) = section.section("headers") {
            let secret = self.auth.as_ref().map(|auth| auth.header.as_str());
            self.headers.extend(headers::read(more, secret));
        }
    }

    /// Reads `reference`, which links one of our columns to the provider's field for the merchant's id.
    fn read_reference(&mut self, section: &mut Section<'_>) {
        let parse = |word: &str| {
            word.parse::<LinkColumn>()
                .map_err(|_| format!("must be {}", one_of_columns()))
        };
        let Some(column) = section.parsed("reference", parse) else {
            return;
        };
        let target = column.get_ref().target();
        let mistake = match &self.reference_field {
            None => "this adapter has no field for your reference; use `links` instead",
            Some(_) if self.links.to(target).is_some() => {
                "`links` already has a field for this id; remove one of the two"
            }
            Some(field) => return self.links.set(*column.get_ref(), field.dotted()),
        };
        section.wrong(&column.span(), format!("`reference`: {mistake}"));
    }

    fn read_confirms(&mut self, section: &mut Section<'_>) {
        let is_stripe = self.kind == "stripe";
        let parse = |word: &str| match word {
            "customer" => Ok(Confirms::Customer),
            "server" if is_stripe => Ok(Confirms::Server),
            "server" => Err("can be \"server\" only with the adapter `stripe`".to_owned()),
            _ => Err("must be one of: customer, server".to_owned()),
        };
        if let Some(confirms) = section.parsed("confirms", parse) {
            self.confirms = confirms.into_inner();
        }
    }

    fn read_list_parameters(&mut self, mut section: Section<'_>) {
        let text = |value: &toml::de::DeValue<'_>| value.as_str().map(str::to_owned);
        for (name, value) in section.rest("a text in quotes", text) {
            // Some servers take the HTTP method from a parameter such as `_method`.
            if name.get_ref().to_lowercase().contains("method") {
                section.wrong(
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
            let is_list =
                |one: &&mut LookUp| one.shape != Shape::One && one.matched != Some(Id::ProviderRef);
            for list in all.chain(&mut self.changes).filter(is_list) {
                list.path.add_parameter(name.get_ref(), &value);
            }
        }
    }

    /// The declared links that calibration can check. A charge that is read by its id may lack the
    /// reference, as Razorpay's does.
    pub(super) fn links_to_check(&self) -> Links {
        let is_hidden = |field: &str| {
            self.is_reference(field)
                && !self.link_fields.is_empty()
                && !self
                    .link_fields
                    .iter()
                    .any(|at| field.starts_with(&at.dotted()))
        };
        let mut links = Links::default();
        for (column, field) in self.links.iter().filter(|(_, field)| !is_hidden(field)) {
            links.set(column, field);
        }
        links
    }

    pub(super) fn is_reference(&self, field: &str) -> bool {
        self.reference_field == Some(Pointer::from_dotted(field))
    }

    /// Makes the look-ups by reference send our order or our key, because the shop sent that.
    fn use_as_reference(&mut self, target: LinkTarget) {
        let id = match target {
            LinkTarget::Payment => return,
            LinkTarget::Order => Id::Order,
            LinkTarget::Key => Id::ProviderKey,
        };
        if self.main.fields.reference == self.reference_field {
            self.set_link(LinkTarget::Payment, None);
        }
        for look_up in &mut self.look_ups {
            if look_up.matched == Some(Id::Payment)
                && let Some(path) = look_up.path.with_payment_as(id)
            {
                look_up.path = path;
                look_up.matched = Some(id);
            }
        }
    }

    /// The links that the adapter file itself expects, such as `metadata.order_id`.
    pub fn default_links(&self) -> Links {
        let mut links = Links::default();
        for column in [LinkColumn::Order, LinkColumn::Payment, LinkColumn::Key] {
            if let Some(field) = self.main.fields.link(column.target()) {
                links.set(column, field.dotted());
            }
        }
        links
    }

    /// Returns the adapter with the results of a calibration applied.
    pub(super) fn calibrated(&self, report: &CalibrationReport) -> Self {
        let mut adapter = self.clone();
        for (column, field) in self.default_links().iter() {
            if report.misleading_fields.contains(field) {
                adapter.set_link(column.target(), None);
            }
        }
        adapter.apply(&report.links);
        adapter.used_objects.extend(report.objects.iter().cloned());
        adapter.locations.extend(report.locations.iter().cloned());
        let misleads = |field: &String| self.is_reference(field);
        if report.misleading_fields.iter().any(misleads) {
            adapter.drop_searches_by_payment();
        }
        adapter
    }

    /// Removes the searches by our payment's id for a shop that sends another value as its
    /// reference, if a list by time can take their place. They could find only another customer's charge.
    fn drop_searches_by_payment(&mut self) {
        let is_listed = self.look_ups.iter().any(|one| one.matched.is_none());
        if is_listed && self.main.fields.reference.is_none() {
            self.look_ups.retain(|one| {
                one.matched != Some(Id::Payment) || one.consistency == Consistency::Strong
            });
        }
    }

    /// Returns the adapter for a shop that sends this column as its reference.
    pub(super) fn with_reference(&self, column: LinkColumn) -> Option<Self> {
        let mut adapter = self.clone();
        adapter
            .links
            .set(column, self.reference_field.as_ref()?.dotted());
        adapter.apply(&adapter.links.clone());
        Some(adapter)
    }

    fn apply(&mut self, links: &Links) {
        // The reference may equal two of our ids, as where a payment has the id of its order.
        let of_payment = links.to(LinkTarget::Payment);
        let holds_payment = of_payment.is_some_and(|(_, field)| self.is_reference(field));
        for (column, field) in links.iter() {
            if self.is_reference(field) && !holds_payment {
                self.use_as_reference(column.target());
            }
            let pointer = Pointer::from_dotted(field);
            // A link through a field that only a wrapper has is useless unless that wrapper is read.
            let wrappers = self.objects.iter().filter(|object| {
                object.of_charge.is_some() && self.wrapper_fields.contains(&pointer)
            });
            let names: Vec<String> = wrappers.map(|object| object.name.clone()).collect();
            self.used_objects.extend(names);
            if pointer.is_within(PARENT) {
                self.used_objects.insert(PARENT.to_owned());
            }
            self.set_link(column.target(), Some(&pointer));
            self.links.set(column, field);
        }
        // Often only the first search is sent, so the searches by a known link go first. Other look-ups keep their places.
        let links = &self.links;
        let is_search = |look_up: &LookUp| look_up.consistency == Consistency::Search;
        for searches in self
            .look_ups
            .chunk_by_mut(|one, next| is_search(one) && is_search(next))
        {
            searches.sort_by_key(|search| {
                let target = search.matched.and_then(Id::link_target);
                target.and_then(|target| links.to(target)).is_none()
            });
        }
    }

    fn set_link(&mut self, target: LinkTarget, field: Option<&Pointer>) {
        for object in self.objects.iter_mut().chain([&mut self.main]) {
            let own = field.map(|field| object.counterpart(field).clone());
            object.fields.set_link(target, own);
        }
    }
}

fn one_of_columns() -> String {
    let columns = LinkColumn::VARIANTS.iter().map(ToString::to_string);
    format!("one of: {}", columns.collect::<Vec<_>>().join(", "))
}

fn read_links(mut section: Section<'_>) -> Links {
    let mut links = Links::default();
    let expected = "the provider's field in quotes, such as \"metadata.order_id\"";
    for (name, field) in section.rest(expected, |value| value.as_str().map(str::to_owned)) {
        let place = name.span();
        let Ok(column) = name.get_ref().parse::<LinkColumn>() else {
            section.wrong(&place, format!("a link must be {}", one_of_columns()));
            continue;
        };
        if field.split('.').any(str::is_empty) || field.starts_with('/') {
            section.wrong(&place, format!("`{column}` must be {expected}"));
        } else if let Some((other, _)) = links.to(column.target()) {
            section.wrong(
                &place,
                format!("give either `{other}` or `{column}`, not both"),
            );
        } else {
            links.set(column, field);
        }
    }
    links
}
