//! Identifies a provider account in the key of the saved reconciliation state.

use std::collections::BTreeMap;

use reqwest::header::HeaderValue;
use sha2::{Digest as _, Sha256};

use payments::live::{ReconciliationStateKeyFormat, join_length_prefixed};
use payments::text::encode_hex;

use super::adapter::Adapter;

/// Identifies a provider account by a hash of its URL, HTTP headers, configured id links and credentials. It holds one
/// hash for each format of the key under which the reconciliation state is stored.
pub struct ProviderAccountFingerprint {
    v1: String,
    v2: String,
}

impl ProviderAccountFingerprint {
    pub fn new(address: &str, adapter: &Adapter, credentials: &str) -> Self {
        Self {
            v1: encode_hex(&Sha256::digest(account_fingerprint_input_v1(
                address,
                adapter,
                credentials,
            ))),
            v2: encode_hex(&Sha256::digest(account_fingerprint_input_v2(
                address,
                adapter,
                credentials,
            ))),
        }
    }

    pub fn hash_in_format(&self, format: ReconciliationStateKeyFormat) -> &str {
        match format {
            ReconciliationStateKeyFormat::V1 => &self.v1,
            ReconciliationStateKeyFormat::V2 => &self.v2,
        }
    }
}

fn account_fingerprint_input_v2(address: &str, adapter: &Adapter, credentials: &str) -> String {
    let headers = adapter.headers.iter().map(|(name, value)| {
        let value = String::from_utf8_lossy(value.as_bytes());
        (name.to_string(), value.into_owned())
    });
    let links = adapter.links.iter();
    let links = links.map(|(column, field)| (column.to_string(), field.to_owned()));
    join_length_prefixed([
        address,
        &encode_sorted_pairs(headers),
        &encode_sorted_pairs(links),
        credentials,
    ])
}

fn encode_sorted_pairs(pairs: impl Iterator<Item = (String, String)>) -> String {
    let sorted: BTreeMap<String, String> = pairs.collect();
    join_length_prefixed(sorted.iter().flat_map(|(name, value)| [name, value]))
}

fn account_fingerprint_input_v1(address: &str, adapter: &Adapter, credentials: &str) -> String {
    let headers: Vec<String> = adapter
        .headers
        .iter()
        .map(|(name, value)| format!("\"{name}\": \"{}\"", escape_header_value_v1(value)))
        .collect();
    let links: Vec<String> = adapter
        .links
        .iter()
        .map(|(column, field)| format!("{column} = {field:?}"))
        .collect();
    let (headers, links) = (headers.join(", "), links.join(", "));
    format!("{address}\n{{{headers}}}\n{{ {links} }}\n{credentials}")
}

fn escape_header_value_v1(value: &HeaderValue) -> String {
    let escape = |byte: &u8| match byte {
        b'"' => "\\\"".to_owned(),
        b'\t' | b' '..=b'~' => char::from(*byte).to_string(),
        _ => format!("\\x{byte:x}"),
    };
    value.as_bytes().iter().map(escape).collect()
}
