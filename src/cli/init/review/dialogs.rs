//! The questions behind the numbered lines of the comparison. Each offers candidates, and takes an SQL expression.

use discover::{
    Basis, Candidate, Change, Correction, OfferedRole, PaidMark, ProposedTableMapping, STATUS_LISTS,
};
use engine::clock;
use mapping::{ColumnRoleSource, Relation};
use payments::record::PaymentRowState;

use crate::cli::init::ask::{self, Choice, PromptInputReader, Question};
use crate::cli::init::draft::ConfigDraft;
use crate::cli::init::show::{format_mapped_field_source, print_wrapped};
use crate::cli::init::tables::TableSearch;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse::comparison::{Comparison, Line};

const STATES: [(&str, &str, PaymentRowState); 6] = [
    ("succeeded", "paid", PaymentRowState::Paid),
    (
        "open",
        "waiting for the result",
        PaymentRowState::Unfinished,
    ),
    ("failed", "declined or cancelled", PaymentRowState::Failed),
    ("refunded", "paid and refunded", PaymentRowState::Refunded),
    (
        "created",
        "not sent to the provider yet",
        PaymentRowState::Unfinished,
    ),
    ("unknown", "the call timed out", PaymentRowState::Unfinished),
];

const OTHER_COLUMN: &str = "another column";
const CONDITION: &str = "a condition";
const KEEP: &str = "keep";
const ALL_ROWS: &str = "all";

const WHICH_PAYMENTS: &str = "Which of its rows are payments through the provider? Type all, or an SQL condition on \
    the row t that leaves out others, such as refunds, gifts or cash.";
const WHICH_RECORDS: &str = "Which records belong to requests that charge? A payment must have only one. Type all, or an \
    SQL condition on the row t that leaves out others, such as those of refunds or authorisations.";

pub struct Dialog<'a, 's, 'd, 'i, 'w> {
    pub search: &'a mut TableSearch<'s>,
    pub draft: &'a mut ConfigDraft<'d>,
    /// There is none yet while a required role is missing.
    pub shown: Option<&'a Comparison>,
    pub answers: &'a mut PromptInputReader<'i>,
    pub out: &'a mut Out<'w>,
}

/// A status whose meaning a person has just given.
pub struct NamedStatus {
    pub status: String,
    pub counts_as: PaymentRowState,
}

