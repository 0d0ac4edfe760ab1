//! The page of one answer.

use payments::ids::ProviderRef;
use triage::case::{Case, Charge, Request};
use triage::page::answer;
use triage::reply::Languages;
use triage::verdict::judge;

#[test]
fn the_answer_stands_first_and_nothing_of_others_is_read_as_markdown() {
    let hostile = "x | y\n# z <img> `w`\u{202e}";
    let case = Case {
        asked: Some(hostile.to_owned()),
        charges: Some(vec![Charge {
            provider_ref: Some(ProviderRef::new(hostile)),
            ..Charge::default()
        }]),
        requests: Some(vec![Request {
            path: Some(hostile.to_owned()),
            status: Some(201),
            ..Request::default()
        }]),
        ..Case::default()
    };
    let page = answer(
        &case,
        &judge(&case),
        Languages::default().nth(0),
        "unstuck triage x",
    )
    .markdown();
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
