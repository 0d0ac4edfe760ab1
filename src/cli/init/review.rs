//! Shows the draft beside the provider's charges, and lets a person correct it until they accept it.
//!
//! A draft that disagrees with anything in the history is written as undecided, unless a person calls those problems real.

mod dialogs;
pub(super) mod editor;

use std::collections::BTreeSet;

use discover::OfferedRole;
use document::Document;
use mapping::Relation;
use monitor::store_error::StoreError;
use payments::record::PaymentRowState;
use payments::terms::PaidState;
use payments::undecided::UndecidedPart;

use super::ask::{PromptInputReader, SKIP, parse_yes_or_no};
use super::draft::ConfigDraft;
use super::search;
use super::show::print_wrapped;
use super::tables::TableSearch;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse::comparison::{self, Comparison, FirstCheck, Line};
pub use dialogs::Dialog;

const ARE_THEY_REAL: &str = "Are all those older problems real? With yes they raise alarms, and with no you correct the \
    mapping. Until then it is undecided: check is NOT KNOWN, and resuming stays off.";

const NO_ROWS_FOR_RENEWALS: &str = "No renewal of a subscription has a payment row. Is that intended, so that check may \
    leave renewals out?";

const PROMPT: &str = "A number changes that line, e opens the file, and Enter accepts it.";
const ACCEPT: &str = "Enter";
const MAX_CANDIDATES: usize = 3;

#[derive(Clone, Copy)]
enum Reply {
    Accept,
    Change(Line),
    Edit,
}

pub struct Review<'r, 's, 'd> {
    search: &'r mut TableSearch<'s>,
    draft: &'r mut ConfigDraft<'d>,
    /// Whether the history has to be explained. A mapping that a person has decided and left unchanged is theirs.
    is_on_trial: bool,
    /// The statuses and lines that Enter has asked about.
    asked: BTreeSet<String>,
    /// A person's text that could not be used. The editor opens it again.
    rejected_text: Option<String>,
}

