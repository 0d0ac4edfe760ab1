//! Writes `[environments.NAME]`, which `--act` and `install` need.

use payments::environment::{Environment, EnvironmentKind, LiveOrTestMode};
use toml_edit::Value;

/// Proposes staging for payments in test mode, and otherwise production, which has the strictest
/// guard.
pub fn propose_environment(mode: Option<LiveOrTestMode>) -> Environment {
    default_environment_for_kind(match mode {
        Some(LiveOrTestMode::Test) => EnvironmentKind::Staging,
        Some(LiveOrTestMode::Live) | None => EnvironmentKind::Production,
    })
}

/// Returns a warning if resumes would be refused because the kind of environment does not fit the payments' test or
/// live mode.
pub fn live_test_mismatch_warning(
    environment: &Environment,
    mode: Option<LiveOrTestMode>,
) -> Option<&'static str> {
    match (environment.kind == EnvironmentKind::Production, mode?) {
        (true, LiveOrTestMode::Test) => Some(
            "These payments are in test mode, but a production environment resumes only live \
             charges. To resume them, set kind = \"staging\".",
        ),
        (false, LiveOrTestMode::Live) => Some(
            "These payments are live, but only a production environment resumes live \
             charges. To resume them, set kind = \"production\".",
        ),
        (true, LiveOrTestMode::Live) | (false, LiveOrTestMode::Test) => None,
    }
}

/// Returns an environment of the given kind with its default name, such as `prod` or `dev`.
fn default_environment_for_kind(kind: EnvironmentKind) -> Environment {
    let name = match kind {
        EnvironmentKind::Production => "prod",
        EnvironmentKind::Development => "dev",
        EnvironmentKind::Staging | EnvironmentKind::Demo => kind.as_str(),
    };
    Environment {
        name: name.to_owned(),
        kind,
    }
}

pub fn environment_toml_section(
    environment: &Environment,
    schema: &str,
    mode: Option<LiveOrTestMode>,
) -> String {
    let mode = match mode {
        Some(LiveOrTestMode::Live) => "mode = \"live\"\n",
        Some(LiveOrTestMode::Test) => "mode = \"test\"\n",
        None => "",
    };
    format!(
        "[environments.{}]\nkind = \"{}\"\nschema = {}\n{mode}",
        environment.name,
        environment.kind.as_str(),
        Value::from(schema)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn environment_that_contradicts_live_or_test_mode_gets_a_warning() {
        let warning = |kind, mode| {
            live_test_mismatch_warning(&default_environment_for_kind(kind), mode)
                .unwrap_or_default()
        };
        assert!(
            warning(EnvironmentKind::Production, Some(LiveOrTestMode::Test)).contains("staging")
        );
        assert!(
            warning(EnvironmentKind::Staging, Some(LiveOrTestMode::Live)).contains("production")
        );
        for mode in [Some(LiveOrTestMode::Live), Some(LiveOrTestMode::Test), None] {
            assert_eq!(
                live_test_mismatch_warning(&propose_environment(mode), mode),
                None
            );
        }
    }
}
