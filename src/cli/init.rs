//! `unstuck init`: finds the payment tables in a database, and writes their mapping to the
//! configuration.
//!
//! It only reads the database, and keeps whatever is already in the configuration.

mod ask;
mod json;
mod presets;
mod show;

use std::path::PathBuf;

use super::args::{Common, InitArgs};
use super::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::connect;
use ask::Answers;
use config::ConfigInputs;
use config::settings::Settings;
use discover::{
    Certainty, Discovery, Inspector, Learned, STRIPE, commented, environment, provider_check,
    provider_section, write,
};
use mapping::Source;
use monitor::snapshot::Signal;
use payments::environment::Environment;
use payments::time::{age, format_duration};
use pgconnect::Variable;
use provider::Adapter;

/// Inspects the database, asks about uncertain guesses, writes the mapping, and reports how many
/// payments are open.
pub async fn run(
    args: &InitArgs,
    common: &Common,
    settings: &Settings,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let store = connect::store(settings)?;
    if !args.json && !args.no_preset {
        let setup = presets::Setup::new(args, common, variable)?;
        if Box::pin(setup.use_preset(&store, settings, out)).await? == presets::Outcome::Written {
            return Ok(ExitCode::Ok);
        }
    }
    let inspector = Inspector::new(&store);
    let mut found = inspector.discover().await?;
    if args.json {
        out.json(&json::document(&found.proposal));
        return Ok(ExitCode::Ok);
    }
    if found.proposal.payments.is_none() && found.proposal.records.is_none() {
        return Err(Failure::finding(nothing_found(&found)));
    }
    for line in show::lines(&found) {
        out.line(&line);
    }
    let file = config::find(common.config.as_deref(), &ConfigInputs::usual(variable));
    let before = file
        .as_deref()
        .filter(|file| file.exists())
        .map(config::text_of)
        .transpose()?;
    let place = file.unwrap_or_else(|| PathBuf::from("unstuck.toml"));
    let unchanged =
        |why: String| Failure::finding(format!("{}: nothing was changed: {why}", place.display()));
    let read = |text: &str| config::read(&place, text, &config::text_of);
    let mut base = before.clone().unwrap_or_else(|| write::NEW_FILE.to_owned());

    let mut input = std::io::BufReader::new(std::io::stdin());
    let mut answers = (!args.yes && !args.print).then_some(Answers { input: &mut input });
    let mut providers = settings.providers.clone();
    let mut has_provider = !read(&base)?.providers.is_empty();
    if let Some(answers) = &mut answers {
        if let Some(table) = ask::payments_table(&mut found, answers, out) {
            inspector.propose_mapping(&mut found, Some(&table)).await;
        }
        if !has_provider
            && provider_section::uses_stripe(&found)
            && let Some(section) = ask::offer_stripe(answers, out)
        {
            write::append(&mut base, &section);
            providers = read(&base)?.providers;
            has_provider = true;
        }
    }
    let provider = provider_section::choose(&providers, &found);
    let learned = settle(
        &inspector,
        &mut found,
        provider,
        answers.as_mut(),
        variable,
        out,
    )
    .await;
    found.keep_unnamed();
    let finish = inspector.propose_finish(&found).await;

    let name = settings.mapping.as_ref().map_or_else(
        || write::schema_name(&found.database),
        |mapping| mapping.name.clone(),
    );
    let provider_name = provider.map(|adapter| adapter.name.as_str());
    let future_name = (!has_provider && provider_section::uses_stripe(&found)).then_some(STRIPE);
    let mut mapping = found.mapping(provider_name.or(future_name));
    found.name_providers(
        &mut mapping,
        provider_name.or(future_name),
        |kind, method| provider_section::section_name(&providers, kind, method),
    );
    for kind in provider_section::missing(&providers, &found) {
        out.line(&format!(
            "Some payments seem to go to {kind}. To look them up, the configuration needs \
             [providers.{kind}]."
        ));
    }
    // Only a single provider is implied for rows that do not name theirs.
    if let (Some(payments), Some(provider)) = (&mut mapping.payments, provider_name)
        && providers.len() > 1
        && payments.get("provider").is_none()
    {
        payments.set(
            "provider",
            Source::Value(provider.to_owned()),
            Certainty::Unsure,
        );
    }
    if mapping
        .payments
        .as_ref()
        .is_some_and(|payments| payments.get("succeeded").is_none())
    {
        out.line(
            "No status value that means \"paid\" was found. Add yours to the payments \
             section, for example: succeeded = [\"paid\"]",
        );
    }
    let provider_comment = (!has_provider).then(|| provider_section::commented(&found));
    let addition = write::Addition {
        schema: &name,
        mapping: &mapping,
        finish: &finish,
        links: provider_name.map(|provider| (provider, &learned.links)),
        provider_comment: provider_comment.as_deref(),
    };
    let draft = read(&write::add(&base, &addition).map_err(unchanged)?.text)?;
    let mut next_step = None;
    if draft.environments.is_empty() {
        let mode = learned.mode.filter(|_| draft.policy.mode.is_none());
        let installed =
            installed_environment(&Settings::resolve(&common.overrides(), draft, variable)?).await;
        let environment = installed.unwrap_or_else(|| {
            let mut proposed = environment::propose(learned.mode);
            if let Some(answers) = &mut answers {
                proposed = ask::environment(proposed, answers, out);
            }
            if let Some(warning) = environment::mode_warning(&proposed, learned.mode) {
                out.line(warning);
            }
            next_step = Some(environment::next_step(&proposed));
            proposed
        });
        write::append(&mut base, &environment::section(&environment, &name, mode));
    }
    let write::Merged { text, suggestions } = write::add(&base, &addition).map_err(unchanged)?;
    // A configuration that does not parse is never written.
    let config = read(&text)?;
    if args.print {
        out.block(&text);
        return Ok(ExitCode::Ok);
    }
    if let Err(why) = right_now(
        &Settings::resolve(&common.overrides(), config, variable)?,
        out,
    )
    .await
    {
        out.line(&format!(
            "The open payments could not be counted, so the time that one database poll \
             takes was not measured: {why}"
        ));
    }
    if !suggestions.is_empty() {
        out.line(
            "unstuck resume can also use the following settings. They were not written, so copy \
         the ones that apply:",
        );
        out.block(&suggestions);
    }
    if before.as_ref() == Some(&text) {
        out.line(&format!(
            "{} already describes this database. Nothing was changed.",
            place.display()
        ));
    } else {
        write::save(&place, &text).map_err(|why| unchanged(why.to_string()))?;
        if !has_provider {
            out.line(
                "Payments cannot be looked up until you uncomment the provider section in the \
             configuration file.",
            );
        }
        if let Some(line) = &next_step {
            out.line(line);
        }
        if text.contains(&format!("# {}]", commented::finish_heading(&name))) {
            out.line(
                "unstuck resume writes nothing to your tables until you uncomment the finish \
                 section in the configuration file.",
            );
        }
        out.line(&format!(
            "The configuration was written to {}. To open the console, run unstuck.",
            place.display()
        ));
    }
    Ok(ExitCode::Ok)
}

