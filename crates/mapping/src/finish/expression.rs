//! `{ sql = "…" }` in `[finish]`: one scalar expression over the old row and the placeholders.
//!
//! It runs inside the function that writes, where no read-only transaction protects the database. Every word must therefore be a
//! column, or one of the keywords, types and functions that are listed here, which leaves no way to write a subquery. The SQL is
//! rebuilt from the tokens, and a placeholder becomes a read of a variable, never text.

use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::tokenizer::{Token, Tokenizer, Word};

use super::value::{Placeholder, TemplatePiece, split_template};
use crate::gate::{self, UserSqlKind};

const ALLOWED_KEYWORDS: &str = "and array as between case distinct else end false for from ilike in is like not null or then true when";

/// SQL syntax that looks like a call, and cannot be qualified with a schema.
const FUNCTION_LIKE_KEYWORDS: &str =
    "cast coalesce extract greatest least nullif position substring trim";

/// The functions of `pg_catalog` that an expression may call. None of them reads a table or changes anything.
pub const ALLOWED_FUNCTIONS: &str = "abs array_append array_remove btrim ceil chr concat concat_ws convert_from convert_to date_part date_trunc \
    decode div encode floor format gen_random_uuid initcap json_build_array json_build_object json_strip_nulls jsonb_build_array \
    jsonb_build_object jsonb_insert jsonb_set jsonb_strip_nulls jsonb_typeof left length lower lpad ltrim make_interval md5 mod \
    regexp_replace replace right round rpad rtrim sha224 sha256 sha384 sha512 split_part strpos substr timezone to_char to_json \
    to_jsonb to_timestamp translate trunc upper";

const ALLOWED_CAST_TYPES: &str = "bigint bool boolean bytea date decimal float8 int int2 int4 int8 integer interval json jsonb numeric smallint \
    text timestamp timestamptz uuid varchar";

/// The SQL functions that return the current time. They are treated as `{now}`, so that all values of a `[finish]` step
/// have the same time.
const CURRENT_TIME_FUNCTIONS: &str =
    "clock_timestamp now statement_timestamp transaction_timestamp";

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Expression {
    pub(super) parts: Vec<ExpressionPart>,
    /// Whether the expression explicitly has NULL as a possible result. If it does not, a NULL result causes the row to
    /// be refused.
    pub(super) may_be_null: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ExpressionPart {
    Sql(String),
    /// A column of the row, with its value from before the `[finish]` step writes it.
    Column(String),
    Placeholder(Placeholder),
}

/// A token of the expression, or a whole placeholder.
#[derive(Debug, Clone, PartialEq)]
enum ExpressionToken {
    Token(Token),
    Placeholder(Placeholder),
}

/// A parenthesis that has not been closed yet while an SQL expression is checked. It holds the name of the called
/// function and the number of arguments before the current one.
struct UnclosedFunctionCall {
    function: String,
    commas: usize,
}

impl Expression {
    /// Parses a scalar SQL expression. Fails if the text is not one expression, or uses something that is not allowed.
    /// The error says what to write instead.
    pub fn parse(text: &str) -> Result<Self, String> {
        let tokens = Tokenizer::new(&PostgreSqlDialect {}, text)
            .with_unescape(false)
            .tokenize()
            .map_err(|error| error.message)?;
        let items = group_placeholder_tokens(tokens)?;
        let plain: Vec<String> = items
            .iter()
            .map(ExpressionToken::to_sql_with_null_placeholder)
            .collect();
        gate::validate_sql(UserSqlKind::Condition, &plain.join(" "))
            .map_err(|refused| refused.why.replace("one condition", "one expression"))?;
        let mut reader = ExpressionParser {
            rest: &items,
            previous: String::new(),
            calls: Vec::new(),
            expression: Self {
                parts: Vec::new(),
                may_be_null: false,
            },
        };
        while !reader.rest.is_empty() {
            reader.parse_next_token()?;
        }
        Ok(reader.expression)
    }

    pub(super) fn columns(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            ExpressionPart::Column(name) => Some(name.as_str()),
            ExpressionPart::Sql(_) | ExpressionPart::Placeholder(_) => None,
        })
    }

    pub(super) fn placeholders(&self) -> impl Iterator<Item = &Placeholder> {
        self.parts.iter().filter_map(|part| match part {
            ExpressionPart::Placeholder(placeholder) => Some(placeholder),
            ExpressionPart::Sql(_) | ExpressionPart::Column(_) => None,
        })
    }
}

