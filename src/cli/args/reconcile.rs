//! The arguments of `unstuck reconcile`.

use std::path::PathBuf;

use chrono::FixedOffset;
use clap::{Args, ValueEnum};

use settlement::amount::DecimalMark;
use settlement::format::SETTLEMENT_REPORT_FORMATS;
use settlement::options::{LongNumericIdPolicy, Options, TextEncoding};
use settlement::time::{DateOrder, parse_zone_offset};

#[derive(Debug, Clone, PartialEq, Eq, Args)]
#[command(
    after_help = "Exit codes:\n  0  every charge agrees with your database\n  1  there are breaks, \
     some charges could not be compared, or a report was rejected\n  3  the result is not known"
)]
pub struct ReconcileArgs {
    /// The name of one of [`SETTLEMENT_REPORT_FORMATS`].
    #[arg(long, visible_alias = "report-format", value_name = "FORMAT", help = report_formats_help(), required_unless_present = "withdraw")]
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
    decimal: Option<DecimalMarkArg>,
    /// The order of day, month and year, for a file whose dates do not show it
    #[arg(long, value_name = "ORDER")]
    dates: Option<DateOrderArg>,
    /// The zone of times that name none or an unknown one, such as +08:00 [default: UTC]
    #[arg(long, value_name = "OFFSET", allow_hyphen_values = true, value_parser = parse_utc_offset)]
    time_zone: Option<FixedOffset>,
    /// The encoding of a text file that is not UTF-8 and has no byte order mark, such as windows-1252
    #[arg(long, value_name = "NAME", value_parser = parse_text_encoding)]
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
enum DecimalMarkArg {
    /// 1,234.50
    Point,
    /// 1.234,50
    Comma,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum DateOrderArg {
    /// 17/11/26
    Dmy,
    /// 11/17/26
    Mdy,
    /// 26/11/17
    Ymd,
}

impl ReconcileArgs {
    /// Returns the options for parsing settlement reports, as the command-line flags set them.
    pub(crate) fn report_parsing_options(&self) -> Options {
        Options {
            decimal_mark: self.decimal.map(|mark| match mark {
                DecimalMarkArg::Point => DecimalMark::Point,
                DecimalMarkArg::Comma => DecimalMark::Comma,
            }),
            date_order: self.dates.map(|order| match order {
                DateOrderArg::Dmy => DateOrder::DayMonthYear,
                DateOrderArg::Mdy => DateOrder::MonthDayYear,
                DateOrderArg::Ymd => DateOrder::YearMonthDay,
            }),
            zone: self.time_zone,
            encoding: self.encoding,
            other_types: self.other_type.clone(),
            long_ids: if self.trust_ids {
                LongNumericIdPolicy::Trusted
            } else {
                LongNumericIdPolicy::Checked
            },
        }
    }
}

fn report_formats_help() -> String {
    let names: Vec<&str> = SETTLEMENT_REPORT_FORMATS
        .iter()
        .map(|format| format.name)
        .collect();
    format!("The format of the reports: {}", names.join(", "))
}

fn parse_utc_offset(text: &str) -> Result<FixedOffset, &'static str> {
    parse_zone_offset(text).ok_or("expected an offset from UTC, such as +08:00 or -05:00")
}

pub(in crate::cli) fn parse_text_encoding(label: &str) -> Result<TextEncoding, &'static str> {
    TextEncoding::from_label(label)
        .ok_or("expected an encoding such as windows-1252, gbk or shift_jis")
}
