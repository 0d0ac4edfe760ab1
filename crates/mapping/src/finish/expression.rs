//! `{ sql = "…" }` in `[finish]`: one scalar expression over the old row and the placeholders.
//!
//! It runs inside the function that writes, where no read-only transaction protects the database. Every word must therefore be a
//! column, or one of the keywords, types and functions that are listed here, which leaves no way to write a subquery. The SQL is
//! rebuilt from the tokens, and a placeholder becomes a read of a variable, never text.

use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::tokenizer::{Token, Tokenizer, Word};

use super::value::{Piece, Placeholder, pieces};
use crate::gate::{self, Form};

const KEYWORDS: &str = "and array as between case distinct else end false for from ilike in is like not null or then true when";

/// SQL syntax that looks like a call, and cannot be qualified with a schema.
const CALL_SYNTAX: &str = "cast coalesce extract greatest least nullif position substring trim";

/// The functions of `pg_catalog` that an expression may call. None of them reads a table or changes anything.
pub const FUNCTIONS: &str = "abs array_append array_remove btrim ceil chr concat concat_ws convert_from convert_to date_part date_trunc \
    decode div encode floor format gen_random_uuid initcap json_build_array json_build_object json_strip_nulls jsonb_build_array \
    jsonb_build_object jsonb_insert jsonb_set jsonb_strip_nulls jsonb_typeof left length lower lpad ltrim make_interval md5 mod \
    regexp_replace replace right round rpad rtrim sha224 sha256 sha384 sha512 split_part strpos substr timezone to_char to_json \
    to_jsonb to_timestamp translate trunc upper";

const TYPES: &str = "bigint bool boolean bytea date decimal float8 int int2 int4 int8 integer interval json jsonb numeric smallint \
    text timestamp timestamptz uuid varchar";

/// The functions that return the current time. They stand for `{now}`, so that all values of a step have the same time.
const CLOCKS: &str = "clock_timestamp now statement_timestamp transaction_timestamp";

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Expression {
    pub(super) parts: Vec<Part>,
    /// Whether it spells out NULL as a result. Any other NULL refuses the row.
    pub(super) may_be_null: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Sql(String),
    /// A column of the row as it is before the step.
    Column(String),
    Placeholder(Placeholder),
}

/// A token of the expression, or a whole placeholder.
#[derive(Debug, Clone, PartialEq)]
enum Item {
    Token(Token),
    Placeholder(Placeholder),
}

/// An open parenthesis: the function that it belongs to, and the number of arguments before the current one.
struct OpenCall {
    function: String,
    commas: usize,
}

impl Expression {
    /// # Errors
    /// It is not one expression, or uses something that is not allowed. The message says what to write.
    pub fn parse(text: &str) -> Result<Self, String> {
        let tokens = Tokenizer::new(&PostgreSqlDialect {}, text)
            .with_unescape(false)
            .tokenize()
            .map_err(|error| error.message)?;
        let items = with_placeholders(tokens)?;
        let plain: Vec<String> = items.iter().map(Item::as_plain_sql).collect();
        gate::read(Form::Condition, &plain.join(" "))
            .map_err(|refused| refused.why.replace("one condition", "one expression"))?;
        let mut reader = Reader {
            rest: &items,
            previous: String::new(),
            calls: Vec::new(),
            expression: Self {
                parts: Vec::new(),
                may_be_null: false,
            },
        };
        while !reader.rest.is_empty() {
            reader.read_next()?;
        }
        Ok(reader.expression)
    }

    pub(super) fn columns(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            Part::Column(name) => Some(name.as_str()),
            Part::Sql(_) | Part::Placeholder(_) => None,
        })
    }

    pub(super) fn placeholders(&self) -> impl Iterator<Item = &Placeholder> {
        self.parts.iter().filter_map(|part| match part {
            Part::Placeholder(placeholder) => Some(placeholder),
            Part::Sql(_) | Part::Column(_) => None,
        })
    }
}

