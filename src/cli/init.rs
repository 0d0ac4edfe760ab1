//! `unstuck init`: finds the payment tables in a database, rehearses a set-up on them, and writes it to
//! the configuration.
//!
//! It only reads the database, and keeps whatever is already in the configuration.

mod ask;
mod draft;
mod json;
mod next_steps;
mod presets;
mod search;
mod setup;
mod show;

use super::args::{Common, InitArgs};
use super::out::{CommandResult, ExitCode, Failure, Out};
use super::rehearse::{self, last_result};
use crate::cli::connect;
use ask::Answers;
use config::settings::Settings;
use discover::commented::{self, LateWorker};
use discover::write::{self, FinishText, Merged};
use discover::{
    Discovery, Finish, Inspector, Learned, environment, provider_check, provider_section,
};
use draft::Draft;
use guard::server::key_store_warning;
use monitor::snapshot::Signal;
use payments::environment::Environment;
use payments::evidence::Mode;
use payments::time::{age, format_duration};
use pgconnect::Variable;
use provider::Adapter;
use rehearsal::history::{Part, Step};
use rehearsal::report::Report;
use search::{LookUps, WORKER_LIFE};
use setup::Setup;

/// Inspects the database, rehearses its guesses, asks what the data cannot tell, and writes the configuration.
pub async fn run(
    args: &InitArgs,
    common: &Common,
    settings: &Settings,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let store = connect::store(settings)?;
    let setup = Setup::new(args, common, variable)?;
    if !args.json
        && !args.no_preset
        && Box::pin(setup.use_preset(&store, settings, out)).await? == presets::Outcome::Written
    {
        return Ok(ExitCode::Ok);
    }
    let inspector = Inspector::new(&store);
    let found = Box::pin(inspector.discover()).await?;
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
    let mut input = std::io::BufReader::new(std::io::stdin());
    let mut answers = setup
        .asks_questions()
        .then_some(Answers { input: &mut input });
    let mut draft = Box::pin(first_draft(
        &setup,
        settings,
        &inspector,
        found,
        answers.as_mut(),
        out,
    ))
    .await?;
    let look_ups = Box::pin(search::settle_look_ups(&mut draft, answers.as_mut(), out)).await?;
    let history = &look_ups.rehearsal.history;
    let finish = inspector
        .propose_finish(&draft.found, history, &look_ups.charges())
        .await;
    let has_finish = settings
        .mapping
        .as_ref()
        .is_some_and(|mapping| mapping.finish.is_some());
    let (active, report) = if has_finish {
        let report = Box::pin(look_ups.rehearsal.report(&look_ups.session)).await?;
        show_rehearsal(&draft, &report, out)?;
        (None, report)
    } else {
        Box::pin(choose_finish(
            &draft,
            &finish,
            &look_ups,
            answers.as_mut(),
            out,
        ))
        .await?
    };
    let finish = FinishText {
        commented: &commented::finish_block(&draft.schema, &draft.mapping(), &finish),
        active: active.as_deref(),
    };
    // A configuration that cannot be read back is never written.
    let session = draft.session(finish).await?;
    for table in &session.server.unmapped_key_stores {
        out.line(&key_store_warning(table));
    }
    if let Ok(mut problems) = session.store.record_problems().await {
        // The rehearsal has reported the link already.
        problems
            .broken_link
            .take_if(|_| !draft.providers.is_empty());
        for problem in problems.all() {
            out.line(&format!("Warning about the {}", problem.sentences()));
        }
    }
    let merged = draft.text(finish)?;
    if args.print {
        out.block(&merged.text);
    } else {
        let written = Box::pin(save(&draft, &merged, out)).await?;
        if !draft.providers.is_empty() {
            last_result::keep(&report, &written, variable, out);
        }
        Box::pin(next_steps::print(&written, Some(history), out)).await;
    }
    if args.finish && active.is_none() && !has_finish {
        return Err(Failure::finding(
            "[finish] was not turned on, because no step passed the rehearsal.",
        ));
    }
    Ok(ExitCode::Ok)
}