/// Checks the proposal against the provider, and asks the user about what is still uncertain.
async fn settle(
    inspector: &Inspector<'_>,
    found: &mut Discovery,
    provider: Option<&Adapter>,
    answers: Option<&mut Answers<'_>>,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> Learned {
    let mut report = provider_check::Report::default();
    if let Some(adapter) = provider {
        report = provider_check::from_provider(inspector, found, adapter, variable).await;
        report.lines.iter().for_each(|line| out.line(line));
    }
    let Some(answers) = answers else {
        return report.learned;
    };
    let before = found.identifying_roles();
    ask::all(found, answers, out);
    if found.identifying_roles() != before {
        inspector.follow_order(found).await;
        if let Some(adapter) = provider {
            report = provider_check::from_provider(inspector, found, adapter, variable).await;
            report.lines.iter().for_each(|line| out.line(line));
        }
    }
    report.learned
}

/// The environment that `unstuck install` has stored in the database.
async fn installed_environment(settings: &Settings) -> Option<Environment> {
    let store = connect::patient_store(settings).ok()?;
    store.connect().await.ok()?.environment
}

fn nothing_found(found: &Discovery) -> String {
    let tables = found.all;
    format!(
        "No payment table was found in {} among the {tables} tables and views that this \
         database user can read. Check that this is the right database and that the user has \
         SELECT on its tables (GRANT SELECT ON … TO …), or map the tables yourself in \
         unstuck.toml.",
        found.database
    )
}

/// Prints the open payments as the console will count them, and the missing indexes.
async fn right_now(
    settings: &Settings,
    out: &mut Out<'_>,
) -> Result<(), Box<dyn std::error::Error>> {
    let store = connect::patient_store(settings)?;
    let snapshot = store.poll().await?;
    let limit = format_duration(settings.policy.stuck_after);
    for (signal, what) in [
        (Signal::Unknown, "payments open"),
        (Signal::Stuck, "keys in progress"),
    ] {
        let Some(pulse) = snapshot.signal_count(signal) else {
            continue;
        };
        let mut parts = vec![format!(
            "Right now: {} {what} for more than {limit}",
            pulse.count
        )];
        parts.extend(pulse.oldest.map(|oldest| {
            format!(
                "the oldest for {}",
                format_duration(age(oldest, snapshot.db_now))
            )
        }));
        parts.extend((!pulse.money.is_empty()).then(|| pulse.money.to_string()));
        out.line(&format!("{}.", parts.join(", ")));
    }
    let failed = snapshot
        .signals
        .unanswered()
        .map(|why| format!("The open payments could not be counted: {why}"));
    let warnings = snapshot
        .warnings
        .iter()
        .map(|warning| format!("{} {}", warning.what, warning.next));
    warnings
        .chain(failed)
        .chain(snapshot.remarks.clone())
        .for_each(|line| out.line(&line));
    for index in store.missing_indexes().await? {
        out.line(&format!("Missing index: {}", index.definition));
        out.line(&format!(
            "  {}; this poll took {} ms",
            index.why, snapshot.cost.millis
        ));
    }
    Ok(())
}
