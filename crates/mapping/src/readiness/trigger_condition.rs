//! Decides whether the WHEN of a trigger rules out that a statement of `[finish]` fires it.

use sqlparser::ast::{BinaryOperator, Expr, Value};
use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::parser::Parser;

use crate::finish::ConfiguredRowValues;
use crate::gate::{self, UserSqlKind};

/// Whether a condition, as the server prints it, is false whenever these values are written. What is not understood
/// may be true.
pub(super) fn is_never_true(condition: &str, row: &ConfiguredRowValues) -> bool {
    // The gate limits the length and the depth of what is parsed.
    if gate::validate_sql(UserSqlKind::Condition, condition).is_err() {
        return false;
    }
    let parser = Parser::new(&PostgreSqlDialect {}).try_with_sql(condition);
    parser
        .and_then(|mut parser| parser.parse_expr())
        .is_ok_and(|parsed| is_false(&parsed, row))
}

fn is_false(condition: &Expr, row: &ConfiguredRowValues) -> bool {
    let condition = bare(condition);
    if let Expr::IsDistinctFrom(left, right) = condition {
        return is_same_unwritten_column(left, right, row);
    }
    if let Expr::AnyOp {
        left,
        compare_op: BinaryOperator::Eq,
        right,
        ..
    } = condition
        && let Expr::Array(list) = bare(right)
    {
        return list.elem.iter().all(|value| differs(left, value, row));
    }
    let Expr::BinaryOp { left, op, right } = condition else {
        return false;
    };
    if *op == BinaryOperator::And {
        return is_false(left, row) || is_false(right, row);
    }
    if *op == BinaryOperator::Or {
        return is_false(left, row) && is_false(right, row);
    }
    if *op == BinaryOperator::Eq {
        return differs(left, right, row);
    }
    *op == BinaryOperator::NotEq && is_same_unwritten_column(left, right, row)
}

/// Removes parentheses and casts.
fn bare(mut expression: &Expr) -> &Expr {
    while let Expr::Nested(inner) | Expr::Cast { expr: inner, .. } = expression {
        expression = inner;
    }
    expression
}

/// Returns the column's name if the expression is a column of the row `old` or `new`.
fn column_of<'e>(expression: &'e Expr, wanted: &str) -> Option<&'e str> {
    if let Expr::CompoundIdentifier(parts) = bare(expression)
        && let [row, column] = parts.as_slice()
        && row.value == wanted
    {
        return Some(&column.value);
    }
    None
}

fn is_same_unwritten_column(left: &Expr, right: &Expr, row: &ConfiguredRowValues) -> bool {
    let old = column_of(left, "old").or(column_of(right, "old"));
    let new = column_of(left, "new").or(column_of(right, "new"));
    old == new && new.is_some_and(|column| !row.values.contains_key(column))
}

/// Whether the new row's column is given another constant than this text.
fn differs(column: &Expr, text: &Expr, row: &ConfiguredRowValues) -> bool {
    let written = column_of(column, "new").and_then(|name| row.values.get(name)?.as_constant());
    if let Expr::Value(literal) = bare(text)
        && let Value::SingleQuotedString(text) = &literal.value
    {
        return written.is_some_and(|written| !written.eq_ignore_ascii_case(text));
    }
    false
}
