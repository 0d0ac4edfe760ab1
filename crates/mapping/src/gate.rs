//! The SQL gate: validates the SQL in a mapping or a team's own rule. No other user text becomes
//! part of a statement.
//!
//! A text is one SELECT, one condition or a table name. It is tokenised and parsed, and the
//! statement is rebuilt from the tokens, so comments cannot hide anything. The functions that it
//! calls are collected here and later looked up in the server's catalogue, where any that may write
//! are volatile. This module works on text only, without a connection or a mapping.

use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Location, Token, TokenWithSpan, Tokenizer, Whitespace};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UserSqlKind {
    Select,
    Condition,
    /// The name of a table or view.
    Table,
    /// A rule file: one SELECT that may use `$1`, `$2` and `$3`, and may end with a semicolon.
    Rule,
}

/// The SQL parameters that a rule's query may use, each with its number, name and type.
const RULE_PARAMETERS: &[(u16, &str, &str)] = &[
    (1, "$1", "timestamptz"),
    (2, "$2", "timestamptz"),
    (3, "$3", "jsonb"),
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ValidatedSql {
    pub text: String,
    pub calls: Vec<SqlFunctionCall>,
    /// The numbers of the parameters that the SQL uses. Only a rule has any.
    pub parameters: Vec<u16>,
}

/// A name that is followed by a parenthesis in SQL. It is a function call if PostgreSQL's catalogue has a function of
/// that name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SqlFunctionCall {
    pub schema: Option<String>,
    pub name: String,
    pub at: SqlPosition,
}

/// A line and a column in an SQL text, both counted from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SqlPosition {
    pub line: u64,
    pub column: u64,
}

/// The reason why an SQL text failed validation, and what to write instead.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SqlRejection {
    pub at: SqlPosition,
    pub why: String,
}

/// Limits on length and nesting depth, beyond which parsing would overflow a thread's stack.
pub const MAX_TOKENS: usize = 2_000;
const MAX_NESTING_DEPTH: usize = 12;

/// Keywords that change data. A read never needs them, even as names.
const WRITE_KEYWORDS: &str =
    "CALL COPY DELETE DO EXECUTE INSERT INTO MERGE OPERATOR PREPARE SHARE TRUNCATE UPDATE";

/// Reads a text of a mapping, or a rule file.
///
/// # Errors
/// It is not one SELECT, condition or name, or holds what PostgreSQL could read in another way.
pub(crate) fn validate_sql(form: UserSqlKind, text: &str) -> Result<ValidatedSql, SqlRejection> {
    // Texts stay as they are written, with their doubled quotes.
    let tokens = Tokenizer::new(&PostgreSqlDialect {}, text)
        .with_unescape(false)
        .tokenize_with_location();
    let mut tokens =
        tokens.map_err(|error| sql_rejection_at_position(error.location, error.message))?;
    if form == UserSqlKind::Rule {
        remove_final_semicolon(&mut tokens);
    }
    check_length_and_depth(&tokens)?;
    let passed = ValidatedSql {
        text: rebuild_sql_from_tokens(form, &tokens)?,
        calls: collect_function_calls(&tokens),
        parameters: tokens
            .iter()
            .filter_map(|token| rule_parameter_for_token(form, &token.token))
            .map(|(number, ..)| number)
            .collect(),
    };
    check_syntax(form, tokens)?;
    Ok(passed)
}

fn remove_final_semicolon(tokens: &mut Vec<TokenWithSpan>) {
    let last = tokens
        .iter()
        .enumerate()
        .rfind(|(_, token)| !matches!(token.token, Token::Whitespace(_)));
    if let Some((position, token)) = last
        && token.token == Token::SemiColon
    {
        tokens.truncate(position);
    }
}

