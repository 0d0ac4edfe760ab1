//! Replaced queries whose columns fit are used only if their documents do too.

use serde_json::{Value, json};

use super::Shop;

/// Returns a script that keeps the result of a query about payment 1 in a table. The query is too long for a file.
fn table_with_result(name: &str, sql: &str, third_parameter: &str) -> String {
    let sql = sql
        .replace("$1", "'payment'")
        .replace("$2", "'1'")
        .replace("$3", third_parameter)
        .replace("$4", "NULL")
        .replace("$5", "NULL");
    format!("CREATE TABLE shop.{name} AS {sql}; GRANT SELECT ON shop.{name} TO PUBLIC")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_with_outdated_documents_is_named_and_the_built_in_query_answers() {
    let mut shop = Shop::open().await;
    shop.add_row(1, "paid", "pi_1", 600).await;
    shop.pay("1", 600, &json!({"metadata": {"code": "CODE-1"}}));
    let place = shop.machine("[environments.shop]\nkind = 'staging'", "rk_test_1", "");
    std::fs::create_dir(place.path().join("q")).unwrap();
    let built_in = shop.store.connect().await.unwrap().sql;
    for (document, warnings) in [("purchases", 0), ("books", 2)] {
        for (name, third_parameter) in [("get_record", "NULL"), ("get_case", "500")] {
            let sql = built_in[&format!("questions/{name}.sql")]
                .replace("'purchases'", &format!("'{document}'"));
            let table = format!("{name}_{document}");
            shop.ground
                .run(&table_with_result(&table, &sql, third_parameter))
                .await;
            let file = place.path().join(format!("q/{name}.sql"));
            std::fs::write(file, format!("SELECT * FROM shop.{table}; -- ours")).unwrap();
        }
        let ran = place.run(&["--queries", "q", "triage", "CODE-1", "--lookup", "--json"]);
        assert_eq!(
            ran.complained.matches(".sql is not used").count(),
            warnings,
            "{ran:?}"
        );
        let answer: Value = serde_json::from_str(&ran.output).unwrap();
        assert_eq!(answer["verdict"], "charged_once", "{ran:?}");
    }
}
