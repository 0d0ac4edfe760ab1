//! The questions behind the numbered lines of the comparison. Each offers candidates, and takes an SQL expression.

use discover::{
    Basis, Candidate, Change, Correction, OfferedRole, PaidMark, ProposedTableMapping, STATUS_LISTS,
};
use engine::clock;
use mapping::{ColumnRoleSource, Relation};

use crate::cli::init::ask::{self, Choice, PromptInputReader, Question};
use crate::cli::init::draft::ConfigDraft;
use crate::cli::init::show::{format_mapped_field_source, print_wrapped};
use crate::cli::init::tables::TableSearch;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse::comparison::{Comparison, Line};

const STATES: [(&str, &str); 6] = [
    ("succeeded", "paid"),
    ("open", "waiting for the result"),
    ("failed", "declined or cancelled"),
    ("refunded", "paid and refunded"),
    ("created", "not sent to the provider yet"),
    ("unknown", "the call timed out"),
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

/// Returns what could fill a line that says "none", the best first.
pub async fn candidates_for(
    line: Line,
    search: &mut TableSearch<'_>,
    draft: &ConfigDraft<'_>,
) -> Vec<Candidate> {
    let role = match line {
        Line::Status => OfferedRole::Status,
        Line::Amount => OfferedRole::Amount,
        Line::Address => OfferedRole::Address,
        Line::ChargeId => OfferedRole::ChargeId,
        Line::Order => {
            let orders = search.inspector.order_candidates(&draft.found, None).await;
            return orders.into_iter().map(|one| one.candidate).collect();
        }
        Line::Keys => return search.inspector.record_candidates(&draft.found).await,
        Line::Payments | Line::Time => return Vec::new(),
    };
    let offers = Box::pin(search.inspector.offers(role)).await;
    offers.into_iter().map(|offer| offer.candidate).collect()
}

impl Dialog<'_, '_, '_, '_, '_> {
    pub async fn correct(&mut self, line: Line) -> Result<(), Failure> {
        if self.draft.found.proposal.payments.is_none() && line != Line::Keys {
            return Box::pin(self.correct_table()).await;
        }
        match line {
            Line::Payments => {
                Box::pin(self.correct_table()).await?;
                Box::pin(self.correct_rows(Relation::Payments, WHICH_PAYMENTS)).await?;
            }
            Line::Status => Box::pin(self.correct_status()).await?,
            Line::Amount => Box::pin(self.correct_amount()).await?,
            Line::Order => Box::pin(self.correct_order()).await?,
            Line::Address => Box::pin(self.correct_role(OfferedRole::Address)).await?,
            Line::ChargeId => Box::pin(self.correct_role(OfferedRole::ChargeId)).await?,
            Line::Time => Box::pin(self.correct_time()).await?,
            Line::Keys => {
                Box::pin(self.choose_records()).await?;
                Box::pin(self.correct_rows(Relation::IdempotencyKeys, WHICH_RECORDS)).await?;
                if self
                    .draft
                    .role(Relation::IdempotencyKeys, "lease")
                    .is_some()
                {
                    self.ask_for_lease()?;
                }
            }
        }
        Ok(())
    }

    async fn apply(&mut self, corrections: &[Correction]) -> Result<(), Failure> {
        Box::pin(self.search.correct(self.draft, corrections, |_| {})).await
    }

    async fn set(&mut self, role: &'static str, source: ColumnRoleSource) -> Result<(), Failure> {
        let correction = Correction::of_payments(role, Change::Set(source));
        self.apply(&[correction]).await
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
            "For payments in two tables, type e instead and write a UNION, as docs/reference/mapping.md shows.",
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
        if self.draft.role(relation, "created_at").is_none() {
            return Ok(());
        }
        let default = match self.draft.role(relation, "only") {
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
        let mut corrections = vec![Correction {
            relation,
            role: "only",
            change,
        }];
        // Records of another kind of request may be tied to the payments in another way.
        if relation == Relation::IdempotencyKeys {
            corrections.push(Correction::of_payments("record", Change::ProposeAgain));
            corrections.push(Correction {
                relation,
                role: "payment_id",
                change: Change::ProposeAgain,
            });
        }
        self.apply(&corrections).await
    }

    /// Returns `None` if the role stays as it is.
    async fn ask_for_role(&mut self, role: OfferedRole) -> Option<Change> {
        let what = match role {
            OfferedRole::Id => "identifies a payment",
            OfferedRole::Status => "holds the status",
            OfferedRole::Amount => "holds the amount",
            OfferedRole::Currency => "holds the currency",
            OfferedRole::Address => "holds the buyer's e-mail address",
            OfferedRole::Payer => "identifies the payer",
            OfferedRole::ChargeId => "holds the provider's id of the charge",
            OfferedRole::Time => "holds the time at which a payment began",
        };
        let other = if role == OfferedRole::Currency {
            "a code such as EUR"
        } else {
            OTHER_COLUMN
        };
        let offers = Box::pin(self.search.inspector.offers(role)).await;
        let current = self.draft.role(Relation::Payments, role.name());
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
        let code = ask::typed::parse_currency(&answer);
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
        let current = self.draft.role(Relation::Payments, role.name());
        let dependent: &[&'static str] = match role {
            _ if current.map(Change::Set).as_ref() == Some(&change) => &[],
            OfferedRole::Status => &STATUS_LISTS,
            OfferedRole::Amount => &["amount_unit"],
            OfferedRole::Time => &["time_zone"],
            OfferedRole::Id
            | OfferedRole::Currency
            | OfferedRole::Address
            | OfferedRole::Payer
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
        if self.draft.role(Relation::Payments, "amount").is_none() {
            return Ok(());
        }
        let units = [
            Candidate::new("minor", "such as cents"),
            Candidate::new("major", "such as euros"),
        ];
        let unit = self.draft.role(Relation::Payments, "amount_unit");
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
            && let Some(zone) = ask::ask_for_time_zone(
                &payments.from,
                payments.column("time_zone"),
                self.answers,
                self.out,
            )
        {
            self.set("time_zone", zone).await?;
        }
        Ok(())
    }

    async fn correct_order(&mut self) -> Result<(), Failure> {
        let current = self.draft.role(Relation::Payments, "order_id");
        Box::pin(self.choose_orders(current.as_ref().map_or(ask::SKIP, |_| KEEP))).await?;
        if self.draft.role(Relation::Orders, "id").is_none()
            && let Some(order) = self.draft.role(Relation::Payments, "order_id")
            && Some(&order) == current.as_ref()
        {
            let question = format!(
                "Do payments with the same {} belong to one order?",
                format_mapped_field_source(&order)
            );
            let (order, paid) = match self.answers.confirm(&question, ask::SKIP, self.out) {
                Some(true) => (Change::Set(order), None),
                Some(false) => (Change::Remove, Some(Change::Remove)),
                None => return Ok(()),
            };
            let paid = paid.map(|change| Correction::of_payments("order_paid", change));
            let corrections = Vec::from_iter(
                paid.into_iter()
                    .chain([Correction::of_payments("order_id", order)]),
            );
            self.apply(&corrections).await?;
        }
        self.ask_how_often_paid()
    }

    /// `current` is the answer that keeps the orders as they are.
    pub async fn choose_orders(&mut self, current: &str) -> Result<(), Failure> {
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
                ask::OrderAnswer::Reference(_) => Some(Change::ProposeAgain),
                ask::OrderAnswer::Typed(text) => {
                    Some(Change::Set(found.column_or_expression(text.clone())))
                }
                // Without a table, the order's number still shows a double charge.
                ask::OrderAnswer::None => None,
            };
            let mut corrections =
                vec![Correction::of_table(Relation::Orders, Change::ProposeAgain)];
            if let Some(change) = order_id {
                corrections.push(Correction::of_payments("order_paid", Change::ProposeAgain));
                corrections.push(Correction::of_payments("order_id", change));
            }
            let corrected = self
                .search
                .correct(self.draft, &corrections, |found| answer.apply_to(found));
            Box::pin(corrected).await?;
        }
        Ok(())
    }

    pub fn ask_how_often_paid(&mut self) -> Result<(), Failure> {
        if self.draft.role(Relation::Payments, "order_id").is_none() {
            return Ok(());
        }
        match ask::ask_how_often_paid(self.draft.found.orders, self.answers, self.out) {
            Some(times) => self
                .draft
                .change(Relation::Payments, "order_paid", Change::Set(times)),
            None => Ok(()),
        }
    }

    /// Enter decides nothing about a table that is not mapped yet.
    pub async fn settle_open_tables(&mut self, relation: Relation) -> Result<(), Failure> {
        if relation == Relation::Orders {
            return Box::pin(self.choose_orders(ask::SKIP)).await;
        }
        if relation == Relation::IdempotencyKeys {
            return Box::pin(self.choose_records()).await;
        }
        let question = format!(
            "Only you can map the {}: type e at the review, and write them as docs/reference/mapping.md#{} shows. \
             Go without them, so that check can be OK whatever they show?",
            relation.in_words(),
            relation.as_str()
        );
        if !self.answers.agrees(&question, self.out) {
            return Ok(());
        }
        let declined = self.search.correct(self.draft, &[], |found| {
            found.declined.insert(format!("{}.from", relation.as_str()));
        });
        Box::pin(declined).await
    }

    async fn choose_records(&mut self) -> Result<(), Failure> {
        let found = &self.draft.found;
        let records = found.proposal.idempotency_table_if_separate();
        let current = records.map(|records| records.from.clone());
        let question = Question {
            text: "Which table holds the idempotency records, with a row for each request to pay? You can also type another table's name.",
            candidates: &self.search.inspector.record_candidates(found).await,
            default: Some(current.as_deref().unwrap_or(ask::SKIP)),
        };
        let is_table = |name: &str| ask::table_named(found, name).is_some();
        let table = match self.answers.choose(&question, is_table, self.out) {
            Some(Choice::Answer(name)) => {
                ask::table_named(found, &name).map(|own| own.written.clone())
            }
            Some(Choice::None) => None,
            None => return Ok(()),
        };
        let mut corrections = Vec::new();
        if table != current {
            corrections.push(Correction::of_table(
                Relation::IdempotencyKeys,
                Change::ProposeAgain,
            ));
            corrections.push(Correction::of_payments("record", Change::ProposeAgain));
        }
        let corrected = self.search.correct(self.draft, &corrections, |found| {
            found.answer_records_table(table.as_deref());
        });
        Box::pin(corrected).await
    }

    pub fn ask_for_lease(&mut self) -> Result<(), Failure> {
        let since = self.draft.role(Relation::IdempotencyKeys, "locked_at");
        let question = format!(
            "How long after {} may a retry take a record over, such as 60s? Without an answer, {} is assumed.",
            since.as_ref().map_or_default(format_mapped_field_source),
            discover::ASSUMED_LEASE_DURATION
        );
        let Some(lease) =
            self.answers
                .ask_optional(&question, self.out, ask::typed::parse_duration)
        else {
            return Ok(());
        };
        let lease = Change::Set(ColumnRoleSource::One(lease));
        self.draft.change(Relation::IdempotencyKeys, "lease", lease)
    }

    async fn correct_status(&mut self) -> Result<(), Failure> {
        if self.draft.role(Relation::Payments, "status").is_none() {
            return Box::pin(self.correct_paid_mark()).await;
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
        let text = "Which status counts wrongly? You can also type one that no row has yet.";
        let Some(answer) = self.answers.pick(text, &candidates, |_| true, self.out) else {
            return Ok(());
        };
        match answer.as_str() {
            OTHER_COLUMN => Box::pin(self.correct_role(OfferedRole::Status)).await,
            CONDITION => Box::pin(self.correct_paid_mark()).await,
            status => Box::pin(self.ask_for_meaning(status)).await,
        }
    }

    /// Moves a status to the state that a person names, by its role or by its meaning.
    pub async fn ask_for_meaning(&mut self, status: &str) -> Result<(), Failure> {
        let mut text = format!("What does the status {status} mean?");
        if let Some(shown) = self.shown
            && let Some(line) =
                (shown.sampled.statuses.iter()).find(|line| line.status.as_deref() == Some(status))
        {
            let evidence = shown.shown_by(line, clock::now().0);
            text = format!("{text} {} payments have it: {evidence}.", line.rows);
        }
        let states = STATES.map(|(state, meaning)| Candidate::new(state, meaning));
        let state_of = |reply: &str| {
            let mut states = STATES.into_iter();
            states.find(|(state, meaning)| {
                *state == reply || meaning.split(" or ").any(|word| word == reply)
            })
        };
        let is_state = |reply: &str| state_of(reply).is_some();
        let Some(answer) = self.answers.pick(&text, &states, is_state, self.out) else {
            return Ok(());
        };
        let Some((state, _)) = state_of(&answer) else {
            return Ok(());
        };
        let list = self.draft.role(Relation::Payments, state);
        let known = list
            .iter()
            .flat_map(ColumnRoleSource::column_names_or_status_values);
        let mut statuses: Vec<String> = known.cloned().collect();
        if !statuses.iter().any(|known| known == status) {
            statuses.push(status.to_owned());
        }
        self.set(state, ColumnRoleSource::Many(statuses)).await
    }

    pub async fn correct_paid_mark(&mut self) -> Result<(), Failure> {
        let marks = self.draft.found.paid_marks.clone();
        let mut candidates: Vec<Candidate> = marks.iter().map(PaidMark::candidate).collect();
        candidates.push(Candidate::new(OTHER_COLUMN, "a column holds a status"));
        let text = "What shows that a payment is paid? You can also type an SQL condition on the row t. All other rows count as open.";
        let Some(answer) = self.answers.pick(text, &candidates, |_| true, self.out) else {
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
