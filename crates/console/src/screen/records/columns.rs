//! The columns of the record lists, each with its width and its cell function.

use super::marking;
use crate::data::ConsoleData;
use crate::navigation::TimeDisplayMode;
use crate::screen::record;
use crate::sheet::{ExportSheet, amount_and_currency_cells, cell_text_or_empty};
use crate::ui::widgets::rows::{span_or_placeholder, styled_span};
use crate::ui::widgets::table::Column;
use crate::ui::{Span, StyleRole, tone_role};
use document::record::key_time_left;
use document::request::Standing;
use guard::approval::{ResumeRequest, ResumeRequestState, WAITING_FOR_SERVICE};
use payments::balance::PaymentState;
use payments::ids::RecordId;
use payments::next_step::NextStep;
use payments::record::{Record, ServiceError};
use payments::time::{
    Now, Seconds, age, format_duration, format_hh_mm_dated_unless_today, format_timestamp,
};

/// A function that returns a column's cell for a record.
pub type CellBuilder = fn(&ConsoleData, &Record, Now) -> Span;

/// Returns the columns of the record list that the table mapping can fill.
pub fn record_list_columns(
    data: &ConsoleData,
    ids: &[RecordId],
) -> (Vec<Column>, Vec<CellBuilder>) {
    let records = || {
        ids.iter()
            .filter_map(|id| data.newest_known_record(id).or_else(|| data.row_of(id)))
    };
    let is_decided = ids.iter().any(|id| {
        data.newest_request(id)
            .is_some_and(ResumeRequest::waits_for_service)
    });
    // A narrow window drops the recovery point before it drops the news that a payment is decided.
    let next = if is_decided {
        Column::for_text("NEXT", 24, 2)
    } else {
        Column::for_text("NEXT", 15, 2).with_max_width(21)
    };
    let state: (Column, CellBuilder) = (Column::for_text("STATE", 24, 5), |data, r, _| {
        span_or_placeholder(
            data.payment_state_at_provider(r).map(PaymentState::label),
            "not checked",
        )
    });
    let state = records()
        .any(|one| data.payment_state_at_provider(one).is_some())
        .then_some(state);
    let customer: (Column, CellBuilder) = (
        Column::for_text("CUSTOMER", 16, 6).with_max_width(32),
        |data, r, _| span_or_placeholder(data.customer_label_of_record(r), "-"),
    );
    let customer = records()
        .any(|one| data.customer_label_of_record(one).is_some())
        .then_some(customer);
    let when = match data.zone {
        TimeDisplayMode::Ages => "AGE",
        TimeDisplayMode::Utc => "SINCE",
    };
    let age_and_amount: [(Column, CellBuilder); 2] = [
        (
            Column::for_text(when, 6, 1).with_max_width(17),
            record_age_cell,
        ),
        (
            Column::for_numbers("AMOUNT", 12, 1).with_max_width(14),
            |_, r, _| span_or_placeholder(r.money.as_ref(), "?"),
        ),
    ];
    let order: CellBuilder = |data, r, _| span_or_placeholder(data.order_number_of_record(r), "-");
    let next: (Column, CellBuilder) = (next, next_step_cell);
    let mut columns: Vec<(Column, CellBuilder)> = Vec::new();
    if data.has_idempotency_table() {
        columns.extend(record_id_columns());
        columns.extend(age_and_amount);
        if records().any(|record| record.recovery_point.is_some()) {
            columns.push((Column::for_text("RECOVERY POINT", 15, 3), |_, r, _| {
                span_or_placeholder(r.recovery_point.as_ref(), "?")
            }));
        }
        columns.extend(state);
        columns.push(next);
        columns.extend(record_detail_columns());
        columns.push((Column::for_ids("ORDER", 10, 8).with_max_width(14), order));
    } else {
        columns.push(if records().any(|one| one.order.is_some()) {
            (Column::for_ids("ORDER", 8, 0).with_max_width(24), order)
        } else {
            (
                Column::for_ids("PAYMENT", 8, 0).with_max_width(24),
                |_, r, _| unstyled_text_cell(&r.id.key),
            )
        });
        columns.extend(customer);
        columns.extend(age_and_amount);
        columns.extend(state);
        columns.push(next);
    }
    if data.setup.context.terms.len() != 1 {
        columns.push((
            Column::for_text("PROVIDER", 9, 7).with_max_width(12),
            |_, r, _| span_or_placeholder(r.provider.as_ref(), "?"),
        ));
    }
    if records().any(|record| record.service_error.is_some()) {
        columns.push((
            Column::for_text("ERROR", 12, 4).with_max_width(40),
            |_, r, _| {
                span_or_placeholder(
                    r.service_error
                        .as_ref()
                        .map(ServiceError::text_for_operator),
                    "-",
                )
            },
        ));
    }
    if records().any(|one| one.owner.is_some()) {
        columns.push((
            Column::for_text("OWNER", 8, 9).with_max_width(12),
            |_, r, _| span_or_placeholder(r.owner.as_ref(), "-"),
        ));
    }
    columns.into_iter().unzip()
}

fn record_id_columns() -> [(Column, CellBuilder); 2] {
    [
        (
            Column::for_ids("SCOPE", 8, 4).with_max_width(16),
            |_, r, _| unstyled_text_cell(&r.id.scope),
        ),
        (
            Column::for_ids("KEY", 12, 0).with_max_width(40),
            |_, r, _| unstyled_text_cell(&r.id.key),
        ),
    ]
}

