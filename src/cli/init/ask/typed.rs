//! Reads answers that people copy from a terminal or from their code, where some characters mean more than they do here.

use mapping::ColumnRoleSource;
use payments::money::Money;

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

pub fn parse_duration(reply: &str) -> Result<String, String> {
    if payments::setting::parse_duration(reply).is_ok_and(|duration| duration.0 > 0) {
        return Ok(reply.to_owned());
    }
    Err("Write a duration with its unit, such as 90s or 5 minutes.".to_owned())
}

pub fn parse_currency(reply: &str) -> Result<ColumnRoleSource, String> {
    if reply.len() == 3 && reply.chars().all(|c| c.is_ascii_alphabetic()) && reply != "yes" {
        return Ok(ColumnRoleSource::Value(reply.to_uppercase()));
    }
    Err("Write a code of three letters.".to_owned())
}

/// Reads an amount in major units, with its currency before or after it, or else in the `usual` one.
pub fn parse_money(reply: &str, usual: Option<&str>) -> Result<Money, String> {
    let code: String = reply.matches(|c: char| c.is_ascii_alphabetic()).collect();
    let number = reply.trim_matches(|c: char| !c.is_ascii_digit() && c != '-');
    // A comma before three digits separates thousands, and any other one the cents.
    let number = match number.rsplit_once(',') {
        Some((whole, cents)) if cents.len() < 3 => format!("{whole}.{cents}"),
        Some(_) | None => number.replace([',', ' '], ""),
    };
    let currency = Some(code.to_uppercase()).filter(|code| !code.is_empty());
    let currency = currency.as_deref().or(usual).filter(|code| code.len() == 3);
    let money = currency.and_then(|code| Money::parse_major_units(&number, code));
    let money = money.filter(|money| money.minor > 0);
    money.ok_or_else(|| "Write an amount with its currency, such as EUR 300.".to_owned())
}

/// Reads the form of the provider's idempotency key. `columns` has the name and the SQL of each column of the record.
///
/// A lookup with a wrong key finds no charge, so the syntax of a programming language must not become a part of it.
pub fn parse_provider_key(
    reply: &str,
    placeholders: &[&str],
    columns: &[(&str, &str)],
) -> Result<ColumnRoleSource, String> {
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
    if reply.replace("{scope}", "").contains('{') && !fixed_text.contains(['{', '}']) {
        return Ok(ColumnRoleSource::Template(reply.to_owned()));
    }
    let expression = join_columns(reply, columns).filter(|_| fixed_text.contains('{'));
    expression.map(ColumnRoleSource::Sql).ok_or_else(|| {
        "Write a form such as pay:{key}, or with columns of the record such as pay-{id}.".to_owned()
    })
}

/// Turns `pay-{id}` into SQL, if each of its placeholders is a column.
fn join_columns(template: &str, columns: &[(&str, &str)]) -> Option<String> {
    let mut pieces = template.split('{');
    let mut parts = vec![format!("'{}'", pieces.next()?)];
    for piece in pieces {
        let (name, text) = piece.split_once('}')?;
        let name = name.strip_prefix("record.").unwrap_or(name);
        let (_, column) = columns.iter().find(|(own, _)| *own == name)?;
        parts.extend([format!("t.{column}::text"), format!("'{text}'")]);
    }
    parts.retain(|part| part != "''");
    Some(parts.join(" || "))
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
        let parse = |reply| parse_provider_key(reply, &["{key}", "{scope}"], &[("id", "id")]);
        for reply in [
            "\"pay-${key}\"",
            "pay-${key}",
            "`pay-{key}`",
            "f'pay-{key}'",
            "pay-#{key}",
            "pay- + {key}",
            "pay-{scope}",
            "pay-{number}",
        ] {
            assert!(parse(reply).is_err(), "{reply}");
        }
        for reply in ["{key}", "pay:{scope}:{key}", "{scope}+{key}"] {
            assert_eq!(parse(reply), Ok(ColumnRoleSource::Template(reply.into())));
        }
        for reply in ["pay-{id}", "pay-{record.id}"] {
            let joined = ColumnRoleSource::Sql("'pay-' || t.id::text".into());
            assert_eq!(parse(reply), Ok(joined));
        }
    }

    #[test]
    fn an_amount_is_read_as_people_write_it() {
        for reply in ["2000", "EUR 2000", "2,000.00 eur", "€2 000", "2000,00"] {
            let expected = Money::new(200_000, "EUR");
            assert_eq!(parse_money(reply, Some("EUR")), Ok(expected), "{reply}");
        }
        for reply in ["2000", "EUR -5", "EUR 0", "much"] {
            assert!(parse_money(reply, None).is_err(), "{reply}");
        }
    }
}
