//! Words the comparison of a mapping, so that it fits a screen of 80 by 24.

use super::{Comparison, FirstCheck, OldProblem};
use crate::cli::init::format_mapped_field_source;
use document::{Document, Text, Tone};
use engine::clock;
use mapping::{ColumnRoleSource, KEYS_IN_PAYMENTS_TABLE_MARKER, Relation, RelationMapping};
use monitor::alarm::Level;
use payments::record::PaymentRowState;
use payments::time::{Instant, Seconds, age, format_duration_for_prose};
use rehearsal::comparison::{Cause, StatusLine};

const NONE: &str = "none";
const MAX_VALUE_WIDTH: usize = 24;
const MAX_STATUSES: usize = 7;
const MAX_GROUPS: usize = 4;
const MAX_NAMED_PAYMENTS: usize = 3;
const DATES_WITHOUT_YEAR: Seconds = Seconds(300 * 86_400);

/// The roles of a mapping that list the statuses of each state.
const LISTS_OF_STATES: [(PaymentRowState, &[&str]); 5] = [
    (PaymentRowState::Paid, &["succeeded"]),
    (PaymentRowState::Refunded, &["refunded"]),
    (PaymentRowState::Unfinished, &["created", "open", "unknown"]),
    (PaymentRowState::Failed, &["failed"]),
    (PaymentRowState::Unrecognised, &["not_named"]),
];

/// A numbered line of the comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Line {
    Payments,
    Status,
    Amount,
    Order,
    Address,
    ChargeId,
    Time,
    Keys,
}

impl Line {
    const ALL: [Self; 8] = [
        Self::Payments,
        Self::Status,
        Self::Amount,
        Self::Order,
        Self::Address,
        Self::ChargeId,
        Self::Time,
        Self::Keys,
    ];

    /// Returns the line that has this number or name.
    pub fn named(reply: &str) -> Option<Self> {
        let mut lines = (1_usize..).zip(Self::ALL);
        let found = lines.find(|(number, line)| {
            reply.parse() == Ok(*number) || reply.eq_ignore_ascii_case(line.name())
        });
        found.map(|(_, line)| line)
    }

    fn name(self) -> &'static str {
        match self {
            Self::Payments => "payments",
            Self::Status => "status",
            Self::Amount => "amount",
            Self::Order => "order",
            Self::Address => "address",
            Self::ChargeId => "charge id",
            Self::Time => "time",
            Self::Keys => "keys",
        }
    }

    /// The roles that the line shows, as `not_confirmed` names them.
    fn roles(self) -> &'static [&'static str] {
        match self {
            Self::Payments => &["payments.from"],
            Self::Status => &["payments.status", "payments.succeeded", "payments.open"],
            Self::Amount => &[
                "payments.amount",
                "payments.amount_unit",
                "payments.currency",
            ],
            Self::Order => &["payments.order_id", "orders.from"],
            Self::Address => &["payments.email"],
            Self::ChargeId => &["payments.provider_ref"],
            Self::Time => &["payments.created_at", "payments.time_zone"],
            Self::Keys => &["idempotency_keys.from", "idempotency_keys.lease"],
        }
    }
}

/// What a line maps, and what the rows and charges say about that.
struct Entry {
    value: String,
    evidence: Text,
}

impl Entry {
    fn new(value: impl Into<String>, evidence: impl Into<Text>) -> Self {
        Self {
            value: value.into(),
            evidence: evidence.into(),
        }
    }
}

impl Comparison {
    pub fn to_document(&self) -> Document {
        let now = clock::now().0;
        let mut page = Document::default();
        page.add_section(self.title(now));
        let mut rows = Vec::new();
        for (number, line) in (1..).zip(Line::ALL) {
            let mut name = format!("{number}  {}", line.name());
            let mut entries = self.entries(line, now);
            if let Some((first, candidates)) = entries.first_mut().zip(self.candidates.get(&line)) {
                first.evidence = Text::toned(Tone::Unknown, candidates);
            }
            for Entry { value, evidence } in entries {
                let mut value = Text::from(shorten(&value));
                if !name.is_empty() && self.is_unsure(line) {
                    value = value + Text::toned(Tone::Unknown, " ?");
                }
                rows.push(vec![std::mem::take(&mut name).into(), value, evidence]);
            }
        }
        page.add_table(&["line", "mapped", "evidence"], rows);
        if Line::ALL.into_iter().any(|line| self.is_unsure(line)) {
            page.add_paragraph("A ? marks a guess or a contradiction.");
        }
        page.add_blank_line();
        self.add_history(&mut page);
        self.check.add_to(&mut page);
        page
    }

