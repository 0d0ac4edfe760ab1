//! The end of `init`: it writes the file, and says which of the four signals and the resume are on.

use config::settings::Settings;
use discover::write;
use document::{Document, Text, Tone};
use engine::service_store::ServiceStore;
use mapping::finish::DirectWriteAction;
use mapping::{ColumnRoleSource, Mapping, Relation, RelationMapping};
use monitor::remark::Remark;
use monitor::snapshot::{Signal, Snapshot};
use payments::terms::SendFence;
use payments::time::{age, format_duration};
use reconcile::rule::{RuleReport, RuleState};
use rehearsal::history::RehearsedRecoveryStep;
use rehearsal::report::{RehearsalReport, Score};

use super::resume::{Addition, LastSendAfter, Off, Outcome};
use super::setup::InitCommandContext;
use super::show::format_mapped_field_source;
use super::{install, responses};
use crate::cli::connect;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::rehearse::last_result;

/// The state of one line of the summary, with what it rests on or lacks.
enum Feature {
    On(String),
    Off(String),
    NotKnown(String),
    Broken(String),
}

pub async fn conclude(
    setup: &InitCommandContext<'_>,
    outcome: Outcome,
    out: &mut Out<'_>,
) -> CommandResult {
    if setup.args.print {
        out.print_lines(&outcome.config);
    } else {
        Box::pin(save_and_summarise(setup, &outcome, out)).await?;
    }
    let (true, Some(off)) = (setup.args.finish, &outcome.off) else {
        return Ok(ExitCode::Ok);
    };
    let why = format!("[finish] was not turned on, because {}.", off.reason());
    if matches!(off, Off::NotKnown(_)) {
        return Err(Failure::for_undetermined_result(why));
    }
    Err(Failure::problem_or_refusal(why))
}

async fn save_and_summarise(
    setup: &InitCommandContext<'_>,
    outcome: &Outcome,
    out: &mut Out<'_>,
) -> Result<(), Failure> {
    let settings = setup.resolve_settings(&outcome.config)?;
    let place = setup
        .place
        .strip_prefix(".")
        .unwrap_or(&setup.place)
        .display();
    let saved = if setup.before.as_ref() == Some(&outcome.config) {
        format!("Nothing was changed in {place}.")
    } else {
        write::save_config_atomically(&setup.place, &outcome.config)
            .map_err(|why| setup.config_left_unchanged_failure(&why))?;
        format!("Wrote {place}.")
    };
    if let Some(report) = &outcome.report {
        last_result::save_rehearsal_result(report, &settings, setup.variable, out);
    }
    if !outcome.suggestions.is_empty() {
        out.print_line("A resume can also use these settings. Copy the ones that apply:");
        out.print_lines(&outcome.suggestions);
    }
    let Some(mapping) = &settings.mapping else {
        return Ok(());
    };
    out.show_activity("Counting the open payments");
    let store = connect::build_store_for_command(&settings)?;
    let mut polled = Box::pin(store.poll()).await;
    if let Ok(snapshot) = &mut polled
        && let Some(counts) = responses::read_feed(&settings, setup.variable).await
    {
        counts.add_counts_to_snapshot(snapshot);
    }
    let mut page = Document::default();
    let mut rows = match &polled {
        Ok(snapshot) => signal_rows(&settings, mapping, snapshot),
        Err(why) => vec![Feature::NotKnown(why.to_string()).row("signals")],
    };
    rows.push(resume_feature(&settings, mapping, outcome).row("resume"));
    rows.extend(search_feature(outcome).map(|search| search.row("lost ids")));
    page.add_blank_line();
    page.add_table(&["", "what", "why"], rows);
    add_limits(&mut page, mapping, outcome);
    if let Ok(snapshot) = &polled {
        add_poll(&mut page, &settings, snapshot);
    }
    page.add_blank_line();
    let indexes = store.missing_indexes().await.unwrap_or_default();
    page.details(|page| {
        for index in &indexes {
            page.add_paragraph(format!("Missing index: {}", index.definition));
        }
    });
    let next = Box::pin(next_command(&mut page, &store, &settings, outcome)).await;
    page.add_paragraph(
        Text::from(format!("{saved} Open the console with ")) + Text::command("unstuck") + ".",
    );
    if let Some(next) = next {
        page.add_labelled_value("Next", next);
    }
    out.print(&page);
    Ok(())
}

/// Returns the way on, and adds the commands that install a `[finish]` which works.
async fn next_command(
    page: &mut Document,
    store: &ServiceStore,
    settings: &Settings,
    outcome: &Outcome,
) -> Option<Text> {
    let install;
    let (command, when) = match &outcome.off {
        Some(off) => off.way_on()?,
        None if settings.providers.is_empty() => Off::NoProvider.way_on()?,
        None if outcome.report.as_ref().is_some_and(differs_when_paid) => {
            ("unstuck rehearse", "once the differences are corrected")
        }
        None => {
            let limit = outcome.approval_limit.as_ref();
            install = install::add_commands(page, store, settings, limit).await;
            match &install {
                Some(install) => (
                    install.as_str(),
                    "init --verbose shows the owner's other commands",
                ),
                None if outcome.last_send_after == LastSendAfter::Answered => (
                    "unstuck install --apply",
                    "to store last_send_after in the database",
                ),
                None => return None,
            }
        }
    };
    Some(Text::command(command) + Text::faint(format!(" ({when})")))
}

