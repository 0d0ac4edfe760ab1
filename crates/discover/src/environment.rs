//! Writes `[environments.NAME]`, which `--act` and `install` need.

use payments::environment::{Environment, EnvironmentKind};
use payments::evidence::Mode;
use toml_edit::Value;

/// Proposes staging for payments in test mode, and otherwise production, which has the strictest
/// guard.
pub fn propose_environment(mode: Option<Mode>) -> Environment {
    default_environment_for_kind(match mode {
        Some(Mode::Test) => EnvironmentKind::Staging,
        Some(Mode::Live) | None => EnvironmentKind::Production,
    })
}

/// Returns a warning if resumes would be refused because the kind of environment does not fit the payments' test or
/// live mode.
pub fn live_test_mismatch_warning(
    environment: &Environment,
    mode: Option<Mode>,
) -> Option<&'static str> {
    match (environment.kind == EnvironmentKind::Production, mode?) {
        (true, Mode::Test) => Some(
            "These payments are in test mode, but a production environment resumes only live \
             charges. To resume them, set kind = \"staging\".",
        ),
        (false, Mode::Live) => Some(
            "These payments are live, but only a production environment resumes live \
             charges. To resume them, set kind = \"production\".",
        ),
        (true, Mode::Live) | (false, Mode::Test) => None,
    }
}

/// Returns the environment of this kind under its usual name.
pub fn default_environment_for_kind(kind: EnvironmentKind) -> Environment {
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
    mode: Option<Mode>,
) -> String {
    let mode = match mode {
        Some(Mode::Live) => "mode = \"live\"\n",
        Some(Mode::Test) => "mode = \"test\"\n",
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
    fn a_kind_that_does_not_fit_the_mode_gets_a_warning() {
        let warning = |kind, mode| {
            live_test_mismatch_warning(&default_environment_for_kind(kind), mode)
                .unwrap_or_default()
        };
        assert!(warning(EnvironmentKind::Production, Some(Mode::Test)).contains("staging"));
        assert!(warning(EnvironmentKind::Staging, Some(Mode::Live)).contains("production"));
        for mode in [Some(Mode::Live), Some(Mode::Test), None] {
            assert_eq!(
                live_test_mismatch_warning(&propose_environment(mode), mode),
                None
            );
        }
    }
}
