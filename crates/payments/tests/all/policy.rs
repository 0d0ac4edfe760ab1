//! Which ticket a reason may name.

use payments::policy::TicketPattern;

#[test]
fn a_ticket_is_matched_whole() {
    let pattern = TicketPattern::default();
    assert!(pattern.accepts("INC-2291"));
    assert!(!pattern.accepts("see INC-2291"));
    assert!(!pattern.accepts("fix"));
    assert!(TicketPattern::parse("(").is_err());
}

#[test]
fn the_key_margin_leaves_time_for_a_retry_where_keys_last_an_hour() {
    use payments::policy::{Policy, ProviderGuarantees};
    use payments::time::Seconds;

    for (margin, retention, applied) in [
        (3_600, 3_600, 900),
        (600, 3_600, 600),
        (3_600, 86_400, 3_600),
        (86_400, 86_400, 86_400),
    ] {
        let policy = Policy {
            key_margin: Seconds(margin),
            ..Policy::default()
        };
        let provider = ProviderGuarantees {
            key_retention: Some(Seconds(retention)),
            settle: Seconds(120),
            escalate_after: None,
        };
        assert_eq!(policy.key_margin_at(&provider), Seconds(applied));
    }
}
