//! `unstuck init`: finds the payment tables in a database, rehearses a set-up on them, and writes it to
//! the configuration.
//!
//! It only reads the database, and of an existing configuration it changes only its own guesses.

mod ask;
mod choice;
mod draft;
mod json;
mod next_steps;
mod presets;
mod resend;
mod row_security;
mod search;
mod setup;
mod show;
mod summary;

use super::args::{CommonArgs, InitArgs};
use super::out::{CommandResult, ExitCode, Failure, Out};
use super::rehearse::{self, last_result};
use crate::cli::connect;
use ask::PromptInputReader;
use choice::{ChosenFinish, choose_finish, show_rehearsal};
use config::settings::Settings;
use discover::commented;
use discover::write::{self, MergedConfig, ResumeConfigText};
use discover::{
    DatabaseInspector, DiscoveredDatabase, EarlierRun, SettingsInferredFromCharges, environment,
    provider_check, provider_section,
};
use draft::ConfigDraft;
use guard::server::unmapped_key_table_warning;
use monitor::remark::Remark;
use monitor::snapshot::Signal;
use payments::environment::Environment;
use payments::evidence::LiveOrTestMode;
use payments::time::{age, format_duration};
use pgconnect::EnvVarReader;
use provider::Adapter;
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
    let setup = InitCommandContext::new(args, common, variable)?;
    if !args.json
        && !args.no_preset
        && Box::pin(setup.write_matching_preset(&store, settings, out)).await?
            == presets::PresetOutcome::Written
    {
        return Ok(ExitCode::Ok);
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
    for line in show::format_proposed_mapping_table(&found) {
        out.print_line(&line);
    }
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
    if let Err(failure) = draft
        .open_rehearsal_session(ResumeConfigText::default())
        .await
    {
        return Err(draft.save_unusable(failure));
    }
    let mut look_ups = Box::pin(search::infer_provider_lookup_settings(
        &mut draft,
        answers.as_mut(),
        out,
    ))
    .await?;
    if draft.proposed_mapping().has_writable_payments() {
        rehearse::find_footprint(&mut look_ups.rehearsal, &look_ups.session, out).await?;
    }
    let history = &look_ups.rehearsal.history;
    let footprint = look_ups.rehearsal.footprint.clone().unwrap_or_default();
    let finish = inspector
        .infer_what_resume_should_write(
            &draft.found,
            history,
            &look_ups.found_charges(),
            &footprint,
        )
        .await;
    let has_finish = settings
        .mapping
        .as_ref()
        .is_some_and(|mapping| mapping.finish.is_some());
    // A status that is proven to follow the payment is a paid one, however few orders have it.
    if let Some(order) = &mut draft.found.related.order
        && !has_finish
    {
        for (column, status) in finish.adopt.order_constants() {
            order.add_paid_status(column, status);
        }
    }

    let chosen = if has_finish {
        let report = Box::pin(look_ups.rehearsal.build_report(&look_ups.session)).await?;
        show_rehearsal(&draft, &report, out)?;
        ChosenFinish::unchanged(report, None)
    } else {
        Box::pin(choose_finish(
            &mut draft,
            &finish,
            &look_ups,
            answers.as_mut(),
            out,
        ))
        .await?
    };
    let finish = ResumeConfigText {
        commented: &commented::commented_out_resume_config(
            &draft.schema,
            &draft.proposed_mapping(),
            &finish,
            chosen.left_out(),
        ),
        active: chosen.active.as_deref(),
        accepted: &chosen.accepted,
    };
    // A configuration that cannot be read back is never written.
    let session = draft.open_rehearsal_session(finish).await?;
    for table in &session.server.unmapped_key_stores {
        out.print_line(&unmapped_key_table_warning(table));
    }
    if let Ok(mut problems) = session.store.check_idempotency_mapping().await {
        // The rehearsal has reported the link already.
        problems
            .broken_link
            .take_if(|_| !draft.providers.is_empty());
        for problem in problems.into_problem_list() {
            out.print_line(&format!("Warning about the {}", problem.message_with_fix()));
        }
    }
    let merged = draft.merged_config_text(finish)?;
    if args.print {
        out.print_lines(&merged.text);
    } else {
        let written = Box::pin(save_configuration(&draft, &merged, out)).await?;
        if !draft.providers.is_empty() {
            last_result::save_rehearsal_result(&chosen.report, &written, variable, out);
        }
        let install = match chosen.off {
            None => Box::pin(next_steps::print_next_steps(&written, Some(history), out)).await,
            Some(_) => None,
        };
        summary::print_summary(&written, chosen.off.as_ref(), install.as_deref(), out);
    }
    if args.finish
        && let Some(off) = chosen.off
    {
        return Err(Failure::problem_or_refusal(format!(
            "[finish] was not turned on, because {}.",
            off.reason()
        )));
    }
    Ok(ExitCode::Ok)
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
        answers.as_deref_mut(),
        setup.variable,
        out,
    ))
    .await;
    found.list_unmapped_statuses();
    if let Some(lease) = found.proposal.set_assumed_lease_if_missing() {
        out.print_line(&format!(
            "No row shows how long a lease lasts, so {lease} is assumed. A shorter `lease` from your \
             service's code makes stuck records appear sooner."
        ));
    }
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
    if draft.found.related.order.is_none()
        && draft.found.lacks_order_table()
        && !earlier.has_orders()
    {
        out.print_line(
            "No table of orders was found. If you have one, run unstuck init without --yes.",
        );
    }
    let text = draft.merged_config_text(ResumeConfigText::default())?.text;
    if let Err(failure) = setup.parse_config(&text) {
        return Err(draft.save_unusable(failure));
    }
    if let Some(section) = Box::pin(environment_config_section(
        setup,
        &text,
        &draft.schema,
        learned.mode,
        answers,
        out,
    ))
    .await?
    {
        write::append_section(&mut draft.base, &section);
    }
    Ok(draft)
}