impl ExpressionToken {
    fn to_sql_with_null_placeholder(&self) -> String {
        match self {
            Self::Token(token) => token.to_string(),
            Self::Placeholder(_) => "(NULL)".to_owned(),
        }
    }

    /// Returns the token in lower case, for comparison with SQL keywords. A quoted name keeps its quotes, so it never
    /// equals a keyword.
    fn lowercase_text(&self) -> String {
        self.to_sql_with_null_placeholder().to_lowercase()
    }
}

fn is_in_space_separated_list(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

/// Drops white space and comments, and joins the tokens of each placeholder.
fn group_placeholder_tokens(tokens: Vec<Token>) -> Result<Vec<ExpressionToken>, String> {
    let mut tokens = tokens
        .into_iter()
        .filter(|token| !matches!(token, Token::Whitespace(_)))
        .peekable();
    let mut items = Vec::new();
    while let Some(token) = tokens.next() {
        if token != Token::LBrace {
            items.push(ExpressionToken::Token(token));
            continue;
        }
        let name: String = std::iter::from_fn(|| tokens.next_if(|next| *next != Token::RBrace))
            .map(|token| token.to_string().replace('"', ""))
            .collect();
        if tokens.next().is_none() {
            return Err("a { is not closed".to_owned());
        }
        items.push(ExpressionToken::Placeholder(name.parse()?));
    }
    Ok(items)
}

struct ExpressionParser<'i> {
    rest: &'i [ExpressionToken],
    /// The text of the last token that was read.
    previous: String,
    calls: Vec<UnclosedFunctionCall>,
    expression: Expression,
}

