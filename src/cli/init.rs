//! `unstuck init`: finds the payment tables in a database, sets up the dashboard and then resuming, and writes the
//! configuration.
//!
//! It only reads the database, and of an existing configuration it changes only its own guesses.

mod ask;
mod draft;
mod install;
mod json;
mod presets;
mod responses;
mod resume;
mod row_security;
mod search;
mod setup;
mod show;
mod summary;

use super::args::{CommonArgs, InitArgs};
use super::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::connect;
pub(super) use ask::PromptInputReader;
use config::settings::Settings;
use discover::write;
use discover::{
    DatabaseInspector, DiscoveredDatabase, EarlierRun, SettingsInferredFromCharges, environment,
    provider_check, provider_section,
};
use draft::ConfigDraft;
use payments::environment::Environment;
use payments::evidence::LiveOrTestMode;
use pgconnect::EnvVarReader;
use provider::Adapter;
use resume::Timing;
use setup::InitCommandContext;

/// Inspects the database, tests the guessed table mapping on finished payments, asks what the data cannot tell, and
/// writes the configuration.
pub async fn run(
    args: &InitArgs,
    common: &CommonArgs,
    settings: &Settings,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let store = connect::build_store(settings)?;
    let setup = InitCommandContext::new(args, common, settings, variable)?;
    if !args.json
        && !args.no_preset
        && let Some(outcome) = Box::pin(setup.apply_matching_preset(&store, settings, out)).await?
    {
        return Box::pin(summary::conclude(&setup, outcome, out)).await;
    }
    let inspector = DatabaseInspector::new(&store);
    let mut found = Box::pin(inspector.discover()).await?;
    if args.json {
        out.print_json(&json::proposed_mapping_json(&found.proposal));
        return Ok(ExitCode::Ok);
    }
    let earlier = EarlierRun::read(&setup.base_config_text(), settings.mapping.as_ref());
    if let Some(table) = earlier.other_payments_table(&found) {
        Box::pin(inspector.propose_mapping(&mut found, Some(&table))).await;
    }
    let mut input = std::io::BufReader::new(std::io::stdin());
    let mut answers = setup
        .is_interactive()
        .then_some(PromptInputReader { input: &mut input });
    if found.proposal.payments.is_none()
        && let Some(answers) = &mut answers
    {
        Box::pin(ask::ask_for_payments_table(
            &inspector, &mut found, answers, out,
        ))
        .await;
    }
    if found.proposal.payments.is_none() && found.proposal.records.is_none() {
        return Err(Failure::problem_or_refusal(no_payment_table_message(
            &found,
        )));
    }
    follow_file(&inspector, &mut found, &earlier).await;
    row_security::require_visible_rows(&inspector, &found, settings, out).await?;
    let mut draft = Box::pin(build_first_config_draft(
        &setup,
        settings,
        &inspector,
        found,
        &earlier,
        answers.as_mut(),
        out,
    ))
    .await?;
    if let Err(failure) = draft.open_rehearsal_session().await {
        return Err(draft.save_unusable(failure));
    }
    let mut timing = Timing::Now;
    if let Some(answers) = &mut answers {
        Box::pin(responses::add_source_to_draft(&mut draft, answers, out)).await?;
        timing = resume::ask_when(&draft, answers, out);
        if timing == Timing::Now {
            let asked = complete_mapping(&mut draft, &inspector, &earlier, answers, out);
            Box::pin(asked).await;
        }
    }
    let outcome = resume::set_up(&mut draft, timing, answers.as_mut(), out);
    let outcome = Box::pin(outcome).await?;
    Box::pin(summary::conclude(&setup, outcome, out)).await
}

/// Asks about the parts of the mapping that only a resume depends on.
async fn complete_mapping(
    draft: &mut ConfigDraft<'_>,
    inspector: &DatabaseInspector<'_>,
    earlier: &EarlierRun<'_>,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let found = &mut draft.found;
    let before = found.payment_fields_used_for_links();
    if found.related.order.is_none() && found.lacks_order_table() && !earlier.has_orders() {
        Box::pin(ask::ask_for_order_table(inspector, found, answers, out)).await;
    }
    Box::pin(ask::ask_before_resuming(inspector, found, answers, out)).await;
    if found.payment_fields_used_for_links() == before {
        return;
    }
    Box::pin(inspector.discover_linked_orders(found)).await;
    let provider = provider_section::choose_configured_provider(&draft.providers, found);
    let variable = draft.setup.variable;
    let confirmed =
        confirm_proposed_mapping(inspector, found, earlier, provider, None, variable, out);
    draft.links = Box::pin(confirmed).await.links;
}

/// Lays the file's settings over the proposal, and finds the orders again if they depend on a changed one.
async fn follow_file(
    inspector: &DatabaseInspector<'_>,
    found: &mut DiscoveredDatabase,
    earlier: &EarlierRun<'_>,
) {
    let before = found.payment_fields_used_for_links();
    earlier.apply_to(found);
    if found.payment_fields_used_for_links() != before
        || (earlier.has_orders() && found.related.order.is_none())
    {
        Box::pin(inspector.discover_linked_orders(found)).await;
        earlier.apply_to(found);
    }
}

