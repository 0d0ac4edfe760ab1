//! Runs the rules of inference in their order. Each gets the sample and the results before it.

use mapping::{Mapping, Relation};
use monitor::store_error::StoreError;
use payments::evidence::ObservedCharge;
use provider::HttpProvider;
use store::postgres::PgStore;

use crate::ask::Answers;
use crate::infer::hidden_rows::HiddenRows;
use crate::infer::payments::holders::{self, ChargesByTable};
use crate::infer::payments::offers::{self, Offer, OfferedRole};
use crate::infer::payments::table::{self, Choice};
use crate::infer::payments::{
    Payments, columns, history::History, ids, marks, methods, other_rows, pairs, status,
};
use crate::infer::{
    ChargeComparison, DiscoveredDatabase, buyer, links, orders, outbox, records, zone,
};
use crate::sample::reader::Reader;

/// The number of tables that are mapped and tested before `init` settles for the first.
const MAX_TRIED_TABLES: usize = 3;

pub struct DatabaseInspector<'s> {
    pub(crate) reader: Reader<'s>,
    /// The payments of the last proposal, with their sampled rows and charges.
    payments: Option<Payments>,
}

impl<'s> DatabaseInspector<'s> {
    /// Reads the catalogue, and the newest rows of the tables whose names suggest payments.
    pub async fn open(store: &'s PgStore) -> Result<Self, StoreError> {
        let mut reader = Reader::open(store).await?;
        reader.sample.tables = reader.infer(ids::note_in_likely_tables).await;
        Ok(Self {
            reader,
            payments: None,
        })
    }

    /// Returns the columns that could fill a role of the proposed payments, the best first.
    pub async fn offers(&mut self, role: OfferedRole) -> Vec<Offer> {
        let Some(payments) = &self.payments else {
            return Vec::new();
        };
        let find = |sample: &_| offers::find(sample, payments, role);
        self.reader.infer(find).await
    }

    /// Returns the charges that each table outside a mapping holds.
    pub async fn other_holders(
        &mut self,
        mapping: &Mapping,
        charges: &[&ObservedCharge],
    ) -> ChargesByTable {
        let find = |sample: &_| holders::find(sample, mapping, charges);
        self.reader.infer(find).await
    }

    /// Lists some of the provider's charges, from which every later proposal starts.
    pub async fn add_provider(&mut self, provider: HttpProvider) {
        Box::pin(self.reader.add_provider(provider)).await;
    }

    pub async fn discover(&mut self) -> DiscoveredDatabase {
        Box::pin(self.propose(&Answers::default())).await
    }

    /// Proposes the mapping again. What a person has answered stays, and all that depends on it follows.
    pub async fn revise(&mut self, found: &mut DiscoveredDatabase) {
        *found = Box::pin(self.propose(&Answers::of(found))).await;
    }

    async fn propose(&mut self, answers: &Answers) -> DiscoveredDatabase {
        let mut found = DiscoveredDatabase::new(&self.reader.sample, answers);
        let mut payments = Box::pin(self.find_payments(answers, &mut found)).await;
        Box::pin(self.find_records(payments.as_mut(), answers, &mut found)).await;
        if let Some(mut payments) = payments {
            Box::pin(self.find_orders(&mut payments, answers, &mut found)).await;
            Box::pin(self.find_links(&mut payments, answers, &mut found)).await;
            self.payments = Some(payments.clone());
            found.add_payments(payments, &self.reader.sample);
        }
        found.unread = self.reader.sample.unread.clone();
        found
    }

    /// Maps the tables that hold the charges, the best first, until one calls its settled history paid.
    async fn find_payments(
        &mut self,
        answers: &Answers,
        found: &mut DiscoveredDatabase,
    ) -> Option<Payments> {
        let holders = self.reader.infer(table::find_holders).await;
        let rank = |sample: &_| table::rank(sample, &holders, answers);
        let choices = self.reader.infer(rank).await;
        found.comparison = ChargeComparison::without_payments(&self.reader.sample);
        found.holders = choices.iter().filter_map(Choice::candidate).collect();
        let mut first = None;
        for choice in choices.iter().take(MAX_TRIED_TABLES) {
            let payments = Box::pin(self.map_payments(choice, answers)).await;
            let test = |sample: &_| History::test(sample, &payments);
            let history = self.reader.infer(test).await;
            if history.is_recorded() || (history.is_empty() && first.is_none()) {
                return Some(payments);
            }
            if !history.is_empty() {
                found.evidence.push(history.describe_failure(&payments));
            }
            first.get_or_insert(payments);
        }
        first
    }