/// Returns the rule parameter, such as `$1`, that a token stands for, if this kind of SQL text may have it.
fn rule_parameter_for_token(
    form: UserSqlKind,
    token: &Token,
) -> Option<(u16, &'static str, &'static str)> {
    let (UserSqlKind::Rule, Token::Placeholder(written)) = (form, token) else {
        return None;
    };
    RULE_PARAMETERS
        .iter()
        .find(|(_, name, _)| name == written)
        .copied()
}

fn sql_rejection_at_position(at: Location, why: impl Into<String>) -> SqlRejection {
    SqlRejection {
        at: SqlPosition {
            line: at.line.max(1),
            column: at.column.max(1),
        },
        why: why.into(),
    }
}

fn check_length_and_depth(tokens: &[TokenWithSpan]) -> Result<(), SqlRejection> {
    let mut depth = 0_usize;
    let words = tokens
        .iter()
        .filter(|token| !matches!(token.token, Token::Whitespace(_)));
    for (nth, token) in words.enumerate() {
        if matches!(token.token, Token::LParen | Token::LBracket) {
            depth = depth.saturating_add(1);
        } else if matches!(token.token, Token::RParen | Token::RBracket) {
            depth = depth.saturating_sub(1);
        }
        if depth > MAX_NESTING_DEPTH || nth > MAX_TOKENS {
            return Err(sql_rejection_at_position(
                token.span.start,
                "this SQL is too long or too deeply nested. Put it in a view, and use the \
                 view's name",
            ));
        }
    }
    Ok(())
}

/// Joins the tokens into one SQL text. Fails if PostgreSQL could tokenise that text differently depending on its
/// settings.
fn rebuild_sql_from_tokens(
    form: UserSqlKind,
    tokens: &[TokenWithSpan],
) -> Result<String, SqlRejection> {
    let (mut text, mut unquoted) = (String::new(), String::new());
    for token in tokens {
        let wrong = |why: String| Err(sql_rejection_at_position(token.span.start, why));
        let comment = matches!(
            token.token,
            Token::Whitespace(
                Whitespace::SingleLineComment { .. } | Whitespace::MultiLineComment(_)
            )
        );
        let word = if comment {
            " ".to_owned()
        } else if let Some((_, name, kind)) = rule_parameter_for_token(form, &token.token) {
            // With its type, a parameter means the same whether or not a value is bound to it.
            format!("{name}::{kind} ")
        } else if let Some(why) = token_rejection_reason(form, &token.token, &unquoted) {
            return wrong(why);
        } else {
            token.token.to_string()
        };
        text.push_str(&word);
        unquoted.push_str(if word.starts_with(['\'', '"']) {
            "''"
        } else {
            &word
        });
        if unquoted.ends_with("--") || unquoted.ends_with("/*") {
            return wrong(
                "these characters would start an SQL comment. Put a space between them".to_owned(),
            );
        }
    }
    Ok(text)
}

/// Returns why a token is ambiguous or not allowed here. `before` is the text that precedes it.
fn token_rejection_reason(form: UserSqlKind, token: &Token, before: &str) -> Option<String> {
    if form == UserSqlKind::Rule && *token == Token::SemiColon {
        return Some(
            "a rule must be a single SELECT. Put the second query in its own file".to_owned(),
        );
    }
    if form == UserSqlKind::Rule && matches!(token, Token::Placeholder(_)) {
        return Some(format!("a rule has no parameter {token}. Use $1, $2 or $3"));
    }
    if let Token::SingleQuotedString(text) = token {
        let why = "backslashes in strings are not allowed, because their meaning depends on server \
         settings. For example, write [0-9] instead of \\d";
        return text.contains(['\\', '\0']).then(|| why.to_owned());
    }
    let Token::Word(word) = token else {
        return (!is_allowed_non_word_token(token)).then(|| {
            format!(
                "{token} is not supported in a rule or a mapping. Put this SQL in a view instead"
            )
        });
    };
    if word.quote_style.is_some() {
        return before
            .ends_with('&')
            .then(|| "Unicode escapes are not supported. Write the name without U&".to_owned());
    }
    let word = word.value.to_uppercase();
    let what = match form {
        UserSqlKind::Rule => "rule",
        UserSqlKind::Select | UserSqlKind::Condition | UserSqlKind::Table => "description",
    };
    WRITE_KEYWORDS.split(' ').any(|verb| verb == word).then(|| {
        format!(
            "{word} is not allowed, because a {what} may only read. If it is a column name, \
             put it in double quotes"
        )
    })
}

