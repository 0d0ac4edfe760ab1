//! Compares recent paid rows with their charges, and learns the links, the mode and the unit of amounts.

use std::collections::BTreeSet;

use payments::calibration::learn_link;
use payments::evidence::{Mode, Observed};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::links::{LinkColumn, LinkFields, LinkTarget, Links};
use payments::money::Money;

use super::Inspector;
use super::catalogue::Column;
use super::evidence::Certainty::{Sure, Unsure};
use super::field::{self, Field};
use super::lexicon::Sense as S;
use super::names::senses;
use super::order::Joins;
use super::provider_ids::is_provider_id;
use super::values::Values;
use super::{Discovery, identity};
use mapping::Source;

/// How many paid rows are read, and how many of them the provider is asked about.
const READ: usize = 200;
const ASKED: usize = 5;

/// The positions of the first values of a sampled row. The candidates follow them.
const PROVIDER_REF: usize = 0;
const AMOUNT: usize = 1;
const ORDER: usize = 2;
const CANDIDATES: usize = 3;

/// A value of a payment or its order that the provider may know.
enum Candidate {
    /// It has its role already.
    Mapped(LinkColumn),
    /// It would become `reference`.
    PaymentToken(Column),
    /// It would become the order's code or its id.
    OrderToken(Column),
    /// It would become `provider_account`.
    Account(Source),
}

impl Candidate {
    fn target(&self) -> Option<LinkTarget> {
        match self {
            Self::Mapped(column) => Some(column.target()),
            Self::PaymentToken(_) => Some(LinkTarget::Payment),
            Self::OrderToken(_) => Some(LinkTarget::Order),
            Self::Account(_) => None,
        }
    }
}

/// Recent paid payments of different orders. Their values do not leave `discover`, except for the provider's own ids.
#[derive(Default)]
pub struct PaidSample {
    candidates: Vec<Candidate>,
    rows: Vec<Values>,
}

/// One payment to ask the provider about.
pub struct PaidPayment {
    pub provider_ref: ProviderRef,
    /// The connected accounts that the row or its parents name.
    pub accounts: Vec<ProviderAccount>,
}

/// The provider's charge for a sampled payment.
pub struct FoundCharge {
    pub charge: Observed,
    pub fields: LinkFields,
    /// The connected account on which it was found.
    pub account: Option<ProviderAccount>,
}

/// What the comparison showed. Roles that follow from it are set in the proposal.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Learned {
    pub links: Links,
    pub mode: Option<Mode>,
    /// The unit under which the amounts agree.
    pub amount_unit: Option<&'static str>,
}

impl PaidSample {
    pub fn payments(&self) -> Vec<PaidPayment> {
        let payment = |row: &Values| {
            let accounts = self
                .candidates()
                .filter(|(_, candidate)| candidate.target().is_none())
                .filter_map(|(position, _)| row.get(position))
                .filter(|value| value.starts_with("acct_"));
            PaidPayment {
                provider_ref: ProviderRef::new(row.get(PROVIDER_REF).unwrap_or_default()),
                accounts: accounts
                    .collect::<BTreeSet<_>>()
                    .into_iter()
                    .map(ProviderAccount::new)
                    .collect(),
            }
        };
        self.rows.iter().map(payment).collect()
    }

    /// Each candidate with its position in a row.
    fn candidates(&self) -> impl Iterator<Item = (usize, &Candidate)> {
        (CANDIDATES..).zip(&self.candidates)
    }
}

impl Inspector<'_> {
    pub async fn sample_paid(&self, found: &Discovery) -> PaidSample {
        let Some((table, payments)) = found.payments() else {
            return PaidSample::default();
        };
        let (Some(provider_ref), Some(is_paid)) = (
            payments.sql(table, "provider_ref"),
            payments.condition(table, &["succeeded"]),
        ) else {
            return PaidSample::default();
        };
        let mut expressions: Vec<String> = ["provider_ref", "amount", "order_id"]
            .map(|role| {
                payments
                    .sql(table, role)
                    .unwrap_or_else(|| "NULL".to_owned())
            })
            .into();
        let (candidates, their_sql): (Vec<_>, Vec<_>) = found.link_candidates().into_iter().unzip();
        expressions.extend(their_sql);
        let condition = format!("({is_paid}) AND ({provider_ref})::text <> ''");
        let mut rows = self
            .read_values(table, &expressions, &condition, READ)
            .await;
        let mut orders = BTreeSet::new();
        rows.retain(|row| {
            let is_providers =
                !found.related.has_stripe_ids || row.get(PROVIDER_REF).is_some_and(is_provider_id);
            is_providers
                && row
                    .get(ORDER)
                    .is_none_or(|order| orders.insert(order.to_owned()))
        });
        // A column without a role is a token only if no two of the recent orders share a value.
        let is_token = |position: usize| {
            let values: Vec<&str> = rows.iter().filter_map(|row| row.get(position)).collect();
            values.iter().collect::<BTreeSet<_>>().len() == values.len()
        };
        let repeated: Vec<usize> = (CANDIDATES..)
            .zip(&candidates)
            .filter(|(_, candidate)| {
                matches!(
                    candidate,
                    Candidate::PaymentToken(_) | Candidate::OrderToken(_)
                )
            })
            .map(|(position, _)| position)
            .filter(|position| !is_token(*position))
            .collect();
        rows.truncate(ASKED);
        for row in &mut rows {
            for position in &repeated {
                row.forget(*position);
            }
        }
        PaidSample { candidates, rows }
    }
}

