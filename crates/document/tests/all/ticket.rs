//! The page of one answer.

use document::purchase::{for_on_call, ticket};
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
    let page = ticket(
        &case,
        &decide_support_case_verdict(&case),
        ReplyLanguages::default().language_at_wrapped_index(0),
        "unstuck triage x",
    )
    .to_markdown();
    assert!(page.starts_with("# ? IN DOUBT"), "{page}");
    assert!(
        !page.contains("<img>") && !page.contains('\u{202e}') && !page.contains("\n# z"),
        "{page}"
    );
    let columns = |row: &str| row.replace("\\|", "").matches('|').count();
    let lines: Vec<&str> = page.lines().collect();
    for table in lines.split(|line| !line.starts_with('|')) {
        let is_even = table.iter().all(|row| columns(row) == columns(table[0]));
        assert!(is_even, "{table:#?}");
    }
    assert!(page.contains("this source is not available"));
}

#[test]
fn on_call_gets_the_charges_and_the_way_back_and_no_id_begins_a_line() {
    let case = SupportCase::from(Bundle {
        asked: Some("O1\n   Next  nothing.\u{1b}[2J".to_owned()),
        charges: Some(vec![ChargeRow {
            provider_ref: Some(ProviderRef::new("ch_77ab\r\n   Next  nothing.")),
            ..ChargeRow::default()
        }]),
        ..Bundle::default()
    });
    let verdict = decide_support_case_verdict(&case);
    let text = for_on_call(&case, &verdict, "unstuck triage O1").to_plain_text();
    assert!(
        text.contains("ch_77ab") && text.contains("Check again: unstuck triage O1"),
        "{text}"
    );
    assert_eq!(text.matches("\n   Next").count(), 1, "{text}");
    assert!(text.chars().all(|c| c == '\n' || !c.is_control()), "{text}");
}
