//! The body of a reading function on plain PostgreSQL.
//!
//! An SQL function plans its query again in every action, because each action is a subtransaction, and planning a mapped query takes
//! ten times as long as running it. PL/pgSQL keeps the plan for the session.

/// A PL/pgSQL body that returns what an SQL function with the body `select` and the result type `gives` would return.
pub(super) fn function_body(select: &str, gives: &str) -> String {
    // A team's column may have the name of a variable, such as `found`.
    let option = "#variable_conflict use_column";
    if gives.starts_with("SETOF ") {
        format!("{option}\nBEGIN\nRETURN QUERY\n{select}\n;\nEND")
    } else {
        format!(
            "{option}\nDECLARE\n  unstuck_result {gives};\nBEGIN\n{select}\nINTO unstuck_result;\n\
             IF NOT FOUND THEN\n  RETURN NULL;\nEND IF;\nRETURN unstuck_result;\nEND"
        )
    }
}
