//! Parses `[capacity]`: how fast a provider may be asked, and how it searches for several ids.

use super::{parse_plain_text, parse_required_value};
use crate::adapter::limits::{MultiIdSearchSyntax, ProviderRequestCapacity};
use crate::declared::TomlSection;

pub fn parse_capacity_section(mut section: TomlSection<'_>) -> ProviderRequestCapacity {
    let capacity = ProviderRequestCapacity {
        requests_per_second: parse_bounded_count(&mut section, "requests_per_second"),
        requests_per_endpoint: parse_bounded_count(&mut section, "requests_per_endpoint"),
        searches_per_second: parse_bounded_count(&mut section, "searches_per_second"),
        any_of: section.read_subtable("any_of").map(parse_multi_id_search),
    };
    section.report_unknown_keys();
    capacity
}

fn parse_multi_id_search(mut section: TomlSection<'_>) -> MultiIdSearchSyntax {
    section.require_key("most");
    let any_of = MultiIdSearchSyntax {
        parameter: parse_required_value(&mut section, "parameter", parse_plain_text),
        separator: parse_required_value(&mut section, "separator", parse_plain_text),
        most: parse_bounded_count(&mut section, "most").unwrap_or(1),
    };
    section.report_unknown_keys();
    any_of
}

pub fn parse_bounded_count(section: &mut TomlSection<'_>, key: &'static str) -> Option<usize> {
    let found = section.read_number(key)?;
    let count = usize::try_from(*found.get_ref()).ok();
    let count = count.filter(|count| (1..=1_000).contains(count));
    if count.is_none() {
        section.report_error(&found.span(), format!("`{key}` must be from 1 to 1000"));
    }
    count
}
