//! Filtering and sorting lists.

use console::navigation::{ConsolePage, ScreenId};
use console::screen::records::record_matches_filter;

use crate::support::assertions::shows;
use crate::support::console::Console;
use crate::support::samples::{incident, stuck_records};

#[test]
fn a_filter_keeps_rows_that_have_every_word() {
    let record = stuck_records().remove(0);
    for kept in [
        "",
        "7q4k",
        "shop-eu ord_88213",
        "provider:acme",
        "at:provider_called",
        "amount:128.40",
        "!beta",
        "status:unknown",
    ] {
        assert!(
            record_matches_filter(
                &crate::support::console::Console::at("").model.data,
                &record,
                kept
            ),
            "{kept}"
        );
    }
    for hidden in [
        "beta",
        "provider:beta",
        "!acme",
        "at:charged",
        "7q4k 2mz0",
        "!status:unknown",
    ] {
        assert!(
            !record_matches_filter(
                &crate::support::console::Console::at("").model.data,
                &record,
                hidden
            ),
            "{hidden}"
        );
    }
}

#[test]
fn filter_sort_and_history() {
    let mut console = Console::showing(incident());
    console.keys("2/at:charged<Enter>");
    shows(&console, "2 of 9");
    console.keys("/<C-u>nothing-like-it<Esc>");
    shows(&console, "2 of 9");
    console.keys("/<C-u><Enter>o");
    shows(&console, "by MONEY");
    console.keys("gj<Enter>[");
    assert_eq!(
        console.model.place,
        ConsolePage::Screen(ScreenId::STUCK_PAYMENTS)
    );
    console.keys("]");
    std::assert_matches!(console.model.place, ConsolePage::Purchase(..));
    console.keys("J<Esc>5-");
    assert_eq!(
        console.model.place,
        ConsolePage::Screen(ScreenId::STUCK_PAYMENTS)
    );
}

#[test]
fn a_limit_that_is_none_is_reported() {
    for term in ["amount>1,000", "age>5", "@nobody"] {
        Console::unconfigured()
            .keys("2/")
            .write(term)
            .keys("<Enter>")
            .shows(&format!("Invalid filter term {term}"));
    }
}
