//! Reads `[policy]`, the time limits and thresholds that a payments team sets.

use std::collections::BTreeMap;
use std::ops::Range;

use declared::TomlSection;
use payments::environment::LiveOrTestMode;
use payments::money::Money;
use payments::policy::{ApprovalLimits, ChargeFilter, Policy, RuleParameters, TicketPattern};
use payments::time::Seconds;
use toml::de::DeValue;

use super::aliases;

/// Reads `[policy]`. A key that is not set keeps its default.
pub fn read_policy(mut section: TomlSection<'_>) -> Policy {
    let default = Policy::default();
    let plan_life_key = section.resolve_key_alias(aliases::PLAN_EXPIRY_KEY_ALIAS);
    let freshness_key = section.resolve_key_alias(aliases::LOOKUP_MAX_AGE_KEY_ALIAS);
    let skew_key = section.resolve_key_alias(aliases::CLOCK_SKEW_KEY_ALIAS);
    let reason_min_key = section.resolve_key_alias(aliases::REASON_MIN_LENGTH_KEY_ALIAS);
    let mut length = |key: &'static str, default: Seconds, allowed: Range<u64>, why: &str| {
        let Some(found) = section.read_duration(key) else {
            return default;
        };
        if !allowed.contains(&found.get_ref().0) {
            section.report_error(&found.span(), format!("`policy.{key}` {why}"));
        }
        *found.get_ref()
    };
    let any = 0..u64::MAX;
    let some = 1..u64::MAX;
    let stuck_after = length("stuck_after", default.stuck_after, any.clone(), "");
    let plan_life = length(
        plan_life_key,
        default.plan_life,
        some.clone(),
        "must be longer than 0s",
    );
    let evidence_freshness = length(
        freshness_key,
        default.evidence_freshness,
        some.clone(),
        "must be longer than 0s, or every lookup would be too old to use",
    );
    let not_found_gap = length(
        "not_found_gap",
        default.not_found_gap,
        some.clone(),
        "must be longer than 0s, because two lookups at the same moment prove no more than \
         one",
    );
    let not_found_gap_max = length(
        "not_found_gap_max",
        default.not_found_gap_max,
        any.clone(),
        "",
    );
    let key_margin = length("key_margin", default.key_margin, any.clone(), "");
    let skew = length(skew_key, default.skew, any, "");
    let hold_max = length(
        "hold_max",
        default.hold_max,
        1..901,
        "must be between \"1s\" and \"15m\", because a hold blocks your service's own \
         recovery",
    );
    let compare_back = length(
        "compare_back",
        default.compare_back,
        600..90 * 86_400 + 1,
        "must be between \"10m\" and \"90d\"",
    );
    let compare_every = length(
        "compare_every",
        default.compare_every,
        0..compare_back.0.max(default.compare_every.0) + 1,
        "must not be longer than `policy.compare_back`, or some charges would never be compared",
    );
    let compare_filter = ChargeFilter {
        only: section
            .read_subtable("compare_only")
            .map(read_charge_filter_patterns)
            .unwrap_or_default(),
        except: section
            .read_subtable("compare_except")
            .map(read_charge_filter_patterns)
            .unwrap_or_default(),
    };
    let last_send_after = section
        .read_duration("last_send_after")
        .map(toml::Spanned::into_inner);
    if not_found_gap > not_found_gap_max {
        let what = "`policy.not_found_gap` must not be longer than `policy.not_found_gap_max`, or two \
         lookups could never prove that a charge does not exist";
        section.report_error(&section.source_span(), what);
    }
    let mode = section
        .parse_string("mode", parse_live_or_test_mode)
        .map(toml::Spanned::into_inner);
    let unique_orders =
        section.read_typed_value("unique_orders", "true or false", DeValue::as_bool);
    let ticket_pattern = section.parse_string("ticket_pattern", |text| {
        TicketPattern::parse(text).map_err(|_| "is not a valid regular expression".to_owned())
    });
    let reason_min = section.read_number(reason_min_key).and_then(|found| {
        let number = usize::try_from(*found.get_ref()).ok().filter(|n| *n <= 500);
        if number.is_none() {
            section.report_error(
                &found.span(),
                format!("`policy.{reason_min_key}` must be at most 500"),
            );
        }
        number
    });
    let approval_limits = section.read_subtable("approval").map(read_approval_limits);
    let rules = section.read_subtable("rules").map(read_rule_time_limits);
    section.report_unknown_keys();
    Policy {
        stuck_after,
        plan_life,
        evidence_freshness,
        not_found_gap,
        not_found_gap_max,
        key_margin,
        skew,
        last_send_after,
        hold_max,
        compare_back,
        compare_every,
        compare_filter,
        unique_orders: unique_orders.map(toml::Spanned::into_inner),
        mode,
        ticket_pattern: ticket_pattern.map_or(default.ticket_pattern, toml::Spanned::into_inner),
        reason_min: reason_min.unwrap_or(default.reason_min),
        approval_limits: approval_limits.unwrap_or(default.approval_limits),
        rules: rules.unwrap_or(default.rules),
    }
}