    /// The lines that say "none".
    pub fn unmapped_lines(&self) -> impl Iterator<Item = Line> {
        let now = clock::now().0;
        Line::ALL.into_iter().filter(move |line| {
            let entries = self.entries(*line, now);
            entries.first().is_some_and(|first| first.value == NONE)
        })
    }

    fn title(&self, now: Instant) -> String {
        let sampled = &self.sampled;
        let subject = if self.has_charges() {
            format!("{} charges at {}", sampled.charges, self.providers())
        } else {
            format!("its {} newest payments", sampled.rows)
        };
        match sampled.from.zip(sampled.to) {
            Some((from, to)) => format!("Your mapping beside {subject}, {}", period(from, to, now)),
            None => "Your mapping".to_owned(),
        }
    }

    fn has_charges(&self) -> bool {
        self.sampled.charges > 0
    }

    fn providers(&self) -> String {
        let names = self.sampled.providers.iter().map(ToString::to_string);
        names.collect::<Vec<_>>().join(" and ")
    }

    fn table(&self, relation: Relation) -> Option<&RelationMapping> {
        self.mapping.tables.get(&relation)
    }

    fn role(&self, relation: Relation, role: &str) -> Option<String> {
        let source = self.table(relation)?.column_role_source(role)?;
        Some(format_mapped_field_source(source))
    }

    fn is_unsure(&self, line: Line) -> bool {
        let mut guesses = self.mapping.not_confirmed.iter();
        guesses.any(|role| line.roles().contains(&role.as_str()))
    }

    fn entries(&self, line: Line, now: Instant) -> Vec<Entry> {
        let Some(payments) = self.table(Relation::Payments) else {
            return match line {
                Line::Payments => vec![Entry::new(NONE, "")],
                Line::Keys => vec![self.keys()],
                Line::Status
                | Line::Amount
                | Line::Order
                | Line::Address
                | Line::ChargeId
                | Line::Time => Vec::new(),
            };
        };
        match line {
            Line::Payments => self.tables(payments),
            Line::Status => self.statuses(payments, now),
            Line::Amount => vec![self.amount()],
            Line::Order => vec![self.order()],
            Line::Address => vec![self.address()],
            Line::ChargeId => vec![self.charge_id()],
            Line::Time => vec![self.time()],
            Line::Keys => vec![self.keys()],
        }
    }

    fn tables(&self, payments: &RelationMapping) -> Vec<Entry> {
        let held = format!("holds {} of the charges", self.sampled.charges_with_row);
        let held = if self.has_charges() {
            held.as_str()
        } else {
            ""
        };
        let mut entries = vec![Entry::new(table_name(payments), held)];
        if let Some(condition) = self.role(Relation::Payments, "only") {
            entries.push(Entry::new("  only if", shorten(&condition)));
        }
        if let shared @ 1.. = self.sampled.charges_in_several_rows {
            let evidence = format!("{shared} of them in more than one row");
            entries.push(Entry::new("", Text::toned(Tone::Unknown, evidence)));
        }
        if let older @ 1.. = self.sampled.charges_before_first_row {
            let evidence = format!("{older} older ones have no row, and are left out");
            entries.push(Entry::new("", Text::toned(Tone::Unknown, evidence)));
        }
        for group in &self.sampled.disagreements {
            if let Cause::OtherTable { table } = &group.cause {
                let evidence = format!("holds {} more, and is not mapped", group.count);
                entries.push(Entry::new(
                    bare(table),
                    Text::toned(Tone::Unknown, evidence),
                ));
            }
        }
        entries
    }

