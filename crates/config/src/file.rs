//! The keys at the top of `unstuck.toml`. The comment of each key is its description in the manual.

use std::collections::BTreeMap;

use controls::team::{LinkTemplate, TeamSettings};
use controls::theme::Theme;
use mapping::file::MappingSection;
use monitor::alarm::AlarmThresholds;
use payments::policy::Policy;
use payments::setting::Duration;
use payments::time::Seconds;
use provider::ProviderSection;
use schemars::JsonSchema;
use serde::Deserialize;
use tomlfile::schema::keyed_by;
use tomlfile::{Mistake, Place};

use super::environments::{self, EnvironmentSection};
use super::responses::ResponsesSection;
use super::rules::RulesSection;
use super::team::{self, KeyCommand};
use super::{Config, FilesBeside, policy, providers};

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ConfigFile {
    /// The environment to use without `--environment`. Default: the only environment.
    environment: Option<String>,
    /// The time between two polls of the database, from `1s` to `1h`.
    #[serde(with = "Duration")]
    #[schemars(extend("default" = "2s"))]
    poll: Option<Seconds>,
    /// The colour theme: `dark`, `light`, `neutral`, `ansi`, `mono`, or the name of a file in the folder `themes`
    /// beside the configuration. Unless it is set, the console changes to `light` on a light terminal, and to `neutral`
    /// if the terminal does not tell its background.
    #[schemars(transform = dark_by_default)]
    theme: Option<String>,
    /// One section for each database. The name has up to 32 lower-case letters, digits and dashes, and must equal the
    /// name that `unstuck install` stored in the database.
    environments: BTreeMap<String, EnvironmentSection>,
    /// One section for each mapping of your tables and columns.
    schemas: BTreeMap<String, MappingSection>,
    /// One section for each payment provider, under the name that your service stores for it.
    providers: BTreeMap<String, ProviderSection>,
    /// The time limits and thresholds that decisions depend on.
    policy: Policy,
    /// Your own rules, and the rules that are switched off.
    rules: RulesSection,
    /// The source of the rates of 409 and 422. Give exactly one of `file`, `command` and `prometheus`.
    responses: Option<ResponsesSection>,
    /// The normal level of each signal. A count up to this number raises no alarm.
    normal: NormalSection,
    /// A link or a note to show with an alarm. The key is a rule's id such as `I1`, or one of `unknown`, `stuck`,
    /// `pending`, `outbox`, `webhooks`, `handed_over` (alias `escalated`), `xmin`, `409`, `422`, `5xx` and `recoverer`.
    #[schemars(extend("propertyNames" = { "title": "ALARM" }))]
    runbooks: BTreeMap<String, String>,
    /// The source of the deploys and other changes that the first screen shows.
    changes: Option<ChangesSection>,
    /// Links to show on a record's page. They may use `{scope}`, `{key}`, `{order}`, `{payment}` and `{provider_ref}`.
    /// They may also use `{from}`, which is five minutes before the record's creation, and `{to}`, which is five
    /// minutes after its last change.
    links: BTreeMap<String, String>,
    /// Named filters, which you type in a list as `/@NAME`. A name is one word, and a filter cannot refer to another.
    filters: BTreeMap<String, String>,
    /// Extra keys, such as `"n"`, `"Ctrl-n"` or `"F2"`. They work beside the built-in keys, must not clash with them,
    /// and never work in a dialog.
    #[schemars(schema_with = "keyed_by::<KeyCommand, String>")]
    keys: BTreeMap<KeyCommand, String>,
}

