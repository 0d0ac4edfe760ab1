//! Binds a plan to its mapping and to the order that it writes.

use super::{Refused, written_order};
use crate::action::{Change, ConfirmLevel};
use crate::plan_line::PlanLine;
use payments::terms::{MappingVersion, OperationTerms};

/// Returns the mapping that a change is bound to. Notes, look-ups and withdrawals write none of the
/// team's rows, so they have none.
pub(super) fn mapping_of<'t>(
    change: &Change,
    terms: &'t OperationTerms,
) -> Option<&'t MappingVersion> {
    terms
        .mapping
        .as_ref()
        .filter(|_| change.ladder() == ConfirmLevel::Phrase)
}

/// Returns the parts of a plan's hash that cover its mapping and its order. The texts must not change.
pub(crate) fn binding_parts(
    mapping: Option<&MappingVersion>,
    promises: &[PlanLine],
) -> Vec<String> {
    let mapping = mapping.into_iter().flat_map(|mapping| {
        [
            format!("mapping {}", mapping.installed),
            format!("settings {}", mapping.settings),
        ]
    });
    let order = written_order(promises).map(|version| format!("order at version {version}"));
    mapping.chain(order).collect()
}

/// Refuses a plan whose mapping or order is no longer the one that it was made for.
pub(crate) fn check_binding(
    installed: Option<&str>,
    promises: &[PlanLine],
    now: &OperationTerms,
    way_out: &str,
) -> Result<(), Refused> {
    let order = now.rows.order.as_ref();
    let why = match (installed, now.mapping.as_ref()) {
        (None, Some(_)) => "The plan was made by an earlier release, and does not say which [finish] it was made for.".to_owned(),
        (Some(planned), Some(mapping)) if planned != mapping.installed => {
            "The mapping or its [finish] changed after the plan was made.".to_owned()
        }
        _ => match written_order(promises).zip(order) {
            Some((planned, order)) if Some(planned) != order.version.as_ref() => {
                format!("The order changed after the plan was made (it is {}).", order.label())
            }
            Some(_) | None => return Ok(()),
        },
    };
    Err(Refused::new(why, way_out))
}
