//! Asks about the lines of the mapping that are good enough for a dashboard as a guess, but not for a write.

use std::collections::BTreeMap;

use discover::{Candidate, Change, STRIPE, write};
use mapping::ColumnRoleSource;
use mapping::Relation::{IdempotencyKeys, Payments};

use crate::cli::init::ask::typed::{parse_currency, parse_provider_key};
use crate::cli::init::ask::{self, Choice, PromptInputReader, Question};
use crate::cli::init::draft::ConfigDraft;
use crate::cli::init::review::Dialog;
use crate::cli::init::search;
use crate::cli::init::show::format_mapped_field_source;
use crate::cli::init::tables::TableSearch;
use crate::cli::out::{Failure, Out};

const WHICH_CURRENCY: &str =
    "No column holds the currency. Which one are all amounts in, such as EUR?";

const IS_DECLINE_FINAL: &str = "Is a decline final? Stripe keeps a declined payment intent open. Answer yes only if your \
    server alone confirms intents, makes a new one for each attempt, and never gives its client secret to a browser or an app.";

const STAGES: [(&str, &str); 3] = [
    ("not_sent", "the provider has not been called"),
    ("maybe_sent", "the call may have gone out"),
    ("charged", "the provider has charged"),
];

pub async fn ask(
    search: &mut TableSearch<'_>,
    draft: &mut ConfigDraft<'_>,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Result<(), Failure> {
    let has_order_candidates = draft.found.lacks_order_table()
        && !search
            .inspector
            .order_candidates(&draft.found, None)
            .await
            .is_empty();
    let mut dialog = Dialog {
        search,
        draft,
        shown: None,
        answers,
        out,
    };
    let before = dialog.draft.merged_config_text()?;
    if has_order_candidates {
        Box::pin(dialog.choose_orders(ask::SKIP)).await?;
    }
    if dialog.draft.found.lacks_paid_mark() && dialog.draft.role(Payments, "status").is_none() {
        Box::pin(dialog.correct_paid_mark()).await?;
    }
    if dialog.draft.merged_config_text()? != before {
        Box::pin(search::complete(dialog.draft, dialog.out)).await?;
    }
    let Some(mapping) = dialog.draft.settings()?.mapping else {
        return Ok(());
    };
    let is_guess = |role: &str| mapping.not_confirmed.iter().any(|own| own == role);
    dialog.ask_for_currency()?;
    if is_guess("idempotency_keys.time_zone") {
        dialog.ask_for_zone_of_records()?;
    }
    if is_guess("idempotency_keys.lease") {
        dialog.ask_for_lease()?;
    }
    if is_guess("idempotency_keys.unknown") {
        dialog.ask_about_timeouts()?;
    }
    if is_guess("idempotency_keys.points") {
        dialog.ask_about_points()?;
    }
    // Without these, a record that has no successful charge cannot end.
    if dialog
        .draft
        .found
        .proposal
        .idempotency_table_if_separate()
        .is_some()
    {
        dialog.ask_for_provider_key()?;
        dialog.ask_whether_declines_are_final()?;
    }
    Ok(())
}

