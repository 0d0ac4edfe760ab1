use payments::links::{
    ChargeLinkColumn, ChargeMetadataFields, find_charge_field_matching_column,
    is_plausible_id_field,
};

/// Learns from samples of the form `(metadata.order, metadata.event, the column)`.
fn learned(samples: &[(&str, &str, &str)]) -> Option<String> {
    let fields = |(order, event, _): &(&str, &str, &str)| {
        let entries = [("metadata.order", order), ("metadata.event", event)];
        ChargeMetadataFields::from(
            entries.map(|(name, value)| (name.to_owned(), (*value).to_owned())),
        )
    };
    let fields: Vec<ChargeMetadataFields> = samples.iter().map(fields).collect();
    let columns = samples.iter().map(|(_, _, column)| *column);
    find_charge_field_matching_column(&fields.iter().zip(columns).collect::<Vec<_>>())
}

#[test]
fn a_link_has_to_match_on_every_sample() {
    let order = Some("metadata.order".to_owned());
    assert_eq!(learned(&[("K7QF2", "1", "K7QF2")]), order);
    assert_eq!(
        learned(&[("K7QF2", "1", "K7QF2"), ("A", "1", "M3XZ9")]),
        None
    );
    assert_eq!(learned(&[]), None);
}

#[test]
fn small_numbers_need_three_different_values() {
    let rows = [("1", "1", "1"), ("2", "1", "2"), ("3", "1", "3")];
    assert_eq!(learned(&rows[..1]), None);
    assert_eq!(learned(&rows[..2]), None);
    assert_eq!(learned(&rows), Some("metadata.order".to_owned()));
    assert_eq!(learned(&[("7", "summer", "summer"); 3]), None);
}

#[test]
fn row_numbers_that_run_in_step_need_a_fitting_name() {
    let numbers = ["1", "2", "3"];
    assert!(!is_plausible_id_field(
        ChargeLinkColumn::Payment,
        "metadata.order",
        &numbers
    ));
    assert!(!is_plausible_id_field(
        ChargeLinkColumn::Order,
        "metadata.user_id",
        &numbers
    ));
    assert!(is_plausible_id_field(
        ChargeLinkColumn::Order,
        "metadata.orderId",
        &numbers
    ));
    assert!(is_plausible_id_field(
        ChargeLinkColumn::Order,
        "metadata.x",
        &["K7QF2"]
    ));
}
