//! Recognises ids that a spreadsheet has treated as numbers. Such an id names no charge, so each
//! line would look like a second charge.

use std::collections::BTreeMap;

use super::error::BadReport;

/// The digits of a number that a spreadsheet keeps. It replaces the others by zeros.
const KEPT_DIGITS: usize = 15;

/// The longest id that the database stores, in characters.
pub const LONGEST_ID: usize = 500;

/// A whole digit is 0 by chance once in ten times. These many zeros, with no other digit in their
/// place, count as rounding: in all id columns together, and in one column alone.
const ZEROS_IN_ALL: usize = 2;
const ZEROS_IN_ONE: usize = 5;

const ADVICE: &str = "Load the provider's original file, or import the column as text";

/// Refuses an id in scientific notation, or one that is too long to be stored.
pub(super) fn check(id: &str) -> Result<(), String> {
    let is_exponent =
        (id.contains("E+") || id.contains("e+")) && id.replace(',', ".").parse::<f64>().is_ok();
    if is_exponent {
        Err(format!(
            "a spreadsheet has turned an id into {id:?}, and its digits are lost. {ADVICE}"
        ))
    } else if id.chars().count() > LONGEST_ID {
        Err(format!(
            "an id is longer than {LONGEST_ID} characters. Check that the columns are not shifted"
        ))
    } else {
        Ok(())
    }
}

/// Refuses a provider's id that was formatted as a number, with decimals or thousands separators.
pub(super) fn check_not_formatted(id: &str) -> Result<(), String> {
    let groups: Vec<&str> = id.split([',', '.', ' ', '\u{a0}', '\u{202f}']).collect();
    let is_formatted = match groups.as_slice() {
        [whole, "0" | "00"] => is_digits(whole),
        [first, rest @ ..] if rest.len() >= 3 => {
            is_digits(first)
                && rest
                    .iter()
                    .all(|group| group.len() == 3 && is_digits(group))
        }
        _ => false,
    };
    if is_formatted {
        return Err(format!(
            "a spreadsheet has formatted the id {id:?} as a number. {ADVICE}"
        ));
    }
    Ok(())
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The evidence for rounding in each id column of a file.
#[derive(Debug, Default)]
pub(super) struct Rounding(BTreeMap<&'static str, Column>);

#[derive(Debug)]
enum Column {
    /// Every long id so far ends in zeros. These are the first distinct ones, with their lines.
    Zeros(Vec<(u64, String)>),
    Intact,
}

impl Rounding {
    pub(super) fn note(&mut self, column: &'static str, line: u64, id: &str) {
        let Some(rest) = id.get(KEPT_DIGITS..).filter(|rest| !rest.is_empty()) else {
            return;
        };
        if !is_digits(id) {
            return;
        }
        let column = self.0.entry(column).or_insert(Column::Zeros(Vec::new()));
        if rest.bytes().any(|digit| digit != b'0') {
            *column = Column::Intact;
        } else if let Column::Zeros(ids) = column
            && ids.len() < ZEROS_IN_ONE
            && ids.iter().all(|(_, known)| known != id)
        {
            ids.push((line, id.to_owned()));
        }
    }

    pub(super) fn check(&self) -> Result<(), BadReport> {
        let zeros = |ids: &[(u64, String)]| -> usize {
            ids.iter().map(|(_, id)| id.len() - KEPT_DIGITS).sum()
        };
        let suspects: Vec<&[(u64, String)]> = self
            .0
            .values()
            .filter_map(|column| match column {
                Column::Zeros(ids) => Some(ids.as_slice()),
                Column::Intact => None,
            })
            .collect();
        let in_all: usize = suspects.iter().map(|ids| zeros(ids)).sum();
        let all_are_rounded = suspects.len() == self.0.len() && in_all >= ZEROS_IN_ALL;
        let rounded = suspects
            .iter()
            .find(|ids| all_are_rounded || zeros(ids) >= ZEROS_IN_ONE);
        match rounded.and_then(|ids| ids.first()) {
            None => Ok(()),
            Some((line, id)) => Err(BadReport::at_line(
                *line,
                format!(
                    "{id} and the other long ids have only zeros after {KEPT_DIGITS} digits, so a \
                     spreadsheet has probably rounded them. {ADVICE}. If this is the original, \
                     add --trust-ids"
                ),
            )),
        }
    }
}
