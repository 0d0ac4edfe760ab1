//! Reads the settlement reports of payment providers.
//!
//! `source` turns a file into records, `table` finds the columns, and `format` gives each row its
//! meaning. `report` reads the file twice: first to learn how it writes amounts and dates, and then
//! for its lines.

pub mod amount;
pub mod batch;
pub mod error;
pub mod format;
mod ids;
pub mod line;
pub mod options;
pub mod report;
mod source;
mod sums;
mod table;
pub mod time;

pub use ids::LONGEST_ID;
pub use source::{LARGEST_FILE, LARGEST_WORKBOOK, LONGEST_RECORD, MOST_COLUMNS, MOST_LINES};
pub use table::MOST_ABOVE;
