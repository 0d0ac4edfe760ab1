//! Parses `[capacity]`: how fast a provider may be asked, and how it searches for several ids.

use super::super::declared::Section;
use super::super::pace::{AnyOf, Capacity};
use super::{required, text};

pub fn read(mut section: Section<'_>) -> Capacity {
    let capacity = Capacity {
        requests_per_second: count(&mut section, "requests_per_second"),
        searches_per_second: count(&mut section, "searches_per_second"),
        any_of: section.section("any_of").map(any_of),
    };
    section.close();
    capacity
}

fn any_of(mut section: Section<'_>) -> AnyOf {
    section.require("most");
    let any_of = AnyOf {
        parameter: required(&mut section, "parameter", text),
        separator: required(&mut section, "separator", text),
        most: count(&mut section, "most").unwrap_or(1),
    };
    section.close();
    any_of
}

pub fn count(section: &mut Section<'_>, key: &'static str) -> Option<usize> {
    let found = section.number(key)?;
    let count = usize::try_from(*found.get_ref()).ok();
    let count = count.filter(|count| (1..=1_000).contains(count));
    if count.is_none() {
        section.wrong(&found.span(), format!("`{key}` must be from 1 to 1000"));
    }
    count
}
