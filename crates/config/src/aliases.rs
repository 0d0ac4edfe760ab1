//! Clearer names for keys whose original names are obscure. The original names keep working.

use declared::KeyAlias;

pub const PLAN_EXPIRY_KEY_ALIAS: KeyAlias = KeyAlias {
    key: "plan_life",
    alias: "plan_expires_after",
};

pub const LOOKUP_MAX_AGE_KEY_ALIAS: KeyAlias = KeyAlias {
    key: "evidence_freshness",
    alias: "lookup_max_age",
};

pub const CLOCK_SKEW_KEY_ALIAS: KeyAlias = KeyAlias {
    key: "skew",
    alias: "clock_skew",
};

pub const REASON_MIN_LENGTH_KEY_ALIAS: KeyAlias = KeyAlias {
    key: "reason_min",
    alias: "reason_min_length",
};

pub const VISIBILITY_DELAY_KEY_ALIAS: KeyAlias = KeyAlias {
    key: "settle",
    alias: "visibility_delay",
};

pub const ESCALATED_KEY_ALIAS: KeyAlias = KeyAlias {
    key: "handed_over",
    alias: "escalated",
};

pub const RESPONSE_RATE_KEY_ALIAS: KeyAlias = KeyAlias {
    key: "answers",
    alias: "responses_per_minute",
};

/// Returns the original name of a configuration key if `name` is one of `aliases`, and any other name unchanged.
pub fn original_key_name<'n>(name: &'n str, aliases: &[KeyAlias]) -> &'n str {
    let found = aliases.iter().find(|known| known.alias == name);
    found.map_or(name, |known| known.key)
}
