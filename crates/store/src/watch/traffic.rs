//! Counts the payments of each minute, and lists the latest ones.

use crate::connect::QueryTransaction;
use crate::postgres::PgStore;
use crate::rows;
use crate::sql::reading::SqlParameter;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use monitor::traffic::{
    LATEST_PAYMENTS, LatestPayment, MinuteCount, TrafficReading, TrafficRequest,
};
use payments::query::TimeWindow;

/// The most payments that one query counts. It covers about an hour.
const MAX_COUNTED: u64 = 1_000_000;

rows! {
    LatestPayment { id: "key", order_number, money: "amount", created_at, status, is_paid }
    MinuteCount { minute, payments, paid, failed }
}

impl PgStore {
    /// Reads the traffic on the background connection, so that no poll waits for it.
    pub async fn traffic(&self, request: TrafficRequest) -> Result<TrafficReading, StoreError> {
        let work = async |asking: &mut QueryTransaction<'_>| {
            let given = parameters(request.period, MAX_COUNTED);
            let minutes: Vec<MinuteCount> = asking.run_query(NamedQuery::Traffic, &given).await?;
            if minutes.iter().map(|count| count.payments).sum::<u64>() >= MAX_COUNTED {
                let why = format!("one hour has {MAX_COUNTED} payments or more");
                return Err(StoreError::CannotAnswer { why });
            }
            let mut latest = None;
            if let Some(period) = request.latest {
                let given = parameters(period, LATEST_PAYMENTS);
                latest = Some(asking.run_query(NamedQuery::LatestPayments, &given).await?);
            }
            Ok(TrafficReading {
                period: request.period,
                minutes,
                latest,
            })
        };
        self.run_background_queries(NamedQuery::Traffic.as_str(), work)
            .await
    }
}

fn parameters(period: TimeWindow, limit: u64) -> [SqlParameter; 3] {
    [
        SqlParameter::At(period.from),
        SqlParameter::At(period.to),
        SqlParameter::int(limit),
    ]
}