/// Settles the tables, the provider and the environment.
async fn first_draft<'a>(
    setup: &'a Setup<'a>,
    settings: &Settings,
    inspector: &Inspector<'_>,
    mut found: Discovery,
    mut answers: Option<&mut Answers<'_>>,
    out: &mut Out<'_>,
) -> Result<Draft<'a>, Failure> {
    let mut base = setup.base();
    let mut providers = settings.providers.clone();
    if let Some(answers) = &mut answers {
        if let Some(table) = ask::payments_table(&mut found, answers, out) {
            Box::pin(inspector.propose_mapping(&mut found, Some(&table))).await;
        }
        if setup.read(&base)?.providers.is_empty()
            && provider_section::uses_stripe(&found)
            && let Some(section) = ask::offer_stripe(answers, out)
        {
            write::append(&mut base, &section);
            providers = setup.read(&base)?.providers;
        }
    }
    let provider = provider_section::choose(&providers, &found);
    let learned = settle(
        inspector,
        &mut found,
        provider,
        answers.as_deref_mut(),
        setup.variable,
        out,
    )
    .await;
    found.keep_unnamed();
    if let Some(lease) = found.proposal.assume_lease() {
        out.line(&format!(
            "No row shows how long a lease lasts, so {lease} is assumed. A shorter `lease` from your \
             service's code makes stuck records appear sooner."
        ));
    }
    for kind in provider_section::missing(&providers, &found) {
        out.line(&format!(
            "Some payments seem to go to {kind}. To look them up, the configuration needs \
             [providers.{kind}]."
        ));
    }
    let mut draft = Draft {
        setup,
        schema: settings.mapping.as_ref().map_or_else(
            || write::schema_name(&found.database),
            |mapping| mapping.name.clone(),
        ),
        provider: provider.map(|adapter| adapter.name.to_string()),
        found,
        base,
        providers,
        links: learned.links,
        reference: None,
    };
    if draft
        .mapping()
        .payments
        .is_some_and(|payments| payments.get("succeeded").is_none())
    {
        out.line(
            "No status value that means \"paid\" was found. Add yours to the payments \
             section, for example: succeeded = [\"paid\"]",
        );
    }
    let text = draft.text(FinishText::default())?.text;
    if let Some(section) = Box::pin(environment_section(
        setup,
        &text,
        &draft.schema,
        learned.mode,
        answers,
        out,
    ))
    .await?
    {
        write::append(&mut draft.base, &section);
    }
    Ok(draft)
}

/// Returns the section of the environment for a configuration that has none. The provider's mode answers the question about it.
async fn environment_section(
    setup: &Setup<'_>,
    text: &str,
    schema: &str,
    mode: Option<Mode>,
    answers: Option<&mut Answers<'_>>,
    out: &mut Out<'_>,
) -> Result<Option<String>, Failure> {
    let config = setup
        .read(text)
        .map_err(|failure| setup.unchanged(&failure.why))?;
    if !config.environments.is_empty() {
        return Ok(None);
    }
    let installed = installed_environment(&setup.settings(text)?).await;
    let chosen = installed.unwrap_or_else(|| match (answers, mode) {
        (Some(answers), None) => ask::environment(environment::propose(mode), answers, out),
        (Some(_) | None, _) => environment::propose(mode),
    });
    if let Some(warning) = environment::mode_warning(&chosen, mode) {
        out.line(warning);
    }
    let mode = mode.filter(|_| config.policy.mode.is_none());
    Ok(Some(environment::section(&chosen, schema, mode)))
}

fn show_rehearsal(draft: &Draft<'_>, report: &Report, out: &mut Out<'_>) -> Result<(), Failure> {
    if !draft.providers.is_empty() {
        let settings = draft
            .setup
            .settings(&draft.text(FinishText::default())?.text)?;
        out.line("");
        rehearse::print(report, &last_result::summary(report, &settings), out);
        out.line("");
    }
    Ok(())
}