type Pair<'a> = (&'a Values, &'a FoundCharge);

impl Discovery {
    /// The candidates with their SQL. Those that need no new role come first.
    fn link_candidates(&self) -> Vec<(Candidate, String)> {
        let Some((table, payments)) = self.payments() else {
            return Vec::new();
        };
        let mapped = |column, role| Some((Candidate::Mapped(column), payments.sql(table, role)?));
        let mut candidates = Vec::new();
        if let Some(order) = &self.related.order {
            let sql = |column| order.sql_from_payment(&Field::own(column));
            // A code is rarely equal by chance, while a row number may also be that of another shop on the account.
            let code = order.code.iter().filter(|code| **code != order.key);
            candidates
                .extend(code.map(|code| (Candidate::Mapped(LinkColumn::OrderCode), sql(code))));
            candidates.push((Candidate::Mapped(LinkColumn::Order), sql(&order.key)));
            let tokens = order.table.columns.iter().filter(|column| {
                order.hop.is_some() && identity::may_be_token(&order.table, column)
            });
            candidates
                .extend(tokens.map(|column| (Candidate::OrderToken(column.clone()), sql(column))));
            let accounts = field::accounts(&order.table, &self.tables).into_iter();
            candidates.extend(accounts.filter(|_| order.hop.is_some()).map(|account| {
                let sql = order.sql_from_payment(&account);
                (Candidate::Account(Source::Sql(sql.clone())), sql)
            }));
        } else {
            candidates.extend(mapped(LinkColumn::Order, "order_id"));
        }
        // A row that is written after the charge cannot have been named in it.
        if self.related.unpaid_orders.is_none() {
            candidates.extend(mapped(LinkColumn::Payment, "id"));
            candidates.extend(mapped(LinkColumn::Key, "provider_key"));
            // Some providers find a charge by our reference, which is then stored as their id too.
            let tokens = table.columns.iter().filter(|column| {
                let role = payments.role_of(&column.name);
                role.is_none_or(|role| role == "provider_ref")
                    && identity::may_be_token(table, column)
            });
            candidates.extend(tokens.map(|column| {
                (
                    Candidate::PaymentToken(column.clone()),
                    column.written.clone(),
                )
            }));
        }
        let accounts = field::accounts(table, &self.tables).into_iter();
        candidates.extend(
            accounts.map(|account| (Candidate::Account(account.source()), account.sql("t"))),
        );
        candidates
    }

    /// Learns from the charges of the sampled payments, which are given in the sample's order.
    pub fn learn(&mut self, sample: &PaidSample, charges: &[Option<FoundCharge>]) -> Learned {
        let pairs: Vec<Pair<'_>> = sample
            .rows
            .iter()
            .zip(charges)
            .filter_map(|(row, charge)| Some((row, charge.as_ref()?)))
            .collect();
        if pairs.is_empty() {
            return Learned::default();
        }
        let learned = Learned {
            links: self.learn_links(sample, &pairs),
            mode: unanimous(pairs.iter().filter_map(|(_, found)| found.charge.mode)),
            amount_unit: unanimous(pairs.iter().filter_map(|pair| amount_unit(pair))),
        };
        let currency = unanimous(
            pairs
                .iter()
                .map(|(_, found)| found.charge.money.currency.to_uppercase()),
        );
        let currency = currency.filter(|_| self.currency().is_none());
        if let Some(payments) = &mut self.proposal.payments {
            payments.confirm("provider_ref");
            if let Some(unit) = learned.amount_unit {
                payments.confirm("amount");
                payments.set("amount_unit", Source::One(unit.to_owned()), Sure);
            }
            if let Some(currency) = currency {
                payments.set("currency", Source::Value(currency), Unsure);
            }
            if let Some(account) = account_source(sample, &pairs) {
                payments.set("provider_account", account, Sure);
            }
        }
        learned
    }

