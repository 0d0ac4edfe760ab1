//! Decides which values may be filled into an argument of the team's command.
//!
//! A client chooses its idempotency key, and the argument may be a script for a shell or another interpreter. Which
//! language that is cannot be known, so a value is never escaped. One that could become code is refused.

use crate::terms::{Template, TemplatePart};

/// These join their arguments into one line for a shell, which removes our quotes before it reads the value.
const PASSES_TO_SHELL: &[&str] = &["ssh", "rsh", "su", "runuser", "make", "dokku", "kamal"];

const SHELLS: &[&str] = &["sh", "ash", "bash", "dash", "fish", "ksh", "zsh"];

/// Whether no shell or common language gives a character of this text a meaning inside a word.
pub fn is_plain(text: &str) -> bool {
    text.chars().all(is_plain_character)
}

fn is_plain_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || "_.:/@+=-".contains(character)
}

/// Where a placeholder stands in its argument.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Position {
    /// The argument is one word that the program takes as data, such as `--key={key}`.
    Word,
    Unquoted,
    SingleQuoted,
    DoubleQuoted,
    /// The quotes also hold other text, which may be a script of its own.
    InQuotedText,
}

impl Position {
    /// Returns the position that follows this part of a script, by the rules of a POSIX shell.
    pub fn after(script: &str) -> Self {
        let mut open_quote = None;
        let mut holds_text = false;
        let mut characters = script.chars();
        while let Some(character) = characters.next() {
            match (open_quote, character) {
                (None | Some('"'), '\\') => {
                    characters.next();
                    holds_text = true;
                }
                (None, '\'' | '"') => (open_quote, holds_text) = (Some(character), false),
                (Some(quote), _) if quote == character => open_quote = None,
                _ => holds_text |= !is_plain_character(character),
            }
        }
        match open_quote {
            None => Self::Unquoted,
            Some(_) if holds_text => Self::InQuotedText,
            Some('\'') => Self::SingleQuoted,
            Some(_) => Self::DoubleQuoted,
        }
    }

    /// Whether this value stays text here.
    pub fn admits(self, value: &str) -> bool {
        // Most languages let a backslash escape the closing quote, and Ruby and Perl run what braces hold.
        let forbidden = match self {
            Self::Word => return true,
            Self::Unquoted => return is_plain(value),
            Self::SingleQuoted => r"'\",
            Self::DoubleQuoted => r#""\$`{}"#,
            Self::InQuotedText => r#"'"\$`{};&|<>()"#,
        };
        !value.contains(|character: char| character.is_control() || forbidden.contains(character))
    }
}

/// The literal words of a command, without their folders. Those inside a script count too.
pub(super) struct CommandWords<'a>(Vec<&'a str>);

impl<'a> CommandWords<'a> {
    pub fn new(program: &'a str, arguments: &'a [Template]) -> Self {
        let texts = std::iter::once(program).chain(arguments.iter().flat_map(literal_texts));
        let words = texts
            .flat_map(|text| text.split(|character| !is_plain_character(character)))
            .filter_map(|word| word.rsplit('/').next())
            .filter(|word| !word.is_empty());
        Self(words.collect())
    }

    /// Returns the program that passes its arguments to a shell, if the command names one that is known.
    pub fn shell_wrapper(&self) -> Option<&'a str> {
        for (index, word) in self.0.iter().enumerate() {
            let mut later = self.0.iter().skip(index + 1);
            let passes = match *word {
                "sudo" => later.any(|option| starts_shell_of_sudo(option)),
                "heroku" => later.any(|verb| verb.starts_with("run") || *verb == "ps:exec"),
                _ => PASSES_TO_SHELL.contains(word),
            };
            if passes {
                return Some(word);
            }
        }
        None
    }

    /// Whether the next argument is a shell's script, as after `sh -c`.
    pub fn expects_script(&self) -> bool {
        let has_shell = self.0.iter().any(|word| SHELLS.contains(word));
        has_shell
            && self
                .0
                .last()
                .is_some_and(|last| has_short_option(last, 'c'))
    }
}

fn starts_shell_of_sudo(option: &str) -> bool {
    matches!(option, "--login" | "--shell")
        || has_short_option(option, 'i')
        || has_short_option(option, 's')
}

fn has_short_option(word: &str, letter: char) -> bool {
    word.starts_with('-') && !word.starts_with("--") && word.contains(letter)
}

pub(super) fn literal_texts(argument: &Template) -> impl Iterator<Item = &str> {
    argument.0.iter().filter_map(|part| match part {
        TemplatePart::Text(text) => Some(text.as_str()),
        TemplatePart::Value(_) => None,
    })
}