impl ExpressionParser<'_> {
    fn parse_next_token(&mut self) -> Result<(), String> {
        let Some((item, rest)) = self.rest.split_first() else {
            return Ok(());
        };
        self.rest = rest;
        let part = match item {
            ExpressionToken::Placeholder(placeholder) => {
                self.expression.may_be_null |= *placeholder == Placeholder::Named("null");
                ExpressionPart::Placeholder(placeholder.clone())
            }
            ExpressionToken::Token(Token::Word(word)) => {
                self.parse_word(word, &item.lowercase_text())?
            }
            ExpressionToken::Token(Token::SingleQuotedString(text)) => {
                self.reject_quoted_placeholder(text)?;
                ExpressionPart::Sql(item.to_sql_with_null_placeholder())
            }
            ExpressionToken::Token(token) => {
                self.track_function_call_nesting(token)?;
                ExpressionPart::Sql(token.to_string())
            }
        };
        self.expression.parts.push(part);
        self.previous = item.lowercase_text();
        Ok(())
    }

    /// Skips the next tokens if they match these words.
    fn skip_matching_words(&mut self, words: &[&str]) -> bool {
        let Some((next, rest)) = self.rest.split_at_checked(words.len()) else {
            return false;
        };
        let is_next = next
            .iter()
            .map(ExpressionToken::lowercase_text)
            .eq(words.iter().copied());
        if is_next {
            self.rest = rest;
        }
        is_next
    }

    fn parse_word(&mut self, word: &Word, spelling: &str) -> Result<ExpressionPart, String> {
        let sql = |text: &str| Ok(ExpressionPart::Sql(text.to_uppercase()));
        let next = self.rest.first();
        let is_call = next == Some(&ExpressionToken::Token(Token::LParen));
        let is_typed_literal = matches!(
            next,
            Some(ExpressionToken::Token(Token::SingleQuotedString(_)))
        );
        let starts_call_of = |function: &str| {
            self.previous == "("
                && self
                    .calls
                    .last()
                    .is_some_and(|call| call.function == function)
        };
        if ["::", "as"].contains(&self.previous.as_str()) {
            return self.parse_cast_type(spelling);
        }
        if (starts_call_of("extract") && word.quote_style.is_none())
            || (starts_call_of("trim")
                && is_in_space_separated_list("both leading trailing", spelling))
            || next == Some(&ExpressionToken::Token(Token::RArrow)) && word.quote_style.is_none()
            || (is_typed_literal && is_in_space_separated_list(ALLOWED_CAST_TYPES, spelling))
        {
            return sql(spelling);
        }
        if is_in_space_separated_list("select table values with exists", spelling) {
            return Err(
                "an expression cannot have a subquery. Use the columns of the row itself, \
                 {record.COLUMN} or {payment.COLUMN}"
                    .to_owned(),
            );
        }
        if is_in_space_separated_list(ALLOWED_KEYWORDS, spelling) {
            self.expression.may_be_null |=
                spelling == "null" && !["is", "not", ","].contains(&self.previous.as_str());
            return sql(spelling);
        }
        if spelling == "at" && self.skip_matching_words(&["time", "zone"]) {
            return sql("at time zone");
        }
        if spelling == "current_timestamp"
            || (is_in_space_separated_list(CURRENT_TIME_FUNCTIONS, spelling)
                && self.skip_matching_words(&["(", ")"]))
        {
            return Ok(ExpressionPart::Placeholder(Placeholder::Named("now")));
        }
        if is_call {
            return self.parse_function_name(spelling);
        }
        if spelling == "pg_catalog" && self.skip_matching_words(&["."]) {
            return Ok(ExpressionPart::Sql(String::new()));
        }
        if spelling == "t"
            && let [
                ExpressionToken::Token(Token::Period),
                ExpressionToken::Token(Token::Word(column)),
                rest @ ..,
            ] = self.rest
            && rest.first() != Some(&ExpressionToken::Token(Token::LParen))
        {
            self.rest = rest;
            return Ok(parse_column_name(column));
        }
        Ok(parse_column_name(word))
    }

    fn parse_cast_type(&mut self, spelling: &str) -> Result<ExpressionPart, String> {
        let name = match spelling {
            "double" if self.skip_matching_words(&["precision"]) => "float8",
            "timestamp" if self.skip_matching_words(&["with", "time", "zone"]) => "timestamptz",
            "timestamp" if self.skip_matching_words(&["without", "time", "zone"]) => "timestamp",
            listed if is_in_space_separated_list(ALLOWED_CAST_TYPES, listed) => listed,
            other => {
                return Err(format!(
                    "a cast to {other} is not allowed. The result is converted to the column's \
                     type without one. The allowed types are {}",
                    ALLOWED_CAST_TYPES.replace(' ', ", ")
                ));
            }
        };
        Ok(ExpressionPart::Sql(name.to_owned()))
    }

    fn parse_function_name(&mut self, name: &str) -> Result<ExpressionPart, String> {
        if is_in_space_separated_list(FUNCTION_LIKE_KEYWORDS, name) {
            self.expression.may_be_null |= name == "nullif" && self.calls.is_empty();
            Ok(ExpressionPart::Sql(name.to_owned()))
        } else if is_in_space_separated_list(ALLOWED_FUNCTIONS, name) {
            Ok(ExpressionPart::Sql(format!("pg_catalog.{name}")))
        } else {
            Err(format!(
                "the function {name} is not allowed. Use now, {}, {}",
                FUNCTION_LIKE_KEYWORDS.replace(' ', ", "),
                ALLOWED_FUNCTIONS.replace(' ', ", ")
            ))
        }
    }

    fn track_function_call_nesting(&mut self, token: &Token) -> Result<(), String> {
        if *token == Token::LParen {
            self.calls.push(UnclosedFunctionCall {
                function: self.previous.clone(),
                commas: 0,
            });
        } else if *token == Token::RParen {
            self.calls.pop();
        } else if *token == Token::Period {
            return Err(format!(
                "a name cannot be qualified with {}. For a column of another row, write \
                 {{record.COLUMN}} or {{payment.COLUMN}}",
                self.previous
            ));
        } else if let Some(call) = self.calls.last_mut().filter(|_| *token == Token::Comma) {
            call.commas += 1;
        }
        Ok(())
    }

    /// Refuses a placeholder between quotes, which would be stored as it is. A JSON path such as `'{ref}'` only looks like one.
    fn reject_quoted_placeholder(&self, text: &str) -> Result<(), String> {
        let is_path = ["#>", "#>>"].contains(&self.previous.as_str())
            || self.calls.last().is_some_and(|call| {
                call.commas == 1
                    && is_in_space_separated_list("jsonb_set jsonb_insert", &call.function)
            });
        let inner = text.split_inclusive('}').filter_map(|piece| {
            let start = piece.rfind('{')?;
            split_template(piece.get(start..)?).ok()?.pop()
        });
        for piece in inner.filter(|_| !is_path) {
            if let TemplatePiece::Placeholder(name) = piece
                && name.parse::<Placeholder>().is_ok()
            {
                return Err(format!(
                    "{{{name}}} is not filled in between quotes. Write it outside them, as in \
                     'text' || {{{name}}}"
                ));
            }
        }
        Ok(())
    }
}

