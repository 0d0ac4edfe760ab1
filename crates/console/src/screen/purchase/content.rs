//! Chooses the parts of the purchase's document that the open view shows, and adds what only the console knows.

use super::judge::SupportCaseWithVerdict;
use super::{PurchasePage, SupportLookUpState, View};
use crate::dashboard::dashboard_link_lines;
use crate::data::ConsoleData;
use crate::screen::record;
use crate::screen::ticket::Identity;
use crate::ui::widgets::lanes;
use crate::ui::{Line, page_lines};
use controls::team::ConsoleUserRole;
use document::next::{Next, Reader};
use document::record::RecordPage;
use document::{Document, Extent, Text, Tone, purchase};
use payments::ids::RecordId;
use payments::next_step::{NextStep, Reason};
use payments::recovery::RecoveryStep;
use payments::time::Now;
use triage::sequence::SequenceDiagram;

/// In a narrower page, the reply wraps so often that it needs the blank rows above it.
const WIDTH_FOR_BLANK_ROWS: usize = 80;

pub(super) struct Content<'a> {
    pub data: &'a ConsoleData,
    pub page: &'a PurchasePage,
    pub id: &'a RecordId,
    pub width: usize,
    pub now: Now,
}

impl<'a> Content<'a> {
    pub fn lines(&self) -> Vec<Line> {
        let (page, answered) = (self.page, self.page.answered.as_deref());
        let is_asking = page.is_asking() || self.data.is_counting_charges(self.id);
        match (page.view, answered, &page.trouble) {
            (View::Raw, ..) => record::raw_lines(self.data, self.id),
            (View::Details, ..) => self.details(answered),
            (View::Summary, None, Some(why)) => self.without_purchase(why),
            (View::Summary, Some(answered), _) if !is_asking => self.summary(answered),
            (View::Summary, ..) => self.write(|document| {
                self.add_search_warnings(document);
                document.add_headline(Tone::Unknown, "ASKING THE PROVIDER", "");
                if let Some(answered) = answered {
                    self.purchase(answered).add_order(document);
                }
            }),
        }
    }

    fn write(&self, add: impl FnOnce(&mut Document)) -> Vec<Line> {
        let mut document = Document::default();
        add(&mut document);
        let rows = document.rows(Extent::Summary, self.width);
        page_lines(rows, self.width, self.data.setup.look.charset())
    }

    fn is_on_call(&self) -> bool {
        self.data.setup.team.seat == ConsoleUserRole::OnCall
    }