/// The punctuation and operators that may stand between names, numbers and strings. Semicolons, parameters and
/// third-party operators are not among them.
const ALLOWED_PUNCTUATION: &str =
    ", . ( ) [ ] :: = <> < > <= >= + - * / % & | || && ~ ~* !~ !~* -> ->> #> #>> @> <@ ? =>";

fn is_allowed_non_word_token(token: &Token) -> bool {
    let written = token.to_string();
    matches!(token, Token::Number(_, false) | Token::Whitespace(_))
        || ALLOWED_PUNCTUATION.split(' ').any(|mark| mark == written)
}

/// Returns every name that is followed by a parenthesis, with its schema, spelled as in PostgreSQL's catalogue.
fn collect_function_calls(tokens: &[TokenWithSpan]) -> Vec<SqlFunctionCall> {
    let words: Vec<&TokenWithSpan> = tokens
        .iter()
        .filter(|token| !matches!(token.token, Token::Whitespace(_)))
        .collect();
    let name = |token: Option<&&TokenWithSpan>| {
        let Token::Word(word) = &token?.token else {
            return None;
        };
        let quoted = word.quote_style.is_some();
        Some(if quoted {
            word.value.replace("\"\"", "\"")
        } else {
            word.value.to_lowercase()
        })
    };
    let mut calls = Vec::new();
    for (nth, _) in words
        .iter()
        .enumerate()
        .filter(|(_, token)| token.token == Token::LParen)
    {
        let before = |back: usize| nth.checked_sub(back).and_then(|at| words.get(at));
        let (Some(called), Some(at)) = (name(before(1)), before(1)) else {
            continue;
        };
        let qualified = before(2).is_some_and(|token| token.token == Token::Period);
        let schema = if qualified { name(before(3)) } else { None };
        calls.push(SqlFunctionCall {
            schema,
            name: called,
            at: sql_rejection_at_position(at.span.start, "").at,
        });
    }
    calls
}

/// Parses the tokens, and checks that the whole text is exactly one SELECT, condition or table name, as `form`
/// requires.
fn check_syntax(form: UserSqlKind, tokens: Vec<TokenWithSpan>) -> Result<(), SqlRejection> {
    let mut parser = Parser::new(&PostgreSqlDialect {}).with_tokens_with_locations(tokens);
    let (parsed, wanted) = match form {
        UserSqlKind::Select | UserSqlKind::Rule => (parser.parse_query().map(drop), "one SELECT"),
        UserSqlKind::Condition => (parser.parse_expr().map(drop), "one condition"),
        UserSqlKind::Table => (
            parser.parse_object_name(false).map(drop),
            "the name of a table or view, or one SELECT",
        ),
    };
    let at = parser.peek_token_ref();
    match parsed {
        Ok(()) if at.token == Token::EOF => Ok(()),
        Ok(()) => Err(sql_rejection_at_position(
            at.span.start,
            format!("unexpected {}. Write only {wanted}", at.token),
        )),
        Err(ParserError::RecursionLimitExceeded) => Err(sql_rejection_at_position(
            at.span.start,
            "this SQL is too deeply nested. Put it in a view, and use the view's name",
        )),
        Err(error) => {
            let message = error.to_string();
            let message = message
                .trim_start_matches("sql parser error: ")
                .split(" at Line")
                .next()
                .unwrap_or_default();
            Err(sql_rejection_at_position(
                at.span.start,
                format!("{message}. Write {wanted}"),
            ))
        }
    }
}

#[cfg(test)]
mod tests;
