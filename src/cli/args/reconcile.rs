//! The arguments of `unstuck reconcile`.

use std::path::PathBuf;

use chrono::FixedOffset;
use clap::{Args, ValueEnum};

use settlement::amount::Mark;
use settlement::format::FORMATS;
use settlement::options::{LongIds, Options, TextEncoding};
use settlement::time::{DateOrder, offset};

#[derive(Debug, Clone, PartialEq, Eq, Args)]
#[command(
    after_help = "Exit codes:\n  0  every charge agrees with your database\n  1  there are breaks, \
     some charges could not be compared, or a report was rejected\n  3  the result is not known"
)]
pub struct ReconcileArgs {
    /// The name of one of [`FORMATS`].
    #[arg(long, visible_alias = "report-format", value_name = "FORMAT", help = forms(), required_unless_present = "withdraw")]
    pub provider: Option<String>,
    /// The provider's name in your database [default: the one that belongs to the report format]
    #[arg(long, visible_alias = "provider-name", value_name = "NAME")]
    pub name: Option<String>,
    /// The reports: CSV, also in a .gz or .zip archive, or .xlsx
    #[arg(required_unless_present = "withdraw")]
    pub files: Vec<PathBuf>,
    /// Print one JSON object per report
    #[arg(long)]
    pub json: bool,
    /// The decimal mark, for a file whose amounts do not show it
    #[arg(long, value_name = "MARK")]
    decimal: Option<MarkArg>,
    /// The order of day, month and year, for a file whose dates do not show it
    #[arg(long, value_name = "ORDER")]
    dates: Option<OrderArg>,
    /// The zone of times that name none or an unknown one, such as +08:00 [default: UTC]
    #[arg(long, value_name = "OFFSET", allow_hyphen_values = true, value_parser = zone)]
    time_zone: Option<FixedOffset>,
    /// The encoding of a text file that is neither UTF-8 nor UTF-16, such as windows-1258
    #[arg(long, value_name = "NAME", value_parser = encoding)]
    encoding: Option<TextEncoding>,
    /// Accept lines of this unknown type as neither payments, refunds nor chargebacks (repeatable)
    #[arg(long, value_name = "TYPE")]
    other_type: Vec<String>,
    /// Accept long ids that look as if a spreadsheet had rounded them
    #[arg(long)]
    trust_ids: bool,
    /// Take back a loaded report, named by its file or its hash (needs --act and --reason)
    #[arg(
        long,
        value_name = "REPORT",
        conflicts_with = "files",
        requires = "reason"
    )]
    pub withdraw: Option<String>,
    /// Why the report is withdrawn, for the audit log
    #[arg(long, value_name = "TEXT", conflicts_with = "files")]
    pub reason: Option<String>,
    /// The incident or ticket that the withdrawal belongs to
    #[arg(long, value_name = "TICKET", conflicts_with = "files")]
    pub ticket: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum MarkArg {
    /// 1,234.50
    Point,
    /// 1.234,50
    Comma,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum OrderArg {
    /// 17/11/26
    Dmy,
    /// 11/17/26
    Mdy,
    /// 26/11/17
    Ymd,
}

impl ReconcileArgs {
    /// Returns what the flags say about how the files are written.
    pub fn options(&self) -> Options {
        Options {
            decimal_mark: self.decimal.map(|mark| match mark {
                MarkArg::Point => Mark::Point,
                MarkArg::Comma => Mark::Comma,
            }),
            date_order: self.dates.map(|order| match order {
                OrderArg::Dmy => DateOrder::DayMonthYear,
                OrderArg::Mdy => DateOrder::MonthDayYear,
                OrderArg::Ymd => DateOrder::YearMonthDay,
            }),
            zone: self.time_zone,
            encoding: self.encoding,
            other_types: self.other_type.clone(),
            long_ids: if self.trust_ids {
                LongIds::Trusted
            } else {
                LongIds::Checked
            },
        }
    }
}

fn forms() -> String {
    let names: Vec<&str> = FORMATS.iter().map(|format| format.name).collect();
    format!("The format of the reports: {}", names.join(", "))
}

fn zone(text: &str) -> Result<FixedOffset, &'static str> {
    offset(text).ok_or("expected an offset from UTC, such as +08:00 or -05:00")
}

fn encoding(label: &str) -> Result<TextEncoding, &'static str> {
    TextEncoding::named(label).ok_or("expected an encoding such as windows-1252, gbk or shift_jis")
}
