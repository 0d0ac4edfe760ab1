//! The reasons why a report is refused.

use payments::money::Money;

#[derive(Debug, thiserror::Error)]
pub enum BadReport {
    /// The file cannot be opened or read.
    #[error("the file cannot be read: {0}")]
    Unreadable(#[from] std::io::Error),
    /// The path is not a regular file, but a folder, a pipe or a device.
    #[error("this is not a regular file")]
    NoFile,
    #[error("the {what} is larger than the limit of {limit}. Download shorter periods instead")]
    TooLarge { what: &'static str, limit: String },
    /// The file is of a type that is recognised but not supported.
    #[error("this is {what}. {advice}")]
    OtherFile {
        what: &'static str,
        advice: &'static str,
    },
    #[error("the {what} is damaged, incomplete or encrypted ({why}). Download it again")]
    Damaged { what: &'static str, why: String },
    #[error("the archive contains {0} files. Unpack it, and name the reports on the command line")]
    SeveralFiles(usize),
    #[error("the sheets {0} of the workbook each hold a report. Save each sheet as its own file")]
    SeveralSheets(String),
    #[error(
        "this is not a {format} report: the column {missing:?} is missing. It must have the \
         columns {needed}. What is needed is {wanted}"
    )]
    OtherReport {
        format: &'static str,
        missing: &'static str,
        needed: String,
        wanted: &'static str,
    },
    /// The file was recognised as another kind of report, which the message names.
    #[error("{0}")]
    Stranger(String),
    #[error("the file has no header row with column names. What is needed is {wanted}")]
    NoHead { wanted: &'static str },
    #[error("line {line}: {why}")]
    Line {
        /// The line of the file or the row of the sheet, counted from 1.
        line: u64,
        why: String,
    },
    #[error(
        "line {line}: the file ends in the middle of this line. Download the whole file and load \
         it again"
    )]
    CutOff { line: u64 },
    #[error(
        "line {line}: the report ends here without its footer, so it may be incomplete. Download \
         the whole file and load it again"
    )]
    NoFooter { line: u64 },
    #[error(
        "the {currency} lines add up to {ours}, but the report states a total of {stated}: \
         the difference is {difference}"
    )]
    Totals {
        currency: String,
        /// The total that we computed from the settlement report's lines.
        ours: Money,
        stated: Money,
        difference: Money,
    },
    /// The lines of one payout batch in the settlement report do not add up to that batch's payout.
    #[error(
        "{name} adds up to {sum} with its payout, but should add up to 0. A line is missing \
         or repeated, so download the whole report again"
    )]
    Batch {
        name: String,
        /// The sum of the batch's report lines together with its payout, which should be zero.
        sum: Money,
    },
    /// The number of lines differs from the number that the report states.
    #[error("the report has {found} lines, but its footer states {stated}")]
    Count { found: u64, stated: u64 },
}

impl BadReport {
    pub(super) fn at_line(line: u64, why: impl Into<String>) -> Self {
        let mut why = why.into();
        if why.contains(char::REPLACEMENT_CHARACTER) {
            why += ". It has a byte that is not UTF-8, so name the file's encoding, such as --encoding windows-1252";
        }
        Self::Line { line, why }
    }

    pub(super) fn damaged(what: &'static str, why: &impl std::fmt::Display) -> Self {
        Self::Damaged {
            what,
            why: why.to_string(),
        }
    }

    pub(super) fn size_limit_exceeded(what: &'static str, limit: u64) -> Self {
        Self::TooLarge {
            what,
            limit: format!("{} MiB", limit / (1024 * 1024)),
        }
    }
}