impl Dialog<'_, '_, '_, '_, '_> {
    fn set_of_records(
        &mut self,
        role: &'static str,
        source: ColumnRoleSource,
    ) -> Result<(), Failure> {
        self.draft
            .change(IdempotencyKeys, role, Change::Set(source))
    }

    fn ask_for_currency(&mut self) -> Result<(), Failure> {
        let has = |relation, role| self.draft.role(relation, role).is_some();
        if has(Payments, "amount")
            && !has(Payments, "currency")
            && !has(mapping::Relation::Orders, "currency")
            && let Some(code) = self
                .answers
                .ask_optional(WHICH_CURRENCY, self.out, parse_currency)
        {
            self.draft.change(Payments, "currency", Change::Set(code))?;
        }
        Ok(())
    }

    fn ask_for_zone_of_records(&mut self) -> Result<(), Failure> {
        let zone = self.draft.role(IdempotencyKeys, "time_zone");
        let zone = zone.as_ref().map(format_mapped_field_source);
        match ask::ask_for_time_zone("the records", zone.as_deref(), self.answers, self.out) {
            Some(zone) => self.set_of_records("time_zone", zone),
            None => Ok(()),
        }
    }

    fn ask_about_timeouts(&mut self) -> Result<(), Failure> {
        let Some(ColumnRoleSource::Many(mut statuses)) =
            self.draft.role(IdempotencyKeys, "unknown")
        else {
            return Ok(());
        };
        let question = format!(
            "Records with status {} have no stored response. Can a provider timeout leave a record in that status?",
            statuses.join(", ")
        );
        match self.answers.confirm(&question, "yes", self.out) {
            Some(true) => self.set_of_records("unknown", ColumnRoleSource::Many(statuses)),
            Some(false) => {
                if let Some(ColumnRoleSource::Many(failed)) =
                    self.draft.role(IdempotencyKeys, "failed")
                {
                    statuses.extend(failed);
                }
                self.draft
                    .change(IdempotencyKeys, "unknown", Change::Remove)?;
                self.set_of_records("failed", ColumnRoleSource::Many(statuses))
            }
            None => Ok(()),
        }
    }

    fn ask_about_points(&mut self) -> Result<(), Failure> {
        let Some(ColumnRoleSource::Parts(proposed)) = self.draft.role(IdempotencyKeys, "points")
        else {
            return Ok(());
        };
        let mut points: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (stage, names) in proposed {
            for point in names {
                let question = Question {
                    text: &format!(
                        "If a worker dies at recovery point {point}, how far has the charge got?"
                    ),
                    candidates: &STAGES.map(|(stage, meaning)| Candidate::new(stage, meaning)),
                    default: Some(&stage),
                };
                match self.answers.choose(&question, |_| false, self.out) {
                    Some(Choice::Answer(stage)) => points.entry(stage).or_default().push(point),
                    Some(Choice::None) => {}
                    None => return Ok(()),
                }
            }
        }
        if points.is_empty() {
            return self.draft.change(IdempotencyKeys, "points", Change::Remove);
        }
        self.set_of_records("points", ColumnRoleSource::Parts(points))
    }

    fn ask_for_provider_key(&mut self) -> Result<(), Failure> {
        let found = &self.draft.found;
        let records = found.proposal.records.as_ref();
        let table = records.and_then(|records| found.table_for_mapping(records));
        let is_mapped = |relation| self.draft.role(relation, "provider_key").is_some();
        let (Some(table), false) = (table, is_mapped(IdempotencyKeys) || is_mapped(Payments))
        else {
            return Ok(());
        };
        let placeholders = found.proposal.provider_key_placeholders();
        let columns = table.columns.iter();
        let columns: Vec<(&str, &str)> = columns.map(|one| (&*one.name, &*one.written)).collect();
        let question = format!(
            "Which idempotency key does your service send to the provider? Copy its form from your code, using {}, or columns of {} in braces.",
            placeholders.join(", "),
            table.name
        );
        let parse = |reply: &str| parse_provider_key(reply, &placeholders, &columns);
        match self.answers.ask_optional(&question, self.out, parse) {
            Some(key) => self.set_of_records("provider_key", key),
            None => Ok(()),
        }
    }

    fn ask_whether_declines_are_final(&mut self) -> Result<(), Failure> {
        let draft = &mut *self.draft;
        for adapter in &draft.providers {
            let name = adapter.name.as_str();
            if adapter.kind != STRIPE || write::has_provider_key(&draft.base, name, "confirms") {
                continue;
            }
            let who = match self.answers.confirm(IS_DECLINE_FINAL, "no", self.out) {
                Some(true) => "server",
                Some(false) => "customer",
                None => break,
            };
            draft.base = write::set_provider_key(&draft.base, name, "confirms", who)
                .map_err(|why| draft.setup.config_left_unchanged_failure(&why))?;
        }
        Ok(())
    }
}
