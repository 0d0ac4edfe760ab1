//! The end of `init`: it writes the file, says which of the four signals and the resume are on, and offers to install.

use config::settings::Settings;
use discover::write;
use document::{Document, Text, Tone};
use guard::server::{DatabaseServerInfo, unmapped_key_table_warning};
use mapping::finish::{DirectWriteAction, FinishStepWrites};
use mapping::{Mapping, Relation};
use monitor::snapshot::{Signal, Snapshot};
use reconcile::rule::{RuleReport, RuleState};
use rehearsal::history::RehearsedRecoveryStep;
use rehearsal::report::{RehearsalReport, Score};

use super::ask::PromptInputReader;
use super::resume::{Off, Outcome};
use super::setup::InitCommandContext;
use super::{Ending, install, responses};
use crate::cli::connect;
use crate::cli::out::{Failure, Out};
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
    answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<Ending, Failure> {
    let mut ending = Ending::Written;
    if setup.args.print {
        out.print_lines(&outcome.config);
    } else {
        let settings = setup.resolve_settings(&outcome.config)?;
        let server = Box::pin(save_and_summarise(setup, &settings, &outcome, out)).await?;
        let next = way_on(setup, &settings, &outcome, server, answers, out);
        ending = Box::pin(next).await?;
    }
    let (true, Some(off)) = (setup.args.finish, &outcome.off) else {
        return Ok(ending);
    };
    let why = format!("[finish] was not turned on, because {}.", off.reason());
    if matches!(off, Off::NotKnown(_)) {
        return Err(Failure::for_undetermined_result(why));
    }
    Err(Failure::problem_or_refusal(why))
}

/// Returns what the database says about the installation, if it answers.
async fn save_and_summarise(
    setup: &InitCommandContext<'_>,
    settings: &Settings,
    outcome: &Outcome,
    out: &mut Out<'_>,
) -> Result<Option<DatabaseServerInfo>, Failure> {
    let place = setup.place.strip_prefix(".").unwrap_or(&setup.place);
    let saved = if setup.before.as_ref() == Some(&outcome.config) {
        format!("Nothing was changed in {}.", place.display())
    } else {
        write::save_config_atomically(&setup.place, &outcome.config)
            .map_err(|why| setup.config_left_unchanged_failure(&why))?;
        format!("Wrote {}.", place.display())
    };
    if let Some(report) = &outcome.report {
        last_result::save_rehearsal_result(report, settings, setup.variable, out);
    }
    let Some(mapping) = &settings.mapping else {
        return Ok(None);
    };
    let store = connect::build_store_for_command(settings)?;
    let mut polled = Box::pin(store.poll()).await;
    if let Ok(snapshot) = &mut polled
        && let Some(counts) = responses::read_feed(settings, setup.variable).await
    {
        counts.add_counts_to_snapshot(snapshot);
    }
    let mut rows = match &polled {
        Ok(snapshot) => signal_rows(settings, snapshot),
        Err(why) => vec![Feature::NotKnown(why.to_string()).row("signals")],
    };
    rows.push(resume_feature(settings, mapping, outcome).row("resume"));
    rows.extend(limits(settings, mapping, outcome));
    let mut page = Document::default();
    page.add_blank_line();
    page.add_table(&["", "what", "why"], rows);
    page.add_blank_line();
    let server = store.connect().await.ok();
    for table in server.iter().flat_map(|own| &own.unmapped_key_stores) {
        page.add_paragraph(unmapped_key_table_warning(table));
    }
    let indexes = store.missing_indexes().await.unwrap_or_default();
    page.details(|page| {
        for index in &indexes {
            page.add_paragraph(format!("Missing index: {}", index.definition));
        }
    });
    page.add_paragraph(
        Text::from(format!("{saved} Open the console with ")) + Text::command("unstuck") + ".",
    );
    out.print(&page);
    Ok(server)
}