/// Shows the rehearsal of the proposed `[finish]`. Returns its sections if they are to be turned on,
/// and the rehearsal of the resulting configuration.
async fn choose_finish(
    draft: &Draft<'_>,
    finish: &Finish,
    look_ups: &LookUps,
    mut answers: Option<&mut Answers<'_>>,
    out: &mut Out<'_>,
) -> Result<(Option<String>, Report), Failure> {
    let can_write = !draft.providers.is_empty() && draft.mapping().is_writable();
    let mut finish = if can_write {
        finish.clone()
    } else {
        Finish::default()
    };
    // Without a link no record is an example, and no answer could turn `[finish]` on.
    let mut operations = look_ups.rehearsal.history.operations.iter();
    let is_linked = !draft.mapping().lacks_link()
        || operations
            .any(|one| one.row(Part::Record).is_some() && one.row(Part::Payment).is_some());
    let kept = answers
        .as_deref_mut()
        .filter(|_| is_linked)
        .map(|answers| ask::unknown_values(&mut finish, answers, out))
        .unwrap_or_default();
    let finish = &finish;
    let proven = search::prove_finish(draft, finish, &kept, look_ups).await?;
    show_rehearsal(draft, &proven.report, out)?;
    if let Some(mut left_out) = proven.left_out {
        left_out.differences.retain(|one| one.step.is_some());
        if !left_out.differences.is_empty() {
            out.line("These parts of the proposed [finish] do not pass, so their steps stay off:");
            rehearse::print_differences(&left_out, out);
            out.line("");
        }
    }
    for step in Step::ALL {
        let unknown = finish.step(step).unknown_columns();
        if is_linked && finish.step(step).has_example && !unknown.is_empty() {
            out.line(&format!(
                "[finish.{}] stays off, because no rule was found for what your service writes to {}. \
                 Run unstuck init without --yes to supply that. The other values were learned:",
                step.as_str(),
                unknown.join(", ")
            ));
            out.block(&commented::step_section(&draft.schema, finish, step));
        }
    }
    if proven.steps.is_empty() {
        return Ok((None, proven.report));
    }
    let sections = |late_worker: &LateWorker| {
        commented::finish_sections(&draft.schema, finish, &proven.steps, late_worker)
    };
    let mut late_worker = LateWorker::LivesFor(WORKER_LIFE.to_owned());
    let is_wanted = match answers {
        Some(answers) => {
            let is_wanted = draft.setup.args.finish
                || ask::turn_on_finish(&sections(&late_worker), answers, out);
            if is_wanted {
                late_worker = ask::late_worker(WORKER_LIFE, answers, out).unwrap_or(late_worker);
            }
            is_wanted
        }
        None if draft.setup.args.finish => {
            out.line(&format!(
                "No row shows how long a worker outlives its lease, so a resume waits {WORKER_LIFE} for it. Shorten \
                 `worker_life` if your service allows that."
            ));
            true
        }
        None => {
            out.line("That is with the proposed [finish]. To turn it on, run unstuck init --yes --finish.");
            false
        }
    };
    if is_wanted {
        return Ok((Some(sections(&late_worker)), proven.report));
    }
    Ok((
        None,
        Box::pin(look_ups.rehearsal.report(&look_ups.session)).await?,
    ))
}

/// Writes the file, and returns its settings.
async fn save(draft: &Draft<'_>, merged: &Merged, out: &mut Out<'_>) -> Result<Settings, Failure> {
    let Merged { text, suggestions } = merged;
    let setup = draft.setup;
    let settings = setup.settings(text)?;
    if let Err(why) = right_now(&settings, out).await {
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
        out.block(suggestions);
    }
    let place = setup.place.display();
    if setup.before.as_ref() == Some(text) {
        out.line(&format!(
            "{place} already describes this database. Nothing was changed."
        ));
        return Ok(settings);
    }
    write::save(&setup.place, text).map_err(|why| setup.unchanged(&why))?;
    if draft.providers.is_empty() {
        out.line(
            "Payments cannot be looked up or rehearsed until you uncomment the provider section in the \
             configuration file and run unstuck init again.",
        );
    }
    if settings
        .mapping
        .as_ref()
        .is_some_and(|mapping| mapping.finish.is_none())
        && draft.mapping().is_writable()
    {
        out.line("[finish] is off, so unstuck resume writes nothing to your tables.");
    }
    out.line(&format!(
        "The configuration was written to {place}. To open the console, run unstuck."
    ));
    Ok(settings)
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
