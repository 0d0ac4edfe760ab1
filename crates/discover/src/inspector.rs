//! Runs the rules of inference in their order. Each gets the sample and the results before it.

use mapping::{Mapping, Relation};
use monitor::store_error::StoreError;
use payments::evidence::ObservedCharge;
use provider::HttpProvider;
use store::postgres::PgStore;

use crate::ask::Answers;
use crate::infer::basis::Claim;
use crate::infer::hidden_rows::HiddenRows;
use crate::infer::payments::holders::{self, ChargesByTable};
use crate::infer::payments::offers::{self, Offer, OfferedRole};
use crate::infer::payments::table::{self, Choice};
use crate::infer::payments::{Payments, columns, history::History, ids, marks, pairs, status};
use crate::infer::{
    ChargeComparison, DiscoveredDatabase, buyer, links, orders, outbox, records, unmapped, zone,
};
use crate::sample::reader::Reader;

/// The number of tables that are mapped and tested before `init` settles for the first.
const MAX_TRIED_TABLES: usize = 3;

pub struct DatabaseInspector<'s> {
    pub(crate) reader: Reader<'s>,
    /// The payments of the last proposal, with their sampled rows and charges.
    pub(crate) payments: Option<Payments>,
    /// The mapping that the configuration has already.
    file: Option<Mapping>,
}

impl<'s> DatabaseInspector<'s> {
    /// Reads the catalogue, and the newest rows of the tables whose names suggest payments.
    pub async fn open(store: &'s PgStore) -> Result<Self, StoreError> {
        let mut reader = Reader::open(store).await?;
        reader.sample.tables = reader.infer(ids::note_in_likely_tables).await;
        Ok(Self {
            reader,
            payments: None,
            file: None,
        })
    }

    /// Makes every later proposal describe a mapping that exists, and add no guess to it.
    pub fn follow_file(&mut self, mapping: Option<Mapping>) {
        self.file = mapping;
    }

    pub fn follows_file(&self) -> bool {
        self.file.is_some()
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
        let answers = Answers::of(&DiscoveredDatabase::default(), self.file.clone());
        Box::pin(self.propose(&answers)).await
    }

    /// Proposes the mapping again. What a person has answered stays, and all that depends on it follows.
    pub async fn revise(&mut self, found: &mut DiscoveredDatabase) {
        let answers = Answers::of(found, self.file.clone());
        *found = Box::pin(self.propose(&answers)).await;
    }

    async fn propose(&mut self, answers: &Answers) -> DiscoveredDatabase {
        let mut found = DiscoveredDatabase::new(&self.reader.sample, answers);
        if !answers.declines("outbox.from") {
            found.proposal.outbox = outbox::find_outbox(&self.reader.sample.tables);
        }
        let mut payments = Box::pin(self.find_payments(answers, &mut found)).await;
        if let Some(payments) = &mut payments {
            Box::pin(self.find_orders(payments, answers, &mut found)).await;
            Box::pin(self.find_links(payments, answers, &mut found)).await;
            found.proposal.payments = Some(payments.mapping.clone());
        }
        Box::pin(self.find_records(payments.as_mut(), answers, &mut found)).await;
        self.payments.clone_from(&payments);
        if let Some(payments) = payments {
            let find = |sample: &_| unmapped::find(sample, &payments, &found);
            let open = self.reader.infer(find).await;
            found.proposal.open_tables.extend(open);
            found.add_payments(payments, &self.reader.sample, answers);
        }
        answers.settle_open_tables(&mut found);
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

        // The conventional statuses say which rows the provider is asked about first.
        let named = reader
            .infer(|sample| status::find(sample, &payments, answers))
            .await;
        named.apply(&mut payments, answers);
        let stored = reader.infer(|sample| ids::find(sample, &payments)).await;
        payments.has_stripe_ids = stored.are_stripes;
        payments.accept(stored.claim, answers);
        payments.pairs = reader.infer(|sample| pairs::find(sample, &payments)).await;
        if status::is_in_doubt(&payments) {
            payments.pairs = reader.infer(|sample| pairs::widen(sample, &payments)).await;
        }
        payments.accept(columns::claims(&payments), answers);
        for role in columns::contradicted(&payments) {
            payments.mapping.remove_field_mapping(role);
        }
        for role in [
            OfferedRole::Time,
            OfferedRole::Amount,
            OfferedRole::Currency,
        ] {
            let linked = reader
                .infer(|sample| offers::linked(sample, &payments, role))
                .await;
            payments.accept(linked, answers);
        }

        let states = reader
            .infer(|sample| status::find(sample, &payments, answers))
            .await;
        states.apply(&mut payments, answers);
        payments.accept(columns::without_refunds(&payments), answers);
        payments.marks = reader.infer(|sample| marks::find(sample, &payments)).await;
        payments.accept(marks::claims(&payments), answers);

        let zone = |sample: &_| zone::claim(sample, &payments.table, &payments.mapping);
        let zone = reader.infer(zone).await;
        payments.accept(zone, answers);
        payments
    }

    async fn find_records(
        &mut self,
        payments: Option<&mut Payments>,
        answers: &Answers,
        found: &mut DiscoveredDatabase,
    ) {
        let taken = found.tables_with_another_part();
        let find = |sample: &_| records::find(sample, payments.as_deref(), &taken, answers);
        let search = self.reader.infer(find).await;
        found.proposal.open_tables.extend(search.open);
        let Some(records) = search.records else {
            return;
        };
        if let Some((payments, link)) = payments.zip(records.link)
            && !answers.declines("payments.record")
        {
            payments.accept(link.claims(), answers);
        }
        found.replace_table(records.table);
        found.proposal.records = Some(records.mapping);
    }

    async fn find_orders(
        &mut self,
        payments: &mut Payments,
        answers: &Answers,
        found: &mut DiscoveredDatabase,
    ) {
        let reader = &mut self.reader;
        let find = |sample: &_| crate::infer::payments::provider::find(sample, payments);
        found.related.provider = reader.infer(find).await;
        if !answers.declines("payments.order_id") {
            let reference = reader
                .infer(|sample| orders::reference::choose(sample, payments))
                .await;
            reference.apply(payments, answers);
            found.proposal.open_tables = reference.open;
        }
        let counts = reader
            .infer(|sample| orders::count_paid(sample, payments))
            .await;
        found.orders = counts.apply(&payments.table, &mut payments.mapping);
        payments.accept([], answers);
        found.related.order = reader
            .infer(|sample| orders::describe(sample, payments, answers))
            .await;
        if let Some(order) = found
            .related
            .order
            .as_ref()
            .filter(|order| order.hop.is_none())
        {
            payments.accept([Claim::proven("order_id", order.key.source())], answers);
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
            .infer(|sample| links::find(sample, payments, found, answers))
            .await;
        payments.accept(links.claims, answers);
        found.links = links.fields;
        found.further_links = links.further;
        found.related.order = links.order;

        let buyer = reader
            .infer(|sample| buyer::find(sample, payments, None))
            .await;
        payments.mapping.remove_field_mapping("customer_id");
        payments.accept(buyer, answers);
        if let Some(order) = &mut found.related.order {
            if order.hop.is_some() {
                for claim in reader
                    .infer(|sample| buyer::find(sample, payments, Some(order)))
                    .await
                {
                    order.mapping.accept(claim);
                }
            }
            answers.apply(Relation::Orders, &mut order.mapping);
        }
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
