//! The marks that the console draws with.

use safetext::glyphs::*;
use unicode_width::UnicodeWidthStr as _;

#[test]
fn every_mark_is_one_column_and_has_an_ascii_twin() {
    for set in [Charset::Unicode, Charset::Ascii].map(Glyphs::for_charset) {
        let (a, b, c, d) = set.corners;
        let mut marks = vec![set.line.0, set.line.1, a, b, c, d, set.cut];
        marks.extend([set.order.0, set.order.1]);
        marks.extend(set.levels);
        for mark in marks {
            assert_eq!(mark.width(), 1, "{mark}");
            let c = mark.chars().next().expect("a mark");
            assert!(c.is_ascii() || ascii_replacement(c).is_some(), "{mark}");
            assert!(set.charset == Charset::Unicode || mark.is_ascii());
        }
        assert_eq!(set.levels.len(), 8);
    }
}
