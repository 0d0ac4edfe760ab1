//! What the Overview and the Log read besides a poll.

use monitor::document::Document;
use monitor::traffic::{Traffic, TrafficRequest};
use payments::ids::{LogId, Operator, RecordId};
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds};

use crate::support::store::{Ground, Tables};

#[tokio::test]
async fn overlapping_reads_count_each_payment_once_in_its_minute() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground.run(
            "INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency, created_at)
             SELECT 't' || n, 'order-t' || n, 't', n, 'labpay', 'succeeded', 100, 'EUR', to_timestamp(600000000 + n * 20)
             FROM generate_series(0, 599) n").await;
    let (store, start) = (
        ground.store(),
        Instant::from_timestamp(600_000_000, 0).unwrap(),
    );
    let mut traffic = Traffic::default();
    for seconds in [11_910, 11_950, 11_999] {
        let now = Seconds(seconds).after(start);
        let request = TrafficRequest {
            period: traffic.newest_period(now),
            latest: Some(traffic.period_of_latest(now)),
        };
        traffic.add(store.traffic(request).await.unwrap());
    }
    assert_eq!(traffic.in_minute(start), None);
    while let Some(period) = traffic.older_period(start) {
        traffic.add(
            store
                .traffic(TrafficRequest {
                    period,
                    latest: None,
                })
                .await
                .unwrap(),
        );
    }

    for minute in 0..200 {
        assert_eq!(
            traffic
                .in_minute(Seconds(minute * 60).after(start))
                .map(|count| count.paid),
            Some(3),
            "{minute}"
        );
    }
    let latest = traffic.latest().unwrap();
    assert_eq!(
        (latest.len(), &latest[0].id),
        (30, &RecordId::new("t", "599"))
    );
}

#[tokio::test]
async fn a_logged_sheet_is_read_by_another_console() {
    let ground = Ground::new(Tables::Installed).await;
    let sheet = Document::RefundSheet {
        charges: 1,
        payments: vec![RecordId::new("shop", "k-1")],
    };
    ground
        .store()
        .log_document(&Operator::new("kim"), &sheet)
        .await
        .unwrap();

    let other = ground.store();
    let period = TimeWindow {
        from: Instant::UNIX_EPOCH,
        to: other.database_time().await.unwrap(),
    };
    let logged = other.logged_documents(period).await.unwrap().remove(0);
    assert_eq!((logged.operator.as_str(), logged.document), ("kim", sheet));
    let page = other.log_page(LogId(1)..=logged.id).await.unwrap();
    assert_eq!(page[0].detail.as_deref(), Some("refund sheet: 1 charge"));
}
