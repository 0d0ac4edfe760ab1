//! Reads the settings that say where a secret is, and finds secrets that were written into the configuration itself.
//! Messages never repeat them.

use std::path::{Path, PathBuf};

use declared::{TomlReader, TomlSection};
use pgconnect::{MAX_SECRET_BYTES, PASSWORD_COMMAND_TIMEOUT, SecretCommand};
use provider::SecretSource;
use secrecy::SecretString;

use super::source::read_bounded;

/// Reads `secret_file` or `secret_command` of a provider's section. Neither the file nor the command is touched yet.
pub fn read_secret_source(config: &Path, section: &mut TomlSection<'_>) -> Option<SecretSource> {
    let file = section.read_string("secret_file");
    let command = section.parse_string("secret_command", SecretCommand::new);
    match (file, command) {
        (Some(file), Some(_)) => {
            section.report_error(
                &file.span(),
                "give either `secret_file` or `secret_command`, not both",
            );
            None
        }
        (Some(file), None) => Some(file_source(config.with_file_name("").join(file.get_ref()))),
        (None, Some(command)) => {
            let command = command.into_inner();
            let place = "the output of secret_command".to_owned();
            Some(SecretSource::new(place, move || {
                command.run_blocking("secret_command")
            }))
        }
        (None, None) => None,
    }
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

/// Parses the name of an environment variable. An address or a key in its place is refused without
/// being repeated.
pub fn parse_env_var_name(text: &str) -> Result<String, String> {
    let starts = text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
    let rest = text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if starts && rest && !looks_like_secret_key(text) {
        Ok(text.to_owned())
    } else {
        Err(
            "must be the name of an environment variable, such as \"UNSTUCK_PROD_URL\". Never \
         write the secret itself into this file"
                .to_owned(),
        )
    }
}

/// Reports passwords and secret keys in the configuration. It searches comments too, because a commented-out password
/// is still in the file.
pub fn report_secrets_in_text(text: &str, reading: &TomlReader<'_>) {
    let mut start: usize = 0;
    for line in text.split_inclusive('\n') {
        let place = start..start;
        if has_url_with_password(line) {
            reading.report_error(
                &place,
                "this line contains an address with a password. Move the address into an \
                 environment variable, and change the password",
            );
        }
        let mut words = line.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        if words.any(looks_like_secret_key) {
            reading.report_error(
                &place,
                "this line contains a provider's secret key. Move the key into an \
                 environment variable, and rotate it at the provider",
            );
        }
        start = start.saturating_add(line.len());
    }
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
        let reading = TomlReader::new(text);
        report_secrets_in_text(text, &reading);
        reading
            .into_errors()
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
    fn invalid_env_var_name_is_rejected_without_echoing_secrets() {
        assert!(parse_env_var_name("UNSTUCK_PROD_URL").is_ok());
        for bad in [
            "postgres://me:hunter2@db/x",
            "",
            "9X",
            "A B",
            "$X",
            "sk_live_abcd1234",
        ] {
            let why = parse_env_var_name(bad).unwrap_err();
            assert!(
                !why.contains("hunter2") && !why.contains("abcd1234"),
                "{why}"
            );
        }
    }
}
