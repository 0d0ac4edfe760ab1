//! Asks what no row shows about a `[finish]` that is on: the service's workers, corrections, and how a payment without a
//! charge may end. No default allows a write.

use discover::write::{self, finish};
use discover::{Candidate, Change, Correction, Offer, OfferedRole};
use mapping::finish::DirectWriteAction;
use mapping::{ColumnRoleSource, Mapping, Relation};
use store::schema::install::MAX_LAST_SEND_AFTER;
use toml_edit::{Array, Value};

use super::rehearse_config;
use crate::cli::init::ask::PromptInputReader;
use crate::cli::init::ask::typed::{parse_command, parse_duration};
use crate::cli::init::draft::ConfigDraft;
use crate::cli::init::show::print_wrapped;
use crate::cli::init::tables::TableSearch;
use crate::cli::out::{Failure, Out};
use engine::rehearse::Rehearsal;

const HOW_LONG: &str = "How long can a worker go on with a payment after its lease or its last write? A resume waits that long.";

const GUARDED: &str = "Answer \"guarded\" if a worker's last write, and any webhook handler, checks the status and leaves a \
    finished payment alone.";

const MAY_CORRECT: &str = "Allow corrections? With an approver, a resume may then change a finished row, such as a failed \
    payment that was charged.";

const WHICH_COMMAND: &str = "A record without a charge can end by a retry. Which command has your service go on with one, as in \
    bin/resume {scope} {key}? It charges the customer, so it must take the lease and send the same key to the provider.";

const WHICH_PAYER: &str = "Many records can be retried at once only if their payers are known, since some may have bought \
    again. Which column or SQL expression names the payer?";

const WHICH_TOTAL: &str = "A retry needs the order's total to see whether other payments have paid it. Which column holds it?";

const LAST_SEND: &str = "How long after its creation can a payment still be sent to the provider or be paid, such as 30m? Count \
    queues, retries and payment pages. A payment without a successful charge can end only after that time.";

pub(super) struct Terms<'t, 's, 'd, 'i, 'w> {
    pub search: &'t mut TableSearch<'s>,
    pub draft: &'t ConfigDraft<'d>,
    pub rehearsal: &'t Rehearsal,
    pub config: &'t mut String,
    pub answers: &'t mut PromptInputReader<'i>,
    pub out: &'t mut Out<'w>,
}

