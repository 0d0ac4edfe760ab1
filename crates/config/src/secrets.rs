//! Reads the settings that say where a secret is, and finds secrets that were written into the configuration itself.
//! Messages never repeat them.

use std::path::{Path, PathBuf};

use pgconnect::{MAX_SECRET_BYTES, PASSWORD_COMMAND_TIMEOUT, SecretCommand};
use provider::{ProviderSection, SecretSource};
use secrecy::SecretString;
use tomlfile::{Mistake, Place};

use super::source::read_bounded;

/// Reads `secret_file` or `secret_command` of a provider's section. Neither the file nor the command is touched yet.
pub fn secret_source(
    config: &Path,
    section: &ProviderSection,
    at: &Place<'_>,
) -> Option<SecretSource> {
    if let Some(file) = &section.secret_file {
        if section.secret_command.is_some() {
            at.key("secret_file")
                .report("give either `secret_file` or `secret_command`, not both");
        }
        return Some(file_source(config.with_file_name("").join(file)));
    }
    let command = SecretCommand::new(section.secret_command.as_ref()?);
    let command = at.key("secret_command").check(command)?;
    let place = "the output of secret_command".to_owned();
    Some(SecretSource::new(place, move || {
        command.run_blocking("secret_command")
    }))
}

fn file_source(path: PathBuf) -> SecretSource {
    SecretSource::new(path.display().to_string(), move || {
        let name = path.display();
        let bytes = read_bounded(&path, MAX_SECRET_BYTES, PASSWORD_COMMAND_TIMEOUT)
            .map_err(|why| format!("secret_file {name} cannot be read: {why}"))?;
        match str::from_utf8(&bytes).map(str::trim) {
            Ok("") => Err(format!("secret_file {name} is empty. Put the key into it")),
            Ok(key) => Ok(SecretString::from(key)),
            Err(_) => Err(format!(
                "secret_file {name} is not text. Put only the key into it"
            )),
        }
    })
}

/// Checks the name of an environment variable. An address or a key in its place is refused without being repeated.
pub fn check_variable(name: Option<&str>, at: &Place<'_>) {
    if name.is_some_and(|name| !is_variable_name(name)) {
        at.report(
            "must be the name of an environment variable, such as \"UNSTUCK_PROD_URL\". Never write the secret itself \
             into this file",
        );
    }
}

fn is_variable_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && !looks_like_secret_key(text)
}

/// Finds passwords and secret keys in the configuration. It searches comments too, because a commented-out password
/// is still in the file.
pub fn find_secrets(text: &str) -> Vec<Mistake> {
    let mut found = Vec::new();
    for (line, text) in (1..).zip(text.lines()) {
        let mut report = |what: &str| {
            found.push(Mistake {
                line,
                what: what.to_owned(),
            });
        };
        if has_url_with_password(text) {
            report(
                "this line contains an address with a password. Move the address into an \
                 environment variable, and change the password",
            );
        }
        let mut words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        if words.any(looks_like_secret_key) {
            report(
                "this line contains a provider's secret key. Move the key into an \
                 environment variable, and rotate it at the provider",
            );
        }
    }
    found
}

/// Whether the line contains `scheme://user:password@host`.
fn has_url_with_password(line: &str) -> bool {
    line.split("://").skip(1).any(|after| {
        let authority = after
            .split(['/', '"', '\'', ' ', '?', '#'])
            .next()
            .unwrap_or("");
        authority
            .rsplit_once('@')
            .and_then(|(user, _)| user.split_once(':'))
            .is_some_and(|(_, password)| !password.is_empty())
    })
}

/// Whether a word looks like a provider's secret API key. A bare prefix such as `sk_live_` does not, because adapters
/// list prefixes.
fn looks_like_secret_key(word: &str) -> bool {
    ["sk_live_", "sk_test_", "rk_live_", "rk_test_"]
        .iter()
        .any(|begin| word.strip_prefix(begin).is_some_and(|rest| rest.len() >= 4))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines_with_secrets(text: &str) -> Vec<usize> {
        find_secrets(text)
            .iter()
            .map(|mistake| mistake.line)
            .collect()
    }

    #[test]
    fn secrets_are_found_in_values_and_comments() {
        let text = "a = 1\nurl = \"postgres://me:hunter2@db/x\"\n# postgres://me:old@db/x\nk = 'sk_live_abcd1234'\n";
        assert_eq!(lines_with_secrets(text), [2, 3, 4]);
        let fine = "url = \"https://api.example.com:8080/x@y:z\"\nb = \"postgres://me@db/x\"\nrefuse = [\"sk_live_\"]\n";
        assert!(
            lines_with_secrets(fine).is_empty(),
            "{:?}",
            lines_with_secrets(fine)
        );
    }

    #[test]
    fn an_address_or_a_key_is_not_the_name_of_a_variable() {
        assert!(is_variable_name("UNSTUCK_PROD_URL"));
        for bad in [
            "postgres://me:hunter2@db/x",
            "",
            "9X",
            "A B",
            "$X",
            "sk_live_abcd1234",
        ] {
            assert!(!is_variable_name(bad), "{bad}");
        }
    }
}