fn differs_when_paid(report: &RehearsalReport) -> bool {
    let step = RehearsedRecoveryStep::Adopt;
    match report.writes.get(&step) {
        Some(writes) => writes.has_failures(),
        None => report
            .steps
            .get(&step)
            .is_some_and(|paid| paid.agreed < paid.tried),
    }
}

impl Feature {
    fn read(source: String, failure: Option<&str>) -> Self {
        failure.map_or(Self::On(source), |why| Self::NotKnown(why.to_owned()))
    }

    fn row(self, name: &str) -> Vec<Text> {
        let (tone, sign, text) = match self {
            Self::On(text) => (Tone::Good, "ok", text),
            Self::Off(text) => (Tone::Caution, "off", text),
            Self::NotKnown(why) => (Tone::Unknown, "?", format!("NOT KNOWN: {why}")),
            Self::Broken(text) => (Tone::Critical, "!!", text),
        };
        vec![Text::toned(tone, sign), name.into(), text.into()]
    }
}

fn signal_rows(settings: &Settings, mapping: &Mapping, snapshot: &Snapshot) -> Vec<Vec<Text>> {
    let count = |signal: Signal, source: String, needs: &str| {
        if snapshot.signals_off.contains_key(&signal) {
            return Feature::Off(format!("needs {needs}"));
        }
        Feature::read(source, snapshot.signals.not_known_reason())
    };
    let stuck = count(
        Signal::Stuck,
        describe_records(mapping),
        "idempotency records",
    );
    let unknown = count(Signal::Unknown, describe_open(mapping), "an open status");
    let is_on = |rule: &&RuleReport| !matches!(rule.state, RuleState::Off { .. });
    let invariants = match snapshot.rules.iter().filter(is_on).count() {
        0 => Feature::Off("none applies to your tables".to_owned()),
        1 => Feature::On("1 applies to your tables".to_owned()),
        count => Feature::On(format!("{count} apply to your tables")),
    };
    let rates = match responses::source_name(settings) {
        Some(source) => Feature::read(source, snapshot.rates.missing_value_reason()),
        None => Feature::Off("needs an access log, a table or Prometheus".to_owned()),
    };
    vec![
        stuck.row("stuck records"),
        unknown.row("unknown"),
        invariants.row("invariants"),
        rates.row("409 / 422"),
    ]
}

fn role_text(table: &RelationMapping, role: &str) -> Option<String> {
    Some(format_mapped_field_source(table.column_role_source(role)?))
}

/// The table's name, unless it is a SELECT or stands for the payments.
fn table_name(table: &RelationMapping) -> &str {
    if table.from.contains([' ', '\n', '@']) {
        return "payments";
    }
    table.from.strip_prefix("public.").unwrap_or(&table.from)
}

fn describe_records(mapping: &Mapping) -> String {
    let Some(records) = mapping.tables.get(&Relation::IdempotencyKeys) else {
        return "keys on the payments".to_owned();
    };
    let lease = match ["lease_until", "locked_at", "lease"].map(|role| role_text(records, role)) {
        [Some(until), ..] => format!("lease in {until}"),
        [None, Some(since), Some(length)] => format!("lease of {length} from {since}"),
        [None, ..] => "no lease".to_owned(),
    };
    format!("{}, {lease}", table_name(records))
}

/// Says which rows have an unknown outcome: payments in the state `unknown`, else the open ones, else records.
fn describe_open(mapping: &Mapping) -> String {
    let choices: [(Relation, &[&str]); 3] = [
        (Relation::Payments, &["unknown"]),
        (Relation::Payments, &["created", "open"]),
        (Relation::IdempotencyKeys, &["unknown"]),
    ];
    let described = choices.into_iter().find_map(|(relation, states)| {
        let table = mapping.tables.get(&relation)?;
        let values = states.iter().filter_map(|state| role_text(table, state));
        let values = values.reduce(|all, next| format!("{all}, {next}"))?;
        let (name, mut states) = (table_name(table), states.iter());
        let first = states.find_map(|state| table.column_role_source(state));
        if let Some(ColumnRoleSource::Where(_)) = first {
            return Some(format!("{name} where {values}"));
        }
        Some(format!(
            "{name} with {} {values}",
            role_text(table, "status")?
        ))
    });
    described.unwrap_or_default()
}