fn record_detail_columns() -> [(Column, CellBuilder); 2] {
    [
        (Column::for_numbers("TRY", 3, 6), |_, r, _| {
            span_or_placeholder(r.attempt.map(|attempt| attempt.0), "?")
        }),
        (Column::for_text("KEY EXPIRES", 11, 7), |data, r, now| {
            key_time_left_cell(data, r, now)
        }),
    ]
}

fn record_age_cell(data: &ConsoleData, record: &Record, now: Now) -> Span {
    let now = data.database_time_for_ages(now);
    match data.zone {
        TimeDisplayMode::Ages => unstyled_text_cell(&format_duration(age(record.created_at, now))),
        TimeDisplayMode::Utc => {
            unstyled_text_cell(&format_hh_mm_dated_unless_today(record.created_at, now))
        }
    }
}

/// Returns the table cells of a record's row, starting with its severity marker.
pub fn record_row_cells(
    data: &ConsoleData,
    id: &RecordId,
    cells: &[CellBuilder],
    now: Now,
) -> Vec<Span> {
    let mark = marking::marked_record_symbol(data, id);
    let Some(record) = data.row_of(id) else {
        return vec![
            Span {
                role: StyleRole::Unknown,
                text: format!(" ?{mark}"),
            },
            unstyled_text_cell(&id.scope),
            unstyled_text_cell(&id.key),
        ];
    };
    let tone = record::page(data, record, now).tone();
    let sign = Span {
        role: tone_role(tone),
        text: format!("{}{mark}", document::sign(tone)),
    };
    std::iter::once(sign)
        .chain(cells.iter().map(|cell| cell(data, record, now)))
        .collect()
}

fn unstyled_text_cell(text: &impl ToString) -> Span {
    Span {
        role: StyleRole::Normal,
        text: text.to_string(),
    }
}

/// Exports the records with all their ids, regardless of the window's width.
pub fn records_export_sheet(
    name: &'static str,
    data: &ConsoleData,
    ids: &[RecordId],
    now: Now,
) -> ExportSheet {
    let row = |record: &Record| {
        let one = record.clone();
        let step = data.listed_step(record, now);
        let next = match open_request_cell(data, &record.id, step, now) {
            Some(status) => status.text,
            None => step.list_name().to_owned(),
        };
        let mut cells = vec![
            one.id.scope.to_string(),
            one.id.key.to_string(),
            cell_text_or_empty(one.order),
            cell_text_or_empty(one.payment),
        ];
        cells.extend(amount_and_currency_cells(one.money));
        cells.extend([
            cell_text_or_empty(one.provider),
            cell_text_or_empty(one.provider_ref),
            cell_text_or_empty(one.payment_status),
            format_timestamp(one.created_at),
            next,
        ]);
        cells
    };
    let heads = "scope,key,order,payment,amount,currency,provider,provider_ref,status,since,next";
    ExportSheet::new(
        name,
        heads,
        ids.iter()
            .filter_map(|id| data.newest_known_record(id).or_else(|| data.row_of(id)))
            .map(row),
    )
}

fn next_step_cell(data: &ConsoleData, record: &Record, now: Now) -> Span {
    let step = data.listed_step(record, now);
    if let Some(status) = open_request_cell(data, &record.id, step, now) {
        return status;
    }
    let can_be_paid = matches!(
        data.payment_state_at_provider(record),
        Some(PaymentState::Declined | PaymentState::InCheckout | PaymentState::Abandoned)
    );
    let text =
        if matches!(step, NextStep::Escalate | NextStep::Refund) && data.is_escalated(&record.id) {
            "escalated"
        } else if step == NextStep::Escalate && can_be_paid {
            // The recovery table refuses an attempt that the customer can still complete.
            "still payable"
        } else {
            step.label()
        };
    unstyled_text_cell(&text)
}

fn key_time_left_cell(data: &ConsoleData, record: &Record, now: Now) -> Span {
    let at = data.database_time_for_ages(now);
    match key_time_left(record, &data.setup.context, at) {
        Some(Seconds(0)) => unstyled_text_cell(&"expired"),
        left => span_or_placeholder(left.map(format_duration), "?"),
    }
}

/// Returns the state of an open request to the service, which takes the place of the step `next`.
fn open_request_cell(data: &ConsoleData, id: &RecordId, next: NextStep, now: Now) -> Option<Span> {
    let seen = data.retry_requests.newest_for_record(id)?;
    if data.stale_retry_request_warning(seen, now).is_some() {
        return Some(styled_span(StyleRole::Unknown, "released ?"));
    }
    let (request, at) = (&seen.request, data.database_time_for_ages(now));
    if !request.state.is_open() || request.is_contradicted_by(next) {
        return None;
    }
    // The column has room for one unit of time.
    let since = |start| match age(start, at).0 {
        seconds @ 0..60 => format!("{seconds}s"),
        seconds @ 60..3_600 => format!("{}m", seconds / 60),
        seconds => format!("{}h", seconds / 3_600),
    };
    let text = if request.waits_for_service() {
        WAITING_FOR_SERVICE.to_owned()
    } else if request.state == ResumeRequestState::Taken {
        format!("claimed {}", since(request.state_at))
    } else if request.state == ResumeRequestState::Unanswered {
        format!("UNCLAIMED {}", since(request.at))
    } else {
        format!("released {}", since(request.at))
    };
    Some(styled_span(
        tone_role(Standing::of(request, None, at).tone),
        text,
    ))
}
