//! Shows the draft beside the provider's charges, and lets a person correct it until they accept it.
//!
//! A doubtful part that nobody decides is written as undecided, so that `check` calls what rests on it NOT KNOWN.

mod dialogs;
mod doubts;
mod editor;

use discover::{Basis, OfferedRole, STATUS_LISTS};
use mapping::{ColumnRoleSource, Relation};
use monitor::store_error::StoreError;
use payments::terms::PaidState;

use super::ask::PromptInputReader;
use super::draft::ConfigDraft;
use super::show::print_wrapped;
use super::tables::TableSearch;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse::comparison::{self, Comparison, Line};
use dialogs::{Dialog, NamedStatus};
use doubts::Doubts;

const PROMPT: &str = "A number changes that line, e opens the file, and Enter accepts it.";
const ACCEPT: &str = "Enter";

/// The payments' roles that Enter confirms, beside the lists of statuses. The orders and a mark for "paid" are not among
/// them, because a resume would rely on them and no rehearsal tests them.
const ACCEPTED_ROLES: [&str; 7] = [
    "status",
    "amount",
    "amount_unit",
    "currency",
    "provider_ref",
    "created_at",
    "time_zone",
];

enum Reply {
    Accept,
    Change(Line),
    Edit,
}

pub struct Review<'r, 's, 'd> {
    search: &'r mut TableSearch<'s>,
    draft: &'r mut ConfigDraft<'d>,
    doubts: Doubts,
    /// A person's text that could not be used. The editor opens it again.
    rejected_text: Option<String>,
}

impl<'r, 's, 'd> Review<'r, 's, 'd> {
    pub fn new(search: &'r mut TableSearch<'s>, draft: &'r mut ConfigDraft<'d>) -> Self {
        Self {
            doubts: Doubts::new(search.has_earlier_mapping(), draft),
            search,
            draft,
            rejected_text: None,
        }
    }

    /// Asks for the roles without which there is no mapping.
    pub async fn ask_for_required_roles(
        &mut self,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Result<(), Failure> {
        for role in [OfferedRole::Id, OfferedRole::Time] {
            let payments = self.draft.proposed_mapping().payments;
            if !self.search.has_earlier_mapping()
                && payments.is_some_and(|own| own.field_mapping_for_role(role.name()).is_none())
            {
                Box::pin(self.dialog(None, answers, out).correct_role(role)).await?;
            }
        }
        Ok(())
    }

    pub async fn run_unattended(mut self, out: &mut Out<'_>) -> Result<(), Failure> {
        let Some(mut shown) = Box::pin(self.compare_draft(out)).await? else {
            return Ok(());
        };
        if Box::pin(self.leave_undecided(&shown)).await? {
            shown = Box::pin(self.compare_or_explain(out))
                .await
                .unwrap_or(shown);
        }
        if !self.draft.setup.args.print {
            out.print(&shown.to_document());
        }
        Ok(())
    }

    pub async fn run(
        mut self,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Result<(), Failure> {
        let Some(mut shown) = Box::pin(self.compare_draft(out)).await? else {
            return Ok(());
        };
        out.print(&shown.to_document());
        let mut must_ask_for_paid = true;
        while let Some(reply) = answers.ask_until_valid(PROMPT, ACCEPT, out, parse_reply) {
            let before = self.draft.clone();
            let result = match reply {
                Reply::Change(line) => Box::pin(self.change(line, &shown, answers, out)).await,
                Reply::Edit => Box::pin(self.edit()).await,
                Reply::Accept => {
                    let asked = Box::pin(self.ask_about_doubts(&shown, answers, out)).await;
                    let is_unchanged = self.is_unchanged_since(&before);
                    if is_unchanged
                        && shown.mapping.paid_state() == PaidState::Unmapped
                        && std::mem::take(&mut must_ask_for_paid)
                    {
                        Box::pin(self.change(Line::Status, &shown, answers, out)).await?;
                    }
                    if asked.is_ok() && self.is_unchanged_since(&before) {
                        self.accept_guesses();
                        break;
                    }
                    asked
                }
            };
            match Box::pin(self.compare_after(result, out)).await {
                Ok(compared) => {
                    shown = compared;
                    out.print(&shown.to_document());
                }
                Err(failure) => self.take_back(before, &failure, out),
            }
        }
        Box::pin(self.leave_undecided(&shown)).await.map(drop)
    }

    fn dialog<'a, 'i, 'w>(
        &'a mut self,
        shown: Option<&'a Comparison>,
        answers: &'a mut PromptInputReader<'i>,
        out: &'a mut Out<'w>,
    ) -> Dialog<'a, 's, 'd, 'i, 'w> {
        Dialog {
            search: self.search,
            draft: self.draft,
            shown,
            answers,
            out,
        }
    }