    fn statuses(&self, payments: &RelationMapping, now: Instant) -> Vec<Entry> {
        let name = match (
            payments.column_role_source("status"),
            payments.column_role_source("succeeded"),
        ) {
            (Some(status), _) => format_mapped_field_source(status),
            (None, Some(ColumnRoleSource::Where(all))) if all == "true" => {
                "every row is paid".to_owned()
            }
            (None, Some(paid)) => format!("paid if {}", format_mapped_field_source(paid)),
            (None, None) => NONE.to_owned(),
        };
        let statuses = &self.sampled.statuses;
        let last = if self.has_charges() {
            format!("at {}", self.providers())
        } else {
            "age".to_owned()
        };
        let heads = if statuses.is_empty() {
            "no row shows one yet".to_owned()
        } else {
            format!("rows  counts as  {last}")
        };
        let mut entries = vec![Entry::new(name, Text::faint(heads))];
        // Those that need a look must not be cut off.
        let mut shown: Vec<&StatusLine> = statuses.iter().collect();
        if shown.len() > MAX_STATUSES {
            shown.sort_by_key(|status| !self.is_questioned(status));
            shown.truncate(MAX_STATUSES - 1);
        }
        entries.extend(shown.iter().map(|status| self.status(status, now)));
        let others = describe_other_statuses(payments, &shown);
        match statuses.len() - shown.len() {
            0 => entries.extend(others.map(|others| Entry::new("  without rows", others))),
            _ => entries.push(Entry::new("  others", others.unwrap_or_default())),
        }
        entries
    }

    /// Whether a status has no state, or one that its charges speak against.
    fn is_questioned(&self, line: &StatusLine) -> bool {
        let cause = Cause::Status {
            status: line.status.clone(),
            counts_as: line.counts_as,
        };
        let mut groups = self.sampled.disagreements.iter();
        line.counts_as == PaymentRowState::Unrecognised
            || groups.any(|group| group.cause == cause && !group.in_history.is_empty())
    }

    fn status(&self, line: &StatusLine, now: Instant) -> Entry {
        let state = state_name(line.counts_as);
        let state = match line.counts_as {
            PaymentRowState::Unrecognised => Text::toned(Tone::Unknown, format!("{:11}", "?")),
            _ if self.is_questioned(line) => {
                Text::toned(Tone::Unknown, format!("{:11}", format!("{state} ?")))
            }
            PaymentRowState::Paid
            | PaymentRowState::Refunded
            | PaymentRowState::Unfinished
            | PaymentRowState::Failed => Text::from(format!("{state:11}")),
        };
        let evidence = Text::from(format!("{:>4}  ", line.rows)) + state + self.shown_by(line, now);
        Entry::new(format!("  {}", status_name(line)), evidence)
    }

    /// What the charges of a status show, or else how old its rows are.
    pub fn shown_by(&self, line: &StatusLine, now: Instant) -> String {
        if !self.has_charges() {
            let [newest, oldest] =
                [line.newest, line.oldest].map(|at| format_duration_for_prose(age(at, now)));
            return if newest == oldest {
                newest
            } else {
                format!("{newest} to {oldest}")
            };
        }
        let counts = [
            (line.paid, "paid"),
            (line.refunded, "refunded"),
            (line.pending, "pending"),
            (line.declined, "declined"),
            (line.no_charge, "none"),
        ];
        let counts = counts.iter().filter(|(count, _)| *count > 0);
        let counts = counts.map(|(count, what)| format!("{count} {what}"));
        counts.collect::<Vec<_>>().join(", ")
    }

    fn amount(&self) -> Entry {
        let Some(amount) = self.role(Relation::Payments, "amount") else {
            return Entry::new(NONE, "sums use the charges' amounts");
        };
        let currency = [Relation::Payments, Relation::Orders]
            .into_iter()
            .find_map(|relation| self.table(relation)?.column_role_source("currency"));
        let mut facts = Vec::new();
        let amounts = self.sampled.amounts;
        if amounts.tried > 0 {
            facts.push(format!("agrees in {} of {}", amounts.agreed, amounts.tried));
        } else if let Some(unit) = self.role(Relation::Payments, "amount_unit") {
            facts.push(format!("in {unit} units"));
        }
        match currency {
            Some(ColumnRoleSource::Value(code)) => facts.push(format!("always {code}")),
            Some(_) => {}
            None => facts.push("without a currency".to_owned()),
        }
        Entry::new(amount, facts.join(", "))
    }

