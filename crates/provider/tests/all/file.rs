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

const VALID: &str = r#"name = "x"
amounts = "minor"
currency = "EUR"
[auth]
env = "X"
header = "X-Api-Key"
[fields]
ref = "/id"
status = "/status"
amount = "/amount"
[status]
succeeded = ["ok"]
[[lookup]]
name = "by order"
path = "/c?order={order}"
answer = "list"
items = "/data"
match = "order"
consistency = "strong"
"#;

fn reported(text: &str) -> String {
    let mistakes = read_adapter(text).unwrap_err();
    let lines: Vec<String> = mistakes.iter().map(ToString::to_string).collect();
    lines.join("\n")
}

#[test]
fn a_mistake_of_form_names_its_line_and_its_key() {
    read_adapter(VALID).unwrap();
    let changed = |old, new| VALID.replace(old, new);
    let added = |lines| format!("{VALID}{lines}");
    for (text, mistake) in [
        (
            changed("minor", "float"),
            "line 2: `amounts`: must be one of: minor, decimal",
        ),
        (
            changed("\"/id\"", "\"id\""),
            "line 8: `fields.ref`: a JSON pointer starts with /",
        ),
        (
            changed("succeeded", "suceeded"),
            "line 12: unknown key `suceeded` in [status]; did you mean `succeeded`?",
        ),
        (
            changed("consistency = \"strong\"", ""),
            "line 13: `lookup.consistency` is missing",
        ),
        (
            changed("match = \"order\"", "match = \"name\""),
            "line 18: `lookup.match`: must be one of: ref, key",
        ),
        (
            added("paging = { cursor = 'last_ref', parameter = 'after' }"),
            "line 20: `lookup.paging`: \"last_ref\" needs `more`",
        ),
        (
            added("[[state]]\nclass = 'lost'"),
            "line 21: `state.class`: must be one of:",
        ),
        (
            added("only = { '/disputed' = 1.5 }"),
            "line 20: `lookup.only./disputed`: must be a text",
        ),
        (
            added("only = { disputed = true }"),
            "line 20: `lookup.only`: a JSON pointer starts with /",
        ),
        (
            added("only = {}"),
            "line 20: `lookup.only`: a condition needs a field",
        ),
        (
            added("[not_found]\nstatus = 404\nemty = true"),
            "line 22: unknown key `emty` in [not_found]",
        ),
        (
            added(
                "[[not_found]]\nstatus = 404\nempty = true\n[[not_found]]\nstatus = 500\nempty = true",
            ),
            "line 23: `not_found`: `status` must be an HTTP status",
        ),
    ] {
        let reported = reported(&text);
        assert!(reported.starts_with(mistake), "{mistake} in\n{reported}");
    }
}

#[test]
fn the_mistakes_in_values_are_reported_together() {
    let text = VALID
        .replace("[\"ok\"]", "[\"ok\"]\nfailed = [\"ok\"]")
        .replace("currency = \"EUR\"", "base_url = \"http://example.com\"")
        + r#"[[lookup]]
name = "by time"
path = "/c?from={from}&to={to}"
answer = "list"
match = "order"
consistency = "strong"
[[lookup]]
name = "by customer"
path = "/c/{customer}"
answer = "one"
match = "any"
consistency = "strong"
[headers]
Api-Version = "1"
x-api-key = "s3cr3t"
Authorization = "Bearer s3cr3t"
X-HTTP-Method-Override = "PATCH"
Line = "a\r\nb"
"#;
    let reported = reported(&text);
    for part in [
        "line 3: `base_url`",
        "line 11: `status`: the status \"ok\" is listed twice",
        "line 21: `lookup`: a list needs `items`",
        "line 25: `lookup.match`: \"any\" is for a list by time",
        "line 29: `lookup.path`: {customer} is not a known placeholder",
        "line 35: `headers.x-api-key`: this header cannot be set here",
        "line 36: `headers.Authorization`: this header cannot be set here",
        "line 37: `headers.X-HTTP-Method-Override`: this header cannot be set here",
        "line 38: `headers.Line`: the header's value contains characters that cannot be sent",
        "a list by time needs `fields.created`",
        "set `fields.currency`",
    ] {
        assert!(reported.contains(part), "{part} in\n{reported}");
    }
    assert!(
        !reported.contains("s3cr3t") && !reported.contains("line 34:"),
        "{reported}"
    );
}
