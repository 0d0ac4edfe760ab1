//! A document in a terminal.

use document::{Colour, Count, Document, Extent, Terminal, Text, Tone};

fn lines(page: &Document, width: usize, extent: Extent) -> Vec<String> {
    let terminal = Terminal {
        width,
        colour: Colour::Off,
        extent,
    };
    terminal.lines(page)
}

#[test]
fn details_add_lines_to_the_summary() {
    let mut page = Document::new("2 purchases");
    page.details(|page| page.add_paragraph("R1 and R2"));
    page.add_paragraph("a warning");
    page.add_verbose_hint("to list them");
    assert_eq!(
        lines(&page, 80, Extent::Summary),
        ["2 purchases", "a warning", "Add --verbose to list them."]
    );
    assert_eq!(
        lines(&page, 80, Extent::Details),
        ["2 purchases", "R1 and R2", "a warning"]
    );
    assert_eq!(page.to_plain_text(), "2 purchases\nR1 and R2\na warning\n");
    assert_eq!(page.to_markdown(), "# 2 purchases\nR1 and R2\na warning\n");
}

#[test]
fn text_wraps_beside_its_name_and_a_pipe_gets_one_line() {
    let reply = "You were charged twice. We are sorry, and will refund one charge.";
    let mut page = Document::default();
    page.add_labelled_value("Reply", reply);
    page.add_labelled_value("Next", "Send it.");
    assert_eq!(
        lines(&page, 40, Extent::Summary),
        [
            "Reply  You were charged twice. We are",
            "       sorry, and will refund one",
            "       charge.",
            "Next   Send it."
        ]
    );
    assert!(page.to_plain_text().contains(reply));
}

#[test]
fn a_dash_marks_where_each_item_of_a_list_begins() {
    let mut page = Document::new("Verdict");
    page.add_list(
        "Not judged",
        &["deleted rows, and calls to other services".to_owned()],
    );
    assert_eq!(
        lines(&page, 30, Extent::Summary)[2..],
        [
            "Not judged",
            "  - deleted rows, and calls to",
            "    other services"
        ]
    );
    assert!(
        page.to_plain_text()
            .contains("\n  - deleted rows, and calls to other services\n")
    );
}

#[test]
fn ids_and_commands_stay_on_one_line_at_any_width() {
    let id = "pi_3wvWraO1FvVTqH4a-QRUXhi4-0000-1111";
    let marked = "unstuck resume --apply 8974beff1288f83d --act --reason TEXT";
    let named = "unstuck install --apply --environment NAME --kind KIND";
    let index = "CREATE INDEX CONCURRENTLY ON payments (created_at) WHERE status = 'pending';";
    let mut page = Document::default();
    page.add_paragraph(format!("Refund {id} today, and then run {named}."));
    page.add_labelled_value("Next", Text::command(marked));
    page.add_item("fix: ", index);
    for width in 1..100 {
        let lines = lines(&page, width, Extent::Summary);
        for whole in [id, marked, named, index] {
            assert!(lines.iter().any(|line| line.contains(whole)), "{lines:#?}");
        }
    }
}

#[test]
fn the_columns_of_all_counts_line_up() {
    let count = |count, label: &str, money: &str| Count {
        count,
        label: label.into(),
        money: money.to_owned(),
        hint: Text::default(),
    };
    let mut page = Document::new("Plan");
    page.add_count(count(362, "mark as paid", "EUR 45,615.68"));
    page.add_note("Writes", ["payment", "order"]);
    page.add_heading("Left out");
    page.add_count(count(5, "charged twice", "EUR 506.94"));
    assert_eq!(
        lines(&page, 80, Extent::Summary),
        [
            "Plan",
            "",
            "  362  mark as paid    EUR 45,615.68",
            "       Writes  payment",
            "               order",
            "",
            "Left out",
            "    5  charged twice      EUR 506.94",
        ]
    );
}

#[test]
fn untrusted_text_cannot_bring_its_own_escape_sequences() {
    let page = Document::new(Text::toned(Tone::Critical, "a\u{1b}[2J\nb\u{a0}c"));
    let terminal = Terminal {
        width: 80,
        colour: Colour::On,
        extent: Extent::Summary,
    };
    assert_eq!(
        terminal.lines(&page),
        ["\u{1b}[1m\u{1b}[31ma␛[2J⏎b<00A0>c\u{1b}[0m"]
    );
}

#[test]
fn a_narrow_window_leaves_out_columns_and_shortens_no_cell() {
    let mut page = Document::default();
    let row = ["", "pi_3wvWraO1FvVTqH4a", "EUR 5.00", "charged"];
    let heads = ["", "charge", "amount", "status"];
    page.add_columns(&heads, 3, vec![row.map(Text::from).to_vec()]);
    assert_eq!(
        lines(&page, 41, Extent::Summary),
        [
            "   CHARGE               AMOUNT    STATUS",
            "   pi_3wvWraO1FvVTqH4a  EUR 5.00  charged"
        ]
    );
    assert_eq!(
        lines(&page, 40, Extent::Summary)[1],
        "   pi_3wvWraO1FvVTqH4a  EUR 5.00"
    );
}
