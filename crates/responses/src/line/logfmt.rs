//! Lines of `name=value` pairs, as Heroku's router and Go's loggers write them.

use std::borrow::Cow;

use super::combined::split_at_quote;
use super::fields::{self, Record};
use super::{AccessLogParser, LogLineError, ParsedLogLine};

struct LogfmtPairs<'a>(Vec<(&'a str, &'a str)>);

pub(super) fn parse_logfmt_line(
    line: &str,
    parser: &AccessLogParser,
) -> Option<Result<ParsedLogLine, LogLineError>> {
    let pairs = parse_logfmt_pairs(line)?;
    // A single pair is more likely a sentence with an equals sign in it.
    if pairs.len() < 2 {
        return None;
    }
    let (before_first_value, _) = line.split_once('=')?;
    let prefix = before_first_value
        .rsplit_once(' ')
        .map_or("", |(prefix, _)| prefix);
    Some(fields::parse_structured_log_fields(
        &LogfmtPairs(pairs),
        prefix,
        parser,
    ))
}

/// Reads the `name=value` pairs of a line, and skips words without a value. Returns `None` when a quote is never
/// closed.
fn parse_logfmt_pairs(mut rest: &str) -> Option<Vec<(&str, &str)>> {
    let mut pairs = Vec::new();
    while let Some(at) = rest.find(['=', '"']) {
        let (words, after) = rest.split_at_checked(at)?;
        if let Some(quoted) = after.strip_prefix('"') {
            // Quoted text is never searched for pairs, because a client may have written it.
            (_, rest) = split_at_quote(quoted)?;
            continue;
        }
        let after = after.strip_prefix('=')?;
        let (value, remainder) = match after.strip_prefix('"') {
            Some(quoted) => split_at_quote(quoted)?,
            None => after.split_once([' ', '\t']).unwrap_or((after, "")),
        };
        let name = words.rsplit([' ', '\t']).next().unwrap_or_default();
        if !name.is_empty() {
            pairs.push((name, value));
        }
        rest = remainder;
    }
    Some(pairs)
}

impl Record for LogfmtPairs<'_> {
    fn get(&self, name: &str) -> Option<Cow<'_, str>> {
        let (_, value) = self
            .0
            .iter()
            .find(|(known, _)| known.eq_ignore_ascii_case(name))?;
        Some(if value.contains('\\') {
            Cow::Owned(value.replace("\\\"", "\"").replace("\\\\", "\\"))
        } else {
            Cow::Borrowed(value)
        })
    }
}
