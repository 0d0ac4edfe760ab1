//! Which mistakes of an adapter file are reported, and where.

use provider::read_adapter;

#[test]
fn only_an_adapter_that_asks_about_one_payment_may_lack_the_amount() {
    let adapter = |matched: &str, path: &str| {
        read_adapter(&format!(
            "name = 'x'\nbase_url = 'http://127.0.0.1'\namounts = 'minor'\ncurrency = 'EUR'
            not_found = {{ status = 404, pointer = '/error', value = 'not_found' }}
            fields = {{ ref = '/id', status = '/state' }}\nstatus = {{ succeeded = ['ok'] }}
            [[lookup]]\nname = 'one'\nmatch = '{matched}'\npath = '{path}'\nanswer = 'one'\nconsistency = 'strong'"
        ))
    };
    adapter("reference", "/status/{payment}").unwrap();
    let mistakes = adapter("order", "/status/{order}").unwrap_err();
    let mut mistakes = mistakes.iter().map(ToString::to_string);
    assert!(mistakes.any(|mistake| mistake.contains("`fields.amount` is missing")));
}

#[test]
fn all_mistakes_of_a_file_are_reported() {
    let text = r#"
name = "x"
base_url = "http://example.com"
amounts = "float"
[auth]
env = "X"
[fields]
ref = "id"
status = "/status"
[status]
succeeded = ["ok"]
failed = ["ok"]
[[lookup]]
name = "by customer"
path = "/c/{customer}"
answer = "list"
match = "name"
[lookup.paging]
cursor = "last_ref"
parameter = "after"
"#;
    let mistakes = read_adapter(text).unwrap_err();
    let reported = mistakes
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join("\n");
    for part in [
        "line 3: `base_url`",
        "https",
        "line 4: `amounts`",
        "line 8: `fields.ref`",
        "listed twice",
        "{customer} is not a known placeholder",
        "`lookup.match`",
        "`lookup.consistency` is missing",
        "needs `items`",
        "needs `more`",
    ] {
        assert!(reported.contains(part), "{part} in\n{reported}");
    }
}

#[test]
fn what_goes_with_every_request_and_tells_a_state_is_checked() {
    let text = r#"
name = "x"
amounts = "minor"
uncaptured = "lost"
[auth]
env = "X"
header = "X-Api-Key"
[headers]
Api-Version = "1"
x-api-key = "s3cr3t"
Authorization = "Bearer s3cr3t"
X-HTTP-Method-Override = "PATCH"
Line = "a\r\nb"
[fields]
ref = "/id"
aliases = ["/charge", "charge"]
status = "/status"
amount = "/amount"
currency = "/currency"
[[state]]
class = "lost"
when = { "/disputed" = 1.5 }
[[state]]
class = "disputed"
when = { disputed = true }
[status]
succeeded = ["ok"]
[[lookup]]
name = "by time"
path = "/c?from={from}&to={to}"
answer = "list"
items = "/data"
match = "order"
consistency = "strong"
[[lookup]]
name = "by order"
path = "/c?order={order}"
answer = "list"
items = "/data"
match = "any"
consistency = "strong"
"#;
    let reported = read_adapter(text)
        .unwrap_err()
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join("\n");
    for part in [
        "line 4: `uncaptured`: must be one of: falls_off, counts_as_refunded",
        "line 10: this header cannot be set here",
        "line 11: this header cannot be set here",
        "line 12: this header cannot be set here",
        "line 13: the header's value contains characters that cannot be sent",
        "line 16: `fields.aliases`: a JSON pointer starts with /",
        "line 21: `state.class`: must be one of:",
        "line 22: `state.when./disputed` must be a text",
        "line 25: a JSON pointer starts with /",
        "line 33: \"any\" is for a list by time",
        "line 40: \"any\" is for a list by time",
        "a list by time needs `fields.created`",
    ] {
        assert!(reported.contains(part), "{part} in\n{reported}");
    }
    assert!(
        !reported.contains("s3cr3t") && !reported.contains("line 9:"),
        "{reported}"
    );
}
