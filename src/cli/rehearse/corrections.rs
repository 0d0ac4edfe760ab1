//! Names the settings of a provider that calibration has corrected. Lookups work with them only as
//! long as recent paid payments show the right values.

use payments::calibration::ProviderCalibrationReport;
use payments::links::ChargeLinkColumn;
use provider::Adapter;

/// Returns the column whose value calibration found in the provider's merchant reference field, if the configuration
/// assumes that the field holds another of our ids.
pub(crate) fn merchant_reference_correction(
    adapter: &Adapter,
    learned: &ProviderCalibrationReport,
) -> Option<ChargeLinkColumn> {
    let reference = adapter.reference_field.as_ref()?.dotted_path();
    let (column, _) = learned
        .links
        .iter()
        .find(|(_, field)| *field == reference)?;
    (column != ChargeLinkColumn::Payment
        && adapter
            .links
            .link_for_id_kind(column.linked_id_kind())
            .is_none())
    .then_some(column)
}

pub(crate) fn describe_provider_config_fixes(
    adapter: &Adapter,
    learned: &ProviderCalibrationReport,
) -> Vec<String> {
    let section = format!("[providers.{}]", adapter.name);
    let reference = merchant_reference_correction(adapter, learned).map(|column| {
        format!(
            "The provider's reference holds your {column}, and not the payment's id. Add reference = \"{column}\" to {section}."
        )
    });
    let missing: Vec<&str> = learned
        .locations
        .difference(&adapter.locations)
        .map(String::as_str)
        .collect();
    let declared: Vec<&str> = adapter.locations.iter().map(String::as_str).collect();
    let locations = (!missing.is_empty() && !declared.is_empty()).then(|| {
        format!(
            "Your payments were taken at location {}, and {section} names {}. Correct or remove its `list_parameters`.",
            missing.join(", "),
            declared.join(", ")
        )
    });
    reference.into_iter().chain(locations).collect()
}
