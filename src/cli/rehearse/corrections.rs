//! Names the settings of a provider that calibration has corrected. Look-ups work with them only as
//! long as recent paid payments show the right values.

use payments::calibration::CalibrationReport;
use payments::links::LinkColumn;
use provider::Adapter;

/// The id that the provider's reference turned out to hold, if the configuration assumes another.
pub fn learned_reference(adapter: &Adapter, learned: &CalibrationReport) -> Option<LinkColumn> {
    let reference = adapter.reference_field.as_ref()?.dotted();
    let (column, _) = learned
        .links
        .iter()
        .find(|(_, field)| *field == reference)?;
    (column != LinkColumn::Payment && adapter.links.to(column.target()).is_none()).then_some(column)
}

pub fn sentences(adapter: &Adapter, learned: &CalibrationReport) -> Vec<String> {
    let section = format!("[providers.{}]", adapter.name);
    let reference = learned_reference(adapter, learned).map(|column| {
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
