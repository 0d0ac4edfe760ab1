//! `sql` in `[finish.adopt]` and `[finish.fail]`: the team's own statements, as they are read from the file.
//!
//! The text is only cut into statements and placeholders. PostgreSQL checks its syntax when it is installed. Safety does
//! not rest on this module, but on the rights of the role that runs the statements and on the guard around them.

use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::tokenizer::{Token, Tokenizer, Whitespace};

use super::{Placeholder, TemplatePiece};

/// The comment that allows the next statement to write any number of rows.
const ANY_ROWS_COMMENT: &str = "any rows";

/// The most statements that one outcome may have.
pub const MAX_OWN_STATEMENTS: usize = 50;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnSql {
    /// The text as the team wrote it, which plans show.
    pub text: String,
    pub(super) statements: Vec<OwnStatement>,
    /// The schemas with which it names tables and functions.
    pub(super) schemas: Vec<String>,
    /// The functions that it may call, as `name` or `schema.name`. Keywords that a parenthesis follows are among them.
    pub(super) functions: Vec<String>,
    /// The placeholders that stand alone in quotes, where they are plain text.
    pub(super) quoted_placeholders: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct OwnStatement {
    pub pieces: Vec<TemplatePiece<Placeholder>>,
    pub writes: Vec<OwnWrite>,
    pub rows: RowsAllowed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RowsAllowed {
    /// An INSERT writes at least one row, and an UPDATE exactly one.
    Usual,
    Any,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct OwnWrite {
    pub kind: WriteKind,
    /// The table's name as it is written.
    pub table: String,
    /// Whether it stands inside WITH, so that the statement's own count of rows is not its count.
    pub is_nested: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "UPPERCASE")]
pub(super) enum WriteKind {
    Insert,
    Update,
}

/// A token with its text, exactly as it stands in the file.
struct Lexeme<'t> {
    token: Token,
    text: &'t str,
}

impl OwnSql {
    /// Cuts the text into its statements. The error names the statement, and says what to write instead.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.replace("\r\n", "\n").trim().to_owned();
        let all = lexemes(&text)?;
        let mut statements = Vec::new();
        for own in all.split_inclusive(|lexeme| lexeme.token == Token::SemiColon) {
            let number = statements.len() + 1;
            let parsed = OwnStatement::parse(own, number == 1);
            statements.extend(parsed.map_err(|why| format!("statement {number} {why}"))?);
        }
        if !(1..=MAX_OWN_STATEMENTS).contains(&statements.len()) {
            return Err(format!(
                "must have from 1 to {MAX_OWN_STATEMENTS} statements"
            ));
        }
        let words: Vec<&Lexeme<'_>> = all.iter().filter(|one| !one.is_blank()).collect();
        let (schemas, functions) = schemas_and_functions(&words);
        let quoted_placeholders = words.iter().filter_map(|word| {
            let name = word.text.strip_prefix("'{")?.strip_suffix("}'")?;
            name.parse::<Placeholder>().ok()?;
            Some(word.text.to_owned())
        });
        Ok(Self {
            statements,
            schemas,
            functions,
            quoted_placeholders: quoted_placeholders.collect(),
            text: text.clone(),
        })
    }

    pub(crate) fn placeholders(&self) -> impl Iterator<Item = &Placeholder> {
        self.statements.iter().flat_map(OwnStatement::placeholders)
    }

    pub(crate) fn uses(&self, name: &'static str) -> bool {
        self.placeholders()
            .any(|used| *used == Placeholder::Named(name))
    }

    /// Returns the tables that the statements themselves write.
    pub fn written_tables(&self) -> impl Iterator<Item = &str> {
        self.writes().map(|write| write.table.as_str())
    }

    /// Whether every statement writes a table. One that does not is there for the function that it calls.
    pub fn is_plain(&self) -> bool {
        self.statements.iter().all(|own| !own.writes.is_empty())
    }

    pub(crate) fn inserts_into(&self, table: &str) -> bool {
        self.writes().any(|write| {
            write.kind == WriteKind::Insert
                && bare_table_name(&write.table) == bare_table_name(table)
        })
    }

    fn writes(&self) -> impl Iterator<Item = &OwnWrite> {
        self.statements.iter().flat_map(|own| &own.writes)
    }
}