impl Dialog<'_, '_, '_, '_, '_> {
    pub async fn correct(&mut self, line: Line) -> Result<Option<NamedStatus>, Failure> {
        if self.draft.found.proposal.payments.is_none() && line != Line::Keys {
            Box::pin(self.correct_table()).await?;
            return Ok(None);
        }
        match line {
            Line::Payments => {
                Box::pin(self.correct_table()).await?;
                Box::pin(self.correct_rows(Relation::Payments, WHICH_PAYMENTS)).await?;
            }
            Line::Status => return Box::pin(self.correct_status()).await,
            Line::Amount => Box::pin(self.correct_amount()).await?,
            Line::Order => Box::pin(self.correct_order()).await?,
            Line::Address => Box::pin(self.correct_role(OfferedRole::Address)).await?,
            Line::ChargeId => Box::pin(self.correct_role(OfferedRole::ChargeId)).await?,
            Line::Time => Box::pin(self.correct_time()).await?,
            Line::Keys => {
                Box::pin(self.correct_keys()).await?;
                Box::pin(self.correct_rows(Relation::IdempotencyKeys, WHICH_RECORDS)).await?;
            }
        }
        Ok(None)
    }

    async fn apply(&mut self, corrections: &[Correction]) -> Result<(), Failure> {
        Box::pin(self.search.correct(self.draft, corrections, |_| {})).await
    }

    async fn set(&mut self, role: &'static str, source: ColumnRoleSource) -> Result<(), Failure> {
        let correction = Correction::of_payments(role, Change::Set(source));
        self.apply(&[correction]).await
    }

    /// The role as the file would have it.
    fn current(&self, relation: Relation, role: &str) -> Option<ColumnRoleSource> {
        let text = self.draft.merged_config_text().ok()?.text;
        let mapping = self.draft.setup.resolve_settings(&text).ok()?.mapping?;
        mapping
            .tables
            .get(&relation)?
            .column_role_source(role)
            .cloned()
    }

    fn choose(
        &mut self,
        text: &str,
        candidates: &[Candidate],
        default: Option<&str>,
    ) -> Option<Choice> {
        let question = Question {
            text,
            candidates,
            default,
        };
        self.answers.choose(&question, |_| false, self.out)
    }

    async fn correct_table(&mut self) -> Result<(), Failure> {
        print_wrapped(
            "",
            "For payments in two tables, type e instead and write a UNION, as docs/start/setup.md shows.",
            self.out,
        );
        let found = &self.draft.found;
        let asked =
            ask::ask_for_payments_table(&mut self.search.inspector, found, self.answers, self.out);
        let Some(Choice::Answer(table)) = Box::pin(asked).await else {
            return Ok(());
        };
        let mut corrections = Vec::new();
        if found
            .proposal
            .payments
            .as_ref()
            .is_none_or(|own| own.from != table)
        {
            let dependent = [
                Relation::Payments,
                Relation::Orders,
                Relation::Refunds,
                Relation::WebhookEvents,
            ];
            corrections
                .extend(dependent.map(|table| Correction::of_table(table, Change::ProposeAgain)));
        }
        let corrected = self.search.correct(self.draft, &corrections, |found| {
            found.answer_payments_table(Some(&table));
        });
        Box::pin(corrected).await
    }

    /// Many tables also hold rows of other kinds, which only the person can tell apart.
    async fn correct_rows(&mut self, relation: Relation, question: &str) -> Result<(), Failure> {
        if self.current(relation, "created_at").is_none() {
            return Ok(());
        }
        let default = match self.current(relation, "only") {
            Some(ColumnRoleSource::Where(condition)) => condition,
            Some(_) | None => ALL_ROWS.to_owned(),
        };
        let parse = |reply: &str| Ok(reply.to_owned());
        let change = match self
            .answers
            .ask_until_valid(question, &default, self.out, parse)
        {
            None => return Ok(()),
            Some(answer) if answer == default => return Ok(()),
            Some(answer) if answer == ALL_ROWS => Change::Remove,
            Some(condition) => Change::Set(ColumnRoleSource::Where(condition)),
        };
        let correction = Correction {
            relation,
            role: "only",
            change,
        };
        self.apply(&[correction]).await
    }

    /// Returns `None` if the role stays as it is.
    async fn ask_for_role(&mut self, role: OfferedRole) -> Option<Change> {
        let what = match role {
            OfferedRole::Id => "identifies a payment",
            OfferedRole::Status => "holds the status",
            OfferedRole::Amount => "holds the amount",
            OfferedRole::Currency => "holds the currency",
            OfferedRole::Address => "holds the buyer's e-mail address",
            OfferedRole::ChargeId => "holds the provider's id of the charge",
            OfferedRole::Time => "holds the time at which a payment began",
        };
        let other = if role == OfferedRole::Currency {
            "a code such as EUR"
        } else {
            OTHER_COLUMN
        };
        let offers = Box::pin(self.search.inspector.offers(role)).await;
        let current = self.current(Relation::Payments, role.name());
        let mut offered = offers.iter();
        let default = match offered.find(|offer| Some(&offer.source) == current.as_ref()) {
            Some(offer) => Some(offer.candidate.answer.clone()),
            None => current.as_ref().map(format_mapped_field_source),
        };
        let question = Question {
            text: &format!(
                "Which column {what}? You can also type {other}, or an SQL expression over the row t."
            ),
            candidates: &offers
                .iter()
                .map(|offer| offer.candidate.clone())
                .collect::<Vec<_>>(),
            default: default.as_deref(),
        };
        let Choice::Answer(answer) = self.answers.choose(&question, |_| true, self.out)? else {
            let is_required = matches!(role, OfferedRole::Id | OfferedRole::Time);
            return (!is_required && current.is_some()).then_some(Change::Remove);
        };
        if default.as_ref() == Some(&answer) {
            return current.map(Change::Set);
        }
        if let Some(offer) = offers
            .into_iter()
            .find(|offer| offer.candidate.answer == answer)
        {
            return Some(Change::Set(offer.source));
        }
        let code = ask::currency_code(&answer);
        let typed = self.draft.found.column_or_expression(answer);
        let is_column = matches!(typed, ColumnRoleSource::One(_));
        if role == OfferedRole::Currency && !is_column {
            return Some(Change::Set(code.unwrap_or(typed)));
        }
        Some(Change::Set(typed))
    }

    pub async fn correct_role(&mut self, role: OfferedRole) -> Result<(), Failure> {
        let Some(change) = Box::pin(self.ask_for_role(role)).await else {
            return Ok(());
        };
        let current = self.current(Relation::Payments, role.name());
        let dependent: &[&'static str] = match role {
            _ if current.map(Change::Set).as_ref() == Some(&change) => &[],
            OfferedRole::Status => &STATUS_LISTS,
            OfferedRole::Amount => &["amount_unit"],
            OfferedRole::Time => &["time_zone"],
            OfferedRole::Id
            | OfferedRole::Currency
            | OfferedRole::Address
            | OfferedRole::ChargeId => &[],
        };
        let mut corrections: Vec<Correction> = dependent
            .iter()
            .map(|role| Correction::of_payments(role, Change::ProposeAgain))
            .collect();
        corrections.push(Correction::of_payments(role.name(), change));
        self.apply(&corrections).await
    }

    async fn correct_amount(&mut self) -> Result<(), Failure> {
        Box::pin(self.correct_role(OfferedRole::Amount)).await?;
        if self.current(Relation::Payments, "amount").is_none() {
            return Ok(());
        }
        let units = [
            Candidate::new("minor", "such as cents"),
            Candidate::new("major", "such as euros"),
        ];
        let unit = self.current(Relation::Payments, "amount_unit");
        let unit = unit.as_ref().map(format_mapped_field_source);
        if let Some(Choice::Answer(unit)) =
            self.choose("In which unit are the amounts?", &units, unit.as_deref())
        {
            self.set("amount_unit", ColumnRoleSource::One(unit)).await?;
        }
        Box::pin(self.correct_role(OfferedRole::Currency)).await
    }

    async fn correct_time(&mut self) -> Result<(), Failure> {
        Box::pin(self.correct_role(OfferedRole::Time)).await?;
        let found = &self.draft.found;
        if let Some(payments) = &found.proposal.payments
            && found.may_need_time_zone()
            && let Some(zone) = ask::ask_for_time_zone(payments, self.answers, self.out)
        {
            self.set("time_zone", zone).await?;
        }
        Ok(())
    }

    async fn correct_order(&mut self) -> Result<(), Failure> {
        let current = self.current(Relation::Payments, "order_id").map(|_| KEEP);
        let found = &self.draft.found;
        let asked = ask::ask_for_orders(
            &mut self.search.inspector,
            found,
            current,
            self.answers,
            self.out,
        );
        if let Some(answer) = Box::pin(asked).await {
            let order_id = match &answer {
                ask::OrderAnswer::Reference(_) => Change::ProposeAgain,
                ask::OrderAnswer::Typed(text) => {
                    Change::Set(found.column_or_expression(text.clone()))
                }
                ask::OrderAnswer::None => Change::Remove,
            };
            let corrections = [
                Correction::of_table(Relation::Orders, Change::ProposeAgain),
                Correction::of_payments("order_paid", Change::ProposeAgain),
                Correction::of_payments("order_id", order_id),
            ];
            let corrected = self
                .search
                .correct(self.draft, &corrections, |found| answer.apply_to(found));
            Box::pin(corrected).await?;
        }
        let Some(times) = self.current(Relation::Payments, "order_paid") else {
            return Ok(());
        };
        let (counts, times) = (self.draft.found.orders, format_mapped_field_source(&times));
        match ask::ask_how_often_paid(counts, &times, self.answers, self.out) {
            Some(times) => self.set("order_paid", times).await,
            None => Ok(()),
        }
    }

    async fn correct_keys(&mut self) -> Result<(), Failure> {
        if self.draft.found.proposal.records.is_none() {
            let text = "No table of idempotency records is proposed. If your service has one, type e and add its \
                section, as docs/reference/mapping.md describes it.";
            print_wrapped("", text, self.out);
            return Ok(());
        }
        ask::confirm_records(&mut self.draft.found, self.answers, self.out);
        let Some(records) = &self.draft.found.proposal.records else {
            let link = Correction::of_payments("record", Change::Remove);
            let table = Correction::of_table(Relation::IdempotencyKeys, Change::Remove);
            return self.apply(&[link, table]).await;
        };
        if records.column("lease").is_none() {
            return Ok(());
        }
        let Some(lease) = ask::recovery::ask_for_lease_duration(records, self.answers, self.out)
        else {
            return Ok(());
        };
        let correction = Correction {
            relation: Relation::IdempotencyKeys,
            role: "lease",
            change: Change::Set(lease),
        };
        self.apply(&[correction]).await
    }

    async fn correct_status(&mut self) -> Result<Option<NamedStatus>, Failure> {
        if self.current(Relation::Payments, "status").is_none() {
            return Box::pin(self.correct_paid_mark()).await.map(|()| None);
        }
        let mut candidates = Vec::new();
        let (shown, now) = (self.shown, clock::now().0);
        for line in shown.iter().flat_map(|shown| &shown.sampled.statuses) {
            if let Some((status, shown)) = line.status.as_ref().zip(shown) {
                candidates.push(Candidate::new(status, shown.shown_by(line, now)));
            }
        }
        candidates.push(Candidate::new(OTHER_COLUMN, "the status is somewhere else"));
        candidates.push(Candidate::new(CONDITION, "no status shows what is paid"));
        let question = Question {
            text: "Which status counts wrongly? You can also type one that no row has yet.",
            candidates: &candidates,
            default: None,
        };
        let Some(Choice::Answer(answer)) = self.answers.choose(&question, |_| true, self.out)
        else {
            return Ok(None);
        };
        match answer.as_str() {
            OTHER_COLUMN => Box::pin(self.correct_role(OfferedRole::Status)).await?,
            CONDITION => Box::pin(self.correct_paid_mark()).await?,
            status => {
                let counts_as = Box::pin(self.ask_for_meaning(status)).await?;
                return Ok(counts_as.map(|counts_as| NamedStatus {
                    status: answer,
                    counts_as,
                }));
            }
        }
        Ok(None)
    }

    /// Moves a status to the state that a person names, and returns what it then counts as.
    pub async fn ask_for_meaning(
        &mut self,
        status: &str,
    ) -> Result<Option<PaymentRowState>, Failure> {
        let mut text = format!("What does the status {status} mean?");
        if let Some(shown) = self.shown
            && let Some(line) =
                (shown.sampled.statuses.iter()).find(|line| line.status.as_deref() == Some(status))
        {
            let evidence = shown.shown_by(line, clock::now().0);
            text = format!("{text} {} payments have it: {evidence}.", line.rows);
        }
        let candidates = STATES.map(|(state, meaning, _)| Candidate::new(state, meaning));
        let Some(Choice::Answer(answer)) = self.choose(&text, &candidates, None) else {
            return Ok(None);
        };
        let Some((state, _, counts_as)) = STATES.into_iter().find(|(state, ..)| *state == answer)
        else {
            return Ok(None);
        };
        let list = self.current(Relation::Payments, state);
        let known = list
            .iter()
            .flat_map(ColumnRoleSource::column_names_or_status_values);
        let mut statuses: Vec<String> = known.cloned().collect();
        if !statuses.iter().any(|known| known == status) {
            statuses.push(status.to_owned());
        }
        self.set(state, ColumnRoleSource::Many(statuses)).await?;
        Ok(Some(counts_as))
    }

    async fn correct_paid_mark(&mut self) -> Result<(), Failure> {
        let marks = self.draft.found.paid_marks.clone();
        let mut candidates: Vec<Candidate> = marks.iter().map(PaidMark::candidate).collect();
        candidates.push(Candidate::new(OTHER_COLUMN, "a column holds a status"));
        let question = Question {
            text: "What shows that a payment is paid? You can also type an SQL condition on the row t. All other rows count as open.",
            candidates: &candidates,
            default: None,
        };
        let Some(Choice::Answer(answer)) = self.answers.choose(&question, |_| true, self.out)
        else {
            return Ok(());
        };
        if answer == OTHER_COLUMN {
            return Box::pin(self.correct_role(OfferedRole::Status)).await;
        }
        let offered = marks
            .into_iter()
            .find(|mark| mark.candidate().answer == answer);
        let mark = offered.unwrap_or_else(|| PaidMark::typed(answer));
        let Some(payments) = &self.draft.found.proposal.payments else {
            return Ok(());
        };
        let corrections = corrections_for_mark(payments.clone(), &mark);
        self.apply(&corrections).await
    }
}

/// Conditions take the place of the status and of all its lists.
fn corrections_for_mark(mut payments: ProposedTableMapping, mark: &PaidMark) -> Vec<Correction> {
    mark.map(&mut payments, Basis::Answered);
    let mut corrections = vec![Correction::of_payments("status", Change::Remove)];
    for state in STATUS_LISTS {
        let change = match payments
            .field_mapping_for_role(state)
            .map(|entry| &entry.source)
        {
            Some(condition @ ColumnRoleSource::Where(_)) => Change::Set(condition.clone()),
            Some(_) | None => Change::Remove,
        };
        corrections.push(Correction::of_payments(state, change));
    }
    corrections
}
