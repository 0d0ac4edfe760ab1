//! The round at a provider that has no list by time, and is asked about each row.

use futures_util::future::join;

use super::{Round, Stop};
use reconcile::{PAID_ROW_AGE_BANDS, PaymentRow, PaymentRowSelection};

/// The number of paid rows that are also looked up without their stored id, until one is found that way.
const MAX_TESTS_WITHOUT_ID: usize = 2;

impl Round<'_, '_> {
    pub(super) async fn compare_by_rows(&mut self) -> Result<(), Stop> {
        self.read_unpaid_rows().await;
        Box::pin(self.read_queued_charges()).await?;
        // The paid rows come first, because they are few and calibrate the lookup by reference.
        for band in 0..PAID_ROW_AGE_BANDS {
            if let Some(selection) = self.books.paid_rows_to_recheck(band) {
                Box::pin(self.ask_about_paid_rows(band, selection)).await?;
                Box::pin(self.read_queued_charges()).await?;
            }
        }
        while let Some(rows) = self.books.next_rows_to_ask_about() {
            let saving = self.share_progress().await;
            let (asked, _) = join(Box::pin(self.comparer().ask_about_rows(rows)), saving).await;
            asked?;
            Box::pin(self.read_queued_charges()).await?;
        }
        self.books.end_row_lookups();
        Box::pin(self.read_queued_charges()).await
    }

    async fn read_unpaid_rows(&mut self) {
        let statements = self.reconciler.databases.applied_statements().await;
        let selections = self.books.unpaid_rows_to_look_up(&statements);
        let rows = self.select_rows(&selections).await;
        (self.books).queue_lookups_for_unpaid_payments(&rows, &statements);
    }

    async fn ask_about_paid_rows(
        &mut self,
        band: usize,
        selection: PaymentRowSelection,
    ) -> Result<(), Stop> {
        let databases = self.select_rows(&[selection]).await;
        let Some(databases) = databases.into_iter().collect::<Option<Vec<_>>>() else {
            return Ok(());
        };
        let mut rows = Vec::new();
        for (database, own) in databases.iter().enumerate() {
            rows.extend(self.books.payment_rows_for_this_provider(database, own));
        }
        for sample in rows.iter().take(MAX_TESTS_WITHOUT_ID) {
            if self.books.can_find_charges_by_reference() {
                break;
            }
            let mut without_id = sample.clone();
            without_id.row.provider_ref = None;
            let responses = self.comparer().look_up_rows(vec![without_id]).await;
            for (_, response) in responses {
                (self.books).record_if_reference_lookup_works(&sample.row, &response);
            }
        }
        self.comparer().ask_about_rows(rows).await?;
        self.books.advance_paid_row_scan(band, &databases);
        Ok(())
    }

    async fn select_rows(
        &mut self,
        selections: &[PaymentRowSelection],
    ) -> Vec<Option<Vec<PaymentRow>>> {
        let reading = self.reconciler.databases.run_query_on_each(|store| {
            let selections = selections.to_vec();
            async move {
                let mut rows = Vec::new();
                for selection in &selections {
                    rows.extend(store.payments_to_look_up(selection).await?);
                }
                Ok(rows)
            }
        });
        reading.await
    }
}