    async fn map_payments(&mut self, choice: &Choice, answers: &Answers) -> Payments {
        let reader = &mut self.reader;
        let read = |sample: &_| Payments::read(sample, choice, answers);
        let mut payments = reader.infer(read).await;

        let stored = reader.infer(|sample| ids::find(sample, &payments)).await;
        payments.has_stripe_ids = stored.are_stripes;
        payments.accept(stored.claim, answers);
        payments.pairs = reader.infer(|sample| pairs::find(sample, &payments)).await;
        if status::is_in_doubt(&payments) {
            payments.pairs = reader.infer(|sample| pairs::widen(sample, &payments)).await;
        }
        payments.accept(columns::claims(&payments), answers);

        let states = reader
            .infer(|sample| status::find(sample, &payments, answers))
            .await;
        states.apply(&mut payments, answers);
        let others = reader
            .infer(|sample| other_rows::find(sample, &payments))
            .await;
        payments.refunds = others.refunds;
        payments.accept(others.only, answers);
        payments.marks = reader.infer(|sample| marks::find(sample, &payments)).await;
        payments.accept(marks::claims(&payments), answers);

        let zone = |sample: &_| zone::claim(sample, &payments.table, &payments.mapping);
        let zone = reader.infer(zone).await;
        payments.accept(zone, answers);
        payments
    }

    async fn find_records(
        &mut self,
        mut payments: Option<&mut Payments>,
        answers: &Answers,
        found: &mut DiscoveredDatabase,
    ) {
        if !answers.declines("outbox.from") {
            found.proposal.outbox = outbox::find_outbox(&self.reader.sample.tables);
        }
        let outbox = found.proposal.outbox.as_ref();
        let find = |sample: &_| records::find(sample, payments.as_deref(), outbox, answers);
        let search = self.reader.infer(find).await;
        if let Some((payments, mapping)) = payments.as_deref_mut().zip(search.payments) {
            payments.mapping = mapping;
            answers.apply(Relation::Payments, &mut payments.mapping);
        }
        found.passed_over.extend(search.ruled_out);
        found.evidence.extend(search.evidence);
        if let Some(records) = search.records {
            found.replace_table(records.table);
            found.proposal.records = Some(records.mapping);
        }
        found.proposal.payments = payments.map(|payments| payments.mapping.clone());
    }

    async fn find_orders(
        &mut self,
        payments: &mut Payments,
        answers: &Answers,
        found: &mut DiscoveredDatabase,
    ) {
        let reader = &mut self.reader;
        let methods = reader.infer(|sample| methods::find(sample, payments)).await;
        found.related.only_provider = methods.only_provider;
        methods.apply(&mut payments.mapping);
        found.related.methods = methods.column;
        payments.accept([], answers);

        // A column that no row fills links no order, whatever its constraint says.
        records::remove_if_never_set(&mut payments.mapping, "order_id", &payments.rows);
        let choose = |sample: &_| orders::reference::choose(sample, payments, &found.proposal);
        if !answers.declines("payments.order_id")
            && let Some(reference) = reader.infer(choose).await
        {
            reference.apply(payments, answers);
        }
        let counts = reader
            .infer(|sample| orders::count_paid(sample, payments))
            .await;
        found.orders = counts.apply(&mut payments.mapping);
        payments.accept([], answers);

        found.related.order = reader
            .infer(|sample| orders::describe(sample, payments))
            .await;
        if !payments.mapping.has("created_at") {
            let time = |sample: &_| offers::linked_time(sample, payments);
            let time = reader.infer(time).await;
            payments.accept(time, answers);
        }
    }

    async fn find_links(
        &mut self,
        payments: &mut Payments,
        answers: &Answers,
        found: &mut DiscoveredDatabase,
    ) {
        let reader = &mut self.reader;
        let links = reader
            .infer(|sample| links::find(sample, payments, found))
            .await;
        payments.accept(links.claims, answers);
        found.links = links.fields;
        found.further_links = links.further;
        found.related.order = links.order;

        let order = found.related.order.as_ref();
        let buyer = reader
            .infer(|sample| buyer::find(sample, payments, order))
            .await;
        buyer.apply(payments, found.related.order.as_mut(), answers);
    }

    pub async fn find_hidden_rows(
        &self,
        found: &DiscoveredDatabase,
    ) -> Result<HiddenRows, StoreError> {
        let names = found.tables.iter().map(|table| table.written.clone());
        let hidden = self.reader.store.tables_with_hidden_rows(names.collect());
        Ok(HiddenRows::new(found, hidden.await?))
    }
}
