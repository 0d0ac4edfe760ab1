//! Reads a list by time as one list, although the provider may need a request for each month of the
//! period or for each location.

use payments::query::TimeWindow;

use super::pages::{ChargeList, ListFilter};
use super::{Completeness, LookupRunner};
use crate::adapter::LookupDefinition;
use crate::adapter::template::LookupSkipReason;

/// Separates the request path from the provider's cursor in the position of a list that takes several requests. A
/// request never contains this character.
const CURSOR_SEPARATOR: char = ' ';

struct Part {
    window: TimeWindow,
    target: String,
}

impl LookupRunner<'_> {
    /// Lists the charges of a time window, starting at `cursor`. The listing stops at the first sub-period or merchant
    /// location that has more than `pages` pages.
    pub(crate) async fn list_of_time(
        &self,
        lookup: &LookupDefinition,
        window: TimeWindow,
        cursor: Option<String>,
        pages: usize,
    ) -> ChargeList {
        let mut listed = ChargeList::new();
        let parts = match self.requests_for_period(lookup, window) {
            Ok(parts) => parts,
            Err(why) => {
                listed.completeness = Completeness::NotAsked(why);
                return listed;
            }
        };
        let mut first = 0;
        if let Some((target, cursor)) = cursor
            .as_deref()
            .and_then(|at| at.split_once(CURSOR_SEPARATOR))
            && let Some(nth) = parts.iter().position(|part| part.target == target)
        {
            first = nth;
            listed.cursor = Some(cursor.to_owned());
        }
        for Part { window, target } in parts.iter().skip(first) {
            let filter = ListFilter::MadeIn(Some(*window));
            let (Ok(completeness) | Err(completeness)) = self
                .read_list_pages(lookup, target, pages, filter, &mut listed)
                .await;
            listed.completeness = listed.completeness.max(completeness);
            if listed.completeness > Completeness::Unpaged {
                let cursor = listed.cursor.take();
                listed.cursor = cursor.map(|cursor| format!("{target}{CURSOR_SEPARATOR}{cursor}"));
                break;
            }
        }
        if parts.len() > 1 {
            // Periods share their boundaries, and the default location may be one of the others.
            listed.remove_repeats();
        }
        listed
    }

    /// Returns the requests that list a period's charges, one for each sub-period and merchant location, with the
    /// newest sub-period first.
    fn requests_for_period(
        &self,
        lookup: &LookupDefinition,
        window: TimeWindow,
    ) -> Result<Vec<Part>, LookupSkipReason> {
        let mut paths = Vec::new();
        if lookup.location_parameter.is_none() || self.adapter.locations.is_empty() {
            paths.push(lookup.path.clone());
        }
        if let Some(parameter) = &lookup.location_parameter {
            for location in self.adapter.locations.union(&self.locations) {
                let mut path = lookup.path.clone();
                path.add_parameter(parameter, location);
                paths.push(path);
            }
        }
        let mut parts = Vec::new();
        let mut unread = Some(window);
        while let Some(rest) = unread {
            let (window, older) = split_off_newest(lookup, rest);
            unread = older;
            for path in &paths {
                let target = path.fill_for_period(window)?;
                parts.push(Part { window, target });
            }
        }
        Ok(parts)
    }
}

/// Splits a period into its newest part that is short enough for one provider request, and the older remainder if there
/// is one.
pub(super) fn split_off_newest(
    lookup: &LookupDefinition,
    window: TimeWindow,
) -> (TimeWindow, Option<TimeWindow>) {
    let Some(longest) = lookup.longest_period else {
        return (window, None);
    };
    let TimeWindow { from, to } = window;
    let cut = longest.before(to);
    if cut <= from {
        return (window, None);
    }
    let older = TimeWindow { from, to: cut };
    (TimeWindow { from: cut, to }, Some(older))
}
