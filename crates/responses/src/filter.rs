//! Selects the requests that count, by method and path.

use crate::line::{LogLineError, LoggedHttpResponse};

/// The methods and paths of the requests to count. An empty list accepts everything.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoggedRequestFilter {
    pub methods: Vec<String>,
    /// The path patterns to count. Each matches itself and the paths below it. A segment `*` matches any one segment.
    pub paths: Vec<String>,
}

impl LoggedRequestFilter {
    /// Whether the HTTP method and path of a logged response pass this filter. Fails if the log line lacks a method or
    /// path that the filter needs.
    pub fn accepts(&self, response: &LoggedHttpResponse) -> Result<bool, LogLineError> {
        if !self.methods.is_empty() {
            let method = response.method.as_deref().ok_or(LogLineError::NoMethod)?;
            let is_listed = |listed: &String| listed.eq_ignore_ascii_case(method);
            if !self.methods.iter().any(is_listed) {
                return Ok(false);
            }
        }
        if self.paths.is_empty() {
            return Ok(true);
        }
        let path = response.path.as_deref().ok_or(LogLineError::NoPath)?;
        Ok(self
            .paths
            .iter()
            .any(|pattern| path_matches_pattern(path, pattern)))
    }
}

fn path_matches_pattern(path: &str, pattern: &str) -> bool {
    let mut actual = path_segments(path);
    path_segments(pattern).all(|wanted| {
        actual
            .next()
            .is_some_and(|segment| wanted == "*" || wanted == segment)
    })
}

fn path_segments(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').filter(|segment| !segment.is_empty())
}
