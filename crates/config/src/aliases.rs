//! Clearer names for keys whose original names are obscure. The original names keep working.

use declared::Alias;

pub const PLAN_LIFE: Alias = Alias {
    key: "plan_life",
    alias: "plan_expires_after",
};

pub const EVIDENCE_FRESHNESS: Alias = Alias {
    key: "evidence_freshness",
    alias: "lookup_max_age",
};

pub const SKEW: Alias = Alias {
    key: "skew",
    alias: "clock_skew",
};

pub const REASON_MIN: Alias = Alias {
    key: "reason_min",
    alias: "reason_min_length",
};

pub const SETTLE: Alias = Alias {
    key: "settle",
    alias: "visibility_delay",
};

pub const ESCALATED: Alias = Alias {
    key: "handed_over",
    alias: "escalated",
};

pub const ANSWERS: Alias = Alias {
    key: "answers",
    alias: "responses_per_minute",
};

/// Returns the original name for one of these aliases, and any other name unchanged.
pub fn original<'n>(name: &'n str, aliases: &[Alias]) -> &'n str {
    let found = aliases.iter().find(|known| known.alias == name);
    found.map_or(name, |known| known.key)
}
