//! Handles a client's retry. The pod continues from the recovery point and looks the payment up
//! first. It charges only if no charge exists, and then with the same provider key. It does not
//! wait for the service's recoverer, which follows stricter rules (`recoverer.rs`).

use super::answer::Answer;
use super::flow::Flow;
use super::gateway::Called;
use super::records::{Held, Reached};
use super::stall::StallPoint;

impl Flow {
    /// Continues a record from its recovery point after its lease was taken over.
    pub(super) async fn recover(&self, held: &Held) -> Result<Answer, sqlx::Error> {
        self.options
            .stalls
            .pass(&held.order, StallPoint::BeforeLookUp)
            .await;
        match (held.reached, &held.provider_ref) {
            (Reached::Charged, Some(provider_ref)) => {
                let called = self
                    .look_up(held, self.gateway.verify(provider_ref))
                    .await?;
                self.conclude(held, called).await
            }
            (Reached::Charged, None) => {
                self.unknown(
                    held,
                    "the payment was charged, but no provider id was stored",
                )
                .await
            }
            (Reached::Created | Reached::ProviderCalled, _) => self.look_then_charge(held).await,
        }
    }

    async fn look_then_charge(&self, held: &Held) -> Result<Answer, sqlx::Error> {
        let mut called = self
            .look_up(
                held,
                self.gateway.look_up("idempotency_key", &held.provider_key),
            )
            .await?;
        if let Called::Absent = called {
            called = self
                .look_up(held, self.gateway.look_up("reference", &held.payment))
                .await?;
        }
        let Called::Absent = called else {
            return self.conclude(held, called).await;
        };
        // This does not prove that nothing was charged. But the provider knows the key, and would
        // return an existing charge instead of creating another.
        if self.records.order_is_paid(held).await? {
            return self
                .unknown(held, "another payment paid the order, so no charge is sent")
                .await;
        }
        self.charge(held).await
    }

    /// Looks a payment up, recording the call before it is sent and then its response.
    async fn look_up(
        &self,
        held: &Held,
        asking: impl Future<Output = Called>,
    ) -> Result<Called, sqlx::Error> {
        let call = self
            .records
            .begin_call(&self.records.pool, held, "lookup")
            .await?;
        let called = asking.await;
        self.records.call_ended(call, &called).await?;
        Ok(called)
    }
}