/// Reads `compare_only` or `compare_except`, which have a string or a list of strings for each
/// field of a charge.
fn read_charge_filter_patterns(mut section: TomlSection<'_>) -> BTreeMap<String, Vec<String>> {
    let text = |value: &DeValue<'_>| value.as_str().map(str::to_owned);
    let texts = |value: &DeValue<'_>| match value.as_array() {
        Some(list) if !list.is_empty() => list.iter().map(|one| text(one.get_ref())).collect(),
        Some(_) | None => text(value).map(|one| vec![one]),
    };
    let kind = "a string or a list of strings. Put the field's name in quotes, as in \
         \"metadata.app\" = \"shop\"";
    let found = section.read_remaining_values(kind, texts).into_iter();
    found
        .map(|(field, texts)| (field.into_inner(), texts))
        .collect()
}

/// Parses `live` or `test`.
pub fn parse_live_or_test_mode(word: &str) -> Result<LiveOrTestMode, String> {
    match word {
        "live" => Ok(LiveOrTestMode::Live),
        "test" => Ok(LiveOrTestMode::Test),
        _ => Err("must be one of: live, test".to_owned()),
    }
}

/// Reads `[policy.approval]`: for each currency, the amount in minor units from which an approver
/// is needed.
fn read_approval_limits(mut section: TomlSection<'_>) -> ApprovalLimits {
    let mut limits = ApprovalLimits::default();
    for (key, number) in section.read_remaining_numbers() {
        let code = key.get_ref().as_str();
        let is_code = code.len() == 3 && code.bytes().all(|letter| letter.is_ascii_uppercase());
        match i64::try_from(number) {
            Ok(minor) if is_code => limits.set_limit_for_currency(Money::new(minor, code)),
            Ok(_) => section.report_error(
                &key.span(),
                format!(
                    "`{code}` in [policy.approval] is not a currency code. Write three capital \
                 letters, such as EUR"
                ),
            ),
            Err(_) => section.report_error(
                &key.span(),
                format!("`policy.approval.{code}` is too large for an amount in minor units"),
            ),
        }
    }
    limits
}

/// Reads `[policy.rules]`: the payment service's timeouts and other time limits, which the rules depend on.
fn read_rule_time_limits(mut section: TomlSection<'_>) -> RuleParameters {
    let mut length = |key: &'static str| section.read_duration(key).map(|found| found.get_ref().0);
    let rules = RuleParameters {
        retention_s: length("retention"),
        retry_window_s: length("retry_window"),
        provider_timeout_s: length("provider_timeout"),
        outbox_limit_s: length("outbox_limit"),
        saga_limit_s: length("saga_limit"),
        grace_s: length("grace"),
    };
    section.report_unknown_keys();
    rules
}
