//! Turns a proposal and what is related to it into the mapping that is written.
//!
//! Until then every role is over the payments' own table, which the questions and the samples rely on.

use super::catalogue::{Column, Kind, Table, literal};
use super::evidence::Certainty::{Sure, Unsure};
use super::evidence::choose;
use super::field::{self, Field, Hop};
use super::order::Order;
use super::proposal::{Proposal, Relation};
use super::related::UnpaidOrders;
use super::{Discovery, payments, roles};
use mapping::Source;

/// The statuses of an order that stands in for its payment.
const ORDER_UNPAID: &str = "order_unpaid";
const ORDER_CANCELLED: &str = "order_cancelled";

impl Discovery {
    /// The mapping to write. `provider` is the configured name of the provider that the payments go to.
    pub fn mapping(&self, provider: Option<&str>) -> Proposal {
        let mut proposal = self.proposal.clone();
        let Some((table, payments)) = self.payments() else {
            return proposal;
        };
        let mut payments = payments.clone();
        self.put_provider(&mut payments, table, provider);
        self.put_parent_fields(&mut payments, table);
        if let Some(order) = &self.related.order {
            proposal.orders = order.relation();
            put_order_fields(&mut payments, table, order);
            match (&order.hop, &self.related.unpaid_orders) {
                (None, _) => payments.set("order_id", Source::One(order.key.name.clone()), Sure),
                (Some(hop), Some(unpaid)) => {
                    let methods = self.related.methods.as_ref();
                    let method = methods.and_then(|methods| {
                        Some((methods.column.as_str(), methods.usual_value()?))
                    });
                    Select::new(table, order, hop).with_unpaid_orders(
                        &mut payments,
                        unpaid,
                        method,
                    );
                }
                (Some(hop), None) if order.key != order.target => {
                    Select::new(table, order, hop).with_order_key(&mut payments);
                }
                (Some(_), None) => {}
            }
        }
        proposal.events = super::notifications::put(&self.tables, &mut payments, table);
        proposal.payments = Some(payments);
        proposal
    }

    fn put_provider(&self, payments: &mut Relation, table: &Table, provider: Option<&str>) {
        let methods = self.related.methods.as_ref();
        let methods =
            methods.filter(|methods| payments.column("provider") == Some(&methods.column));
        if let Some((methods, provider)) = methods.zip(provider)
            && let Some(source) = methods.source(table, payments, provider)
        {
            payments.set("provider", source, Sure);
        }
    }

    /// Adds the currency and the e-mail address, from the payment's other parents where the order lacks them.
    fn put_parent_fields(&self, payments: &mut Relation, table: &Table) {
        let order = self.related.order.as_ref();
        if let Some(entry) = payments.get("currency").cloned() {
            let column = payments
                .column("currency")
                .and_then(|name| table.column(name));
            if let Some(code) =
                column.and_then(|column| field::currency_code(table, column, &self.tables))
            {
                payments.set("currency", code.source(), entry.certainty);
            }
        } else if order.is_none_or(|order| order.currency.is_none())
            && let Some((currency, _)) = field::currency(table, &self.tables)
            && matches!(currency.source(), Source::Sql(_))
        {
            payments.set("currency", currency.source(), Unsure);
        }
        if let Some(email) = field::email(table, &self.tables).map(|email| email.source())
            && (matches!(email, Source::One(_)) || order.is_none_or(|order| order.email.is_none()))
        {
            payments.set("email", email, Sure);
        }
    }

    /// Where the currency is, if the mapping will have one.
    pub fn currency(&self) -> Option<Source> {
        let mapping = self.mapping(None);
        let relations = mapping.orders.iter().chain(&mapping.payments);
        let own = self.proposal.payments.iter();
        let entry = own
            .chain(relations)
            .find_map(|relation| relation.get("currency"))?;
        Some(entry.source.clone())
    }
}

/// A table of attempts may leave the amount, and a bare link table the time, to the order.
fn put_order_fields(payments: &mut Relation, table: &Table, order: &Order) {
    let from_order = |column| Source::Sql(order.sql_from_payment(&Field::own(column)));
    if payments.get("amount").is_none()
        && let Some((amount, _)) = choose(&roles::AMOUNT, &order.table, &[])
    {
        payments.set("amount", from_order(amount), Unsure);
        payments::put_unit(payments, amount);
    }
    if payments.get("created_at").is_none()
        && table.written != order.table.written
        && let Some((created, _)) = choose(&roles::CREATED, &order.table, &[])
    {
        payments.set("created_at", from_order(created), Unsure);
    }
}

