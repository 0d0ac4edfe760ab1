//! The shapes a statement of the console may have. Everything else is not allowed, whatever it does.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{LazyLock, Mutex};

use mapping::calls;
use regex::Regex;
use store::schema::installed;

/// What a statement is for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Shape {
    /// Begins or ends a transaction.
    Control(Control),
    /// Reads, in a read-only transaction.
    Read,
    /// One guarded call, by the function's name.
    Call(String),
    /// Allowed in a transaction and outside.
    Anywhere,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Control {
    BeginReadOnly,
    Begin,
    End,
}

/// What the console says of its own accord, besides its files. Word for word.
const OWN_READS: &[&str] = &[
    "SELECT pg_catalog.pg_backend_pid() AS pid, pg_catalog.now() AS now, pg_catalog.set_config('statement_timeout', $1, true), pg_catalog.set_config('idle_in_transaction_session_timeout', '10s', true), pg_catalog.set_config('lock_timeout', '100ms', true), pg_catalog.set_config('timezone', 'UTC', true), pg_catalog.set_config('datestyle', 'ISO, MDY', true), pg_catalog.set_config('intervalstyle', 'postgres', true), pg_catalog.set_config('extra_float_digits', '1', true), pg_catalog.set_config('bytea_output', 'hex', true), pg_catalog.set_config('client_min_messages', 'warning', true), pg_catalog.set_config('jit', 'off', true), pg_catalog.set_config('max_parallel_workers_per_gather', '0', true), pg_catalog.set_config('random_page_cost', '1.1', true), CASE WHEN pg_catalog.current_setting('citus.version', true) IS NULL THEN pg_catalog.set_config('plan_cache_mode', $2, true) ELSE pg_catalog.set_config('plan_cache_mode', 'force_custom_plan', true) || pg_catalog.set_config('citus.max_intermediate_result_size', '16MB', true) END, CASE WHEN pg_catalog.version() LIKE '%linux%' AND pg_catalog.current_setting('client_connection_check_interval', true) IS NOT NULL THEN pg_catalog.set_config('client_connection_check_interval', '200ms', true) END",
    "SELECT pg_catalog.set_config('enable_seqscan', 'off', true)",
    "SELECT pg_catalog.set_config('citus.propagate_set_commands', 'local', true)",
    "SET LOCAL enable_seqscan = off",
    "SELECT EXISTS (SELECT 1 FROM pg_catalog.pg_extension e WHERE e.extname = 'citus')",
    "SELECT pg_catalog.set_config('search_path', 'pg_catalog', true)",
    "SELECT pg_catalog.set_config('statement_timeout', $1, true)",
    "SELECT t.spent, pg_catalog.set_config('statement_timeout', greatest(1, least($1, $2 - t.spent / 1000))::text, true) FROM (SELECT (extract(epoch FROM pg_catalog.clock_timestamp() - pg_catalog.statement_timestamp()) * 1000000)::bigint AS spent) t",
    "SELECT pg_catalog.current_setting('server_version') AS version, pg_catalog.current_database()::text AS database, session_user::text AS role, pg_catalog.pg_is_in_recovery() AS standby, EXISTS (SELECT 1 FROM pg_catalog.pg_extension e WHERE e.extname = 'citus') AS citus",
    "SELECT c.relname::text AS name FROM pg_catalog.pg_class c WHERE c.relkind IN ('i', 'I') AND c.relname = ANY ($1)",
];

/// The question of every poll about the server's state and about row security.
static SERVER_STATE: LazyLock<String> = LazyLock::new(|| {
    format!(
        "SELECT pg_catalog.now() AS now, pg_catalog.pg_is_in_recovery() AS standby, pg_catalog.pg_last_xact_replay_timestamp() AS replayed_at, coalesce(pg_catalog.pg_last_wal_replay_lsn() >= pg_catalog.pg_last_wal_receive_lsn(), false) AND EXISTS (SELECT 1 FROM pg_catalog.pg_stat_wal_receiver) AS up_to_date, current_user::text AS login, ({}) AS hidden",
        mapping::readiness::row_security_tables_sql("$1", "'{}'")
    )
});

