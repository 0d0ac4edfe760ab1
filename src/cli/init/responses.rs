//! Asks where the service's 409 and 422 responses are logged, and keeps an answer only if it can be read.

use std::path::Path;

use config::settings::Settings;
use discover::Table;
use discover::write::{append_section, response_table_section};
use engine::clock;
use engine::watch::responses::{
    HttpResponseCountFeed, ResponseCountsReport, describe_recent_counts,
};
use mapping::Relation;
use monitor::rates::ResponseCountsPerMinute;
use pgconnect::EnvVarReader;
use rehearsal::footprint::table::names_table;
use toml_edit::{Array, Value};

use super::ask::typed::parse_command;
use super::ask::{PromptInputReader, parse_yes_or_no};
use super::draft::ConfigDraft;
use super::setup::InitCommandContext;
use super::show::print_wrapped;
use crate::cli::connect;
use crate::cli::out::{Failure, Out};

const WHERE: &str = "Where are your service's 409 and 422 responses logged? Type the path of an access log, a command that \
    prints one, the address of Prometheus, the name of a table, or \"none\".";

const WHICH_COUNTER: &str =
    "Which counter has the responses of your payment routes, with their status as a label?";

const LATER: &str = "later";

/// The role under which the file notes that there is no source.
const DECLINED: &str = "api_requests.from";

pub enum Answer {
    Section(String),
    Nowhere,
    Later,
}

/// The configuration to which a source is added.
pub struct Target<'t> {
    pub setup: &'t InitCommandContext<'t>,
    pub config: &'t str,
    pub schema: &'t str,
    pub tables: &'t [Table],
}

pub async fn add_source_to_draft(
    draft: &mut ConfigDraft<'_>,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Result<(), Failure> {
    if draft.found.declined.contains(DECLINED) {
        return Ok(());
    }
    let target = Target {
        setup: draft.setup,
        config: &draft.merged_config_text()?.text,
        schema: &draft.schema,
        tables: &draft.found.tables,
    };
    match target.ask_for_source(answers, out).await? {
        Answer::Section(section) => append_section(&mut draft.base, &section),
        Answer::Nowhere => drop(draft.found.declined.insert(DECLINED.to_owned())),
        Answer::Later => {}
    }
    Ok(())
}

impl Target<'_> {
    /// Asks nothing if the configuration has a source.
    pub async fn ask_for_source(
        &self,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Result<Answer, Failure> {
        if source_name(&self.setup.resolve_settings(self.config)?).is_some() {
            return Ok(Answer::Later);
        }
        while let Some(reply) = answers.prompt_user(WHERE, LATER, out) {
            if reply == LATER {
                break;
            }
            if parse_yes_or_no(&reply) == Some(false) {
                return Ok(Answer::Nowhere);
            }
            let counted = match self.section(&reply, answers, out) {
                Ok(section) => self.count(&section).await.map(|counts| (section, counts)),
                Err(why) => Err(why),
            };
            match counted {
                Ok((section, counts)) => {
                    print_wrapped("  ", &format!("Responses: {counts}."), out);
                    return Ok(Answer::Section(section));
                }
                Err(why) => {
                    let why = why.trim_end_matches('.');
                    print_wrapped("  ", &format!("That was not kept: {why}."), out);
                }
            }
        }
        Ok(Answer::Later)
    }

    fn section(
        &self,
        reply: &str,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Result<String, String> {
        if reply.starts_with("http://") || reply.starts_with("https://") {
            let query = answers.prompt_user(WHICH_COUNTER, "http_requests_total", out);
            return Ok(format!(
                "[responses.prometheus]\nurl = {}\nquery = {}\n",
                Value::from(reply),
                Value::from(query.ok_or("no counter was named")?)
            ));
        }
        let mut tables = self.tables.iter();
        if let Some(table) = tables.find(|table| names_table(reply, &table.written)) {
            return response_table_section(self.schema, table).map_err(|column| {
                format!("{reply} has no {column}, so map it as `api_requests` yourself")
            });
        }
        if Path::new(reply).exists() || !reply.contains(' ') {
            // A relative path in the file would start at the file's folder.
            let path = std::path::absolute(reply).map_err(|why| why.to_string())?;
            let path = Value::from(path.to_string_lossy().as_ref());
            return Ok(format!("[responses]\nfile = {path}\n"));
        }
        let words = parse_command(reply)?;
        let command: Array = words.iter().collect();
        let question =
            format!("Run {command} now, and whenever the rates are read? No shell is used.");
        if !answers.agrees(&question, out) {
            return Err("the command was not run".to_owned());
        }
        Ok(format!("[responses]\ncommand = {command}\n"))
    }

    /// Reads a source as the console will, and describes its recent responses.
    async fn count(&self, section: &str) -> Result<String, String> {
        let mut config = self.config.to_owned();
        append_section(&mut config, section);
        let settings = self.setup.resolve_settings(&config);
        let settings = settings.map_err(|failure| failure.why)?;
        let rates = match read_feed(&settings, self.setup.variable).await {
            Some(ResponseCountsReport::Known(counts)) => counts.rates,
            Some(ResponseCountsReport::NotKnown(why)) => return Err(why),
            None => read_table(&settings).await.map_err(|failure| failure.why)?,
        };
        let recent = rates.recent_counts(clock::now().0);
        Ok(recent.map_or(
            "none in the last minutes".to_owned(),
            describe_recent_counts,
        ))
    }
}

pub fn source_name(settings: &Settings) -> Option<String> {
    if let Some(responses) = &settings.responses {
        return Some(responses.source.name());
    }
    let table = settings
        .mapping
        .as_ref()?
        .tables
        .get(&Relation::ApiRequests)?;
    Some(table.from.clone())
}

/// Returns `None` without `[responses]`.
pub async fn read_feed(
    settings: &Settings,
    variable: EnvVarReader<'_>,
) -> Option<ResponseCountsReport> {
    let feed = HttpResponseCountFeed::start(settings.responses.as_ref()?, variable);
    feed.wait_for_first_counts().await;
    Some(feed.latest_counts())
}

async fn read_table(settings: &Settings) -> Result<ResponseCountsPerMinute, Failure> {
    let store = connect::build_store_for_command(settings)?;
    let rates = Box::pin(store.poll()).await?.rates;
    let why = rates.missing_value_reason().unwrap_or_default();
    let counts = rates.value().cloned();
    counts.ok_or_else(|| Failure::with_not_known_exit_code(why))
}
