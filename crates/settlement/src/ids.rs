//! Recognises ids that a spreadsheet has treated as numbers. Such an id names no charge, so each
//! line would look like a second charge.

use std::collections::BTreeMap;

use super::error::BadReport;

/// The digits of a number that a spreadsheet keeps. It replaces the others by zeros.
const SPREADSHEET_PRECISION_DIGITS: usize = 15;

/// The longest id that the database stores, in characters.
pub const MAX_ID_CHARS: usize = 500;

/// The number of trailing zeros, counted over all id columns, from which long ids count as rounded by a spreadsheet if
/// no other digit appears in their place; an intact digit is 0 by chance once in ten times.
/// `ROUNDED_ID_MIN_ZEROS_PER_COLUMN` is the threshold for a single column.
const ROUNDED_ID_MIN_ZEROS_OVERALL: usize = 2;
const ROUNDED_ID_MIN_ZEROS_PER_COLUMN: usize = 5;

const THOUSANDS_SEPARATORS: [char; 7] = [',', '.', ' ', '\u{a0}', '\u{202f}', '\'', '’'];

const DAMAGED_ID_ADVICE: &str = "Load the provider's original file, or import the column as text";

/// Refuses an id in scientific notation, one with an invalid byte, or one that is too long to be stored.
pub(super) fn check_id_notation_and_length(id: &str) -> Result<(), String> {
    let is_exponent =
        (id.contains("E+") || id.contains("e+")) && id.replace(',', ".").parse::<f64>().is_ok();
    if is_exponent {
        Err(format!(
            "a spreadsheet has turned an id into {id:?}, and its digits are lost. {DAMAGED_ID_ADVICE}"
        ))
    } else if id.contains(char::REPLACEMENT_CHARACTER) {
        Err(format!("the id {id:?} cannot be read"))
    } else if id.chars().count() > MAX_ID_CHARS {
        Err(format!(
            "an id is longer than {MAX_ID_CHARS} characters. Check that the columns are not shifted"
        ))
    } else {
        Ok(())
    }
}

/// Refuses a provider's id that was formatted as a number, with decimals or thousands separators.
pub(super) fn reject_id_formatted_as_number(id: &str) -> Result<(), String> {
    let groups: Vec<&str> = id.split(THOUSANDS_SEPARATORS).collect();
    let is_formatted = match groups.as_slice() {
        [whole, "0" | "00"] => is_digits(whole),
        [first, rest @ ..] if rest.len() >= 3 || id.contains(',') => {
            is_digits(first)
                && rest
                    .iter()
                    .all(|group| group.len() == 3 && is_digits(group))
        }
        _ => false,
    };
    if is_formatted {
        return Err(format!(
            "a spreadsheet has formatted the id {id:?} as a number. {DAMAGED_ID_ADVICE}"
        ));
    }
    Ok(())
}

/// Returns the ids that a spreadsheet or a database client may have shown as this text: a UUID in the other letter case,
/// or a number without its padding, separators and empty decimals. `2.000` may be 2 or 2000.
pub fn undo_formatting(shown: &str) -> Vec<String> {
    let lengths = shown.split('-').map(str::len);
    if lengths.eq([8, 4, 4, 4, 12]) {
        return vec![shown.to_lowercase(), shown.to_uppercase()];
    }
    let number = shown.strip_prefix('#').unwrap_or(shown);
    let mut wholes = vec![number];
    if let Some((whole, decimals)) = number.rsplit_once(['.', ','])
        && decimals.bytes().all(|digit| digit == b'0')
    {
        wholes.push(whole);
    }
    wholes.into_iter().filter_map(plain_digits).collect()
}

/// Returns the digits of a whole number that may have leading zeros or separators between its thousands.
fn plain_digits(number: &str) -> Option<String> {
    let groups: Vec<&str> = number.split(THOUSANDS_SEPARATORS).collect();
    let (first, rest) = groups.split_first()?;
    let is_grouped =
        rest.is_empty() || (first.len() <= 3 && rest.iter().all(|group| group.len() == 3));
    if !is_grouped || !groups.iter().all(|group| is_digits(group)) {
        return None;
    }
    Some(groups.concat().parse::<u128>().ok()?.to_string())
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Collects evidence, for each id column of a report, that a spreadsheet has rounded long numeric ids.
#[derive(Debug, Default)]
pub(super) struct IdRoundingDetector(BTreeMap<&'static str, SpreadsheetIdRoundingEvidence>);

#[derive(Debug)]
enum SpreadsheetIdRoundingEvidence {
    /// Every long id in the column so far ends in zeros, as if a spreadsheet had rounded it. The list holds the first
    /// distinct ids of that kind, with their line numbers.
    Zeros(Vec<(u64, String)>),
    Intact,
}

impl IdRoundingDetector {
    pub(super) fn inspect_id_for_rounding(&mut self, column: &'static str, line: u64, id: &str) {
        let Some(rest) = id
            .get(SPREADSHEET_PRECISION_DIGITS..)
            .filter(|rest| !rest.is_empty())
        else {
            return;
        };
        if !is_digits(id) {
            return;
        }
        let column = self
            .0
            .entry(column)
            .or_insert(SpreadsheetIdRoundingEvidence::Zeros(Vec::new()));
        if rest.bytes().any(|digit| digit != b'0') {
            *column = SpreadsheetIdRoundingEvidence::Intact;
        } else if let SpreadsheetIdRoundingEvidence::Zeros(ids) = column
            && ids.len() < ROUNDED_ID_MIN_ZEROS_PER_COLUMN
            && ids.iter().all(|(_, known)| known != id)
        {
            ids.push((line, id.to_owned()));
        }
    }

    pub(super) fn reject_spreadsheet_rounded_ids(&self) -> Result<(), BadReport> {
        let zeros = |ids: &[(u64, String)]| -> usize {
            ids.iter()
                .map(|(_, id)| id.len() - SPREADSHEET_PRECISION_DIGITS)
                .sum()
        };
        let suspects: Vec<&[(u64, String)]> = self
            .0
            .values()
            .filter_map(|column| match column {
                SpreadsheetIdRoundingEvidence::Zeros(ids) => Some(ids.as_slice()),
                SpreadsheetIdRoundingEvidence::Intact => None,
            })
            .collect();
        let in_all: usize = suspects.iter().map(|ids| zeros(ids)).sum();
        let all_are_rounded =
            suspects.len() == self.0.len() && in_all >= ROUNDED_ID_MIN_ZEROS_OVERALL;
        let rounded = suspects
            .iter()
            .find(|ids| all_are_rounded || zeros(ids) >= ROUNDED_ID_MIN_ZEROS_PER_COLUMN);
        match rounded.and_then(|ids| ids.first()) {
            None => Ok(()),
            Some((line, id)) => Err(BadReport::at_line(
                *line,
                format!(
                    "{id} and the other long ids have only zeros after {SPREADSHEET_PRECISION_DIGITS} digits, so a \
                     spreadsheet has probably rounded them. {DAMAGED_ID_ADVICE}. If this is the original, \
                     add --trust-ids"
                ),
            )),
        }
    }
}