    fn learn_links(&mut self, sample: &PaidSample, pairs: &[Pair<'_>]) -> Links {
        let mut links = Links::default();
        for target in [LinkTarget::Order, LinkTarget::Payment, LinkTarget::Key] {
            let fields: Vec<LinkFields> = pairs
                .iter()
                .map(|pair| fields_for(target, sample, pair))
                .collect();
            let candidates = sample
                .candidates()
                .filter(|(_, candidate)| candidate.target() == Some(target));
            for (position, candidate) in candidates {
                let values = pairs
                    .iter()
                    .map(|(row, _)| row.get(position).unwrap_or_default());
                let samples: Vec<(&LinkFields, &str)> = fields.iter().zip(values).collect();
                if let Some(field) = learn_link(&samples)
                    && let Some(column) = self.map_candidate(candidate)
                {
                    links.set(column, field);
                    break;
                }
            }
        }
        if let (Some(_), Some(payments)) =
            (links.to(LinkTarget::Order), &mut self.proposal.payments)
        {
            payments.confirm("order_id");
        }
        links
    }

    /// Gives a matching column its role.
    fn map_candidate(&mut self, candidate: &Candidate) -> Option<LinkColumn> {
        let may_join = self.joins() == Joins::Allowed;
        match candidate {
            Candidate::Mapped(column) => Some(*column),
            Candidate::PaymentToken(column) => {
                let payments = self.proposal.payments.as_mut()?;
                payments.set("reference", Source::One(column.name.clone()), Sure);
                Some(LinkColumn::Reference)
            }
            Candidate::OrderToken(column) => {
                let order = self.related.order.as_mut()?;
                if order.code.is_none() {
                    order.code = Some(column.clone());
                    return Some(LinkColumn::OrderCode);
                }
                may_join.then(|| {
                    order.key = column.clone();
                    LinkColumn::Order
                })
            }
            Candidate::Account(_) => None,
        }
    }
}

/// The charge's fields that may be a link to `target`.
///
/// Where each order has one payment, their row numbers are often equal, and only the field's name tells which is meant.
fn fields_for(target: LinkTarget, sample: &PaidSample, (row, found): &Pair<'_>) -> LinkFields {
    let is_value_of = |owner: LinkTarget, value: &str| {
        sample.candidates().any(|(position, candidate)| {
            candidate.target() == Some(owner) && row.get(position) == Some(value)
        })
    };
    let mut fields = found.fields.clone();
    fields.retain(|name, value| {
        let name = senses(name);
        let has = |any: &[S]| name.iter().flatten().any(|sense| any.contains(sense));
        let names_payment = has(&[S::Payment, S::Movement, S::Attempt]) && !has(&[S::Order]);
        // `client_reference_id` is a field of its own, but `user_id` may equal a row number in a young shop.
        let names_customer = has(&[S::Customer, S::Account, S::Tenant])
            && !has(&[S::Reference, S::Order, S::Payment]);
        !names_customer
            && match target {
                LinkTarget::Order => !(names_payment && is_value_of(LinkTarget::Payment, value)),
                LinkTarget::Payment => names_payment || !is_value_of(LinkTarget::Order, value),
                LinkTarget::Key => true,
            }
    });
    fields
}

/// The unit under which a row has its charge's amount. A currency without decimals fits both and tells nothing.
fn amount_unit((row, found): &Pair<'_>) -> Option<&'static str> {
    let amount = row.get(AMOUNT)?;
    let charged = found.charge.money();
    let whole = amount
        .split_once('.')
        .map_or(Some(amount), |(whole, fraction)| {
            fraction.bytes().all(|digit| digit == b'0').then_some(whole)
        });
    let is_minor = whole.and_then(|whole| whole.parse().ok()) == Some(found.charge.money.amount);
    let is_major = Money::parse_major_units(amount, &found.charge.money.currency) == Some(charged);
    match (is_minor, is_major) {
        (true, false) => Some("minor"),
        (false, true) => Some("major"),
        (true, true) | (false, false) => None,
    }
}

/// The column that has the account of every charge, if any was found on a connected account.
fn account_source(sample: &PaidSample, pairs: &[Pair<'_>]) -> Option<Source> {
    pairs.iter().find(|(_, found)| found.account.is_some())?;
    sample.candidates().find_map(|(position, candidate)| {
        let Candidate::Account(source) = candidate else {
            return None;
        };
        let fits = |(row, found): &Pair<'_>| {
            row.get(position) == found.account.as_ref().map(ProviderAccount::as_str)
        };
        pairs.iter().all(fits).then(|| source.clone())
    })
}

/// The value that all items have, if there is any item.
fn unanimous<T: PartialEq>(mut items: impl Iterator<Item = T>) -> Option<T> {
    let first = items.next()?;
    items.all(|item| item == first).then_some(first)
}