/// One column of the SELECT: its value for a payment `p`, and for an order `o` without a payment.
struct Output {
    of_payment: String,
    of_order: String,
    alias: Option<String>,
}

/// The SELECT that joins the payments `p` to their orders `o`.
struct Select<'a> {
    table: &'a Table,
    order: &'a Order,
    hop: &'a Hop,
    outputs: Vec<Output>,
}

impl<'a> Select<'a> {
    fn new(table: &'a Table, order: &'a Order, hop: &'a Hop) -> Self {
        Self {
            table,
            order,
            hop,
            outputs: Vec::new(),
        }
    }

    /// Adds a column under a name that the table does not have, and returns it as a role's source.
    fn add(&mut self, name: &str, of_payment: String, of_order: String) -> Source {
        let mut alias = name.to_owned();
        while self.table.column(&alias).is_some() {
            alias.push('_');
        }
        self.outputs.push(Output {
            of_payment,
            of_order,
            alias: Some(alias.clone()),
        });
        Source::One(alias)
    }

    fn add_order_columns(&mut self, payments: &mut Relation) {
        if self.order.key != self.order.target {
            let key = format!("o.{}", self.order.key.written);
            let source = self.add("order_key", key.clone(), key);
            payments.set("order_id", source, Sure);
        }
        if let (None, Some((currency, _))) = (payments.get("currency"), &self.order.currency) {
            let source = self.add("order_currency", currency.sql("o"), currency.sql("o"));
            payments.set("currency", source, Sure);
        }
    }

    fn payment_rows(&self) -> String {
        let outputs: Vec<String> = self
            .outputs
            .iter()
            .map(|output| match &output.alias {
                Some(alias) => format!("{} AS {alias}", output.of_payment),
                None => output.of_payment.clone(),
            })
            .collect();
        let Hop {
            column,
            table,
            target,
        } = self.hop;
        format!(
            "SELECT {}\nFROM {} p LEFT JOIN {table} o ON o.{target} = p.{column}\n",
            outputs.join(",\n  "),
            self.table.written
        )
    }

    /// Each payment with the key of its order.
    fn with_order_key(mut self, payments: &mut Relation) {
        let own = if self.table.is_partly_hidden {
            let columns = self.table.columns.iter();
            columns
                .map(|column| format!("p.{}", column.written))
                .collect::<Vec<_>>()
                .join(", ")
        } else {
            "p.*".to_owned()
        };
        self.outputs.push(Output {
            of_payment: own,
            of_order: String::new(),
            alias: None,
        });
        self.add_order_columns(payments);
        payments.from = self.payment_rows();
    }

    /// Each payment, and an open payment for each unpaid order that has none. `method` is a column and its value for the provider.
    fn with_unpaid_orders(
        mut self,
        payments: &mut Relation,
        unpaid: &UnpaidOrders,
        method: Option<(&str, &str)>,
    ) {
        self.add_id(payments);
        self.add_order_columns(payments);
        self.add_times(payments);
        self.put_order_states(payments);
        for column in &self.table.columns {
            if !is_used(payments, column) {
                continue;
            }
            let of_order = match (payments.role_of(&column.name), method) {
                (_, Some((name, value))) if name == column.name => Some(literal(value)),
                (Some("status"), _) => Some(self.order_status()),
                (Some("amount"), _) => unpaid.total.clone(),
                (Some("currency"), _) => self
                    .order
                    .currency
                    .as_ref()
                    .map(|(field, _)| field.sql("o"))
                    .map(as_text),
                _ if column.written == self.hop.column => Some(format!("o.{}", self.hop.target)),
                _ => None,
            };
            // An enum of the payments cannot hold the order's values.
            let needs_text =
                column.kind() == Kind::Enum || payments.role_of(&column.name) == Some("status");
            let own = format!(
                "p.{}",
                if needs_text {
                    column.text_sql()
                } else {
                    column.written.clone()
                }
            );
            self.outputs.push(Output {
                of_payment: own,
                of_order: of_order.unwrap_or_else(|| "NULL".to_owned()),
                alias: None,
            });
        }
        payments.from = format!(
            "{}UNION ALL\n{}",
            self.payment_rows(),
            self.order_rows(unpaid)
        );
    }

