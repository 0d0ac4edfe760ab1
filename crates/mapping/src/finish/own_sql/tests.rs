use super::*;

fn described(text: &str) -> Vec<String> {
    let describe = |own: &OwnStatement| {
        let sql = own.pieces.iter().map(|piece| match piece {
            TemplatePiece::Literal(text) => text.clone(),
            TemplatePiece::Placeholder(placeholder) => format!("<{placeholder:?}>"),
        });
        sql.collect::<String>()
    };
    let parsed = OwnSql::parse(text).unwrap();
    parsed.statements.iter().map(describe).collect()
}

fn writes_of(text: &str) -> Vec<(WriteKind, String, bool)> {
    let parsed = OwnSql::parse(text).unwrap();
    let writes = parsed.writes();
    writes
        .map(|write| (write.kind, write.table.clone(), write.is_nested))
        .collect()
}

#[test]
fn braces_and_semicolons_in_quotes_and_comments_are_text() {
    let text = "UPDATE t SET a = '{ref}; é', b = E'it\\'s {', c = $x$;{$x$, \"d;{\" = -{amount} /* {; */ WHERE id={payment};\r\n\
        -- a comment; {\r\nSELECT f({payment.\"userId\"});;\n-- the end";
    assert_eq!(
        described(text),
        [
            "UPDATE t SET a = '{ref}; é', b = E'it\\'s {', c = $x$;{$x$, \"d;{\" = -<Named(\"amount\")> /* {; */ WHERE id=<Named(\"payment\")>",
            "SELECT f(<Payment(\"userId\")>)"
        ]
    );
    assert_eq!(
        OwnSql::parse("SELECT '{ref}', '{}', '{a}'")
            .unwrap()
            .quoted_placeholders,
        ["'{ref}'"]
    );
}

#[test]
fn writes_are_found_inside_with_and_not_in_locking_clauses() {
    let text = "WITH e AS (insert into Billing.\"Entries\" (a) VALUES (1) ON CONFLICT (a) DO UPDATE SET a = 1 RETURNING id), \
        l AS (SELECT 1 FROM x WHERE (a) FOR NO KEY UPDATE) UPDATE ONLY accounts a SET n = 1 WHERE doc ? 'k'";
    assert_eq!(
        writes_of(text),
        [
            (WriteKind::Insert, "Billing.\"Entries\"".to_owned(), true),
            (WriteKind::Update, "accounts".to_owned(), false)
        ]
    );
    assert!(OwnSql::parse(text).unwrap().inserts_into("\"Entries\""));
}

#[test]
fn any_rows_holds_for_the_statement_below_it_alone() {
    let text = "-- any rows\nUPDATE a SET n = 1;\nUPDATE b SET n = 1; -- any rows but these stay\n  --Any rows\nUPDATE c SET n = 1";
    let parsed = OwnSql::parse(text).unwrap();
    let rows: Vec<RowsAllowed> = parsed.statements.iter().map(|own| own.rows).collect();
    assert_eq!(
        rows,
        [RowsAllowed::Any, RowsAllowed::Usual, RowsAllowed::Any]
    );
}

#[test]
fn what_is_not_allowed_is_refused_with_its_number_and_cause() {
    for (text, message) in [
        ("SELECT 1; DELETE FROM t", "statement 2 begins with DELETE"),
        (
            "WITH d AS (DELETE FROM t RETURNING 1) SELECT 1",
            "statement 1 has DELETE",
        ),
        (
            "WITH d AS (SELECT 1) merge into t USING d ON true",
            "statement 1 has merge",
        ),
        ("truncate t", "begins with truncate"),
        ("DO $$ BEGIN END $$", "begins with DO"),
        ("BEGIN; SELECT 1; COMMIT", "a transaction of its own"),
        ("SELECT id INTO x FROM t", "no variables"),
        ("UPDATE t SET a = $1", "the parameter $1"),
        (
            "UPDATE t SET a = {charge}",
            "statement 1 has an unknown placeholder {charge}",
        ),
        (
            "UPDATE t SET a = 1; -- any rows\nUPDATE u SET a = 1",
            "a line of its own",
        ),
        ("UPDATE t SET a = 1; -- any rows", "a line of its own"),
        ("SELECT 1;\nSELECT 'open", "line 2 of the SQL"),
        ("-- nothing yet", "from 1 to 50"),
        (&"SELECT 1;".repeat(51), "from 1 to 50"),
    ] {
        let why = OwnSql::parse(text).unwrap_err();
        assert!(why.contains(message), "{text}: {why}");
    }
}

#[test]
fn an_alias_is_no_schema_and_the_table_of_an_insert_no_function() {
    let text = "INSERT INTO refunds (i) SELECT audit.id FROM shop.payments audit; SELECT Billing.issue(1), book(2)";
    let parsed = OwnSql::parse(text).unwrap();
    assert_eq!(parsed.schemas, ["shop", "billing"]);
    assert_eq!(parsed.functions, ["billing.issue", "book"]);
}
