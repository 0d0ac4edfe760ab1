//! Reads answers that people copy from a terminal or from their code, where some characters mean more than they do here.

/// The commands that only a shell has.
const SHELL_BUILTINS: [&str; 5] = ["cd", "source", ".", "export", "exec"];

/// Splits a command into its words. It is run without a shell, so whatever needs one is refused.
pub fn parse_command(reply: &str) -> Result<Vec<String>, String> {
    if reply.starts_with('[') {
        return Err("Type the command as in a terminal, and not as a list.".to_owned());
    }
    let words = shlex::split(reply).ok_or("A quote is not closed.")?;
    let program = words.first().ok_or("The command has no program.")?;
    let syntax = if SHELL_BUILTINS.contains(&program.as_str()) || program.contains('=') {
        Some(program.clone())
    } else {
        first_shell_character(reply).map(String::from)
    };
    match syntax {
        Some(syntax) => Err(format!(
            "The command is run without a shell, so \"{syntax}\" would not work. Put those steps into a script, and name the script here."
        )),
        None => Ok(words),
    }
}

/// Returns the first character that a shell would act on, other than quotes and backslashes.
fn first_shell_character(command: &str) -> Option<char> {
    let mut quote = None;
    let mut previous = ' ';
    let mut letters = command.chars();
    while let Some(letter) = letters.next() {
        match (quote, letter) {
            (Some(open), _) if letter == open => quote = None,
            (None, '\'' | '"') => quote = Some(letter),
            (None | Some('"'), '\\') => drop(letters.next()),
            (None | Some('"'), '$' | '`') | (None, '&' | '|' | ';' | '<' | '>') => {
                return Some(letter);
            }
            (None, '~') if previous == ' ' => return Some(letter),
            _ => {}
        }
        previous = letter;
    }
    None
}

/// Checks the template of the provider's idempotency key. A lookup with a wrong key finds no charge, so the syntax of a
/// programming language must not become a part of it.
pub fn parse_provider_key(reply: &str, placeholders: &[&str]) -> Result<String, String> {
    let code = ["\"", "'", "`", "${", "#{", "%{", " +", "+ "];
    if let Some(syntax) = code.iter().find(|syntax| reply.contains(**syntax)) {
        return Err(format!(
            "The {} would become a part of the key. Leave out the quotes and the syntax of your language, as in pay-{{key}}. \
             If the provider really gets that character, set provider_key in the file.",
            syntax.trim_matches(['{', ' '])
        ));
    }
    let fixed_text = placeholders
        .iter()
        .fold(reply.to_owned(), |text, name| text.replace(name, ""));
    if !reply.replace("{scope}", "").contains('{') || fixed_text.contains(['{', '}']) {
        return Err("Write a template such as pay:{key}, or - if you do not know it.".to_owned());
    }
    Ok(reply.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_that_needs_a_shell_is_refused() {
        for (reply, syntax) in [
            ("cd /app && bin/resume {key}", "cd"),
            (
                "RAILS_ENV=production bin/resume {key}",
                "RAILS_ENV=production",
            ),
            ("bin/resume {key}&&true", "&"),
            ("bin/resume {key} | tee log", "|"),
            ("bin/resume {key} 2>log", ">"),
            ("bin/resume \"${key}\"", "$"),
            ("~/bin/resume {key}", "~"),
        ] {
            let why = parse_command(reply).unwrap_err();
            assert!(
                why.contains(&format!("\"{syntax}\" would not work")),
                "{why}"
            );
        }
        assert!(parse_command(r#"["bin/resume", "{key}"]"#).is_err());
    }

    #[test]
    fn quoted_characters_reach_the_program() {
        let words = parse_command(r#"sh -c 'cd /app && bin/resume "$1"' a\&b "it's;" --key={key}"#);
        let script = r#"cd /app && bin/resume "$1""#;
        assert_eq!(
            words.unwrap(),
            ["sh", "-c", script, "a&b", "it's;", "--key={key}"]
        );
    }

    #[test]
    fn a_provider_key_has_no_syntax_of_a_language() {
        let parse = |reply| parse_provider_key(reply, &["{key}", "{scope}"]);
        for reply in [
            "\"pay-${key}\"",
            "pay-${key}",
            "`pay-{key}`",
            "f'pay-{key}'",
            "pay-#{key}",
            "pay- + {key}",
            "pay-{scope}",
            "pay-{id}",
        ] {
            assert!(parse(reply).is_err(), "{reply}");
        }
        for reply in ["{key}", "pay:{scope}:{key}", "{scope}+{key}"] {
            assert_eq!(parse(reply).as_deref(), Ok(reply));
        }
    }
}
