//! Escapes untrusted text for Markdown, so that it cannot end a table cell or become a link or an
//! image.

use crate::safe_truncated_text;

/// Makes hidden characters visible and escapes all Markdown syntax.
pub fn escape_markdown(raw: &str) -> String {
    let safe = safe_truncated_text(raw);
    let mut text = String::with_capacity(safe.len());
    let mut rest = safe.chars().peekable();
    while let Some(c) = rest.next() {
        // Markdown turns a URL into a link only if its colon or dot is not escaped.
        let links = (c == ':' && rest.peek() == Some(&'/'))
            || (c == '.' && text.to_ascii_lowercase().ends_with("www"));
        // An underscore inside a word is not emphasis, and is common in names, so it needs no
        // escape.
        let word = |c: Option<char>| c.is_some_and(char::is_alphanumeric);
        let emphasis = c == '_' && !(word(text.chars().next_back()) && word(rest.peek().copied()));
        if links || emphasis || "\\`*[]<>|&~$@#!".contains(c) {
            text.push('\\');
        }
        text.push(c);
    }
    text
}