fn dark_by_default(schema: &mut schemars::Schema) {
    schema.insert("default".to_owned(), "dark".into());
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ChangesSection {
    /// A shell command that prints one line for each change, such as `2026-03-02T09:00:00Z deploy payments 2.14.0`.
    command: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct NormalSection {
    /// Payments with unknown outcome.
    #[schemars(extend("default" = 0))]
    unknown: Option<u64>,
    /// Records that are still in progress long after their lease expired.
    #[schemars(extend("default" = 0))]
    stuck: Option<u64>,
    /// Payments that have been pending for a long time.
    #[schemars(extend("default" = 0))]
    pending: Option<u64>,
    /// Outbox events that should have been published.
    #[schemars(extend("default" = 0))]
    outbox: Option<u64>,
    /// Provider events that were received but not applied.
    #[schemars(extend("default" = 0))]
    webhooks: Option<u64>,
    /// Escalated records that nobody has claimed. Its second name is `escalated`.
    #[serde(alias = "escalated")]
    #[schemars(extend("default" = 0))]
    handed_over: Option<u64>,
    /// The share of responses with status 409, in tenths of a per cent. Default: a warning from 5 %.
    #[serde(rename = "409")]
    conflicts: Option<u64>,
    /// The share of responses with status 422, in tenths of a per cent. Default: a warning from 5 %.
    #[serde(rename = "422")]
    mismatches: Option<u64>,
    /// The share of responses with a status of 500 or above, in tenths of a per cent. Default: a warning from 5 %.
    #[serde(rename = "5xx")]
    server_errors: Option<u64>,
    /// The share of responses with status 503, in tenths of a per cent. Up to that share, such responses do not count
    /// as 5xx. A higher share is highlighted on the Overview.
    #[serde(rename = "503")]
    unavailable: Option<u64>,
    /// The number of responses per minute. It is shown for comparison. Its second name is `responses_per_minute`.
    #[serde(alias = "responses_per_minute")]
    answers: Option<u64>,
}

impl NormalSection {
    fn into_thresholds(self) -> AlarmThresholds {
        let levels = [
            ("unknown", self.unknown),
            ("stuck", self.stuck),
            ("pending", self.pending),
            ("outbox", self.outbox),
            ("webhooks", self.webhooks),
            ("handed_over", self.handed_over),
            ("409", self.conflicts),
            ("422", self.mismatches),
            ("5xx", self.server_errors),
            ("503", self.unavailable),
            ("answers", self.answers),
        ];
        let given = |(signal, level): (&str, Option<u64>)| Some((signal.to_owned(), level?));
        levels.into_iter().filter_map(given).collect()
    }
}

impl ConfigFile {
    pub fn into_config(
        self,
        themes: Vec<(String, String)>,
        beside: &mut FilesBeside<'_>,
        top: &Place<'_>,
    ) -> Config {
        let file = beside.config;
        if self
            .environment
            .as_ref()
            .is_some_and(|name| !self.environments.contains_key(name))
        {
            top.key("environment")
                .report("must be the name of one of the [environments.NAME] sections");
        }
        if self.poll.is_some_and(|poll| !(1..=3_600).contains(&poll.0)) {
            top.key("poll").report(
                "must be between \"1s\" and \"1h\". Polling more often would put too much load on the database",
            );
        }
        if let Some(name) = &self.theme {
            top.key("theme")
                .check(Theme::load_with_custom_files(name, &themes));
        }
        policy::check(&self.policy, &top.key("policy"));
        team::check_filters(&self.filters, &top.key("filters"));
        let link = |(name, address): (String, String)| {
            let template = top
                .key("links")
                .key(&name)
                .check(LinkTemplate::parse(&address))?;
            Some((name, template))
        };
        let file_name = file.file_name().unwrap_or_default().to_string_lossy();
        Config {
            file: Some(file.to_owned()),
            default_environment: self.environment,
            environments: environments::environments(file, self.environments, top),
            policy: self.policy,
            rules: self.rules.into_settings(beside, &top.key("rules")),
            normals: self.normal.into_thresholds(),
            schemas: mapping::file::mappings(&file_name, self.schemas, &top.key("schemas")),
            providers: providers::adapters(&self.providers, beside, &top.key("providers")),
            poll: self.poll,
            theme: self.theme,
            themes,
            team: TeamSettings {
                runbooks: team::runbooks(self.runbooks, &top.key("runbooks")),
                links: self.links.into_iter().filter_map(link).collect(),
                filters: self.filters,
                keys: team::key_bindings(self.keys, &top.key("keys")),
                ..TeamSettings::default()
            },
            changes: self.changes.map(|changes| changes.command),
            responses: self
                .responses
                .and_then(|responses| responses.into_config(file, &top.key("responses"))),
        }
    }
}

/// Says what to write in place of an unknown key that people have reason to try.
pub fn with_advice(mistake: &Mistake) -> Mistake {
    let what = match mistake
        .what
        .split([' ', '.', ']'])
        .collect::<Vec<_>>()
        .as_slice()
    {
        ["unknown", "key", "`database_url`", ..] => {
            "`database_url`: the address may contain a password, so it must not be in this file. Put it into an \
             environment variable, and name that variable in `database_url_env`"
        }
        _ => &mistake.what,
    };
    Mistake {
        line: mistake.line,
        what: what.to_owned(),
    }
}