/// The same question about row security, which `init` and the rehearsal ask for each table.
static HIDDEN_ROWS: LazyLock<String> = LazyLock::new(|| {
    format!(
        "SELECT asked.name FROM pg_catalog.unnest($1::text[]) AS asked (name) WHERE ({}) IS NOT NULL",
        mapping::readiness::row_security_tables_sql("ARRAY[asked.name]", "'{}'")
    )
});

/// Looks at the catalogue: files of ours that no team can lay another over.
const OWN_FILES: &[&str] = &[
    installed::OBJECT_HASHES_SQL,
    include_str!("../../../crates/store/src/connect/version.sql"),
    include_str!("../../../crates/mapping/src/catalog.sql"),
    include_str!("../../../crates/mapping/src/citus.sql"),
    include_str!("../../../crates/discover/src/sample/shards.sql"),
    include_str!("../../../crates/store/src/watch/enforcing_index.sql"),
    include_str!("../../../crates/store/src/sql/locker.sql"),
    include_str!("../../../crates/store/src/inspect/service_history/tables.sql"),
    include_str!("../../../crates/store/src/act/further_locks.sql"),
    include_str!("../../../crates/store/src/connect/key_stores.sql"),
    include_str!("../../../crates/mapping/src/hidden_tables.sql"),
    include_str!("../../../crates/discover/src/sample/names.sql"),
    include_str!("../../../crates/discover/src/sample/tables.sql"),
];

/// Outside a transaction: is anybody there; who are you; stop my own statement.
const OWN_ANYWHERE: &[&str] = &[
    "SELECT 1",
    "SELECT pg_catalog.pg_is_in_recovery() AS standby, pg_catalog.current_setting('transaction_read_only') = 'on' AS read_only, EXISTS (SELECT 1 FROM pg_catalog.pg_settings WHERE name = 'application_name' AND source = 'client') AS direct, pg_catalog.pg_backend_pid() AS pid",
    "SELECT pg_catalog.pg_cancel_backend($1)",
    "SELECT EXISTS (SELECT 1 FROM pg_catalog.pg_locks w JOIN pg_catalog.pg_locks h ON h.locktype = w.locktype AND h.database = w.database AND h.relation = w.relation WHERE w.locktype = 'relation' AND w.mode = 'AccessExclusiveLock' AND NOT w.granted AND h.granted AND h.pid = $1)",
    "SELECT pg_catalog.set_config('client_connection_check_interval', '200ms', true) WHERE pg_catalog.version() LIKE '%linux%' AND pg_catalog.current_setting('client_connection_check_interval', true) IS NOT NULL",
    // Not the console: PgBouncer, as it gives the server connection to another client of `deep::pooler`.
    "SET application_name='theirs';",
    "SET application_name='unstuck-install';",
];

/// The driver's own question when it prepares a statement: where its columns come from.
static ORIGINS: LazyLock<Regex> = LazyLock::new(|| {
    let text = r"^SELECT attrelid table_oid, attrelid::regclass::text table_name, array_agg\(ROW\(attnum, attname\)\) AS columns FROM \(VALUES [(), 0-9]+\) lookup\(table_oid, attribute_num\) INNER JOIN pg_catalog\.pg_attribute ON lookup\.table_oid = attrelid AND lookup\.attribute_num = attnum GROUP BY attrelid$";
    Regex::new(text).expect("a pattern")
});

/// The driver's own question about a type that it does not know, such as a team's enum.
static TYPES: LazyLock<Regex> = LazyLock::new(|| {
    let text = r"^SELECT pg_type\.oid, pg_type\.oid::regtype::text pretty_name, typname catalog_name, [^;]* FROM pg_catalog\.pg_enum WHERE [^;]*$";
    Regex::new(text).expect("a pattern")
});