impl Item {
    fn as_plain_sql(&self) -> String {
        match self {
            Self::Token(token) => token.to_string(),
            Self::Placeholder(_) => "(NULL)".to_owned(),
        }
    }

    /// The token in lower case, as keywords are compared. A quoted name keeps its quotes, so it is no keyword.
    fn spelling(&self) -> String {
        self.as_plain_sql().to_lowercase()
    }
}

fn is_listed(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

/// Drops white space and comments, and joins the tokens of each placeholder.
fn with_placeholders(tokens: Vec<Token>) -> Result<Vec<Item>, String> {
    let mut tokens = tokens
        .into_iter()
        .filter(|token| !matches!(token, Token::Whitespace(_)))
        .peekable();
    let mut items = Vec::new();
    while let Some(token) = tokens.next() {
        if token != Token::LBrace {
            items.push(Item::Token(token));
            continue;
        }
        let name: String = std::iter::from_fn(|| tokens.next_if(|next| *next != Token::RBrace))
            .map(|token| token.to_string().replace('"', ""))
            .collect();
        if tokens.next().is_none() {
            return Err("a { is not closed".to_owned());
        }
        items.push(Item::Placeholder(name.parse()?));
    }
    Ok(items)
}

struct Reader<'i> {
    rest: &'i [Item],
    /// The spelling of the last item that was read.
    previous: String,
    calls: Vec<OpenCall>,
    expression: Expression,
}

