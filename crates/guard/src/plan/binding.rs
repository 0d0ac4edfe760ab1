//! Binds a plan to its mapping and to the order that it writes.

use super::{StepRefusal, expected_order_version};
use crate::action::{ConfirmationLevel, GuardedChange};
use crate::plan_line::{PlanLine, retries_by_command};
use payments::record::RecordDetail;
use payments::terms::{MappingTerms, TableMappingVersion};

/// Returns the version of the table mapping that a change is bound to. Notes, provider lookups and withdrawals write
/// none of the team's rows, so they have none.
pub(super) fn mapping_version_for_change<'t>(
    change: &GuardedChange,
    mapping: &'t MappingTerms,
) -> Option<&'t TableMappingVersion> {
    if change.required_confirmation_level() != ConfirmationLevel::Phrase {
        return None;
    }
    mapping.version.as_ref()
}

/// Returns the strings that tie a plan's hash to the table mapping and to the version of the customer's order.
pub(crate) fn plan_hash_inputs_for_mapping_and_order(
    mapping: Option<&TableMappingVersion>,
    promises: &[PlanLine],
) -> Vec<String> {
    let mapping = mapping.into_iter().flat_map(|mapping| {
        [
            format!("mapping {}", mapping.installed),
            format!("settings {}", mapping.settings),
        ]
    });
    let order =
        expected_order_version(promises).map(|version| format!("order at version {version}"));
    mapping.chain(order).collect()
}

/// Refuses a plan if the table mapping or the customer order has changed since the plan was made.
pub(crate) fn check_mapping_and_order_unchanged(
    installed: Option<&str>,
    promises: &[PlanLine],
    now: &RecordDetail,
    refuse: impl FnOnce(String) -> StepRefusal,
) -> Result<(), StepRefusal> {
    if let Some(mapping) = &now.mapping.version
        && installed != Some(&mapping.installed)
    {
        let why = "The mapping or its [finish] changed after the plan was made.";
        return Err(refuse(why.to_owned()));
    }
    let planned = expected_order_version(promises);
    if retries_by_command(promises) {
        if planned != now.rows.purchase_version.as_ref() {
            let why = "The order or one of its payments changed after the plan was made.";
            return Err(refuse(why.to_owned()));
        }
    } else if let Some(order) = &now.rows.order
        && planned.is_some()
        && planned != order.version.as_ref()
    {
        let status = order.status_label();
        let why = format!("The order changed after the plan was made (it is {status}).");
        return Err(refuse(why));
    }
    Ok(())
}