static CALL: LazyLock<Regex> = LazyLock::new(|| {
    let text = r"^SELECT d\.outcome, d\.why, d\.log_id, d\.version, d\.read_back FROM unstuck\.(do_[a-z_]+)\(\$1::jsonb\) AS d$";
    Regex::new(text).expect("a pattern")
});

/// Verbs that no statement of the console has, wherever in it.
static VERBS: LazyLock<Regex> = LazyLock::new(|| {
    let verbs = "delete|truncate|insert|update|merge|drop|alter|create|grant|revoke|copy|call|do|lock|vacuum|cluster|reindex|refresh|reassign|import|load|listen|notify|prepare|execute|deallocate|discard|reset|set";
    Regex::new(&format!(r"(?i)\b(?:{verbs})\b")).expect("a pattern")
});

/// What takes a lock without a word of change.
static LOCKS: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?i)\bfor\s+(?:no\s+)?(?:key|share)\b").expect("a pattern"));

/// A name, or a text in quotes, before a parenthesis.
static CALLED: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?i)(?P<alias>\bas\s+)?(?P<name>''|\b[a-z_][a-z_0-9.]*)\s*\(").expect("a pattern")
});

/// What may stand before a parenthesis: functions that only compute or look at rights, and words of SQL.
const MAY_BE_CALLED: &[&str] = &[
    "abs",
    "aclexplode",
    "all",
    "and",
    "any",
    "array",
    "array_agg",
    "as",
    "between",
    "bool_and",
    "bool_or",
    "btrim",
    "by",
    "character",
    "chr",
    "coalesce",
    "concat",
    "concat_ws",
    "convert_to",
    "count",
    "current_database",
    "current_setting",
    "date_part",
    "date_trunc",
    "decode",
    "dense_rank",
    "else",
    "encode",
    "exists",
    "extract",
    "filter",
    "floor",
    "format",
    "from",
    "gen_random_uuid",
    "greatest",
    "group",
    "has_any_column_privilege",
    "has_database_privilege",
    "has_function_privilege",
    "has_schema_privilege",
    "has_sequence_privilege",
    "has_table_privilege",
    "hashtext",
    "having",
    "in",
    "interval",
    "isfinite",
    "join",
    "json_agg",
    "json_build_array",
    "json_build_object",
    "jsonb_agg",
    "jsonb_array_elements",
    "jsonb_array_elements_text",
    "jsonb_build_array",
    "jsonb_build_object",
    "jsonb_to_record",
    "jsonb_object_agg",
    "jsonb_populate_record",
    "jsonb_populate_recordset",
    "jsonb_path_query_first",
    "jsonb_strip_nulls",
    "jsonb_to_recordset",
    "jsonb_typeof",
    "lag",
    "lateral",
    "lead",
    "least",
    "left",
    "length",
    "limit",
    "octet_length",
    "offset",
    "log",
    "lower",
    "ltrim",
    "materialized",
    "max",
    "md5",
    "min",
    "not",
    "now",
    "nullif",
    "numeric",
    "on",
    "or",
    "over",
    "percentile_cont",
    "percentile_disc",
    "pg_backend_pid",
    "pg_column_size",
    "pg_function_is_visible",
    "pg_get_expr",
    "pg_get_function_identity_arguments",
    "pg_get_userbyid",
    "pg_has_role",
    "pg_relation_size",
    "pg_stat_get_tuples_deleted",
    "quote_ident",
    "replace",
    "round",
    "row",
    "row_number",
    "row_security_active",
    "select",
    "sha256",
    "starts_with",
    "regexp_replace",
    "split_part",
    "string_agg",
    "strpos",
    "substr",
    "substring",
    "sum",
    "then",
    "to_char",
    "to_json",
    "to_jsonb",
    "to_regclass",
    "to_regnamespace",
    "to_regproc",
    "to_timestamp",
    "translate",
    "trim",
    "txid_current_snapshot",
    "txid_snapshot_xmax",
    "union",
    "unnest",
    "upper",
    "values",
    "varying",
    "when",
    "where",
    "width_bucket",
];

