//! The result of `unstuck show`. Its summary is the page of the purchase, and its details add the whole record.

use document::next::{Next, Reader};
use document::purchase::{PurchasePage, add_evidence};
use document::record::RecordPage;
use document::{Document, request};
use guard::record_history::RecordWithHistory;
use payments::next_step::Reason;
use payments::policy::OperatorContext;
use payments::recovery::Decision;
use triage::case::SupportCase;
use triage::reply::ReplyLanguage;
use triage::verdict::SupportCaseVerdict;

/// `answer` is absent where the mapping cannot give a purchase.
pub fn build(
    history: &RecordWithHistory,
    decision: Decision,
    answer: Option<&(SupportCase, SupportCaseVerdict)>,
    context: &OperatorContext,
    language: &ReplyLanguage,
) -> Document {
    let record = RecordPage::new(history, context);
    let advice = history.advice(decision, history.open_resume_request(), history.at);
    let mut notes = Document::default();
    record.add_notes(&mut notes);
    if let Some(newest) = record.request {
        request::add_state(&mut notes, newest, Some(&record.record.lease), record.at);
    }
    let mut page = Document::default();
    if let Some((case, verdict)) = answer {
        let advice = verdict.advice(Some(advice));
        let next = if matches!(advice.reason, Reason::Purchase) {
            Next::of_purchase(verdict, Reader::Shell)
        } else {
            Next::of_payment(&advice, &record, Reader::Shell)
        };
        let mut purchase = PurchasePage::new(case, verdict, next, Some(language));
        record.add_recovery_point(&mut purchase.preface);
        purchase.notes = notes;
        purchase.add_summary(&mut page);
    } else {
        record.add_state(&mut page);
        Next::of_payment(&advice, &record, Reader::Shell).add_to(&mut page);
        page.append(&notes);
    }
    page.details(|page| {
        page.add_blank_line();
        record.add_details(page, &[]);
        if let Some((case, verdict)) = answer {
            add_evidence(page, case, verdict);
        }
    });
    page.add_verbose_hint("for the record, its lookups and its timeline");
    page
}
