//! The timeline as a picture: one lane a column, time downwards. It stands alone: no script, no style from elsewhere.

use triage::lanes::{CaseTimeline, CaseTimelineEntry, EmptyLaneReason, TimelineLane};
use triage::page::svg::*;

fn lanes(what: &str, count: usize) -> CaseTimeline {
    let entry = |nth: i64| CaseTimelineEntry {
        at: chrono::DateTime::from_timestamp(1_775_034_000 + nth, 0),
        lane: TimelineLane::Provider,
        what: what.to_owned(),
        reference: Some(what.to_owned()),
    };
    CaseTimeline {
        entries: (0..i64::try_from(count).expect("few")).map(entry).collect(),
        gaps: vec![
            (TimelineLane::Client, EmptyLaneReason::NoSource),
            (TimelineLane::Webhook, EmptyLaneReason::NotReached),
        ],
    }
}

/// Every tag is closed in order, every attribute quoted, and nothing stands raw that XML reads.
fn well_formed(text: &str) {
    let mut open: Vec<String> = Vec::new();
    let mut parts = text.split('<');
    assert!(parts.next().is_some_and(str::is_empty));
    for part in parts {
        let (tag, body) = part.split_once('>').expect("a tag ends");
        assert!(
            !body.contains('>') && body.split('&').skip(1).all(|after| after.contains(';')),
            "{body}"
        );
        assert_eq!(tag.matches('"').count() % 2, 0, "{tag}");
        if let Some(name) = tag.strip_prefix('/') {
            assert_eq!(open.pop().as_deref(), Some(name));
        } else if !tag.ends_with('/') {
            open.push(tag.split(' ').next().expect("a name").to_owned());
        }
    }
    assert!(open.is_empty(), "{open:?}");
    assert!(
        text.chars().all(|c| c == '\n' || !c.is_control()),
        "no raw control character"
    );
}

#[test]
fn whatever_is_in_a_case_the_image_is_xml() {
    for hostile in [
        "<script>alert(1)</script>",
        "\" onload=\"x",
        "&&&",
        "]]>",
        "\u{1b}[2J\u{202e}\u{0}\u{ffff}",
        "'",
    ] {
        let image = render_timeline_svg(&lanes(hostile, 3), hostile, hostile);
        well_formed(&image);
        assert!(
            !image.contains("<script") && !image.contains("onload=\"x"),
            "{image}"
        );
        assert!(!image.contains('\u{202e}'));
    }
}

#[test]
fn the_image_has_the_words_of_the_drawing_and_no_row_leaves_it() {
    use unicode_width::UnicodeWidthStr as _;
    for what in [
        "charge CAPTURED EUR 50.00, key pay:shop:k-1-7f3a",
        &"注文番号の確認をお願いします".repeat(20),
    ] {
        let lanes = lanes(what, 2);
        let image = render_timeline_svg(&lanes, "t", "s");
        for row in triage::sequence::SequenceDiagram::from_case_timeline(&lanes)
            .draw(150, safetext::glyphs::Charset::Unicode)
        {
            assert!(
                row.iter().map(|(_, text)| text.width()).sum::<usize>() <= 150,
                "{row:?}"
            );
            assert!(row.iter().all(|(_, text)| image.contains(text)), "{row:?}");
        }
    }
}

#[test]
fn a_lane_without_a_source_says_so_and_a_long_timeline_is_counted() {
    let image = render_timeline_svg(&lanes("charge", 500), "t", "s");
    well_formed(&image);
    assert!(image.contains("this source is not available") && image.contains("no entries"));
    assert!(image.contains("and 300 more entries"));
    assert!(image.contains("×200"));
}