/// Texts, quoted names and comments: what stands in them is not SQL.
static QUOTED: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(
        r#"(?s)--[^\n]*|/\*.*?\*/|'(?:[^']|'')*'|"(?:[^"]|"")*"|\$([a-z_]*)\$.*?\$[a-z_]*\$"#,
    )
    .expect("a pattern")
});

/// What stands between the statements of one message.
pub const SEPARATOR: &str = "\n;\n";

/// Text in hexadecimal, and quoted JSON, which is how a message of several statements carries them.
static TEXT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"pg_catalog\.convert_from\(pg_catalog\.decode\('[0-9a-f]*', 'hex'\), 'UTF8'\)|\bE'(?:[^'\\]|''|\\\\)*'")
        .expect("a pattern")
});

static PREPARE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^PREPARE unstuck_[0-9]+(?: \([a-z\[\], ]+\))? AS ").expect("a pattern")
});

static DEALLOCATE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"^DEALLOCATE unstuck_[0-9]+$").expect("a pattern"));

/// Runs a prepared statement. Its arguments can only be text, numbers, times and arrays.
static EXECUTE: LazyLock<Regex> = LazyLock::new(|| {
    let value =
        r"(?:\$1(?:::jsonb)?|NULL|'[-+:. 0-9]+(?: BC)?'|ARRAY\[(?:\$1(?:, )?)*\]::text\[\])";
    Regex::new(&format!(
        r"^(?:EXPLAIN )?EXECUTE unstuck_[0-9]+(?: \({value}(?:, {value})*\))?$"
    ))
    .expect("a pattern")
});

/// Replaces each text value by `$1`, so that a statement reads the same in a batch as alone.
pub fn without_values(statement: &str) -> Cow<'_, str> {
    TEXT.replace_all(statement, "$$1")
}

/// The words of a query without its comment lines, which a batch leaves out.
fn words_of(sql: &str) -> impl Iterator<Item = &str> {
    sql.lines()
        .filter(|line| !line.trim_start().starts_with("--"))
        .flat_map(str::split_whitespace)
}

/// The shape of a statement, or why it has none.
pub fn shape(statement: &str) -> Result<Shape, String> {
    // Every connection prepares the same long queries, each time under other names.
    static KNOWN: Mutex<BTreeMap<String, Shape>> = Mutex::new(BTreeMap::new());

    if DEALLOCATE.is_match(statement) {
        return Ok(Shape::Anywhere);
    }
    if EXECUTE.is_match(statement) {
        return Ok(Shape::Read);
    }
    if let Some(head) = PREPARE.find(statement) {
        let (_, prepared) = statement.split_at(head.end());
        return match shape(prepared)? {
            // A guarded call is prepared to see that it exists. As a read, it could only run read-only.
            Shape::Read | Shape::Call(_) => Ok(Shape::Read),
            Shape::Anywhere if !prepared.contains("pg_cancel_backend") => Ok(Shape::Read),
            other @ (Shape::Control(_) | Shape::Anywhere) => Err(format!("a prepared {other:?}")),
        };
    }
    if let Some(known) = KNOWN.lock().unwrap().get(statement) {
        return Ok(known.clone());
    }
    let shape = shape_of_text(statement)?;
    KNOWN
        .lock()
        .unwrap()
        .insert(statement.to_owned(), shape.clone());
    Ok(shape)
}

