//! Identifies a provider account in the key of the saved reconciliation state.

use std::collections::BTreeMap;

use sha2::{Digest as _, Sha256};

use payments::fingerprint::join_length_prefixed;

use super::Adapter;

/// Returns a hash of the provider's URL, HTTP headers, configured id links and credentials.
pub fn account_fingerprint(address: &str, adapter: &Adapter, credentials: &str) -> String {
    let headers = adapter.headers.iter().map(|(name, value)| {
        let value = String::from_utf8_lossy(value.as_bytes());
        (name.to_string(), value.into_owned())
    });
    let links = adapter.links.iter();
    let links = links.map(|(column, field)| (column.to_string(), field.to_owned()));
    let further = adapter.further_links.iter();
    let links = links
        .chain(further.map(|(field, column)| (format!("further {field}"), column.to_string())));
    hex::encode(Sha256::digest(join_length_prefixed([
        address,
        &encode_sorted_pairs(headers),
        &encode_sorted_pairs(links),
        credentials,
    ])))
}

fn encode_sorted_pairs(pairs: impl Iterator<Item = (String, String)>) -> String {
    let sorted: BTreeMap<String, String> = pairs.collect();
    join_length_prefixed(sorted.iter().flat_map(|(name, value)| [name, value]))
}