/// Returns the environment section for a configuration that has none. If the provider's test or live mode is known, it
/// decides the environment and the user is not asked.
async fn environment_config_section(
    setup: &InitCommandContext<'_>,
    text: &str,
    schema: &str,
    mode: Option<LiveOrTestMode>,
    answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<Option<String>, Failure> {
    let config = setup
        .parse_config(text)
        .map_err(|failure| setup.config_left_unchanged_failure(&failure.why))?;
    if !config.environments.is_empty() {
        return Ok(None);
    }
    let installed = installed_environment(&setup.resolve_settings(text)?).await;
    let chosen = installed.unwrap_or_else(|| match (answers, mode) {
        (Some(answers), None) => {
            ask::ask_for_environment_kind(environment::propose_environment(mode), answers, out)
        }
        (Some(_) | None, _) => environment::propose_environment(mode),
    });
    if let Some(warning) = environment::live_test_mismatch_warning(&chosen, mode) {
        out.print_line(warning);
    }
    let mode = mode.filter(|_| config.policy.mode.is_none());
    Ok(Some(environment::environment_toml_section(
        &chosen, schema, mode,
    )))
}

/// Writes the configuration file, and returns its settings.
async fn save_configuration(
    draft: &ConfigDraft<'_>,
    merged: &MergedConfig,
    out: &mut Out<'_>,
) -> Result<Settings, Failure> {
    let MergedConfig { text, suggestions } = merged;
    let setup = draft.setup;
    let settings = setup.resolve_settings(text)?;
    if let Err(why) = print_open_payments_and_indexes(&settings, out).await {
        out.print_line(&format!(
            "The open payments could not be counted, so the time that one database poll \
             takes was not measured: {why}"
        ));
    }
    if !suggestions.is_empty() {
        out.print_line(
            "unstuck resume can also use the following settings. They were not written, so copy \
             the ones that apply:",
        );
        out.print_lines(suggestions);
    }
    let place = setup.place.display();
    if setup.before.as_ref() == Some(text) {
        out.print_line(&format!(
            "{place} already describes this database. Nothing was changed."
        ));
        return Ok(settings);
    }
    write::save_config_atomically(&setup.place, text)
        .map_err(|why| setup.config_left_unchanged_failure(&why))?;

    out.print_line(&format!("The configuration was written to {place}."));
    Ok(settings)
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
    if found.lacks_order_table() && !earlier.has_orders() {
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

/// Prints the open payments as the console will count them, and the missing indexes.
async fn print_open_payments_and_indexes(
    settings: &Settings,
    out: &mut Out<'_>,
) -> Result<(), Box<dyn std::error::Error>> {
    let store = connect::build_store_for_command(settings)?;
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
        out.print_line(&format!("{}.", parts.join(", ")));
    }
    let failed = snapshot
        .signals
        .not_known_reason()
        .map(|why| format!("The open payments could not be counted: {why}"));
    // The summary lists the guesses.
    let remarks = snapshot
        .remarks
        .iter()
        .filter(|remark| !matches!(remark, Remark::GuessedMapping(_)));
    let warnings = snapshot
        .warnings
        .iter()
        .map(|warning| format!("{} {}", warning.what, warning.next));
    warnings
        .chain(failed)
        .chain(remarks.map(ToString::to_string))
        .for_each(|line| out.print_line(&line));
    for index in store.missing_indexes().await? {
        out.print_line(&format!("Missing index: {}", index.definition));
        out.print_line(&format!(
            "  {}; this poll took {} ms",
            index.why, snapshot.cost.millis
        ));
    }
    Ok(())
}
