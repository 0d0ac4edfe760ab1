//! Reads one page of a list: its charges, and the value that selects the next page.

use reqwest::Url;

use payments::query::Window;

use super::adapter::{Adapter, Cursor, LookUp, Paging, Shape, Sorting};
use super::json::{Json, Pointer};
use super::object::PARENT;
use super::read::{self, Charge};
use super::template::encoded;

const NO_LIST: &str = "the response has no list where the adapter expects one";

#[derive(Debug, Default)]
pub struct Page {
    pub charges: Vec<Charge>,
    /// The number of entries that the provider counts, including those that were left out.
    count: usize,
    last_id: Option<String>,
    /// Whether a list that is sorted by time has reached the time before the requested period.
    is_past_period: bool,
}

impl Page {
    /// Reads a response of a list. `window` is the requested period of a list by time.
    pub fn read(
        adapter: &Adapter,
        look_up: &LookUp,
        json: &Json,
        window: Option<Window>,
    ) -> Result<Self, String> {
        let Shape::List { items, .. } = &look_up.shape else {
            return Err("this look-up returns one charge, not a list".to_owned());
        };
        let object = adapter.object(&look_up.object);
        let (outer, inner) = items.split_at_star();
        let entries = list(json, &outer)?;
        let mut page = Self {
            count: entries.len(),
            ..Self::default()
        };
        let mut add = |item: &Json| {
            let charge = read::charge(adapter, object, item);
            page.last_id = charge.own_id.as_ref().map(ToString::to_string);
            if look_up.only.as_ref().is_none_or(|only| only.holds(item)) {
                page.charges.push(charge);
            }
        };
        for entry in entries {
            let Some(inner) = &inner else {
                add(entry);
                continue;
            };
            for item in list(entry, inner)? {
                add(&item.clone().with_member(PARENT, entry.clone()));
            }
        }
        if let Some(window) = window.filter(|_| look_up.sorting != Sorting::Filtered) {
            page.keep_period(window, look_up.sorting)?;
        }
        Ok(page)
    }

    /// A page of entries that are not charges. It serves only to find the next page.
    pub fn of_length(count: usize) -> Self {
        Self {
            count,
            ..Self::default()
        }
    }

    /// Applies the period on our side, for a provider that has no filter by time.
    fn keep_period(&mut self, window: Window, sorting: Sorting) -> Result<(), String> {
        let second = |charge: &Charge| charge.created_at.map(|at| at.timestamp());
        let newest = self.charges.first().and_then(second);
        let oldest = self.charges.last().and_then(second);
        let is_sorted = sorting == Sorting::NewestFirst;
        if is_sorted && newest < oldest {
            return Err("the list does not begin with the newest charge".to_owned());
        }
        let period = window.from.timestamp()..=window.to.timestamp();
        self.is_past_period = is_sorted && oldest.is_some_and(|at| at < *period.start());
        self.charges
            .retain(|charge| second(charge).is_none_or(|at| period.contains(&at)));
        Ok(())
    }

    /// Returns the cursor of the next page, or `None` at the end of the list. `current` selected this page.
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
            let Some(Json::Truth(has_more)) = json.at(more) else {
                return Err("the response does not say whether the list has more pages".to_owned());
            };
            if !has_more {
                return Ok(None);
            }
        }
        let current = current.and_then(|number| number.parse::<u64>().ok());
        let count = u64::try_from(self.count).unwrap_or(u64::MAX);
        let cursor = match &paging.cursor {
            Cursor::LastRef if paging.more.is_none() && Some(count) < paging.size => None,
            Cursor::LastRef => self.last_id.clone(),
            Cursor::At(pointer) => cursor_at(json, pointer)?.map(str::to_owned),
            Cursor::InLink(pointer) => cursor_at(json, pointer)?
                .map(|link| parameter_of(link, &paging.parameter))
                .transpose()?,
            Cursor::Offset => {
                let read = current.unwrap_or(0).saturating_add(count);
                has_more(json, paging, read, count)?.then(|| read.to_string())
            }
            Cursor::Page { first } => {
                let next = current.unwrap_or(*first).saturating_add(1);
                let read = next.saturating_sub(*first);
                has_more(json, paging, read, count)?.then(|| next.to_string())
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
pub fn target_with_cursor(target: &str, paging: &Paging, cursor: &str) -> String {
    let separator = if target.contains('?') { '&' } else { '?' };
    format!(
        "{target}{separator}{}={}",
        paging.parameter,
        encoded(cursor)
    )
}

pub fn list<'j>(json: &'j Json, at: &Pointer) -> Result<&'j [Json], String> {
    let Some(Json::List(items)) = json.at(at) else {
        return Err(NO_LIST.to_owned());
    };
    Ok(items)
}

fn cursor_at<'j>(json: &'j Json, at: &Pointer) -> Result<Option<&'j str>, String> {
    let Some(value) = json.at(at) else {
        return Ok(None);
    };
    let text = value.scalar();
    let text = text.ok_or("the page cursor in the response is not a string")?;
    Ok(Some(text).filter(|text| !text.is_empty()))
}

/// Takes one parameter from the address of the next page. The address itself is never requested.
fn parameter_of(link: &str, name: &str) -> Result<String, String> {
    let url = Url::parse("https://provider.invalid").and_then(|base| base.join(link));
    let value = url.ok().and_then(|url| {
        let mut pairs = url.query_pairs();
        pairs.find_map(|(key, value)| (key == name).then(|| value.into_owned()))
    });
    value.ok_or_else(|| format!("the link to the next page has no parameter `{name}`"))
}

/// Whether a numbered list goes on. `read` counts the items or pages so far, and `count` the items of this page.
fn has_more(json: &Json, paging: &Paging, read: u64, count: u64) -> Result<bool, String> {
    let Some(total) = &paging.total else {
        let full = paging.size.filter(|_| paging.more.is_none());
        return Ok(count >= full.unwrap_or(1).max(1));
    };
    let total = json.at(total).and_then(Json::scalar);
    let total = total.and_then(|total| total.parse::<u64>().ok());
    let total = total.ok_or("the response does not say how long the list is")?;
    if count == 0 && read < total {
        return Err("the list ended before its stated length".to_owned());
    }
    Ok(read < total)
}