impl Reader<'_> {
    fn read_next(&mut self) -> Result<(), String> {
        let Some((item, rest)) = self.rest.split_first() else {
            return Ok(());
        };
        self.rest = rest;
        let part = match item {
            Item::Placeholder(placeholder) => {
                self.expression.may_be_null |= *placeholder == Placeholder::Named("null");
                Part::Placeholder(placeholder.clone())
            }
            Item::Token(Token::Word(word)) => self.word(word, &item.spelling())?,
            Item::Token(Token::SingleQuotedString(text)) => {
                self.check_literal(text)?;
                Part::Sql(item.as_plain_sql())
            }
            Item::Token(token) => {
                self.track_calls(token)?;
                Part::Sql(token.to_string())
            }
        };
        self.expression.parts.push(part);
        self.previous = item.spelling();
        Ok(())
    }

    /// Skips the next items if they are spelled like this.
    fn skip(&mut self, words: &[&str]) -> bool {
        let Some((next, rest)) = self.rest.split_at_checked(words.len()) else {
            return false;
        };
        let is_next = next.iter().map(Item::spelling).eq(words.iter().copied());
        if is_next {
            self.rest = rest;
        }
        is_next
    }

    fn word(&mut self, word: &Word, spelling: &str) -> Result<Part, String> {
        let sql = |text: &str| Ok(Part::Sql(text.to_uppercase()));
        let next = self.rest.first();
        let is_call = next == Some(&Item::Token(Token::LParen));
        let is_typed_literal = matches!(next, Some(Item::Token(Token::SingleQuotedString(_))));
        let starts_call_of = |function: &str| {
            self.previous == "("
                && self
                    .calls
                    .last()
                    .is_some_and(|call| call.function == function)
        };
        if ["::", "as"].contains(&self.previous.as_str()) {
            return self.type_name(spelling);
        }
        if (starts_call_of("extract") && word.quote_style.is_none())
            || (starts_call_of("trim") && is_listed("both leading trailing", spelling))
            || next == Some(&Item::Token(Token::RArrow)) && word.quote_style.is_none()
            || (is_typed_literal && is_listed(TYPES, spelling))
        {
            return sql(spelling);
        }
        if is_listed("select table values with exists", spelling) {
            return Err(
                "an expression cannot have a subquery. Use the columns of the row itself, \
                 {record.COLUMN} or {payment.COLUMN}"
                    .to_owned(),
            );
        }
        if is_listed(KEYWORDS, spelling) {
            self.expression.may_be_null |=
                spelling == "null" && !["is", "not", ","].contains(&self.previous.as_str());
            return sql(spelling);
        }
        if spelling == "at" && self.skip(&["time", "zone"]) {
            return sql("at time zone");
        }
        if spelling == "current_timestamp"
            || (is_listed(CLOCKS, spelling) && self.skip(&["(", ")"]))
        {
            return Ok(Part::Placeholder(Placeholder::Named("now")));
        }
        if is_call {
            return self.function(spelling);
        }
        if spelling == "pg_catalog" && self.skip(&["."]) {
            return Ok(Part::Sql(String::new()));
        }
        if spelling == "t"
            && let [
                Item::Token(Token::Period),
                Item::Token(Token::Word(column)),
                rest @ ..,
            ] = self.rest
            && rest.first() != Some(&Item::Token(Token::LParen))
        {
            self.rest = rest;
            return Ok(column_of(column));
        }
        Ok(column_of(word))
    }

    fn type_name(&mut self, spelling: &str) -> Result<Part, String> {
        let name = match spelling {
            "double" if self.skip(&["precision"]) => "float8",
            "timestamp" if self.skip(&["with", "time", "zone"]) => "timestamptz",
            "timestamp" if self.skip(&["without", "time", "zone"]) => "timestamp",
            listed if is_listed(TYPES, listed) => listed,
            other => {
                return Err(format!(
                    "a cast to {other} is not allowed. The result is converted to the column's \
                     type without one. The allowed types are {}",
                    TYPES.replace(' ', ", ")
                ));
            }
        };
        Ok(Part::Sql(name.to_owned()))
    }

    fn function(&mut self, name: &str) -> Result<Part, String> {
        if is_listed(CALL_SYNTAX, name) {
            self.expression.may_be_null |= name == "nullif" && self.calls.is_empty();
            Ok(Part::Sql(name.to_owned()))
        } else if is_listed(FUNCTIONS, name) {
            Ok(Part::Sql(format!("pg_catalog.{name}")))
        } else {
            Err(format!(
                "the function {name} is not allowed. Use now, {}, {}",
                CALL_SYNTAX.replace(' ', ", "),
                FUNCTIONS.replace(' ', ", ")
            ))
        }
    }

    fn track_calls(&mut self, token: &Token) -> Result<(), String> {
        if *token == Token::LParen {
            self.calls.push(OpenCall {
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
    fn check_literal(&self, text: &str) -> Result<(), String> {
        let is_path = ["#>", "#>>"].contains(&self.previous.as_str())
            || self.calls.last().is_some_and(|call| {
                call.commas == 1 && is_listed("jsonb_set jsonb_insert", &call.function)
            });
        let inner = text.split_inclusive('}').filter_map(|piece| {
            let start = piece.rfind('{')?;
            pieces(piece.get(start..)?).ok()?.pop()
        });
        for piece in inner.filter(|_| !is_path) {
            if let Piece::Placeholder(name) = piece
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

fn column_of(word: &Word) -> Part {
    Part::Column(if word.quote_style.is_some() {
        word.value.replace("\"\"", "\"")
    } else {
        word.value.to_lowercase()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rebuilt(text: &str) -> String {
        let parts = Expression::parse(text).unwrap().parts.into_iter();
        let words = parts.map(|part| match part {
            Part::Sql(sql) => sql,
            Part::Column(name) => format!("<{name}>"),
            Part::Placeholder(placeholder) => format!("{placeholder:?}"),
        });
        words.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn every_word_is_a_column_or_on_a_list() {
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
            assert_eq!(rebuilt(written), expected);
        }
    }

    #[test]
    fn what_could_read_or_write_elsewhere_is_refused() {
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
    fn a_null_is_expected_only_where_it_is_spelled_out() {
        let may_be_null = |text| Expression::parse(text).unwrap().may_be_null;
        assert!(may_be_null("CASE WHEN paid THEN NULL ELSE note END"));
        assert!(may_be_null("nullif({reason}, '')"));
        assert!(!may_be_null("CASE WHEN note IS NOT NULL THEN note END"));
        assert!(!may_be_null("info || jsonb_build_object('error', NULL)"));
    }
}