/// Builds the first draft of the configuration by determining the tables, the provider and the environment.
async fn build_first_config_draft<'a>(
    setup: &'a InitCommandContext<'a>,
    settings: &Settings,
    inspector: &DatabaseInspector<'_>,
    mut found: DiscoveredDatabase,
    earlier: &EarlierRun<'_>,
    mut answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<ConfigDraft<'a>, Failure> {
    let mut base = setup.base_config_text();
    let mut providers = settings.providers.clone();
    if let Some(answers) = &mut answers {
        Box::pin(ask::ask_for_payments_table(
            inspector, &mut found, answers, out,
        ))
        .await;
        if !inspector.find_hidden_rows(&found).await?.needed.is_empty() {
            row_security::require_visible_rows(inspector, &found, settings, out).await?;
        }
        if setup.parse_config(&base)?.providers.is_empty()
            && provider_section::uses_stripe(&found)
            && let Some(section) = ask::offer_to_add_stripe(answers, out)
        {
            write::append_section(&mut base, &section);
            providers = setup.parse_config(&base)?.providers;
        }
    }
    let provider = provider_section::choose_configured_provider(&providers, &found);
    let learned = Box::pin(confirm_proposed_mapping(
        inspector,
        &mut found,
        earlier,
        provider,
        answers,
        setup.variable,
        out,
    ))
    .await;
    found.list_unmapped_statuses();
    found.proposal.set_assumed_lease_if_missing();
    for kind in provider_section::detected_but_unconfigured_providers(&providers, &found) {
        out.print_line(&format!(
            "Some payments seem to go to {kind}. To look them up, the configuration needs \
             [providers.{kind}]."
        ));
    }
    let mut draft = ConfigDraft {
        setup,
        schema: settings.mapping.as_ref().map_or_else(
            || write::schema_name_for_database(&found.database),
            |mapping| mapping.name.clone(),
        ),
        provider: provider.map(|adapter| adapter.name.to_string()),
        found,
        base,
        providers,
        links: learned.links,
        reference: None,
        ignored_tables: Vec::new(),
    };
    if draft
        .proposed_mapping()
        .payments
        .is_some_and(|payments| payments.field_mapping_for_role("succeeded").is_none())
    {
        out.print_line(
            "Nothing shows which payments are paid. Add that to the payments section, for example \
             as succeeded = [\"paid\"] or succeeded = { where = \"…\" }.",
        );
    }
    if !setup.is_interactive()
        && draft.found.related.order.is_none()
        && draft.found.lacks_order_table()
        && !earlier.has_orders()
    {
        out.print_line(
            "No table of orders was found. Without --yes, init asks for it before resuming.",
        );
    }
    let text = draft.merged_config_text()?.text;
    if let Err(failure) = setup.parse_config(&text) {
        return Err(draft.save_unusable(failure));
    }
    if let Some(section) = Box::pin(environment_config_section(
        setup,
        &text,
        &draft.schema,
        learned.mode,
        out,
    ))
    .await?
    {
        write::append_section(&mut draft.base, &section);
    }
    Ok(draft)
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

/// Checks the proposed table mapping against the provider, and asks the user about what is still uncertain.
async fn confirm_proposed_mapping(
    inspector: &DatabaseInspector<'_>,
    found: &mut DiscoveredDatabase,
    earlier: &EarlierRun<'_>,
    provider: Option<&Adapter>,
    answers: Option<&mut PromptInputReader<'_>>,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> SettingsInferredFromCharges {
    let mut report = provider_check::ProviderCheckReport::default();
    if let Some(adapter) = provider {
        report =
            provider_check::check_mapping_with_provider(inspector, found, adapter, variable).await;
        report.lines.iter().for_each(|line| out.print_line(line));
    }
    follow_file(inspector, found, earlier).await;
    let Some(answers) = answers else {
        return report.learned;
    };
    let before = found.payment_fields_used_for_links();
    if found.lacks_paid_mark() {
        ask::ask_for_paid_mark(found, answers, out);
    }
    let had_orders = found.related.order.is_some();
    if had_orders && found.lacks_order_table() && !earlier.has_orders() {
        Box::pin(ask::ask_for_order_table(inspector, found, answers, out)).await;
        Box::pin(inspector.discover_linked_orders(found)).await;
    }
    Box::pin(ask::ask_about_guesses(inspector, found, answers, out)).await;
    if found.payment_fields_used_for_links() != before
        || found.related.order.is_some() != had_orders
    {
        inspector.discover_linked_orders(found).await;
        if let Some(adapter) = provider {
            report =
                provider_check::check_mapping_with_provider(inspector, found, adapter, variable)
                    .await;
            report.lines.iter().for_each(|line| out.print_line(line));
        }
    }
    earlier.apply_to(found);
    report.learned
}

/// The environment that `unstuck install` has stored in the database.
async fn installed_environment(settings: &Settings) -> Option<Environment> {
    let store = connect::build_store_for_command(settings).ok()?;
    store.connect().await.ok()?.environment
}

fn no_payment_table_message(found: &DiscoveredDatabase) -> String {
    let tables = found.all;
    format!(
        "No payment table was found in {} among the {tables} tables and views that this \
         database user can read. Check that this is the right database and that the user has \
         SELECT on its tables (GRANT SELECT ON … TO …), or run unstuck init without --yes \
         and name the table.",
        found.database
    )
}