    async fn change(
        &mut self,
        line: Line,
        shown: &Comparison,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Result<(), Failure> {
        let before = self.draft.clone();
        let named = Box::pin(self.dialog(Some(shown), answers, out).correct(line)).await?;
        if let Some(NamedStatus { status, counts_as }) = named {
            self.accept_status(&status, counts_as)?;
        }
        if !self.is_unchanged_since(&before) {
            self.doubts.reopen(line.parts());
            self.draft.decide(line.parts())?;
        }
        Ok(())
    }

    async fn edit(&mut self) -> Result<(), Failure> {
        let text = match self.rejected_text.take() {
            Some(text) => text,
            None => self.draft.merged_config_text()?.text,
        };
        let edited = editor::edit(&text, self.draft.setup.variable)?;
        self.rejected_text = Some(edited.clone());
        let settings = self.draft.setup.resolve_settings(&edited)?;
        let mapping = settings.mapping.ok_or_else(|| {
            Failure::problem_or_refusal("The text has no mapping for this environment.")
        })?;
        self.draft.base = edited;
        self.draft.providers = settings.providers;
        self.draft.schema = mapping.name;
        self.draft.undecided = mapping.undecided;
        Box::pin(self.search.start_from_text(self.draft)).await;
        Ok(())
    }

    fn is_unchanged_since(&self, before: &ConfigDraft<'_>) -> bool {
        let text = |draft: &ConfigDraft<'_>| draft.merged_config_text().ok().map(|all| all.text);
        text(self.draft) == text(before)
    }

    async fn compare(&self, out: &mut Out<'_>) -> Result<Comparison, Failure> {
        out.show_activity("Comparing the mapping with the provider's charges");
        let setup = self.draft.setup;
        let settings = setup.resolve_settings(&self.draft.merged_config_text()?.text)?;
        let mapping = settings.mapping.as_ref().ok_or(StoreError::CannotAnswer {
            why: "the environment names no mapping".to_owned(),
        })?;
        Ok(Box::pin(comparison::compare(&settings, mapping, setup.variable)).await?)
    }

    /// A busy database must not keep a person from their dashboard. Resuming stays off after such a failure, because
    /// nothing has checked the draft for doubtful parts.
    async fn compare_or_explain(&mut self, out: &mut Out<'_>) -> Option<Comparison> {
        let failure = match Box::pin(self.compare(out)).await {
            Ok(comparison) => return Some(comparison),
            Err(failure) => failure,
        };
        out.print_error(&format!(
            "The mapping was not compared with the charges: {}. Run unstuck rehearse before you trust its alarms.",
            failure.why.trim_end_matches('.')
        ));
        self.draft.comparison_failed = true;
        None
    }

    async fn compare_draft(&mut self, out: &mut Out<'_>) -> Result<Option<Comparison>, Failure> {
        let Some(first) = Box::pin(self.compare_or_explain(out)).await else {
            return Ok(None);
        };
        if Box::pin(self.leave_out_doubtful_refunds(&first, out)).await? {
            return Ok(Box::pin(self.compare_or_explain(out)).await);
        }
        Ok(Some(first))
    }

    async fn compare_after(
        &mut self,
        change: Result<(), Failure>,
        out: &mut Out<'_>,
    ) -> Result<Comparison, Failure> {
        change?;
        let compared = Box::pin(self.compare(out)).await?;
        self.rejected_text = None;
        Ok(compared)
    }

    fn take_back(&mut self, before: ConfigDraft<'d>, failure: &Failure, out: &mut Out<'_>) {
        *self.draft = before;
        self.search.read_file_again(self.draft);
        out.print_line("");
        for line in failure.why.lines() {
            print_wrapped("", line, out);
        }
        out.print_line(match self.rejected_text {
            Some(_) => "The mapping is unchanged. Type e to go on with your text.",
            None => "The mapping is unchanged.",
        });
    }

    /// A person has seen these guesses beside their evidence.
    fn accept_guesses(&mut self) {
        let written = self.draft.proposed_mapping();
        let found = &mut self.draft.found;
        for entry in written.payments.iter().flat_map(|table| &table.entries) {
            let is_list = STATUS_LISTS.contains(&entry.role)
                && matches!(entry.source, ColumnRoleSource::Many(_));
            if entry.basis == Basis::Guess && (is_list || ACCEPTED_ROLES.contains(&entry.role)) {
                found.confirm(Relation::Payments, entry.role, entry.source.clone());
            }
        }
        let proposal = &mut found.proposal;
        if let Some(payments) = &mut proposal.payments {
            payments.basis = Basis::Answered;
        }
        if proposal.idempotency_table_if_separate().is_some()
            && let Some(records) = &mut proposal.records
        {
            records.basis = Basis::Answered;
        }
    }
}

fn parse_reply(reply: &str) -> Result<Reply, String> {
    match reply {
        ACCEPT => Ok(Reply::Accept),
        "e" | "E" => Ok(Reply::Edit),
        number => Line::with_number(number)
            .map(Reply::Change)
            .ok_or_else(|| "Type the number of a line, or e, or only press Enter.".to_owned()),
    }
}