    fn order(&self) -> Entry {
        let Some(order) = self.role(Relation::Payments, "order_id") else {
            return Entry::new(NONE, "an order that is paid twice is not noticed");
        };
        let mut evidence = self.of_rows(self.sampled.rows_with_order);
        if let again @ 1.. = self.sampled.orders_paid_again {
            evidence = format!("{evidence}; {again} paid more than once");
        }
        match self.table(Relation::Orders) {
            Some(orders) => Entry::new(table_name(orders), evidence),
            None => Entry::new(order, evidence),
        }
    }

    fn of_rows(&self, count: usize) -> String {
        format!("set in {count} of {}", self.sampled.rows)
    }

    fn address(&self) -> Entry {
        if let Some(own) = self.role(Relation::Payments, "email") {
            return Entry::new(own, self.of_rows(self.sampled.rows_with_address));
        }
        if let Some(of_order) = self.role(Relation::Orders, "email") {
            return Entry::new(of_order, "of the order");
        }
        match self.sampled.charges_with_address {
            0 => Entry::new(NONE, "tickets cannot search by address"),
            count => {
                let (provider, all) = (self.providers(), self.sampled.charges);
                Entry::new(NONE, format!("{provider} has it for {count} of {all}"))
            }
        }
    }

    fn charge_id(&self) -> Entry {
        let id = self.role(Relation::Payments, "provider_ref");
        let id = id.unwrap_or_else(|| NONE.to_owned());
        if !self.has_charges() {
            return Entry::new(id, "");
        }
        let (stored, linked) = (self.sampled.charges_stored, self.sampled.charges_linked);
        let evidence = match linked {
            0 => format!("has the ids of {stored} charges"),
            _ => format!("has the ids of {stored} charges; {linked} carry an id of yours"),
        };
        Entry::new(id, evidence)
    }

    fn time(&self) -> Entry {
        let time = self.role(Relation::Payments, "created_at");
        let mut facts = Vec::from_iter(self.role(Relation::Payments, "time_zone"));
        let times = self.sampled.times;
        if times.tried > 0 {
            facts.push(format!(
                "within an hour in {} of {}",
                times.agreed, times.tried
            ));
        }
        Entry::new(time.unwrap_or_default(), facts.join(", "))
    }

    fn keys(&self) -> Entry {
        let Some(keys) = self.table(Relation::IdempotencyKeys) else {
            return Entry::new(NONE, "");
        };
        let role = |name| self.role(Relation::IdempotencyKeys, name);
        if keys.from == KEYS_IN_PAYMENTS_TABLE_MARKER {
            return Entry::new(role("key").unwrap_or_default(), "on the payments");
        }
        let lease = match ["lease_until", "locked_at", "lease"].map(role) {
            [Some(until), ..] => format!("lease in {until}"),
            [None, Some(since), Some(length)] => format!("lease of {length} from {since}"),
            [None, ..] => "no lease".to_owned(),
        };
        let sent = role("provider_key").map(|key| format!(", sent as {}", shorten(&key)));
        Entry::new(table_name(keys), lease + &sent.unwrap_or_default())
    }

    fn add_history(&self, page: &mut Document) {
        let mut add = |text: String| page.add_item(Text::toned(Tone::Unknown, " ? "), text);
        if let Some(why) = &self.sampled.obstacle {
            let why = why.trim_end_matches('.');
            if !self.check.line.contains(why) {
                add(format!("The charges could not be compared: {why}."));
            }
        }
        if self.rules.is_none() {
            add(
                "This review skips the invariants, to stay quick. unstuck check --full checks them."
                    .to_owned(),
            );
        }
        if self.old_problems.is_empty() {
            return;
        }
        add("The mapping disagrees with these older payments:".to_owned());
        for OldProblem { what, payments } in self.old_problems.iter().take(MAX_GROUPS) {
            let mut names: Vec<&str> = payments.iter().map(String::as_str).collect();
            if names.len() > MAX_NAMED_PAYMENTS {
                names.splice(MAX_NAMED_PAYMENTS.., ["..."]);
            }
            let count = format!("{:>6}  ", payments.len());
            page.add_item(count, format!("{what}: {}", names.join(", ")));
        }
        if let Some(rest @ [_, ..]) = self.old_problems.get(MAX_GROUPS..) {
            let count: usize = rest.iter().map(|problem| problem.payments.len()).sum();
            page.add_item(format!("{count:>6}  "), "others");
        }
    }
}

