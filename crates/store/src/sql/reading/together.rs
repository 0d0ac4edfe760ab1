//! Sends the same query about many records as one statement.
//!
//! The server takes longer to set up a large query than to run it for one record.

use std::time::Duration;

use mapping::statement::POSITION_COLUMN;
use monitor::store_error::StoreError;
use sqlx::postgres::PgRow;

use super::prefetch::PrefetchedResult;
use super::{
    PrefetchRequests, ReadOnlyConnection, SqlParameter, StatementRequest, TransactionAfterPrefetch,
};
use crate::rows::ResultRowReader;

/// Requests of one named query that differ only in their texts.
pub(crate) struct RequestGroup {
    first: StatementRequest,
    others: Vec<StatementRequest>,
}

impl RequestGroup {
    /// Sorts requests of named queries into as few groups as possible.
    pub(crate) fn sort(requests: impl IntoIterator<Item = StatementRequest>) -> Vec<Self> {
        let mut groups: Vec<Self> = Vec::new();
        for request in requests {
            match groups.iter_mut().find(|group| group.admits(&request)) {
                Some(group) => group.others.push(request),
                None => groups.push(Self {
                    first: request,
                    others: Vec::new(),
                }),
            }
        }
        groups
    }

    fn admits(&self, request: &StatementRequest) -> bool {
        let mut pairs = self.first.given.iter().zip(&request.given);
        self.first.checked == request.checked
            // A repetition alone would give the statement no list.
            && self.first.given != request.given
            && pairs.all(|pair| match pair {
                (SqlParameter::Text(_), SqlParameter::Text(_)) => true,
                (one, other) => one == other,
            })
    }

    fn members(&self) -> impl Iterator<Item = &StatementRequest> {
        std::iter::once(&self.first).chain(&self.others)
    }

    /// Returns the one request that answers all of the group. A value that they share stays a plain parameter, so that the
    /// server can plan for it.
    pub(crate) fn request(&self) -> StatementRequest {
        let mut request = self.first.clone();
        let mut varying = Vec::new();
        for (index, value) in request.given.iter_mut().enumerate() {
            let values = || self.members().filter_map(|member| member.given.get(index));
            if values().any(|other| other != value) {
                *value = SqlParameter::Texts(values().filter_map(text_of).collect());
                varying.push(index + 1);
            }
        }
        if !self.others.is_empty() {
            request.checked = request.checked.for_each(&varying);
        }
        request
    }

    /// Returns the rows of each member.
    fn divide(&self, rows: Vec<PgRow>) -> Result<Vec<Vec<PgRow>>, StoreError> {
        let file = self.first.checked.source_file_name();
        let mut divided: Vec<Vec<PgRow>> = self.members().map(|_| Vec::new()).collect();
        for row in rows {
            let reader = ResultRowReader::new(file, &row);
            let position: usize = reader.get(POSITION_COLUMN)?;
            let Some(own) = position.checked_sub(1).and_then(|at| divided.get_mut(at)) else {
                let found = position.to_string();
                return Err(reader.column_mismatch_error(POSITION_COLUMN, "a position", found));
            };
            own.push(row);
        }
        Ok(divided)
    }
}

fn text_of(value: &SqlParameter) -> Option<String> {
    let SqlParameter::Text(text) = value else {
        return None;
    };
    Some(text.clone())
}

impl ReadOnlyConnection {
    /// Gets the rows of these groups, after which each of their members counts as prefetched. The members of a group that
    /// fails are sent one by one, so that a bad row fails only its own record.
    pub(crate) async fn fetch_groups(&mut self, groups: &[RequestGroup]) {
        let mut apart = Vec::new();
        for group in groups.iter().filter(|group| !group.others.is_empty()) {
            let rows = self.fetch_undecoded(&group.request()).await;
            let Ok(divided) = rows.and_then(|rows| group.divide(rows)) else {
                apart.extend(group.members().cloned());
                continue;
            };
            for (request, rows) in group.members().cloned().zip(divided) {
                self.fetched.push_back(PrefetchedResult {
                    request,
                    rows: Ok(rows),
                    took: Duration::ZERO,
                });
            }
        }
        let apart = PrefetchRequests::new(apart, TransactionAfterPrefetch::Continue);
        self.prefetch(apart).await;
    }
}