/// Installs a `[finish]` that works if a person wants that, and otherwise names the next command.
async fn way_on(
    setup: &InitCommandContext<'_>,
    settings: &Settings,
    outcome: &Outcome,
    server: Option<DatabaseServerInfo>,
    answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<Ending, Failure> {
    let install;
    let (command, when) = match (&outcome.off, server.zip(settings.environment.as_ref())) {
        (Some(off), _) => off.way_on(),
        _ if settings.providers.is_empty() => Off::NoProvider.way_on(),
        // A person has seen the differences, and decides whether to install.
        _ if (outcome.report.as_ref()).is_some_and(|report| {
            differs_when_paid(report) && (answers.is_none() || report.has_wrong_charge)
        }) =>
        {
            ("unstuck rehearse", "once the differences are corrected")
        }
        (None, None) => return Ok(Ending::Written),
        (None, Some((server, environment))) => {
            let is_installed = server.environment.is_some() && server.read_only.is_none();
            if is_installed && setup.before.as_ref() == Some(&outcome.config) {
                return Ok(Ending::Written);
            }
            let request = install::Request {
                setup,
                config: &outcome.config,
                operator: &server.role,
                suggested_limit: outcome.approval_limit.as_ref(),
            };
            if let Some(answers) = answers
                && Box::pin(request.offer(answers, out)).await?
            {
                return Ok(Ending::Installed);
            }
            let (name, kind) = (&environment.name, environment.kind.as_str());
            install = format!("unstuck install --apply --environment {name} --kind {kind}");
            (install.as_str(), "as the owner, or let unstuck init do it")
        }
    };
    let mut page = Document::default();
    let next = Text::command(command) + Text::faint(format!(" ({when})"));
    page.add_labelled_value("Next", next);
    out.print(&page);
    Ok(Ending::Written)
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

fn signal_rows(settings: &Settings, snapshot: &Snapshot) -> Vec<Vec<Text>> {
    let count = |signal: Signal, source: &str, needs: &str| {
        if snapshot.signals_off.contains_key(&signal) {
            return Feature::Off(format!("needs {needs}"));
        }
        Feature::read(source.to_owned(), snapshot.signals.not_known_reason())
    };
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
        count(Signal::Stuck, "records in progress", "idempotency records").row("stuck records"),
        count(Signal::Unknown, "open payments", "an open status").row("unknown"),
        invariants.row("invariants"),
        rates.row("409 / 422"),
    ]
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
    let adopt = mapping.step_writes(DirectWriteAction::Adopt);
    let result = match mapping.resend_endpoint() {
        Some(endpoint) => format!("are found, for a resend to {endpoint}"),
        None if is_about_writes => "get the rows that your service wrote".to_owned(),
        None if adopt.is_some_and(FinishStepWrites::has_own_code) => {
            "are found, for your own SQL or command".to_owned()
        }
        None if adopt.is_some() => "end as in your service".to_owned(),
        None => "are found, for your application to finish".to_owned(),
    };
    let text = format!("{agreed} of {tried} rehearsed payments {result}");
    if differs {
        Feature::Broken(text)
    } else if report.not_compared.is_empty() {
        Feature::On(text)
    } else {
        Feature::NotKnown(format!(
            "{} could not be compared",
            report.not_compared.join(", ")
        ))
    }
}

fn has_step(mapping: &Mapping, step: DirectWriteAction) -> bool {
    let finish = mapping.finish.as_ref();
    finish.is_some_and(|finish| finish.steps.contains_key(&step))
}

/// Returns a row for each thing that a resume cannot do.
fn limits(settings: &Settings, mapping: &Mapping, outcome: &Outcome) -> Vec<Vec<Text>> {
    let mut rows = Vec::new();
    let mut add = |name, why: String| rows.push(Feature::Off(why).row(name));
    if let Some(report) = &outcome.report
        && report.without_id.has_failures()
    {
        let Score { agreed, tried } = report.without_id;
        add(
            "lost ids",
            format!("{agreed} of {tried} payments are found without their charge's id"),
        );
    }
    let Some(finish) = &mapping.finish else {
        return rows;
    };
    if let Some(off) = &outcome.fail_off {
        add("mark as failed", off.reason());
    }
    let records = mapping.tables.get(&Relation::IdempotencyKeys);
    let has_lease = records
        .is_some_and(|own| own.has_column_role("lease_until") || own.has_column_role("locked_at"));
    if has_step(mapping, DirectWriteAction::Fail)
        && !has_lease
        && settings.policy.last_send_after.is_none()
    {
        add("not charged", "needs [policy] last_send_after".to_owned());
    }
    if has_step(mapping, DirectWriteAction::Adopt) && !finish.corrections {
        add(
            "corrections",
            "need corrections = true in [finish]".to_owned(),
        );
    }
    if records.is_some()
        && !mapping.is_idempotency_key_on_payment_row()
        && finish.uncharged.retry_command.is_none()
    {
        add("retry", "needs retry_command in [finish]".to_owned());
    }
    rows
}