impl FirstCheck {
    pub fn add_to(&self, page: &mut Document) {
        let tone = match self.level {
            Level::Ok => Tone::Good,
            Level::Caution => Tone::Caution,
            Level::NotKnown => Tone::Unknown,
            Level::Critical => Tone::Critical,
        };
        let lead = Text::toned(tone, format!("{} ", self.level.line_marker()));
        page.add_item(lead, format!("check says {}", self.line));
    }
}

/// Says what the statuses without a line count as, because Enter confirms them too.
fn describe_other_statuses(payments: &RelationMapping, shown: &[&StatusLine]) -> Option<String> {
    let is_shown = |status: &String| {
        shown
            .iter()
            .any(|line| line.status.as_ref() == Some(status))
    };
    let mut states = Vec::new();
    for (state, lists) in LISTS_OF_STATES {
        let mut others = Vec::new();
        for list in lists {
            if let Some(ColumnRoleSource::Many(statuses)) = payments.column_role_source(list) {
                others.extend(statuses.iter().filter(|status| !is_shown(status)).cloned());
            }
        }
        if !others.is_empty() {
            states.push(format!("{}: {}", state_name(state), others.join(", ")));
        }
    }
    (!states.is_empty()).then(|| states.join("; "))
}

/// A phrase that follows a number of payments.
pub(super) fn describe_cause(cause: &Cause) -> String {
    match cause {
        Cause::Status {
            status: Some(status),
            ..
        } => format!("with the status {}", shorten(status)),
        Cause::Status { counts_as, .. } => format!("whose row is {}", state_name(*counts_as)),
        Cause::OtherTable { table } => format!("in {}", shorten(bare(table))),
        Cause::NoRow => "without a row".to_owned(),
        Cause::Finding { kind } => kind.label().to_owned(),
    }
}

/// The status, or where there is none, what its rows count as.
fn status_name(line: &StatusLine) -> &str {
    line.status.as_deref().unwrap_or(state_name(line.counts_as))
}

fn state_name(state: PaymentRowState) -> &'static str {
    match state {
        PaymentRowState::Paid => "paid",
        PaymentRowState::Refunded => "refunded",
        PaymentRowState::Unfinished => "open",
        PaymentRowState::Failed => "failed",
        PaymentRowState::Unrecognised => "in no state",
    }
}

fn table_name(table: &RelationMapping) -> &str {
    if table.from.trim_start().to_lowercase().starts_with("select") {
        return "a SELECT";
    }
    bare(&table.from)
}

fn bare(table: &str) -> &str {
    table.strip_prefix("public.").unwrap_or(table)
}

/// The file has the whole text.
fn shorten(text: &str) -> String {
    let text = text.replace('\n', " ");
    if text.chars().count() <= MAX_VALUE_WIDTH {
        return text;
    }
    let start: String = text.chars().take(MAX_VALUE_WIDTH - 3).collect();
    format!("{start}...")
}

/// Times are in UTC, and are given only within one day.
fn period(from: Instant, to: Instant, now: Instant) -> String {
    let day = |at: Instant| match at.date_naive() {
        date if date == now.date_naive() => "today".to_owned(),
        _ if age(at, now) < DATES_WITHOUT_YEAR => at.format("%-d %B").to_string(),
        _ => at.format("%-d %B %Y").to_string(),
    };
    if from.date_naive() != to.date_naive() {
        return format!("{} to {}", day(from), day(to));
    }
    let [start, end] = [from, to].map(|at| at.format("%H:%M").to_string());
    if start == end {
        return format!("{}, {start}", day(from));
    }
    format!("{}, {start} to {end}", day(from))
}
