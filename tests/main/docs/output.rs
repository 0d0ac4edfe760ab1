//! Checks `docs/reference/json.md` against the output of the real binary.

use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;
use serde_json::Value;

use super::pages::{names_in, page, rows, section};
use crate::support::command::Place;
use crate::support::generic_provider::Provider;
use crate::support::http::FULL_SPEED;
use crate::support::store::{Ground, Tables};

/// A database with stuck records, a provider that has charged one of them, and an access log.
struct Service {
    place: Place,
    _databases: [Ground; 2],
    _provider: Provider,
}

impl Service {
    async fn start() -> Self {
        let mut ground = Ground::new(Tables::Installed).await;
        let other = Ground::new(Tables::Installed).await;
        let provider = Provider::start().await;
        provider.charge("ch_100", "k-100", 12_500);
        provider.charge("ch_104", "k-104", 9_900);
        provider.charge("ch_105", "k-105", 3_100);
        provider.charge_in_scope("ch_107", "globex", "k-100", 500);
        provider.charge("ch_106", "k-106", 8_800);
        let config = format!(
            "[environments.demo]\nkind = 'demo'\n\
             [environments.other]\nkind = 'demo'\ndatabase_url_env = 'OTHER_URL'\n\
             [policy]\nplan_life = '1h'\n[responses]\nfile = 'access.log'\n\
             [providers.lab]\nadapter = 'generic'\nbase_url = '{}'\n{FULL_SPEED}\n\
             lookup_by_key = 'strong'\nkey_retention = '24h'\nsettle = '5s'\n",
            provider.address()
        );
        let now = r#"SELECT to_char(now() AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')"#;
        let now = ground.text(now).await;
        let report = format!("ref,type,amount,currency,at\nch_9,charge,7.00,EUR,{now}\n");
        let place = Place::new()
            .with("UNSTUCK_DATABASE_URL", &ground.url())
            .with("OTHER_URL", &other.url())
            .with("UNSTUCK_PROVIDER_KEY", "read_only")
            .file("unstuck.toml", &config)
            .file("access.log", &format!("time={now} status=409\n"))
            .file("report.csv", &report);
        Self {
            place,
            _databases: [ground, other],
            _provider: provider,
        }
    }

    #[track_caller]
    fn output(&self, command: &str) -> String {
        let mut words: Vec<&str> = command.split(' ').collect();
        if !words.contains(&"-e") {
            words.extend(["-e", "demo"]);
        }
        let ran = self.place.run(&words);
        assert!(!ran.output.is_empty(), "{command}: {ran:?}");
        ran.output
    }

    /// Runs a command, and returns the JSON value of each line that it prints.
    #[track_caller]
    fn json(&self, command: &str) -> Vec<Value> {
        let parse =
            |line| serde_json::from_str(line).unwrap_or_else(|_| panic!("{command}: {line}"));
        self.output(command).lines().map(parse).collect()
    }
}

/// The fields of one section of `docs/reference/json.md`, compared with real values.
struct Fields<'p> {
    /// The type of each field by its path, such as `alarms[].key`.
    documented: BTreeMap<&'p str, &'p str>,
    /// The paths of the fields that were printed.
    seen: BTreeSet<String>,
    /// The prefixes of the objects that were printed, such as `alarms[].`.
    objects: BTreeSet<String>,
    wrong: BTreeSet<String>,
}

impl<'p> Fields<'p> {
    fn of(text: &'p str) -> Self {
        let mut documented = BTreeMap::new();
        for row in rows(text) {
            documented.extend(names_in(row[0]).into_iter().map(|path| (path, row[1])));
        }
        Self {
            documented,
            seen: BTreeSet::new(),
            objects: BTreeSet::new(),
            wrong: BTreeSet::new(),
        }
    }

    /// Compares an object, unless the page lists no fields for it, as for money.
    fn compare(&mut self, prefix: &str, value: &Value) {
        let has_fields = self.documented.keys().any(|path| path.starts_with(prefix));
        let Some(object) = value.as_object().filter(|_| has_fields) else {
            return;
        };
        self.objects.insert(prefix.to_owned());
        for (name, value) in object {
            let path = format!("{prefix}{name}");
            match self.documented.get(path.as_str()) {
                None => drop(self.wrong.insert(format!("add the field `{path}`"))),
                Some(kind) if !has_type(value, kind) => {
                    self.wrong
                        .insert(format!("`{path}` is not of type {kind}: {value}"));
                }
                Some(_) => {}
            }
            self.compare(&format!("{path}."), value);
            for item in value.as_array().into_iter().flatten() {
                self.compare(&format!("{path}[]."), item);
            }
            self.seen.insert(path);
        }
    }

