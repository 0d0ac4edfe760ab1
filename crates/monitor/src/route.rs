//! The route of a request, without the ids and personal data of its path. An alarm passes it on to monitoring.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Other methods are counted together, because a client can send any word.
const METHODS: [&str; 5] = ["GET", "HEAD", "POST", "PUT", "PATCH"];
const MAX_SEGMENTS: usize = 6;
const MAX_WORD_LENGTH: usize = 24;
const ID: &str = "*";

/// What an id follows, besides a plural such as `customers`.
const OWNERS: &[&str] = &[
    "account", "customer", "member", "merchant", "people", "profile", "seller", "shop", "store",
    "tenant", "u", "user",
];

/// A method, a space and a path. A source may lack either.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Route(String);

impl Route {
    pub fn new(method: Option<&str>, path: Option<&str>) -> Self {
        let method = method.unwrap_or_default();
        let known = METHODS
            .iter()
            .find(|known| known.eq_ignore_ascii_case(method));
        let path = path.map_or_default(path_without_ids);
        Self(format!("{} {path}", known.unwrap_or(&"")))
    }

    /// Returns the route that stands for several paths of this method.
    #[must_use]
    pub fn without_path(&self) -> Self {
        Self::new(Some(self.method()), None)
    }

    pub fn method(&self) -> &str {
        self.0.split(' ').next().unwrap_or_default()
    }

    pub fn has_path(&self) -> bool {
        self.0.contains('/')
    }
}

impl fmt::Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.has_path() {
            return f.write_str(self.0.trim_start());
        }
        write!(f, "other {}routes", self.0.trim_start())
    }
}

fn path_without_ids(path: &str) -> String {
    let mut segments: Vec<&str> = Vec::new();
    for segment in path.split('/').filter(|segment| !segment.is_empty()) {
        let follows_owner = segments
            .last()
            .is_some_and(|last| last.ends_with('s') || OWNERS.contains(last));
        let is_id = !is_version(segment) && (follows_owner || !is_word(segment));
        segments.push(if is_id { ID } else { segment });
    }
    segments.truncate(MAX_SEGMENTS);
    format!("/{}", segments.join("/"))
}

fn is_version(segment: &str) -> bool {
    matches!(segment.as_bytes(), [b'v', digit] if digit.is_ascii_digit())
}

fn is_word(segment: &str) -> bool {
    let name = segment.strip_suffix(".php").unwrap_or(segment);
    let is_letter = |letter: char| letter.is_ascii_alphabetic() || letter == '-' || letter == '_';
    name.len() <= MAX_WORD_LENGTH && name.chars().all(is_letter)
}
