//! Plain names for the features that `unstuck doctor` reports as off or failed.

/// Describes the feature that a query or a built-in rule provides.
///
/// Any other name is returned unchanged, because the user knows it from the configuration.
pub fn describe_feature(name: &str) -> String {
    let is_built_in_rule = name
        .strip_prefix('I')
        .is_some_and(|number| number.parse::<u8>().is_ok());
    if is_built_in_rule {
        return format!("rule {name}");
    }
    if let Some(cause) = name.strip_prefix("get_others_") {
        return format!("triage --others for \"{}\"", cause.replace('_', " "));
    }
    feature_name_for_query(name).unwrap_or(name).to_owned()
}

fn feature_name_for_query(query: &str) -> Option<&'static str> {
    Some(match query {
        "get_pulse" | "get_checksum" => "signal counts",
        "get_stuck" => "the list of stuck records",
        "get_unknown" => "the list of payments with unknown outcome",
        "get_set_aside" => "the list of abandoned and declined payments",
        "get_rates" | "get_rates_start" => "the rates of HTTP 409 and 422",
        "get_offenders" => "the list of clients that get HTTP 409 or 422",
        "get_later_statuses" => "the check of order statuses",
        "get_made" => "the check for new payments after a failover",
        "get_traffic" => "the chart of payments per minute",
        "get_latest_payments" => "the list of the latest payments",
        "get_recent_outcomes" => "the time of the last paid payment",
        "get_deleted_records" => "noticing deleted keys without a retention",
        "get_row_locks" => "naming the session that holds a row",
        "get_providers" => "statistics of provider calls",
        "get_recoverer" => "the recoverer's status",
        "get_record" => "record details",
        "get_plan_facts" => "the statuses, repeated orders and webhooks that a plan names",
        "get_other_purchases" => "the search for a payer's other purchases before a retry",
        "get_timeline" => "record timelines",
        "get_key_owners" => "matching charges by provider key",
        "get_key_senders" => "matching charges by the key in Stripe's events",
        "get_owners" => "matching charges to payment rows",
        "get_sent_names" => "lookups by reference or order code",
        "get_paid" => "the check that the provider account has your payments",
        "get_evidence" => "stored lookups",
        "get_names" => "order numbers and customers",
        "get_find" | "get_payment_operations" => "search by id",
        "get_find_order" => "search for orders without a payment",
        "get_find_paid" => "search by amount",
        "get_case" => "triage",
        "get_booked" => "live reconciliation of charges",
        "get_booked_refunds" => "live reconciliation of booked refunds",
        "get_paid_rows" | "get_paid_checksums" => "live reconciliation of paid payments",
        "get_sampled_rows" => "comparing the mapping with the provider's charges",
        "get_open_rows" => "live reconciliation of open payments",
        "get_chargeless_rows" => "telling failed calls from abandoned checkouts",
        "get_rows_to_ask" => "live reconciliation without a list of charges",
        "get_row_groups" => "grouping payments by method and account",
        "get_accepted_rights" => "the privileges that were accepted at the installation",
        "get_live_state" | "get_earlier_states" => "the saved state of live reconciliation",
        "get_open_items" => "shared open items",
        "get_acknowledged" => "acknowledged findings",
        "get_changes" => "the list of recent changes",
        "get_log" | "get_log_page" | "get_documents" | "get_chain" | "get_outcome"
        | "get_applied" | "get_actions" => "the audit log",
        "get_statements" | "get_pool" => "the list of stated payments",
        "get_contradictions" => "the memory of contradicted canaries",
        "get_environment" => "the installed environment name",
        "get_rights" => "the check of the role's privileges",
        "get_handed_over" => "escalations",
        "get_reports" | "get_reported_charges" | "get_exported_charges" | "get_breaks" => {
            "settlement reports"
        }
        "get_approvals" | "get_record_approvals" => "approval requests",
        "get_requests" => "operators' decisions that wait for your service",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use mapping::named_query::NamedQuery;

    use super::describe_feature;

    #[test]
    fn every_query_has_a_human_readable_feature_name() {
        for query in NamedQuery::all() {
            let name = describe_feature(query.as_str());
            assert!(!name.contains('_'), "{name}");
        }
    }

    #[test]
    fn feature_descriptions_keep_rule_ids_and_configured_names() {
        assert_eq!(describe_feature("I13"), "rule I13");
        assert_eq!(describe_feature("finish.adopt"), "finish.adopt");
        assert_eq!(describe_feature("Invoices"), "Invoices");
    }
}
