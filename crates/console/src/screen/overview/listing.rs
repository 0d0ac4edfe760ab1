//! The panel of rows: the payments of the selected line, the clients that are refused, or the latest payments.

use ratatui::layout::Rect;

use super::SelectedPayments;
use crate::data::ConsoleData;
use crate::navigation::ScreenId;
use crate::ui::regions::Target;
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::rows::{draw_unavailable_reason, span_or_placeholder, styled_span};
use crate::ui::widgets::table::{Column, Table, TableLayout, draw_down_to_frame, draw_table};
use crate::ui::{Canvas, Line, Span, StyleRole};
use monitor::responses::ErrorStatus;
use monitor::snapshot::Snapshot;
use monitor::traffic::LatestPayment;
use payments::balance::PaymentState;
use payments::ids::RecordId;
use payments::money::Money;
use payments::time::{Instant, age, format_duration, format_time_of_day};

const ORDER: Column = Column::for_ids("ORDER", 8, 0).with_max_width(24);
const AGE: Column = Column::for_numbers("AGE", 6, 1);
const AMOUNT: Column = Column::for_numbers("AMOUNT", 12, 0).with_max_width(20);

/// Draws as many of these payments as fit.
pub fn draw_payments(
    data: &ConsoleData,
    SelectedPayments { title, ids }: &SelectedPayments,
    cursor: Option<usize>,
    canvas: &mut Canvas<'_>,
    area: Rect,
    at: Instant,
) {
    let inside = titled(title, ids.len(), area).draw_for_rows(canvas, area);
    let second = if data.has_idempotency_table() {
        Column::for_text("RECOVERY POINT", 15, 2)
    } else {
        Column::for_text("CUSTOMER", 16, 2).with_max_width(32)
    };
    let table = Table {
        columns: &[ORDER, AGE, AMOUNT, second, Column::for_text("STATE", 24, 3)],
        rows: ids.len(),
        selected: cursor,
    };
    draw_table(canvas, inside, table, |index| {
        ids.get(index)
            .and_then(|id| payment_cells(data, id, at))
            .unwrap_or_default()
    });
    canvas
        .regions
        .retarget_rows(inside, |index| ids.get(index).cloned().map(Target::Payment));
}

/// Returns a panel that says so if its rows do not all fit.
fn titled(title: &str, rows: usize, area: Rect) -> Panel {
    let shown = usize::from(area.height.saturating_sub(3));
    let note = if shown < rows {
        format!("{shown} of {rows}")
    } else {
        String::new()
    };
    Panel::new(title).with_note(Line::new(StyleRole::Dim, note))
}

fn payment_cells(data: &ConsoleData, id: &RecordId, at: Instant) -> Option<Vec<Span>> {
    let record = data.row_of(id)?;
    let mut cells = first_cells(
        data.order_number_of_record(record),
        id,
        format_duration(age(record.created_at, at)),
        record.money.as_ref(),
    );
    cells.push(if data.has_idempotency_table() {
        span_or_placeholder(record.recovery_point.as_ref(), "-")
    } else {
        span_or_placeholder(data.customer_label_of_record(record), "-")
    });
    cells.push(span_or_placeholder(
        data.payment_state_at_provider(record)
            .map(PaymentState::label)
            .or_else(|| Some(data.findings_of_unlisted(id)?.subject().label())),
        "not checked",
    ));
    Some(cells)
}

fn first_cells(
    order: Option<String>,
    id: &RecordId,
    age: String,
    money: Option<&Money>,
) -> Vec<Span> {
    vec![
        plain(""),
        plain(order.unwrap_or_else(|| id.to_string())),
        plain(age),
        span_or_placeholder(money, "?"),
    ]
}

fn plain(text: impl Into<String>) -> Span {
    styled_span(StyleRole::Normal, text)
}

pub fn draw_latest(
    data: &ConsoleData,
    cursor: Option<usize>,
    canvas: &mut Canvas<'_>,
    area: Rect,
    at: Instant,
) {
    canvas.regions.shows_latest_payments = true;
    let read_at = data
        .traffic
        .counted_until()
        .map(|until| format!("read at {}", format_time_of_day(until)));
    let note = Line::new(StyleRole::Dim, read_at.unwrap_or_default());
    let inside = Panel::new("Latest payments")
        .with_note(note)
        .draw_for_rows(canvas, area);
    let latest = match (&data.traffic_error, data.traffic.latest()) {
        (Some(why), _) => {
            return draw_unavailable_reason(canvas, inside, "the latest payments", Some(why));
        }
        (None, None) => {
            return canvas.draw_line(inside, &Line::new(StyleRole::Dim, " Reading the payments."));
        }
        (None, Some([])) => {
            return canvas.draw_line(
                inside,
                &Line::plain(" No payment of the last hour was found."),
            );
        }
        (None, Some(latest)) => latest,
    };
    let table = Table {
        columns: &[
            ORDER,
            AGE,
            AMOUNT,
            Column::for_text("STATUS", 10, 0).with_max_width(24),
        ],
        rows: latest.len(),
        selected: cursor,
    };
    draw_down_to_frame(canvas, inside, table, TableLayout::Rows, |index| {
        latest
            .get(index)
            .map_or_default(|payment| latest_cells(payment, at))
    });
    canvas.regions.retarget_rows(inside, |index| {
        Some(Target::Payment(latest.get(index)?.id.clone()))
    });
}

fn latest_cells(payment: &LatestPayment, at: Instant) -> Vec<Span> {
    let order = payment.order_number.as_ref().map(ToString::to_string);
    let mut cells = first_cells(
        order,
        &payment.id,
        format_duration(age(payment.created_at, at)),
        payment.money.as_ref(),
    );
    let role = if payment.is_paid {
        StyleRole::Normal
    } else {
        StyleRole::Dim
    };
    cells.push(styled_span(role, payment.status.as_deref().unwrap_or("-")));
    cells
}

/// Draws the clients that get one status, those with the most first.
pub fn draw_clients(snapshot: &Snapshot, status: ErrorStatus, canvas: &mut Canvas<'_>, area: Rect) {
    let mut clients: Vec<_> = snapshot.offenders.value().into_iter().flatten().collect();
    clients.retain(|client| client.count(status) > 0);
    clients.sort_by_key(|client| std::cmp::Reverse(client.count(status)));
    let inside = titled(
        &format!("Clients that get {}", status.code()),
        clients.len(),
        area,
    )
    .draw_for_rows(canvas, area);
    if let why @ Some(_) = snapshot.offenders.missing_value_reason() {
        return draw_unavailable_reason(canvas, inside, "the clients", why);
    }
    let columns = [
        Column::for_ids("SCOPE", 8, 0).with_max_width(18),
        Column::for_numbers(status.code(), 4, 0).with_max_width(9),
        Column::for_ids("KEY", 12, 1).with_max_width(24),
        Column::for_text("ROUTE", 14, 2).with_max_width(24),
    ];
    let table = Table {
        columns: &columns,
        rows: clients.len(),
        selected: None,
    };
    draw_table(canvas, inside, table, |index| {
        clients.get(index).map_or_else(Vec::new, |client| {
            vec![
                plain(""),
                plain(client.scope.as_str()),
                plain(client.count(status).to_string()),
                span_or_placeholder(client.key.as_ref(), "(several)"),
                plain(&client.route),
            ]
        })
    });
    canvas
        .regions
        .retarget_rows(inside, |_| Some(Target::Tab(ScreenId::KEY_CONFLICTS.0)));
}
