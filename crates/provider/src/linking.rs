//! Fits an adapter to one shop: its links, its extra headers, and what calibration learned about it.

use strum::VariantArray as _;

use payments::calibration::CalibrationReport;
use payments::links::{LinkColumn, LinkTarget, Links};

use super::adapter::{Adapter, Consistency, LookUp};
use super::declared::Section;
use super::file::headers;
use super::json::Pointer;
use super::template::Id;

impl Adapter {
    /// Reads `links` and `headers` of `[providers.NAME]`.
    pub fn configure(&mut self, section: &mut Section<'_>) {
        if let Some(links) = section.section("links") {
            self.links = read_links(links);
            self.apply(&self.links.clone());
        }
        if let Some(more) = section.section("headers") {
            let secret = self.auth.as_ref().map(|auth| auth.header.as_str());
            self.headers.extend(headers::read(more, secret));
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
        adapter
    }

    fn apply(&mut self, links: &Links) {
        for (column, field) in links.iter() {
            let pointer = Pointer::from_dotted(field);
            // A link through a field that only a wrapper has is useless unless that wrapper is read.
            let wrappers = self.objects.iter().filter(|object| {
                object.of_charge.is_some() && self.wrapper_fields.contains(&pointer)
            });
            let names: Vec<String> = wrappers.map(|object| object.name.clone()).collect();
            self.used_objects.extend(names);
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
            object.fields.set_link(target, field.cloned());
        }
    }
}

fn read_links(mut section: Section<'_>) -> Links {
    let mut links = Links::default();
    let expected = "the provider's field in quotes, such as \"metadata.order_id\"";
    for (name, field) in section.rest(expected, |value| value.as_str().map(str::to_owned)) {
        let place = name.span();
        let Ok(column) = name.get_ref().parse::<LinkColumn>() else {
            let known: Vec<String> = LinkColumn::VARIANTS
                .iter()
                .map(ToString::to_string)
                .collect();
            section.wrong(
                &place,
                format!("a link must be one of: {}", known.join(", ")),
            );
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
