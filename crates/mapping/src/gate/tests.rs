//! What a mapping may say in SQL, and everything we could think of to get something past the gate.

use crate::gate::{UserSqlKind, validate_sql};

/// SQL texts that validation must refuse as a mapping's SELECT, grouped by how they try to get past it. Unsafe function
/// calls are tested in `tests/main/mapped.rs`, because only the database catalogue knows what a function does.
const FORBIDDEN_SQL_SAMPLES: &[&str] = &[
    // writing, also inside a common table expression or a subquery
    "DELETE FROM payments",
    "SELECT 1 DELETE FROM payments",
    "WITH gone AS (DELETE FROM payments RETURNING id) SELECT id FROM gone",
    "WITH gone AS (UPDATE payments SET status = 'failed' RETURNING id) SELECT id FROM gone",
    "WITH gone AS (INSERT INTO payments (id) VALUES ('x') RETURNING id) SELECT id FROM gone",
    "WITH gone AS (MERGE INTO payments p USING x ON true WHEN MATCHED THEN DELETE RETURNING 1) SELECT 1 FROM gone",
    "SELECT (WITH gone AS (DELETE FROM payments RETURNING id) SELECT id FROM gone)",
    "SELECT id INTO stolen FROM payments",
    "SELECT id INTO TEMP stolen FROM payments",
    // locking
    "SELECT id FROM payments FOR UPDATE",
    "SELECT id FROM payments FOR SHARE",
    "SELECT id FROM payments FOR NO KEY UPDATE",
    "SELECT id FROM payments FOR KEY SHARE",
    "SELECT id FROM (SELECT id FROM payments FOR UPDATE SKIP LOCKED) x",
    "(SELECT id FROM payments FOR UPDATE)",
    // more than one statement, or none, or another
    "",
    "-- only a comment",
    "SELECT 1;",
    "SELECT 1; DELETE FROM payments",
    "SELECT 1 /* ; */; DELETE FROM payments",
    "TRUNCATE payments",
    "DROP TABLE payments",
    "LOCK TABLE payments",
    "SET TRANSACTION READ WRITE",
    "COMMIT",
    "COPY payments TO PROGRAM 'sh'",
    "DO $$ BEGIN END $$",
    "CALL unstuck.p()",
    "EXPLAIN ANALYZE SELECT 1",
    "NOTIFY a",
    // text that two parsers could tokenise differently
    "SELECT 1 -- \r; DELETE FROM payments",
    "SELECT $$; DELETE FROM payments; $$",
    "SELECT E'\\'; DELETE FROM payments; --'",
    "SELECT '\\'; DELETE FROM payments; --'",
    "SELECT U&'\\0027; DELETE FROM payments; --'",
    "SELECT U&\"\\0070g_sleep\"(60)",
    "SELECT U&\"pg!005fsleep\" UESCAPE '!' (60)",
    "SELECT 'a\0b'",
    "SELECT 1\0",
    "SELECT 'unclosed",
    "SELECT \"unclosed",
    "SELECT 1 \\g",
    "SELECT 1 <-- 2",
    // operators of others, and parameters that are ours
    "SELECT 1 OPERATOR(public.+) 2",
    "SELECT a @#@ b",
    "SELECT a <-> b FROM t",
    "SELECT $1::text",
    "SELECT ?::text",
    // not closed, or more than is open
    "SELECT (1",
    "SELECT 1) AS t, (SELECT 2",
];

#[test]
fn forbidden_sql_fails_in_subqueries() {
    for text in FORBIDDEN_SQL_SAMPLES {
        assert!(
            validate_sql(UserSqlKind::Select, text).is_err(),
            "got through: {text}"
        );
        // An empty text is a harmless pair of parentheses there.
        for outer in [
            format!("SELECT 1 WHERE EXISTS ({text})"),
            format!("WITH x AS ({text}) SELECT 1"),
        ] {
            assert!(
                validate_sql(UserSqlKind::Select, &outer).is_err(),
                "got through: {outer}"
            );
        }
    }
}

#[test]
fn bad_conditions_and_tables_rejected() {
    for text in [
        "",
        "true)",
        "a = 1) OR (b = 2",
        "true AS x",
        "a, b",
        "a = 1; b",
        "a = 'x' FROM t",
        "$1 = 2",
    ] {
        assert!(
            validate_sql(UserSqlKind::Condition, text).is_err(),
            "got through: {text}"
        );
    }
    for text in [
        "",
        "payments, other",
        "payments t",
        "payments()",
        "(SELECT 1)",
        "payments; x",
        "payments WHERE true",
    ] {
        assert!(
            validate_sql(UserSqlKind::Table, text).is_err(),
            "got through: {text}"
        );
    }
    for text in ["public.transfers", "\"Order Payments\""] {
        assert_eq!(validate_sql(UserSqlKind::Table, text).unwrap().text, text);
    }
}

#[test]
fn rebuilt_sql_drops_only_comments() {
    let passed = validate_sql(
        UserSqlKind::Condition,
        "state = 'x; -- y' -- open\n AND/* still */paid_at IS NULL -- end",
    )
    .unwrap();
    assert_eq!(passed.text, "state = 'x; -- y'  \n AND paid_at IS NULL  ");
}

#[test]
fn valid_sql_passes_and_lists_calls() {
    let text = "SELECT t.*, u.\"Name\" FROM a t JOIN b u ON lower(u.id) = t.\"User\" \
        WHERE t.at > pg_catalog.now() - interval '1 day' AND \"Odd\"(t.x) ~ '^[0-9]+$' AND t.data ->> 'a' IN ('b', 'c')";
    let calls = validate_sql(UserSqlKind::Select, text).unwrap().calls;
    let named: Vec<(Option<&str>, &str)> = calls
        .iter()
        .map(|call| (call.schema.as_deref(), call.name.as_str()))
        .collect();
    assert_eq!(
        named,
        [
            (None, "lower"),
            (Some("pg_catalog"), "now"),
            (None, "Odd"),
            (None, "in")
        ]
    );
    assert_eq!((calls[0].at.line, calls[0].at.column), (1, 43));
}

#[test]
fn rejection_gives_position_and_fix() {
    let describe = |text: &str| {
        validate_sql(UserSqlKind::Select, text)
            .map_err(|refused| (refused.at.line, refused.at.column, refused.why))
    };
    let (line, column, why) = describe("SELECT id\nFROM payments FOR UPDATE").unwrap_err();
    assert_eq!((line, column), (2, 19));
    assert!(why.starts_with("UPDATE is not allowed"), "{why}");
}

/// The parser recurses at each parenthesis, and dropping its tree recurses at each level, so deep nesting could
/// overflow the stack.
#[test]
fn nesting_limits_bound_stack_and_time() {
    let nested = |open: &str, times: usize, close: &str| {
        format!("{}a{}", open.repeat(times), close.repeat(times))
    };
    let texts = [
        nested("(", 100_000, ")"),
        nested("(", 12, ")"),
        nested("f(", 12, ")"),
        nested("NOT ", 900, ""),
        nested("- ", 900, ""),
        nested("CASE WHEN ", 400, ""),
        nested("a + ", 450, ""),
        nested("a + ", 100_000, ""),
        nested("", 900, "::text"),
        nested("", 900, ".a"),
        nested("a IN (", 12, ")"),
        nested("EXISTS (SELECT ", 11, ")"),
    ];
    let refused = texts
        .iter()
        .filter(|text| validate_sql(UserSqlKind::Condition, text).is_err())
        .count();
    assert!(refused >= 5, "{refused}");
}