    /// An order's first payment keeps the id that the order had before it, so that a resume can see it become paid.
    fn add_id(&mut self, payments: &mut Relation) {
        let Some(id) = payments.expression(self.table, "id") else {
            return;
        };
        let Hop { column, target, .. } = self.hop;
        let of_order = format!("'order-' || o.{target}");
        let (earlier, this) = match payments.expression(self.table, "created_at") {
            Some(created) => (
                format!("(e.{created}, e.{id})"),
                format!("(p.{created}, p.{id})"),
            ),
            None => (format!("e.{id}"), format!("p.{id}")),
        };
        let of_payment = format!(
            "CASE WHEN o.{target} IS NULL OR EXISTS (\n    SELECT 1 FROM {} e WHERE e.{column} = p.{column} AND {earlier} < {this}\n  ) \
             THEN p.{id}::text ELSE {of_order} END",
            self.table.written
        );
        let source = self.add("payment_key", of_payment, of_order);
        payments.set("id", source, Sure);
    }

    /// The charge is older than its row, so the payment counts as begun when the order was created.
    fn add_times(&mut self, payments: &mut Relation) {
        let of_order = |role| {
            choose(role, &self.order.table, &[]).map(|(column, _)| format!("o.{}", column.written))
        };
        let Some(created) = of_order(&roles::CREATED) else {
            return;
        };
        let updated = of_order(&roles::UPDATED).map_or_else(
            || created.clone(),
            |updated| format!("coalesce({updated}, {created})"),
        );
        let own = |role| {
            payments
                .expression(self.table, role)
                .map(|column| format!("p.{column}"))
        };
        let own_times: Vec<String> = [own("updated_at"), own("created_at")]
            .into_iter()
            .flatten()
            .collect();
        let begun = match own("created_at") {
            Some(own) => format!("coalesce({created}, {own})"),
            None => created.clone(),
        };
        let changed = match own_times.as_slice() {
            [] => updated.clone(),
            [only] => only.clone(),
            both => format!("coalesce({})", both.join(", ")),
        };
        let source = self.add("begun_at", begun, created);
        payments.set("created_at", source, Sure);
        let source = self.add("changed_at", changed, updated);
        payments.set("updated_at", source, Sure);
    }

    fn put_order_states(&mut self, payments: &mut Relation) {
        if payments.get("status").is_none() {
            // Without a status, a payment's times tell its state, and an order's NULLs make it open.
            if payments.get("open").is_some() {
                return;
            }
            let source = self.add("payment_status", literal("paid"), self.order_status());
            payments.set("status", source, Sure);
            payments.set_words("succeeded", vec!["paid".to_owned()], Unsure);
        }
        let cancelled = (!self.order.ended.is_empty()).then_some(("failed", ORDER_CANCELLED));
        for (state, word) in [("open", ORDER_UNPAID)].into_iter().chain(cancelled) {
            let certainty = payments.get(state).map_or(Sure, |entry| entry.certainty);
            let words = [payments.words(state), &[word.to_owned()]].concat();
            payments.set_words(state, words, certainty);
        }
    }

    fn order_status(&self) -> String {
        let ended = &self.order.ended;
        match self.order.status.as_ref().filter(|_| !ended.is_empty()) {
            Some(status) => format!(
                "CASE WHEN o.{} THEN '{ORDER_CANCELLED}' ELSE '{ORDER_UNPAID}' END",
                status.is_one_of(ended)
            ),
            None => literal(ORDER_UNPAID),
        }
    }

    fn order_rows(&self, unpaid: &UnpaidOrders) -> String {
        let Hop {
            column,
            table,
            target,
        } = self.hop;
        let mut conditions = vec![format!(
            "NOT EXISTS (SELECT 1 FROM {} p WHERE p.{column} = o.{target})",
            self.table.written
        )];
        conditions.extend(unpaid.total.iter().map(|total| format!("{total} > 0")));
        // An order that is paid without a payment row was free, or was settled in another way.
        let is_paid = match (&self.order.paid, &self.order.status) {
            (Some(Source::Where(condition)), _) => Some(condition.clone()),
            (Some(Source::Many(words)), Some(status)) => Some(status.is_one_of(words)),
            _ => None,
        };
        conditions.extend(is_paid.map(|is_paid| format!("(o.{is_paid}) IS NOT TRUE")));
        let outputs: Vec<&str> = self
            .outputs
            .iter()
            .map(|output| output.of_order.as_str())
            .collect();
        format!(
            "SELECT {}\nFROM {table} o\nWHERE {}\n",
            outputs.join(",\n  "),
            conditions.join("\n  AND ")
        )
    }
}

fn as_text(sql: String) -> String {
    sql + "::text"
}

/// Whether a role names the column, or has its name in an expression.
fn is_used(payments: &Relation, column: &Column) -> bool {
    payments.role_of(&column.name).is_some()
        || payments.entries.iter().any(|entry| {
            matches!(&entry.source, Source::Sql(sql) | Source::Where(sql) if sql.contains(&column.written))
        })
}
