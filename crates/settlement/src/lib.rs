//! Reads the settlement reports of payment providers.
//!
//! `source` turns a file into records, `table` finds the columns, and `format` gives each row its
//! meaning. `report` reads the file twice: first to learn how it writes amounts and dates, and then
//! for its lines.
//!
//! A new kind of report is a file in `format` and a line in `format.rs`.
//!
//! `statements` reads another list of charges in the same ways: the one in which a person states whose they are.

pub mod amount;
pub mod batch;
pub mod error;
pub mod format;
pub mod ids;
pub mod line;
pub mod options;
pub mod report;
mod source;
pub mod statements;
mod sums;
mod table;
pub mod time;

pub use ids::MAX_ID_CHARS;
pub use source::{
    MAX_FILE_BYTES, MAX_FILE_LINES, MAX_RECORD_BYTES, MAX_SHEET_COLUMNS, MAX_WORKBOOK_BYTES,
};
pub use table::MAX_RECORDS_BEFORE_HEADER;