fn resume_feature(settings: &Settings, mapping: &Mapping, outcome: &Outcome) -> Feature {
    if let Some(off) = &outcome.off {
        return Feature::Off(off.reason());
    }
    if settings.providers.is_empty() {
        return Feature::Off(Off::NoProvider.reason());
    }
    let report = outcome.report.as_ref();
    let Some(report) = report.filter(|report| report.tried > 0) else {
        return Feature::NotKnown("no finished payment could be rehearsed".to_owned());
    };
    // What a failed search costs has a line of its own.
    let is_about_writes = report.without_id.has_failures() && !report.writes.is_empty();
    let (Score { agreed, tried }, differs) = if is_about_writes {
        (report.all_writes(), report.all_writes().has_failures())
    } else {
        let score = Score {
            tried: report.tried,
            agreed: report.agreed,
        };
        (score, !report.differences.is_empty())
    };
    let result = match mapping.resend_endpoint() {
        Some(endpoint) => format!("are found, for a resend to {endpoint}"),
        None if is_about_writes => "get the rows that your service wrote".to_owned(),
        None if has_step(mapping, DirectWriteAction::Adopt) => "end as in your service".to_owned(),
        None => "are found, for your application to finish".to_owned(),
    };
    let text = format!("{agreed} of {tried} rehearsed payments {result}");
    if differs {
        Feature::Broken(text)
    } else if report.not_compared.is_empty() {
        Feature::On(text)
    } else {
        Feature::NotKnown(Off::NotCompared(report.not_compared.clone()).reason())
    }
}

/// Says so if a payment that has lost its charge's id is not found.
fn search_feature(outcome: &Outcome) -> Option<Feature> {
    let search = outcome.report.as_ref()?.without_id;
    search.has_failures().then(|| {
        Feature::Off(format!(
            "{} of {} payments are found without their charge's id",
            search.agreed, search.tried
        ))
    })
}

fn has_step(mapping: &Mapping, step: DirectWriteAction) -> bool {
    let finish = mapping.finish.as_ref();
    finish.is_some_and(|finish| finish.steps.contains_key(&step))
}

/// Adds the steps that are off although a resume writes rows, and the guesses.
fn add_limits(page: &mut Document, mapping: &Mapping, outcome: &Outcome) {
    if let Some(finish) = &mapping.finish
        && has_step(mapping, DirectWriteAction::Adopt)
    {
        let has_records = mapping.tables.contains_key(&Relation::IdempotencyKeys);
        let can_fail = has_step(mapping, DirectWriteAction::Fail);
        let mut add = |step: &str| page.add_labelled_value("Off", step);
        if outcome.not_added.contains(&Addition::Fail) {
            add("mark as failed, which unstuck init --finish adds");
        } else if !can_fail {
            add("mark as failed, because no failed payment has passed the rehearsal");
        }
        if can_fail && outcome.last_send_after == LastSendAfter::Missing {
            add("ending a payment without a charge, which needs [policy] last_send_after");
        }
        if outcome.not_added.contains(&Addition::Corrections) {
            add("corrections, which unstuck init --finish allows");
        }
        if has_records && finish.uncharged.retry_command.is_none() {
            add("let the service retry, which needs retry_command");
        }
        if has_records && can_fail && finish.uncharged.send != SendFence::Declared {
            add("mark as not charged before the provider has forgotten the key");
        }
    }
    for part in &mapping.undecided {
        page.add_labelled_value(
            "Undecided",
            format!("{part}, so what depends on it is NOT KNOWN"),
        );
    }
    if !mapping.not_confirmed.is_empty() {
        page.add_labelled_value("Guess", mapping.not_confirmed.join(", "));
    }
}

/// Adds the open payments as the console will count them, and what it will warn about.
fn add_poll(page: &mut Document, settings: &Settings, snapshot: &Snapshot) {
    let limit = format_duration(settings.policy.stuck_after);
    for (signal, what) in [
        (Signal::Unknown, "payments open"),
        (Signal::Stuck, "keys in progress"),
    ] {
        let Some(counted) = snapshot.signal_count(signal) else {
            continue;
        };
        let Some(oldest) = counted.oldest else {
            continue;
        };
        let (count, oldest) = (counted.count, format_duration(age(oldest, snapshot.db_now)));
        let mut line = format!("{count} {what} for more than {limit}, the oldest for {oldest}");
        if !counted.money.is_empty() {
            line = format!("{line}, {}", counted.money);
        }
        page.add_labelled_value("Now", line);
    }
    for warning in &snapshot.warnings {
        page.add_labelled_value("Warning", format!("{} {}", warning.what, warning.next));
    }
    for remark in &snapshot.remarks {
        // The guesses have a line of their own.
        if !matches!(remark, Remark::GuessedMapping(_)) {
            page.add_labelled_value("Note", remark.to_string());
        }
    }
    if !snapshot.comparison_gaps.is_empty() {
        let gaps = snapshot.comparison_gaps.join(", ");
        page.details(|page| page.add_labelled_value("Not mapped", gaps));
    }
}
