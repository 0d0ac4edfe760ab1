//! Reads one page of a list: its charges, and the value that selects the next page.

use reqwest::Url;

use payments::query::TimeWindow;

use super::read::{self, ParsedCharge};
use crate::adapter::object::PARENT_JSON_FIELD;
use crate::adapter::template::percent_encoded;
use crate::adapter::{
    Adapter, ChargeListTimeFilter, LookupDefinition, LookupResponseShape, PaginationCursorSource,
    Paging,
};
use crate::json::{Json, JsonPointer};

pub const MISSING_LIST_MESSAGE: &str = "the response has no list where the adapter expects one";

#[derive(Debug, Default)]
pub struct ParsedChargePage {
    pub charges: Vec<ParsedCharge>,
    /// The number of items that the provider returned on this page, including those that we left out.
    count: usize,
    last_id: Option<String>,
    /// Whether this page of a list that is sorted by time has reached charges older than the requested period.
    is_past_period: bool,
}

impl ParsedChargePage {
    /// Parses the provider's response for one page of a charge list. `window` is the requested period, if charges are
    /// listed by time.
    pub fn from_response(
        adapter: &Adapter,
        lookup: &LookupDefinition,
        json: &Json,
        window: Option<TimeWindow>,
    ) -> Result<Self, String> {
        let LookupResponseShape::List { items, .. } = &lookup.shape else {
            return Err("this lookup returns one charge, not a list".to_owned());
        };
        let object = adapter.object_kind_by_name(&lookup.object);
        let (outer, inner) = items.split_at_wildcard();
        let entries = json_list_at(json, &outer)?;
        let mut page = Self {
            count: entries.len(),
            ..Self::default()
        };
        let mut add = |item: &Json| {
            let charge = read::parse_charge(adapter, object, item);
            page.last_id = charge.own_id.as_ref().map(ToString::to_string);
            let is_left_out = lookup
                .except
                .as_ref()
                .is_some_and(|except| except.holds(item));
            if !is_left_out && lookup.only.as_ref().is_none_or(|only| only.holds(item)) {
                page.charges.push(charge);
            }
        };
        for entry in entries {
            let Some(inner) = &inner else {
                add(entry);
                continue;
            };
            for item in json_list_at(entry, inner)? {
                add(&item
                    .clone()
                    .with_object_member(PARENT_JSON_FIELD, entry.clone()));
            }
        }
        if let Some(window) = window
            && lookup.sorting != ChargeListTimeFilter::Filtered
        {
            page.retain_charges_in_period(window, lookup.sorting)?;
        }
        Ok(page)
    }

    /// Creates a page that records only its number of items, for a list of objects other than charges. It is used only
    /// to work out which page comes next.
    pub fn from_item_count(count: usize) -> Self {
        Self {
            count,
            ..Self::default()
        }
    }

    /// Keeps only the charges within the period, for a provider that has no filter by time.
    fn retain_charges_in_period(
        &mut self,
        window: TimeWindow,
        sorting: ChargeListTimeFilter,
    ) -> Result<(), String> {
        let second = |charge: &ParsedCharge| charge.created_at.map(|at| at.timestamp());
        let newest = self.charges.first().and_then(second);
        let oldest = self.charges.last().and_then(second);
        let is_sorted = sorting == ChargeListTimeFilter::NewestFirst;
        if is_sorted && newest < oldest {
            return Err("the list does not begin with the newest charge".to_owned());
        }
        let period = window.from.timestamp()..=window.to.timestamp();
        self.is_past_period = is_sorted && oldest.is_some_and(|at| at < *period.start());
        self.charges
            .retain(|charge| second(charge).is_none_or(|at| period.contains(&at)));
        Ok(())
    }