/// The shape of a statement that neither prepares nor executes another.
fn shape_of_text(statement: &str) -> Result<Shape, String> {
    let words: Vec<&str> = statement.split_whitespace().collect();
    let line = words.join(" ");
    match line.as_str() {
        "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY" => {
            return Ok(Shape::Control(Control::BeginReadOnly));
        }
        "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE" => {
            return Ok(Shape::Control(Control::Begin));
        }
        "COMMIT" | "ROLLBACK" => return Ok(Shape::Control(Control::End)),
        _ => {}
    }
    if OWN_ANYWHERE.contains(&line.as_str()) {
        return Ok(Shape::Anywhere);
    }
    let ours = OWN_FILES
        .iter()
        .any(|file| words_of(file).eq(words_of(statement)));
    if ours
        || words_of(&SERVER_STATE).eq(words_of(statement))
        || words_of(&HIDDEN_ROWS).eq(words_of(statement))
        || words_of(&mapping::readiness::writes::WRITE_FACTS_SQL).eq(words_of(statement))
        || OWN_READS.contains(&line.as_str())
        || ORIGINS.is_match(&line)
        || TYPES.is_match(&line)
    {
        return Ok(Shape::Read);
    }
    let bare = QUOTED.replace_all(statement, "''");
    if let Some(verb) = VERBS.find(&bare) {
        return Err(format!("the word {}", verb.as_str().to_uppercase()));
    }
    if let Some(call) = CALL.captures(&line) {
        let function = call[1].to_owned();
        return if calls::GUARDED_FUNCTIONS.contains(&function.as_str()) {
            Ok(Shape::Call(function))
        } else {
            Err(format!("{function} is not a guarded function"))
        };
    }
    let line = line.trim_start_matches("EXPLAIN ");
    if !(line.starts_with("SELECT ") || line.starts_with("WITH "))
        || bare.contains(';')
        || bare.contains('\\')
        || LOCKS.is_match(&bare)
    {
        return Err("not one SELECT".to_owned());
    }
    let stranger = CALLED.captures_iter(&bare).find(|call| {
        let name = call["name"]
            .trim_start_matches("pg_catalog.")
            .to_lowercase();
        call.name("alias").is_none() && !MAY_BE_CALLED.contains(&name.as_str())
    });
    stranger.map_or(Ok(Shape::Read), |call| {
        Err(format!("{} is not on the list", &call["name"]))
    })
}

#[test]
fn only_reads_and_guarded_calls_have_a_shape() {
    for wrong in [
        "DELETE FROM payments",
        "delete\nfrom payments",
        "TRUNCATE payments",
        "WITH gone AS (DELETE FROM payments RETURNING *) SELECT * FROM gone",
        "EXPLAIN (ANALYZE) SELECT 1",
        "EXPLAIN UPDATE payments SET status = 'failed'",
        "SELECT 1; DELETE FROM payments",
        "SELECT id FROM payments FOR UPDATE",
        "SELECT pg_terminate_backend(1)",
        "SELECT d.outcome, d.why, d.log_id, d.version, d.read_back FROM unstuck.do_remove($1::jsonb) AS d",
        "SELECT unstuck.do_adopt($1)",
        "BEGIN READ WRITE",
        "PREPARE unstuck_1 AS DELETE FROM payments",
        "PREPARE unstuck_1 (jsonb) AS SELECT unstuck.do_remove($1)",
        "EXECUTE unstuck_1 (pg_terminate_backend(1))",
        "EXECUTE unstuck_1 ('user text')",
        "SET ROLE unstuck_definer",
        "SELECT pg_catalog.set_config('transaction_read_only', 'off', true)",
    ] {
        assert!(shape(wrong).is_err(), "{wrong}: {:?}", shape(wrong));
    }
    assert_eq!(
        shape("SELECT id, 'DELETE' AS word FROM payments ORDER BY id LIMIT 1"),
        Ok(Shape::Read)
    );
    let adopt = "SELECT d.outcome, d.why, d.log_id, d.version, d.read_back\nFROM unstuck.do_adopt($1::jsonb) AS d";
    assert_eq!(shape(adopt), Ok(Shape::Call("do_adopt".to_owned())));
    assert_eq!(shape("COMMIT"), Ok(Shape::Control(Control::End)));
}
