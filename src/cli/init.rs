//! `unstuck init`: finds the payment tables in a database, sets up the dashboard and then resuming, and writes the
//! configuration.
//!
//! It only reads the database, unless a person gives it the owner's address and confirms the installation.

mod accounts;
mod ask;
mod draft;
mod install;
mod json;
mod presets;
mod responses;
mod resume;
mod review;
mod row_security;
mod search;
mod setup;
mod show;
mod summary;
mod tables;

use super::args::{CommonArgs, InitArgs};
use super::out::{Failure, Out};
use crate::cli::connect;
pub(super) use ask::PromptInputReader;
use config::settings::Settings;
use discover::{DatabaseInspector, environment, write};
use draft::ConfigDraft;
use payments::environment::{Environment, LiveOrTestMode};
use pgconnect::EnvVarReader;
use review::Review;
use setup::InitCommandContext;
pub(super) use show::format_mapped_field_source;
use tables::TableSearch;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    Written,
    /// The database is installed too, so a console can act.
    Installed,
}

/// Drafts a mapping, shows it beside the provider's charges for a person to correct, sets up resuming, and writes the
/// configuration.
pub async fn run(
    args: &InitArgs,
    common: &CommonArgs,
    settings: &Settings,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> Result<Ending, Failure> {
    let store = connect::build_store(settings)?;
    let mut setup = InitCommandContext::new(args, common, settings, variable)?;
    let mut input = std::io::BufReader::new(std::io::stdin());
    let mut answers = setup
        .is_interactive()
        .then_some(PromptInputReader { input: &mut input });
    let mut settings = settings.clone();
    if settings.mapping.is_none() && !args.json && !args.no_preset {
        let preset = setup.add_matching_preset(&store, &settings, answers.as_mut(), out);
        if let Some(text) = Box::pin(preset).await? {
            settings = setup.resolve_settings(&text)?;
            setup.start = text;
            setup.has_finish = true;
        }
    }
    let mut inspector = Box::pin(DatabaseInspector::open(&store)).await?;
    if args.json {
        let found = Box::pin(inspector.discover()).await;
        out.print_json(&json::proposed_mapping_json(&found.proposal));
        return Ok(Ending::Written);
    }
    inspector.follow_file(setup.written_mapping(&setup.start));
    let mut search = TableSearch::new(inspector);
    let mut draft = Box::pin(search.find(&setup, &settings, answers.as_mut(), out)).await?;

    if let Some(answers) = &mut answers {
        let (adapters, config) = (&draft.providers, &mut draft.base);
        Box::pin(setup.ask_about_connected_accounts(adapters, config, answers, out)).await?;
        let mut review = Review::new(&mut search, &mut draft);
        Box::pin(review.ask_for_required_roles(answers, out)).await?;
    }
    Box::pin(add_environment(&mut draft, out)).await?;
    if let Err(failure) = draft.open_rehearsal_session().await {
        return Err(draft.save_unusable(failure));
    }
    let review = Review::new(&mut search, &mut draft);
    let mut is_urgent = false;
    if let Some(answers) = &mut answers {
        let check = Box::pin(review.run(answers, out)).await?;
        is_urgent = check.is_some_and(|check| check.has_unrecorded_charges);
        Box::pin(responses::add_source_to_draft(&mut draft, answers, out)).await?;
    } else {
        Box::pin(review.run_unattended(out)).await?;
    }
    let outcome = if resume::is_wanted(&draft, is_urgent, answers.as_mut(), out) {
        Box::pin(resume::set_up(
            &mut search,
            &mut draft,
            answers.as_mut(),
            out,
        ))
        .await?
    } else {
        resume::postpone(&draft)?
    };
    Box::pin(summary::conclude(&setup, outcome, answers.as_mut(), out)).await
}

async fn add_environment(draft: &mut ConfigDraft<'_>, out: &mut Out<'_>) -> Result<(), Failure> {
    let text = draft.merged_config_text()?;
    if let Err(failure) = draft.setup.parse_config(&text) {
        return Err(draft.save_unusable(failure));
    }
    let section =
        environment_config_section(draft.setup, &text, &draft.schema, draft.found.mode, out);
    if let Some(section) = Box::pin(section).await? {
        write::append_section(&mut draft.base, &section);
    }
    Ok(())
}

/// Returns the environment section for a configuration that has none. It follows `install`, or else the charges' mode.
async fn environment_config_section(
    setup: &InitCommandContext<'_>,
    text: &str,
    schema: &str,
    mode: Option<LiveOrTestMode>,
    out: &mut Out<'_>,
) -> Result<Option<String>, Failure> {
    let config = setup
        .parse_config(text)
        .map_err(|failure| setup.config_left_unchanged_failure(&failure.why))?;
    let settings = setup.resolve_settings(text)?;
    let chosen = match &settings.environment {
        Some(configured) => configured.clone(),
        None => installed_environment(&settings)
            .await
            .unwrap_or_else(|| environment::propose_environment(mode)),
    };
    if let Some(warning) = environment::live_test_mismatch_warning(&chosen, mode)
        && !text.contains("test_or_live")
    {
        show::print_wrapped("", warning, out);
    }
    if !config.environments.is_empty() {
        return Ok(None);
    }
    let mode = if config.policy.mode.is_some() {
        None
    } else {
        mode
    };
    Ok(Some(environment::environment_toml_section(
        &chosen, schema, mode,
    )))
}

/// The environment that `unstuck install` has stored in the database.
async fn installed_environment(settings: &Settings) -> Option<Environment> {
    let store = connect::build_store_for_command(settings).ok()?;
    store.connect().await.ok()?.environment
}