    /// Support has no use for the record behind the purchase.
    fn record_for_on_call(&self) -> Option<RecordPage<'a>> {
        let known = self.data.newest_known_record(self.id)?;
        self.is_on_call()
            .then(|| record::page(self.data, known, self.now))
    }

    fn summary(&self, answered: &'a SupportCaseWithVerdict) -> Vec<Line> {
        let purchase = self.purchase(answered);
        let mut lines = self.write(|document| {
            self.add_search_warnings(document);
            purchase.add_summary(document);
        });
        if self.width < WIDTH_FOR_BLANK_ROWS {
            lines.retain(|line| !line.0.is_empty());
        }
        lines.extend(self.write(|document| match &self.page.customer {
            Some(Err(why)) => document.add_not_known("the customer's other payments", why),
            Some(Ok(_)) | None => purchase.add_customer(document),
        }));
        if self.is_on_call() {
            lines.extend(self.timeline(answered));
        }
        let links = dashboard_link_lines(&answered.case.dashboard_links());
        // The links are for staff, so they must not look like the end of the reply.
        if !links.is_empty() {
            lines.push(Line::empty());
        }
        lines.extend(links);
        lines
    }

    fn details(&self, answered: Option<&SupportCaseWithVerdict>) -> Vec<Line> {
        let mut lines = self.write(|document| {
            if self.is_on_call() {
                record::add_details(document, self.data, self.id, self.now);
            }
            if let Some(answered) = answered {
                purchase::add_evidence(document, &answered.case, &answered.triage);
            }
        });
        if let Some(answered) = answered
            && !self.is_on_call()
        {
            lines.extend(self.timeline(answered));
        }
        let content = lines.into_iter().skip_while(|line| line.0.is_empty());
        content.collect()
    }

    /// Shows the payment's own record, because its purchase cannot be read.
    fn without_purchase(&self, why: &str) -> Vec<Line> {
        let Self { data, id, now, .. } = *self;
        self.write(|document| {
            document.add_not_known("the purchase", why);
            if !self.is_on_call() {
                return;
            }
            if let Some(known) = data.newest_known_record(id) {
                record::page(data, known, now).add_state(document);
                record::next_step(data, id, now).add_to(document);
            }
            document.append(&self.notes());
            document.add_blank_line();
            record::add_details(document, data, id, now);
        })
    }

    fn purchase(&self, answered: &'a SupportCaseWithVerdict) -> purchase::PurchasePage<'a> {
        let (page, languages) = (self.page, &self.data.setup.team.languages);
        let language = languages.language_at_wrapped_index(page.language);
        let other = languages.language_at_wrapped_index(page.language + 1);
        let mut preface = Document::default();
        if let Some(record) = self.record_for_on_call() {
            record.add_recovery_point(&mut preface);
        }
        if let SupportLookUpState::Failed(why) = &page.look_up {
            preface.add_not_known("what the provider says now", why);
        }
        if let Some(why) = &page.trouble {
            preface.add_not_known("whether this is still current", why);
        }
        purchase::PurchasePage {
            case: &answered.case,
            verdict: &answered.triage,
            reader: if self.is_on_call() {
                Reader::OnCall
            } else {
                Reader::Support
            },
            next: self.next_step(answered),
            is_customer_in_doubt: page.is_customer_in_doubt(),
            language: (!page.is_customer_in_doubt()).then_some(language),
            reply_note: Text::from("   ")
                + Text::key("t")
                + Text::faint(format!(" {}", other.name)),
            customer: match &page.customer {
                Some(Ok(payments)) => payments,
                Some(Err(_)) | None => &[],
            },
            preface,
            notes: self.notes(),
        }
    }

    fn next_step(&self, answered: &SupportCaseWithVerdict) -> Next {
        let Self { data, id, now, .. } = *self;
        let verdict = &answered.triage;
        if self.page.is_customer_in_doubt() {
            let check = "check that the order above is this customer's, and ask them if you cannot tell. Then ";
            return (Text::from(check) + Text::key("C") + " confirms it and gives the reply.")
                .into();
        }
        if !self.is_on_call() {
            return Next::for_support(verdict.purchase_step(), Reader::Support);
        }
        let advice = verdict.advice(data.advice(id, now));
        match advice.reason {
            Reason::Purchase if advice.step == NextStep::Escalate && data.is_escalated(id) => {
                Next::escalated()
            }
            Reason::Purchase => Next::of_purchase(verdict, Reader::OnCall),
            // The page's own lookup is not stored, and a proof that there is no charge needs stored ones.
            Reason::EarlierLookup(_) | Reason::Table(RecoveryStep::LookUpFirst { .. })
                if self.page.look_up.result().is_some()
                    && !advice.step.fits_bulk_plan()
                    && advice.step != NextStep::State =>
            {
                let ask = Text::from("ask the provider again (press ") + Text::key("l");
                (ask + "), so that its answer is stored.").into()
            }
            Reason::Table(_)
            | Reason::OpenRequest
            | Reason::EarlierLookup(_)
            | Reason::RepeatedPurchase(_) => record::next_step(data, id, now),
        }
    }

    fn notes(&self) -> Document {
        let mut notes = Document::default();
        if let Some(record) = self.record_for_on_call() {
            record.add_notes(&mut notes);
            record::request::add_progress(&mut notes, self.data, self.id, self.now);
        }
        notes
    }

    fn add_search_warnings(&self, document: &mut Document) {
        let search = &self.page.search;
        let mut warnings = search.warnings.clone();
        match search.identity {
            Identity::Certain => {}
            Identity::InDoubt(doubt) => warnings.insert(0, doubt.to_string()),
            Identity::Confirmed => document.add_signed(Tone::Info, "You confirmed this customer."),
        }
        for warning in warnings {
            document.add_signed(Tone::Caution, Text::toned(Tone::Caution, warning));
        }
    }

    /// Returns the timeline as a diagram where there is room. A purchase with one record gets that record's diagram,
    /// which also shows its workers and operators.
    fn timeline(&self, answered: &SupportCaseWithVerdict) -> Vec<Line> {
        let (data, case) = (self.data, &answered.case);
        let zone = case.zone.as_ref();
        let has_one_record = data.has_idempotency_table() && case.keys_to_look_up().len() <= 1;
        if has_one_record
            && self.is_on_call()
            && let Some(lines) = record::sequence_diagram_lines(data, self.id, zone, self.width)
        {
            return lines;
        }
        let diagram = SequenceDiagram::from_case_timeline(&answered.lanes);
        lanes::sequence_diagram_lines(&diagram, zone, self.width, data.setup.look.charset())
            .unwrap_or_else(|| {
                self.write(|table| purchase::add_timeline(table, case, &answered.lanes))
            })
    }
}