fn parse_column_name(word: &Word) -> ExpressionPart {
    ExpressionPart::Column(if word.quote_style.is_some() {
        word.value.replace("\"\"", "\"")
    } else {
        word.value.to_lowercase()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_and_render_expression(text: &str) -> String {
        let parts = Expression::parse(text).unwrap().parts.into_iter();
        let words = parts.map(|part| match part {
            ExpressionPart::Sql(sql) => sql,
            ExpressionPart::Column(name) => format!("<{name}>"),
            ExpressionPart::Placeholder(placeholder) => format!("{placeholder:?}"),
        });
        words.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn sql_expression_is_rebuilt_from_columns_and_allowed_words() {
        for (written, expected) in [
            (
                "now() + interval '24 hours'",
                r#"Named("now") + INTERVAL '24 hours'"#,
            ),
            ("t.Version + 1 -- why", "<version> + 1"),
            (
                "extract(epoch from \"createdAt\" at time zone 'UTC')::bigint",
                "extract ( EPOCH FROM <createdAt> AT TIME ZONE 'UTC' ) :: bigint",
            ),
            (
                "jsonb_set(value, '{ref}', to_jsonb({payment.id}))",
                r#"pg_catalog.jsonb_set ( <value> , '{ref}' , pg_catalog.to_jsonb ( Payment("id") ) )"#,
            ),
            (
                "make_interval(secs => time)",
                "pg_catalog.make_interval ( SECS => <time> )",
            ),
            ("current_user", "<current_user>"),
        ] {
            assert_eq!(parse_and_render_expression(written), expected);
        }
    }

    #[test]
    fn sql_expression_that_could_access_other_data_is_rejected() {
        for (written, advice) in [
            ("(SELECT 1)", "subquery"),
            ("1 IN (VALUES (1))", "not allowed|subquery|expression"),
            ("pg_sleep(1)", "pg_sleep is not allowed"),
            (
                "pg_catalog.set_config('a', 'b', true)",
                "set_config is not allowed",
            ),
            ("public.lower(key)", "qualified with public"),
            ("\"lower\"(key)", "is not allowed"),
            ("'payments'::regclass", "cast to regclass"),
            ("1; DROP TABLE t", "not supported"),
            ("1), (2", "one expression"),
            ("$1", "not supported"),
            ("'id: {ref}'", "between quotes"),
            ("'{\"id\": \"{ref}\"}'::jsonb", "between quotes"),
            ("{charge}", "unknown placeholder"),
            ("{ref", "not closed"),
        ] {
            let why = Expression::parse(written).unwrap_err();
            assert!(
                advice.split('|').any(|part| why.contains(part)),
                "{written}: {why}"
            );
        }
    }

    #[test]
    fn expression_is_nullable_only_with_explicit_null_result() {
        let may_be_null = |text| Expression::parse(text).unwrap().may_be_null;
        assert!(may_be_null("CASE WHEN paid THEN NULL ELSE note END"));
        assert!(may_be_null("nullif({reason}, '')"));
        assert!(!may_be_null("CASE WHEN note IS NOT NULL THEN note END"));
        assert!(!may_be_null("info || jsonb_build_object('error', NULL)"));
    }
}