    /// Returns the cursor of the next page, or `None` at the end of the list. `current` is the cursor that was used to
    /// fetch this page.
    pub fn next(
        &self,
        json: &Json,
        paging: &Paging,
        current: Option<&String>,
    ) -> Result<Option<String>, String> {
        if self.is_past_period {
            return Ok(None);
        }
        if let Some(more) = &paging.more {
            let Some(Json::Truth(has_more)) = json.value_at(more) else {
                return Err("the response does not say whether the list has more pages".to_owned());
            };
            if !has_more {
                return Ok(None);
            }
        }
        let current = current.and_then(|number| number.parse::<u64>().ok());
        let count = u64::try_from(self.count).unwrap_or(u64::MAX);
        let cursor = match &paging.cursor {
            PaginationCursorSource::LastRef
                if paging.more.is_none() && Some(count) < paging.size =>
            {
                None
            }
            PaginationCursorSource::LastRef => self.last_id.clone(),
            PaginationCursorSource::At(pointer) => cursor_at(json, pointer)?.map(str::to_owned),
            PaginationCursorSource::InLink(pointer) => cursor_at(json, pointer)?
                .map(|link| next_page_url_parameter(link, &paging.parameter))
                .transpose()?,
            PaginationCursorSource::Offset => {
                let read = current.unwrap_or(0).saturating_add(count);
                numbered_list_has_more(json, paging, read, count)?.then(|| read.to_string())
            }
            PaginationCursorSource::Page { first } => {
                let next = current.unwrap_or(*first).saturating_add(1);
                let read = next.saturating_sub(*first);
                numbered_list_has_more(json, paging, read, count)?.then(|| next.to_string())
            }
        };
        match (cursor, &paging.more) {
            (None, Some(_)) => {
                Err("the response says that more pages follow, but has no cursor".to_owned())
            }
            (cursor, _) => Ok(cursor),
        }
    }
}

/// Returns the request for the page that `cursor` selects.
pub fn request_path_with_cursor(target: &str, paging: &Paging, cursor: &str) -> String {
    let separator = if target.contains('?') { '&' } else { '?' };
    format!(
        "{target}{separator}{}={}",
        paging.parameter,
        percent_encoded(cursor)
    )
}

pub fn json_list_at<'j>(json: &'j Json, at: &JsonPointer) -> Result<&'j [Json], String> {
    let Some(Json::List(items)) = json.value_at(at) else {
        return Err(MISSING_LIST_MESSAGE.to_owned());
    };
    Ok(items)
}

fn cursor_at<'j>(json: &'j Json, at: &JsonPointer) -> Result<Option<&'j str>, String> {
    let Some(value) = json.value_at(at) else {
        return Ok(None);
    };
    let text = value.scalar_text();
    let text = text.ok_or("the page cursor in the response is not a string")?;
    Ok(Some(text).filter(|text| !text.is_empty()))
}

/// Takes one parameter from the address of the next page. The address itself is never requested.
fn next_page_url_parameter(link: &str, name: &str) -> Result<String, String> {
    let url = Url::parse("https://provider.invalid").and_then(|base| base.join(link));
    let value = url.ok().and_then(|url| {
        let mut pairs = url.query_pairs();
        pairs.find_map(|(key, value)| (key == name).then(|| value.into_owned()))
    });
    value.ok_or_else(|| format!("the link to the next page has no parameter `{name}`"))
}

/// Whether a list that is paged by offset or page number has another page. `read` is the number of items or pages read
/// so far, and `count` is the number of items on this page.
fn numbered_list_has_more(
    json: &Json,
    paging: &Paging,
    read: u64,
    count: u64,
) -> Result<bool, String> {
    let Some(total) = &paging.total else {
        let full = paging.size.filter(|_| paging.more.is_none());
        return Ok(count >= full.unwrap_or(1).max(1));
    };
    let total = json.value_at(total).and_then(Json::scalar_text);
    let total = total.and_then(|total| total.parse::<u64>().ok());
    let total = total.ok_or("the response does not say how long the list is")?;
    if count == 0 && read < total {
        return Err("the list ended before its stated length".to_owned());
    }
    Ok(read < total)
}
