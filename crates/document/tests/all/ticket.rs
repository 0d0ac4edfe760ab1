//! The page of one answer.

use document::ticket::build_support_verdict_page;
use payments::ids::ProviderRef;
use triage::bundle::{Bundle, ChargeRow};
use triage::case::{LoggedApiRequest, SupportCase};
use triage::reply::ReplyLanguages;
use triage::verdict::decide_support_case_verdict;

#[test]
fn the_answer_stands_first_and_nothing_of_others_is_read_as_markdown() {
    let hostile = "x | y\n# z <img> `w`\u{202e}";
    let case = SupportCase::from(Bundle {
        asked: Some(hostile.to_owned()),
        charges: Some(vec![ChargeRow {
            provider_ref: Some(ProviderRef::new(hostile)),
            ..ChargeRow::default()
        }]),
        requests: Some(vec![LoggedApiRequest {
            path: Some(hostile.to_owned()),
            status: Some(201),
            ..LoggedApiRequest::default()
        }]),
        ..Bundle::default()
    });
    let page = build_support_verdict_page(
        &case,
        &decide_support_case_verdict(&case),
        ReplyLanguages::default().language_at_wrapped_index(0),
        "unstuck triage x",
    )
    .to_markdown();
    assert!(page.starts_with("# ANSWER"), "{page}");
    assert!(
        !page.contains("<img>") && !page.contains('\u{202e}') && !page.contains("\n# z"),
        "{page}"
    );
    let rows: Vec<&str> = page.lines().filter(|line| line.starts_with('|')).collect();
    assert!(
        rows.iter()
            .all(|row| row.replace("\\|", "").matches('|').count() == 6),
        "{rows:#?}"
    );
    assert!(page.contains("this source is not available"));
}