impl<'r, 's, 'd> Review<'r, 's, 'd> {
    pub fn new(search: &'r mut TableSearch<'s>, draft: &'r mut ConfigDraft<'d>) -> Self {
        Self {
            is_on_trial: !search.has_earlier_mapping() || !draft.undecided.is_empty(),
            asked: BTreeSet::new(),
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

    /// Leaves an earlier file as decided or undecided as it is.
    pub async fn run_unattended(mut self, out: &mut Out<'_>) -> Result<(), Failure> {
        let Some(mut shown) = Box::pin(self.compare_or_explain(out)).await else {
            return Ok(());
        };
        if !self.search.has_earlier_mapping() && !shown.old_problems.is_empty() {
            shown.check = Box::pin(self.leave_undecided()).await?;
        }
        if !self.draft.setup.args.print {
            out.print(&shown.to_document());
        }
        Ok(())
    }

    /// Returns what `check` says about the accepted mapping.
    pub async fn run(
        mut self,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Result<Option<FirstCheck>, Failure> {
        let undecided = self.draft.undecided.clone();
        self.draft.set_undecided(BTreeSet::new())?;
        let Some(mut shown) = Box::pin(self.compare_or_explain(out)).await else {
            return self.draft.set_undecided(undecided).map(|()| None);
        };
        out.print(&shown.to_document());
        while let Some(reply) = answers.ask_until_valid(PROMPT, ACCEPT, out, parse_reply) {
            let before = self.draft.clone();
            let result = match reply {
                Reply::Change(line) => {
                    Box::pin(self.dialog(Some(&shown), answers, out).correct(line)).await
                }
                Reply::Edit => Box::pin(self.edit()).await,
                Reply::Accept => Box::pin(self.ask_what_is_open(&shown, answers, out)).await,
            };
            let is_unchanged = result.is_ok() && self.is_unchanged_since(&before);
            if is_unchanged && matches!(reply, Reply::Accept) {
                if self.accept(&shown, answers, out) {
                    self.ask_how_often_paid(answers, out)?;
                    break;
                }
                continue;
            }
            match Box::pin(self.compare_after(result, out)).await {
                Ok(compared) => {
                    self.is_on_trial |= !is_unchanged;
                    shown = compared;
                    out.print(&shown.to_document());
                }
                Err(failure) => self.take_back(before, &failure, out),
            }
        }
        if !self.is_on_trial || shown.old_problems.is_empty() {
            return Ok(Some(shown.check));
        }
        let check = Box::pin(self.leave_undecided()).await?;
        let mut page = Document::default();
        page.add_blank_line();
        check.add_to(&mut page);
        out.print(&page);
        Ok(Some(check))
    }

    /// Asks once about each thing that neither the rows nor the charges show. Enter decides none of them.
    async fn ask_what_is_open(
        &mut self,
        shown: &Comparison,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Result<(), Failure> {
        let before = self.draft.clone();
        for line in &shown.sampled.statuses {
            if let (Some(status), PaymentRowState::Unrecognised) = (&line.status, line.counts_as)
                && self.asked.insert(format!("status {status}"))
            {
                let mut dialog = self.dialog(Some(shown), answers, out);
                Box::pin(dialog.ask_for_meaning(status)).await?;
            }
        }
        if self.is_unchanged_since(&before)
            && shown.mapping.paid_state() == PaidState::Unmapped
            && self.asked.insert("paid".to_owned())
        {
            Box::pin(self.dialog(Some(shown), answers, out).correct(Line::Status)).await?;
        }
        let open = self.draft.found.proposal.open_tables.iter();
        let mut relations: Vec<Relation> = open.map(|table| table.relation).collect();
        // The choice of the orders comes first, because the records may be linked through them.
        relations.sort_by_key(|relation| *relation != Relation::Orders);
        for relation in relations {
            if self.asked.insert(relation.as_str().to_owned()) {
                let mut dialog = self.dialog(Some(shown), answers, out);
                Box::pin(dialog.settle_open_tables(relation)).await?;
            }
        }
        if self.draft.found.orders.several > 0 {
            self.ask_how_often_paid(answers, out)?;
        }
        if shown.check.has_unrecorded_renewals
            && self.asked.insert("renewals".to_owned())
            && answers.agrees(NO_ROWS_FOR_RENEWALS, out)
        {
            self.draft.base = discover::write::leave_out_renewals(&self.draft.base)
                .map_err(|why| self.draft.setup.config_left_unchanged_failure(&why))?;
        }
        Ok(())
    }

    fn ask_how_often_paid(
        &mut self,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Result<(), Failure> {
        if self.search.has_earlier_mapping()
            || self.draft.role(Relation::Payments, "order_paid").is_some()
            || !self.asked.insert("order_paid".to_owned())
        {
            return Ok(());
        }
        self.dialog(None, answers, out).ask_how_often_paid()
    }

    /// Returns whether the review ends. Enter confirms the guesses only of a mapping that explains the history.
    fn accept(
        &mut self,
        shown: &Comparison,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> bool {
        if self.is_on_trial && !shown.old_problems.is_empty() {
            match answers.confirm(ARE_THEY_REAL, SKIP, out) {
                Some(true) => self.is_on_trial = false,
                Some(false) => return false,
                None => return true,
            }
        }
        self.draft.found.accept_guesses();
        true
    }

    /// Returns what `check` says then. A file that already writes rows could not be opened as undecided.
    async fn leave_undecided(&mut self) -> Result<FirstCheck, Failure> {
        let mapping = self.draft.settings()?.mapping;
        if mapping.is_some_and(|mapping| mapping.finish.is_none()) {
            self.draft.set_undecided([UndecidedPart::Whole].into())?;
        }
        let settings = self.draft.settings()?;
        Ok(Box::pin(FirstCheck::run(&settings, self.draft.setup.variable)).await)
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

    async fn edit(&mut self) -> Result<(), Failure> {
        let text = match self.rejected_text.take() {
            Some(text) => text,
            None => self.draft.merged_config_text()?,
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
        self.draft.set_undecided(BTreeSet::new())?;
        Box::pin(self.search.start_from_text(self.draft)).await;
        Ok(())
    }

    fn is_unchanged_since(&self, before: &ConfigDraft<'_>) -> bool {
        let text = |draft: &ConfigDraft<'_>| draft.merged_config_text().ok();
        text(self.draft) == text(before)
    }

    async fn compare(&mut self, out: &mut Out<'_>) -> Result<Comparison, Failure> {
        out.show_activity("Comparing the mapping with the provider's charges");
        Box::pin(search::complete(self.draft, out)).await?;
        let settings = self.draft.settings()?;
        let mapping = settings.mapping.as_ref().ok_or(StoreError::CannotAnswer {
            why: "the environment names no mapping".to_owned(),
        })?;
        let variable = self.draft.setup.variable;
        let mut shown = Box::pin(comparison::compare(&settings, mapping, variable)).await?;
        for line in shown.unmapped_lines().collect::<Vec<_>>() {
            let candidates = Box::pin(dialogs::candidates_for(line, self.search, self.draft)).await;
            let [first, others @ ..] = candidates.as_slice() else {
                continue;
            };
            let mut text = format!("could be {}", first.answer);
            // The values may be customers' data, which does not belong in the log of a script.
            if self.draft.setup.is_interactive() {
                text = format!("{text}: {}", first.evidence);
            }
            let others = others.iter().take(MAX_CANDIDATES - 1);
            text.extend(others.flat_map(|other| ["; or ", &other.answer]));
            shown.candidates.insert(line, text);
        }
        Ok(shown)
    }

    /// A busy database must not keep a person from their dashboard. Resuming stays off after such a failure, because
    /// nothing has tested the draft.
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
}

fn parse_reply(reply: &str) -> Result<Reply, String> {
    match reply {
        _ if reply == ACCEPT || parse_yes_or_no(reply) == Some(true) => Ok(Reply::Accept),
        "e" | "E" | "edit" => Ok(Reply::Edit),
        line => Line::named(line)
            .map(Reply::Change)
            .ok_or_else(|| "Type the number of a line, or e, or only press Enter.".to_owned()),
    }
}
