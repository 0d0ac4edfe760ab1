//! Asks where the service's 409 and 422 responses are logged, and keeps an answer only if it can be read.

use std::path::Path;

use config::settings::Settings;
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
use super::ask::{PromptInputReader, SKIP, parse_yes_or_no};
use super::draft::ConfigDraft;
use super::show::print_wrapped;
use crate::cli::connect;
use crate::cli::out::{Failure, Out};

const WHERE: &str = "Where are your service's 409 and 422 responses logged? Type the path of an access log, a command that \
    prints one, the address of Prometheus, the name of a table, or \"none\".";

const WHICH_COUNTER: &str =
    "Which counter has the responses of your payment routes, with their status as a label?";

const NOWHERE: &str =
    "## No responses are logged. Remove this line to have unstuck init ask for them again.\n";

/// Asks nothing if the configuration has a source, or a person has said that there is none.
pub async fn add_source_to_draft(
    draft: &mut ConfigDraft<'_>,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Result<(), Failure> {
    if draft.base.contains(NOWHERE) || source_name(&draft.settings()?).is_some() {
        return Ok(());
    }
    while let Some(reply) = answers.prompt_user(WHERE, SKIP, out) {
        if parse_yes_or_no(&reply) == Some(false) {
            draft.base.insert_str(0, NOWHERE);
            break;
        }
        let counted = match draft.source_section(&reply, answers, out) {
            Ok(section) => draft
                .count_responses(&section)
                .await
                .map(|counts| (section, counts)),
            Err(why) => Err(why),
        };
        match counted {
            Ok((section, counts)) => {
                print_wrapped("  ", &format!("Responses: {counts}."), out);
                append_section(&mut draft.base, &section);
                break;
            }
            Err(why) => {
                let why = why.trim_end_matches('.');
                print_wrapped("  ", &format!("That was not kept: {why}."), out);
            }
        }
    }
    Ok(())
}

impl ConfigDraft<'_> {
    fn source_section(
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
        let mut tables = self.found.tables.iter();
        if let Some(table) = tables.find(|table| names_table(reply, &table.written)) {
            return response_table_section(&self.schema, table).map_err(|column| {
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
    async fn count_responses(&self, section: &str) -> Result<String, String> {
        let mut config = self.merged_config_text().map_err(|failure| failure.why)?;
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
