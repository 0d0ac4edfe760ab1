//! Handles a client's retry. The pod continues from the recovery point and looks the payment up
//! first. It charges only if no charge exists, and then with the same provider key. It does not
//! wait for the service's recoverer, which follows stricter rules (`recoverer.rs`).

use super::answer::ServiceResponse;
use super::flow::PaymentFlow;
use super::gateway::ProviderCallResult;
use super::records::{LeasedIdempotencyRecord, Reached};
use super::stall::InjectedHangPoint;

impl PaymentFlow {
    /// Continues a payment from the recovery point in its idempotency record, after the lease was taken over.
    pub(super) async fn continue_from_recovery_point(
        &self,
        held: &LeasedIdempotencyRecord,
    ) -> Result<ServiceResponse, sqlx::Error> {
        self.options
            .stalls
            .hang_if_requested(&held.order, InjectedHangPoint::BeforeLookUp)
            .await;
        match (held.reached, &held.provider_ref) {
            (Reached::Charged, Some(provider_ref)) => {
                let called = self
                    .log_and_run_provider_look_up(
                        held,
                        self.gateway.look_up_by_provider_id(provider_ref),
                    )
                    .await?;
                self.apply_provider_result(held, called).await
            }
            (Reached::Charged, None) => {
                self.mark_outcome_unknown(
                    held,
                    "the payment was charged, but no provider id was stored",
                )
                .await
            }
            (Reached::Created | Reached::ProviderCalled, _) => {
                self.charge_if_not_found_at_provider(held).await
            }
        }
    }

    async fn charge_if_not_found_at_provider(
        &self,
        held: &LeasedIdempotencyRecord,
    ) -> Result<ServiceResponse, sqlx::Error> {
        let mut called = self
            .log_and_run_provider_look_up(
                held,
                self.gateway
                    .look_up_charge_by_field("idempotency_key", &held.provider_key),
            )
            .await?;
        if let ProviderCallResult::Absent = called {
            called = self
                .log_and_run_provider_look_up(
                    held,
                    self.gateway
                        .look_up_charge_by_field("reference", &held.payment),
                )
                .await?;
        }
        let ProviderCallResult::Absent = called else {
            return self.apply_provider_result(held, called).await;
        };
        // This does not prove that nothing was charged. But the provider knows the key, and would
        // return an existing charge instead of creating another.
        if self.records.order_is_paid(held).await? {
            return self
                .mark_outcome_unknown(held, "another payment paid the order, so no charge is sent")
                .await;
        }
        self.charge_and_respond(held).await
    }

    /// Looks a payment up at the provider. The call is logged before it is sent, and its response afterwards.
    async fn log_and_run_provider_look_up(
        &self,
        held: &LeasedIdempotencyRecord,
        asking: impl Future<Output = ProviderCallResult>,
    ) -> Result<ProviderCallResult, sqlx::Error> {
        let call = self
            .records
            .begin_call(&self.records.pool, held, "lookup")
            .await?;
        let called = asking.await;
        self.records.call_ended(call, &called).await?;
        Ok(called)
    }
}
