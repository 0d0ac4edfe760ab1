//! Selects the requests that count, by method and path.

use crate::line::{Fault, Response};

/// The methods and paths of the requests to count. An empty list accepts everything.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Filter {
    pub methods: Vec<String>,
    /// Each matches itself and the paths below it. A segment `*` matches any one segment.
    pub paths: Vec<String>,
}

impl Filter {
    /// Fails when the line lacks the method or the path that the filter needs.
    pub fn accepts(&self, response: &Response) -> Result<bool, Fault> {
        if !self.methods.is_empty() {
            let method = response.method.as_deref().ok_or(Fault::NoMethod)?;
            let is_listed = |listed: &String| listed.eq_ignore_ascii_case(method);
            if !self.methods.iter().any(is_listed) {
                return Ok(false);
            }
        }
        if self.paths.is_empty() {
            return Ok(true);
        }
        let path = response.path.as_deref().ok_or(Fault::NoPath)?;
        Ok(self.paths.iter().any(|pattern| is_under(path, pattern)))
    }
}

fn is_under(path: &str, pattern: &str) -> bool {
    let mut actual = segments(path);
    segments(pattern).all(|wanted| {
        actual
            .next()
            .is_some_and(|segment| wanted == "*" || wanted == segment)
    })
}

fn segments(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').filter(|segment| !segment.is_empty())
}