/// These names get rights, so an alias must not count as a schema, nor the table of an INSERT as a function.
fn schemas_and_functions(words: &[&Lexeme<'_>]) -> (Vec<String>, Vec<String>) {
    let (mut schemas, mut functions) = (Vec::new(), Vec::new());
    let mut rest = words;
    while let [before, after @ ..] = rest {
        rest = after;
        let (schema, name, next) = match after {
            _ if before.token == Token::Period => continue,
            [schema, period, name, next @ ..] if period.token == Token::Period => {
                (schema.identifier(), name, next)
            }
            [name, next @ ..] => (None, name, next),
            [] => continue,
        };
        let is_call = next.first().is_some_and(|one| one.token == Token::LParen)
            && !before.is_any(&["into", "with", "as"]);
        if is_call && let Some(name) = name.identifier() {
            functions.push(
                schema
                    .as_ref()
                    .map_or_else(|| name.clone(), |schema| format!("{schema}.{name}")),
            );
        }
        if is_call || before.is_any(&["from", "join", "into", "update", "only"]) {
            schemas.extend(schema);
        }
    }
    (schemas, functions)
}

fn bare_table_name(written: &str) -> String {
    let name = written.rsplit('.').next().unwrap_or(written);
    name.replace('"', "").to_lowercase()
}

impl OwnStatement {
    /// Returns `None` if these tokens are only blanks and comments.
    fn parse(all: &[Lexeme<'_>], is_first: bool) -> Result<Option<Self>, String> {
        let rows = rows_allowed(all, is_first)?;
        let is_word = |one: &&Lexeme<'_>| !one.is_blank() && one.token != Token::SemiColon;
        let words: Vec<&Lexeme<'_>> = all.iter().filter(is_word).collect();
        let Some(first) = words.first() else {
            return Ok(None);
        };
        if first.is_any(&["begin", "commit", "start", "end"]) {
            return Err(format!(
                "is {}. Remove it, because each payment has a transaction of its own",
                first.text
            ));
        }
        if !first.is_any(&["update", "insert", "select", "with"]) {
            return Err(format!(
                "begins with {}. Only UPDATE, INSERT, SELECT and WITH are allowed",
                first.text
            ));
        }
        Ok(Some(Self {
            pieces: pieces(all)?,
            writes: writes(&words)?,
            rows,
        }))
    }

    pub(super) fn placeholders(&self) -> impl Iterator<Item = &Placeholder> {
        self.pieces.iter().filter_map(|piece| match piece {
            TemplatePiece::Placeholder(placeholder) => Some(placeholder),
            TemplatePiece::Literal(_) => None,
        })
    }
}

fn lexemes(text: &str) -> Result<Vec<Lexeme<'_>>, String> {
    let tokens = Tokenizer::new(&PostgreSqlDialect {}, text).tokenize_with_location();
    let tokens = tokens
        .map_err(|error| format!("line {} of the SQL: {}", error.location.line, error.message))?;
    let mut letters = text.char_indices().peekable();
    let (mut line, mut column, mut start) = (1, 1, 0);
    let mut all = Vec::new();
    for spanned in tokens {
        while (line, column) < (spanned.span.end.line, spanned.span.end.column)
            && let Some((_, letter)) = letters.next()
        {
            (line, column) = match letter {
                '\n' => (line + 1, 1),
                _ => (line, column + 1),
            };
        }
        let end = letters.peek().map_or(text.len(), |(offset, _)| *offset);
        all.push(Lexeme {
            token: spanned.token,
            text: text.get(start..end).unwrap_or_default(),
        });
        start = end;
    }
    Ok(all)
}

/// A comment behind a semicolon reads as if it were about the statement before it, and is not guessed at.
fn rows_allowed(all: &[Lexeme<'_>], is_first: bool) -> Result<RowsAllowed, String> {
    let Some(position) = all.iter().position(Lexeme::allows_any_rows) else {
        return Ok(RowsAllowed::Usual);
    };
    let mut before = all.iter().take(position);
    if !is_first && before.all(|one| one.is_blank() && !one.text.contains('\n')) {
        return Err(format!(
            "follows `-- {ANY_ROWS_COMMENT}` at the end of a line. Give that comment a line of its own, above the statement that it is for"
        ));
    }
    Ok(RowsAllowed::Any)
}

fn pieces(all: &[Lexeme<'_>]) -> Result<Vec<TemplatePiece<Placeholder>>, String> {
    let mut pieces = Vec::new();
    let mut plain = String::new();
    let mut rest = all.iter().skip_while(|one| one.is_blank());
    while let Some(lexeme) = rest.next() {
        if matches!(lexeme.token, Token::Placeholder(_)) {
            return Err(format!(
                "has the parameter {}. Write a placeholder, such as {{payment}}",
                lexeme.text
            ));
        }
        if lexeme.token == Token::LBrace {
            let inner = rest.by_ref().take_while(|one| one.token != Token::RBrace);
            let name: String = inner.map(|one| one.text).collect();
            let placeholder = name.trim().replace('"', "").parse();
            pieces.push(TemplatePiece::Literal(std::mem::take(&mut plain)));
            pieces.push(TemplatePiece::Placeholder(
                placeholder.map_err(|why| format!("has an {why}"))?,
            ));
        } else if lexeme.token != Token::SemiColon {
            plain.push_str(lexeme.text);
        }
    }
    pieces.push(TemplatePiece::Literal(plain));
    Ok(pieces)
}

/// A command begins the statement, or stands beside a parenthesis of WITH. That tells it from FOR UPDATE and DO UPDATE.
fn writes(words: &[&Lexeme<'_>]) -> Result<Vec<OwnWrite>, String> {
    let mut writes = Vec::new();
    let mut previous: Option<&Lexeme<'_>> = None;
    let mut rest = words;
    while let [word, after @ ..] = rest {
        let is_command =
            previous.is_none_or(|one| matches!(one.token, Token::LParen | Token::RParen));
        let has_clause = after
            .first()
            .is_some_and(|next| next.is_any(&["from", "into"]));
        if is_command && has_clause && word.is_any(&["delete", "merge"]) {
            return Err(format!(
                "has {}, but nothing may be deleted. Write UPDATE or INSERT",
                word.text
            ));
        }
        if word.is_any(&["into"]) && !previous.is_some_and(|one| one.is_any(&["insert"])) {
            return Err(
                "has SELECT … INTO. There are no variables, so use WITH or a subquery".to_owned(),
            );
        }
        let kind = match word.text.to_lowercase().as_str() {
            "insert" if is_command && has_clause => Some(WriteKind::Insert),
            "update" if is_command => Some(WriteKind::Update),
            _ => None,
        };
        writes.extend(kind.map(|kind| OwnWrite {
            kind,
            table: table_name(after),
            is_nested: previous.is_some_and(|one| one.token == Token::LParen),
        }));
        (previous, rest) = (Some(*word), after);
    }
    Ok(writes)
}

/// Returns the name, with its schema, that follows UPDATE or INSERT.
fn table_name(words: &[&Lexeme<'_>]) -> String {
    let mut name = String::new();
    for word in words.iter().skip_while(|one| one.is_any(&["into", "only"])) {
        if !name.is_empty() && !name.ends_with('.') && word.token != Token::Period {
            break;
        }
        name.push_str(word.text);
    }
    name
}

impl Lexeme<'_> {
    fn is_blank(&self) -> bool {
        matches!(self.token, Token::Whitespace(_))
    }

    fn is_any(&self, keywords: &[&str]) -> bool {
        keywords
            .iter()
            .any(|keyword| self.text.eq_ignore_ascii_case(keyword))
    }

    fn allows_any_rows(&self) -> bool {
        let Token::Whitespace(Whitespace::SingleLineComment { comment, .. }) = &self.token else {
            return false;
        };
        comment.trim().eq_ignore_ascii_case(ANY_ROWS_COMMENT)
    }

    /// Returns a name as PostgreSQL's catalogue has it.
    fn identifier(&self) -> Option<String> {
        let Token::Word(word) = &self.token else {
            return None;
        };
        Some(match word.quote_style {
            Some(_) => word.value.clone(),
            None => word.value.to_lowercase(),
        })
    }
}

#[cfg(test)]
mod tests;
