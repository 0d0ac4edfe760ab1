//! The file in which a person states whose each charge is.

use payments::ids::RecordId;
use settlement::options::TextEncoding;
use settlement::statements::{MAX_STATEMENTS, PaymentName, read_statements};

fn names(file: &[u8], encoding: Option<TextEncoding>) -> Vec<Result<PaymentName, String>> {
    let saved = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&saved, file).unwrap();
    match read_statements(saved.path(), encoding) {
        Ok(lines) => Vec::from_iter(lines.into_iter().map(|line| Ok(line.content?.name))),
        Err(error) => vec![Err(error.to_string())],
    }
}

fn plain_key(key: &str) -> PaymentName {
    PaymentName::Record(RecordId::new("key", key))
}

#[test]
fn a_key_needs_no_scope() {
    let read = names(b"key,charge\nreq-1,ch_1\nreq-2,none\n", None);
    assert_eq!(read, [Ok(plain_key("req-1")), Ok(plain_key("req-2"))]);
}

#[test]
fn a_file_that_is_not_utf8_is_read_with_the_named_encoding() {
    let file = b"key,charge\nk\xf6ln-1,ch_1\n";
    let read = names(file, TextEncoding::from_label("windows-1252"));
    assert_eq!(read, [Ok(plain_key("köln-1"))]);
    std::assert_matches!(&names(file, None)[..], [Err(why)] if why.contains("--encoding"));
}

#[test]
fn reading_stops_at_the_first_statement_past_the_limit() {
    let file = |count| format!("key,charge\n{}", "req-1,none\n".repeat(count));
    assert_eq!(
        names(file(MAX_STATEMENTS).as_bytes(), None).len(),
        MAX_STATEMENTS
    );
    let read = names(file(MAX_STATEMENTS + 5).as_bytes(), None);
    std::assert_matches!(&read[..], [Err(why)] if why.contains("10002") && why.contains("Split it"));
}
