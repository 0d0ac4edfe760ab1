//! Identifies a provider account in the key of the saved reconciliation state.

use std::collections::BTreeMap;

use reqwest::header::HeaderValue;
use sha2::{Digest as _, Sha256};

use payments::live::{KeyFormat, key_text};
use payments::text::hex;

use super::adapter::Adapter;

/// A hash of the address, the headers, the declared links and the credentials, in each format.
pub struct Fingerprint {
    v1: String,
    v2: String,
}

impl Fingerprint {
    pub fn new(address: &str, adapter: &Adapter, credentials: &str) -> Self {
        Self {
            v1: hex(&Sha256::digest(text_v1(address, adapter, credentials))),
            v2: hex(&Sha256::digest(text_v2(address, adapter, credentials))),
        }
    }

    pub fn in_format(&self, format: KeyFormat) -> &str {
        match format {
            KeyFormat::V1 => &self.v1,
            KeyFormat::V2 => &self.v2,
        }
    }
}

fn text_v2(address: &str, adapter: &Adapter, credentials: &str) -> String {
    let headers = adapter.headers.iter().map(|(name, value)| {
        let value = String::from_utf8_lossy(value.as_bytes());
        (name.to_string(), value.into_owned())
    });
    let links = adapter.links.iter();
    let links = links.map(|(column, field)| (column.to_string(), field.to_owned()));
    key_text([address, &by_name(headers), &by_name(links), credentials])
}

fn by_name(pairs: impl Iterator<Item = (String, String)>) -> String {
    let sorted: BTreeMap<String, String> = pairs.collect();
    key_text(sorted.iter().flat_map(|(name, value)| [name, value]))
}

fn text_v1(address: &str, adapter: &Adapter, credentials: &str) -> String {
    let headers: Vec<String> = adapter
        .headers
        .iter()
        .map(|(name, value)| format!("\"{name}\": \"{}\"", escape_v1(value)))
        .collect();
    let links: Vec<String> = adapter
        .links
        .iter()
        .map(|(column, field)| format!("{column} = {field:?}"))
        .collect();
    let (headers, links) = (headers.join(", "), links.join(", "));
    format!("{address}\n{{{headers}}}\n{{ {links} }}\n{credentials}")
}

fn escape_v1(value: &HeaderValue) -> String {
    let escape = |byte: &u8| match byte {
        b'"' => "\\\"".to_owned(),
        b'\t' | b' '..=b'~' => char::from(*byte).to_string(),
        _ => format!("\\x{byte:x}"),
    };
    value.as_bytes().iter().map(escape).collect()
}