    fn problems(mut self) -> BTreeSet<String> {
        for (path, kind) in self.documented {
            let prefix = path.trim_end_matches(|c| c != '.');
            let is_expected = self.objects.contains(prefix) && !kind.ends_with("optional");
            if is_expected && !self.seen.contains(path) {
                self.wrong.insert(format!("`{path}` is not printed"));
            }
        }
        self.wrong
    }
}

fn has_type(value: &Value, kind: &str) -> bool {
    let names: &[&str] = match value {
        Value::Null => return true,
        Value::Bool(_) => &["boolean"],
        Value::Number(_) => &["integer"],
        Value::String(_) => &["string", "time"],
        Value::Array(_) => &["list"],
        Value::Object(_) => &["object", "money", "totals"],
    };
    names.iter().any(|name| kind.contains(name))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_json_of_the_commands_has_the_documented_fields() {
    let service = Service::start().await;
    let load = "reconcile --provider generic --name lab report.csv --json";
    let mut printed = vec![
        ("reconcile", service.json(load)),
        ("check", service.json("check --json")),
        (
            "check with several databases",
            service.json("check --json -e all"),
        ),
        ("list", service.json("list stuck --json")),
        ("findings", service.json("findings --json")),
        ("rehearse", service.json("rehearse --json")),
        ("init", service.json("init --json")),
        ("triage", service.json("triage k-106 --lookup --json")),
        ("triage", service.json("triage k-100 --json")),
    ];
    let plan = service.json("resume acme k-106 --act --json");
    let apply = format!(
        "resume --apply {} --act --reason the-provider-has-the-money --ticket INC-1 --json",
        plan[0]["plan"].as_str().unwrap()
    );
    printed.push(("resume", plan));
    printed.push(("resume --apply and --approve", service.json(&apply)));
    printed.push(("report", service.json("report --json")));
    printed.push(("show", service.json("show acme k-106 --json")));
    let check = service.json("check --json");
    let providers = check[0]["live_reconciliation"].as_array().unwrap();
    printed.push(("A provider in live reconciliation", providers.clone()));
    for line in service.json("audit export") {
        let heading = match line["line"].as_str().unwrap() {
            "export" => "audit export: the first line",
            "row" => "audit export: a row",
            _ => "audit export: the last line",
        };
        printed.push((heading, vec![line]));
    }

    let text = page("docs/reference/json.md");
    let mut wrong = BTreeSet::new();
    for (heading, values) in printed {
        let mut fields = Fields::of(section(&text, heading));
        for value in &values {
            fields.compare("", value);
        }
        wrong.extend(
            fields
                .problems()
                .iter()
                .map(|problem| format!("{heading}: {problem}")),
        );
    }
    assert!(wrong.is_empty(), "docs/reference/json.md: {wrong:#?}");
}

/// Returns the labels of each metric in `docs/reference/json.md`.
fn documented_metrics(text: &str) -> BTreeMap<&str, Vec<&str>> {
    let rows = rows(section(text, "Prometheus metrics"));
    let metrics = rows
        .iter()
        .filter_map(|row| Some((*names_in(row[0]).first()?, names_in(row[1]))));
    metrics.collect()
}

#[test]
fn every_declared_metric_is_documented() {
    let declared: BTreeSet<String> = unstuck::cli::check::declared_metrics()
        .map(|(name, _)| format!("unstuck_{name}"))
        .collect();
    let text = page("docs/reference/json.md");
    let documented = documented_metrics(&text).into_keys().map(str::to_owned);
    assert_eq!(documented.collect::<BTreeSet<_>>(), declared);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_printed_metrics_have_the_documented_labels() {
    let service = Service::start().await;
    let text = page("docs/reference/json.md");
    let documented = documented_metrics(&text);
    let label = Regex::new(r#"(\w+)=""#).unwrap();
    let printed = service.output("check --format prometheus");
    for sample in printed.lines().filter(|line| !line.starts_with('#')) {
        let name = sample.split(['{', ' ']).next().unwrap();
        let labels: Vec<&str> = label
            .captures_iter(sample)
            .map(|found| found.extract::<1>().1[0])
            .collect();
        assert_eq!(documented.get(name), Some(&labels), "{sample}");
    }

    let nagios = section(&text, "Nagios");
    let line = service.output("check");
    for value in line.split_once(" | ").unwrap().1.split_whitespace() {
        let (name, _) = value.split_once('=').unwrap();
        assert!(
            nagios.contains(&format!("`{name}`")),
            "docs/reference/json.md lacks {name}"
        );
    }
}