impl Terms<'_, '_, '_, '_, '_> {
    pub async fn ask(mut self, has_lease: bool) -> Result<(), Failure> {
        let settings = self.draft.setup.resolve_settings(self.config)?;
        let Some(mapping) = &settings.mapping else {
            return Ok(());
        };
        let has_step = |step| {
            mapping
                .finish
                .iter()
                .any(|own| own.steps.contains_key(&step))
        };
        let was_set = |key| finish::has_key(&self.draft.base, &self.draft.schema, Some(key));
        let is_worker_known = was_set("worker_life") || was_set("late_worker");
        let [lacks_corrections, lacks_command, lacks_fence] =
            ["corrections", "retry_command", "fenced_send"].map(|key| !was_set(key));
        let can_fail = has_step(DirectWriteAction::Fail);
        let can_adopt = has_step(DirectWriteAction::Adopt);
        if (can_adopt || can_fail) && !is_worker_known {
            self.ask_about_late_workers()?;
        }
        if can_adopt
            && lacks_corrections
            && let Some(is_allowed) = self.answers.confirm(MAY_CORRECT, "no", self.out)
        {
            self.set("corrections", is_allowed)?;
        }
        if (can_adopt || can_fail) && lacks_command && self.ask_for_retry_command(mapping)? {
            Box::pin(self.ask_what_retries_need(mapping)).await?;
        }
        if can_fail && lacks_fence {
            self.ask_about_fence(mapping)?;
        }
        if can_fail && !has_lease && settings.policy.last_send_after.is_none() {
            self.ask_for_last_send_after()?;
        }
        Ok(())
    }

    fn keep(&mut self, config: Result<String, String>) -> Result<(), Failure> {
        *self.config =
            config.map_err(|why| self.draft.setup.config_left_unchanged_failure(&why))?;
        Ok(())
    }

    fn set(&mut self, key: &str, value: impl Into<Value>) -> Result<(), Failure> {
        self.keep(finish::set(self.config, &self.draft.schema, key, value))
    }

    fn ask_about_late_workers(&mut self) -> Result<(), Failure> {
        let parse = |reply: &str| match reply {
            "guarded" => Ok(("late_worker", reply.to_owned())),
            duration => Ok(("worker_life", parse_duration(duration)?)),
        };
        match self.answers.ask_until_valid(
            &format!("{HOW_LONG} {GUARDED}"),
            finish::ASSUMED_WORKER_LIFE,
            self.out,
            parse,
        ) {
            Some((key, value)) => self.set(key, value),
            None => Ok(()),
        }
    }

    /// Returns whether a command was named. A retry is safe only with the key that the provider gets.
    fn ask_for_retry_command(&mut self, mapping: &Mapping) -> Result<bool, Failure> {
        let mut tables = mapping.tables.values();
        if self
            .draft
            .found
            .proposal
            .idempotency_table_if_separate()
            .is_none()
            || !tables.any(|table| table.has_column_role("provider_key"))
        {
            return Ok(false);
        }
        let (draft, config) = (self.draft, &*self.config);
        let answer = self.answers.ask_optional(WHICH_COMMAND, self.out, |reply| {
            if !reply.contains('{') {
                return Err("The command has to name its record, as with {key}.".to_owned());
            }
            let command: Array = parse_command(reply)?.iter().collect();
            let config = finish::set(config, &draft.schema, "retry_command", command)?;
            let parsed = draft.setup.parse_config(&config);
            parsed.map(|_| config).map_err(|failure| failure.why)
        });
        match answer {
            Some(config) => self.keep(Ok(config)).map(|()| true),
            None => Ok(false),
        }
    }

    async fn ask_what_retries_need(&mut self, mapping: &Mapping) -> Result<(), Failure> {
        let mut tables = mapping.tables.values();
        if !tables
            .any(|table| table.has_column_role("email") || table.has_column_role("customer_id"))
        {
            let offers = Box::pin(self.search.inspector.offers(OfferedRole::Payer)).await;
            Box::pin(self.ask_for_role(WHICH_PAYER, Relation::Payments, "customer_id", offers))
                .await?;
        }
        let orders = mapping.tables.get(&Relation::Orders);
        if orders.is_some_and(|orders| !orders.has_column_role("total")) {
            Box::pin(self.ask_for_role(
                WHICH_TOTAL,
                Relation::Orders,
                "total",
                self.draft.found.total_offers(),
            ))
            .await?;
        }
        Ok(())
    }

    async fn ask_for_role(
        &mut self,
        text: &str,
        relation: Relation,
        role: &'static str,
        offers: Vec<Offer>,
    ) -> Result<(), Failure> {
        let candidates: Vec<Candidate> = offers.iter().map(|one| one.candidate.clone()).collect();
        let Some(answer) = self.answers.pick(text, &candidates, |_| true, self.out) else {
            return Ok(());
        };
        let offer = offers.iter().find(|one| one.candidate.answer == answer);
        let source = offer.map_or(ColumnRoleSource::Sql(answer), |one| one.source.clone());
        let correction = Correction {
            relation,
            role,
            change: Change::Set(source),
        };
        let config = write::correct(self.config, &self.draft.schema, &correction);
        match rehearse_config(self.draft.setup, config.clone(), self.rehearsal).await {
            Ok(_) => self.keep(config),
            Err(off) => {
                print_wrapped(
                    "  ",
                    &format!("That was not kept, because {}.", off.reason()),
                    self.out,
                );
                Box::pin(self.ask_for_role(text, relation, role, offers)).await
            }
        }
    }

    fn ask_about_fence(&mut self, mapping: &Mapping) -> Result<(), Failure> {
        let records = mapping.tables.get(&Relation::IdempotencyKeys);
        let Some(ColumnRoleSource::Parts(stages)) =
            records.and_then(|own| own.column_role_source("points"))
        else {
            return Ok(());
        };
        let is_guess = mapping
            .not_confirmed
            .iter()
            .any(|role| role == "idempotency_keys.points");
        let (Some(before_call), false) = (stages.get("not_sent"), is_guess) else {
            return Ok(());
        };
        let question = format!(
            "May a record that stopped at {} be marked as not charged, without waiting until the provider has forgotten its key? \
             Answer yes only if a worker commits the next recovery point before it calls the provider, and cannot call once the \
             record is finished.",
            before_call.join(" or ")
        );
        if self.answers.agrees(&question, self.out) {
            self.set("fenced_send", true)?;
        }
        Ok(())
    }

    /// It has no default, because too short a time would let a payment end that can still be charged.
    fn ask_for_last_send_after(&mut self) -> Result<(), Failure> {
        let period = self.answers.ask_optional(LAST_SEND, self.out, |reply| {
            if payments::setting::parse_duration(reply).is_ok_and(|own| own > MAX_LAST_SEND_AFTER) {
                return Err("It can be at most 90 days.".to_owned());
            }
            parse_duration(reply)
        });
        match period {
            Some(period) => self.keep(write::set_last_send_after(self.config, &period)),
            None => Ok(()),
        }
    }
}
