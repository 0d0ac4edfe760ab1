//! One row, read column by column.

use chrono::DateTime;
use sqlx::postgres::{PgRow, PgValueFormat, Postgres};
use sqlx::{Column, Decode, Row, Type as SqlType, TypeInfo, ValueRef};

use super::column::Field;
use super::text;
use monitor::store_error::StoreError;
use payments::money::Money;
use payments::time::Instant;

/// 2000-01-01, where PostgreSQL counts from, in microseconds after 1970.
const EPOCH_MICROS: i64 = 946_684_800_000_000;

/// A row and the file it answers for.
pub struct Reader<'r> {
    file: &'r str,
    row: &'r PgRow,
}

impl<'r> Reader<'r> {
    pub(crate) fn new(file: &'r str, row: &'r PgRow) -> Self {
        Self { file, row }
    }

    /// An error that names this file and `column`.
    pub(crate) fn wrong(
        &self,
        column: &str,
        expected: &str,
        found: impl Into<String>,
    ) -> StoreError {
        StoreError::Contract {
            file: self.file.to_owned(),
            column: column.to_owned(),
            expected: expected.to_owned(),
            found: found.into(),
        }
    }

    /// What the server says the column is.
    fn found(&self, column: &str) -> String {
        let kind = self
            .row
            .columns()
            .iter()
            .find(|c| c.name() == column)
            .map(|c| c.type_info().name());
        kind.map_or_else(|| "absent".to_owned(), str::to_ascii_lowercase)
    }

    /// What the driver reads; `None` is NULL.
    pub(super) fn decoded<T>(&self, column: &str, expected: &str) -> Result<Option<T>, StoreError>
    where
        T: Decode<'r, Postgres> + SqlType<Postgres>,
    {
        self.row.try_get::<Option<T>, _>(column).map_err(|error| {
            tracing::warn!(file = self.file, column, error = %error, "a column could not be read");
            let found = self.found(column);
            let found = if found == expected {
                format!("a {found} that cannot be read")
            } else {
                found
            };
            self.wrong(column, expected, found)
        })
    }

    /// A value that must be there, or an `Option` of one.
    pub fn get<T: Field>(&self, column: &str) -> Result<T, StoreError> {
        T::field(self, column)
    }

    /// Reads a column by its position.
    pub(crate) fn nth<T: Field>(&self, place: usize) -> Result<T, StoreError> {
        self.get(self.row.columns().get(place).map_or("", Column::name))
    }

    /// Reads a document of a known form. What does not fit is named, and its content stays out of the message.
    pub fn document<T: serde::de::DeserializeOwned>(&self, column: &str) -> Result<T, StoreError> {
        serde_json::from_value(self.get::<Option<_>>(column)?.unwrap_or_default()).map_err(
            |error| {
                tracing::warn!(column, error = %error, "a document could not be read");
                self.wrong(
                    column,
                    "a JSON document of the expected structure",
                    "a different structure",
                )
            },
        )
    }

    /// PostgreSQL's range of instants is wider than ours and has infinities, which the usual decoding panics at: so the
    /// microseconds are read as they are.
    pub(super) fn instant(&self, column: &str) -> Result<Option<Instant>, StoreError> {
        const EXPECTED: &str = "timestamptz";
        let value = self
            .row
            .try_get_raw(column)
            .map_err(|_| self.wrong(column, EXPECTED, "absent"))?;
        if value.is_null() {
            return Ok(None);
        }
        if !value.type_info().name().eq_ignore_ascii_case(EXPECTED) {
            return Err(self.wrong(column, EXPECTED, self.found(column)));
        }
        let instant = match value.format() {
            PgValueFormat::Text => value.as_str().ok().and_then(text::instant),
            PgValueFormat::Binary => {
                let bytes = value
                    .as_bytes()
                    .ok()
                    .and_then(|bytes| bytes.try_into().ok());
                bytes.map(i64::from_be_bytes).map(instant_of)
            }
        };
        match instant {
            Some(instant) => Ok(Some(instant)),
            None => Err(self.wrong(column, EXPECTED, "a time that cannot be read")),
        }
    }

    /// Money, when both amount and currency are there. An amount without a currency is not money.
    pub(super) fn money(&self, amount: &str, currency: &str) -> Result<Option<Money>, StoreError> {
        let Some(currency) = self.get::<Option<String>>(currency)? else {
            return Ok(None);
        };
        if self.is_whole(amount) {
            let amount = self.numeric(amount)?;
            return Ok(amount
                .and_then(|(unscaled, scale)| Money::from_major_units(unscaled, scale, currency)));
        }
        Ok(self
            .get::<Option<i64>>(amount)?
            .map(|minor| Money::new(minor, currency)))
    }

    /// A sum of amounts. Its own type is always `numeric`; what it counts the type of `largest` tells. A sum of minor
    /// units that would not fit stays at its limit, absurd to the eye: one odd row must not hide all the others.
    pub(crate) fn sum(&self) -> Result<Option<Money>, StoreError> {
        if self.is_whole("largest") || !self.is_whole("amount") {
            return self.get("amount");
        }
        let (sum, currency) = (
            self.numeric("amount")?,
            self.get::<Option<String>>("currency")?,
        );
        let fitting =
            |sum: i128| i64::try_from(sum).unwrap_or(if sum < 0 { -i64::MAX } else { i64::MAX });
        Ok(sum
            .zip(currency)
            .map(|((sum, _), currency)| Money::new(fitting(sum), currency)))
    }

    /// Whether a column counts whole units.
    pub(crate) fn is_whole(&self, column: &str) -> bool {
        self.found(column) == "numeric"
    }

    /// A `numeric` as a whole number and how many of its digits stand behind the point. `NaN` is no number.
    fn numeric(&self, column: &str) -> Result<Option<(i128, u32)>, StoreError> {
        let value = self
            .row
            .try_get_raw(column)
            .map_err(|_| self.wrong(column, "numeric", "absent"))?;
        Ok(match value.format() {
            PgValueFormat::Text => value.as_str().ok().and_then(text::numeric),
            PgValueFormat::Binary => value.as_bytes().ok().and_then(numeric_of),
        })
    }
}

/// PostgreSQL's binary form: how many digits to the base of 10,000, the power of the first, sign, scale, the digits.
fn numeric_of(bytes: &[u8]) -> Option<(i128, u32)> {
    let mut words = bytes
        .chunks_exact(2)
        .filter_map(|two| <[u8; 2]>::try_from(two).ok())
        .map(i16::from_be_bytes);
    let (count, weight, sign, _scale) =
        (words.next()?, words.next()?, words.next()?, words.next()?);
    let number = words.try_fold(0_i128, |sum, digit| {
        sum.checked_mul(10_000)?.checked_add(i128::from(digit))
    })?;
    let signed = match sign {
        0 => number,
        0x4000 => number.checked_neg()?,
        _ => return None,
    };
    // The power of ten of the last digit.
    let power = i32::from(weight)
        .checked_sub(i32::from(count))?
        .checked_add(1)?
        .checked_mul(4)?;
    match u32::try_from(power) {
        Ok(power) => Some((signed.checked_mul(10_i128.checked_pow(power)?)?, 0)),
        Err(_) => Some((signed, power.unsigned_abs())),
    }
}

/// A server's microseconds since 2000 as an instant. `infinity` and years beyond ours are later, or earlier, than
/// everything, and are taken as just that: one odd row must not hide a whole list.
fn instant_of(micros: i64) -> Instant {
    let ends = if micros > 0 {
        Instant::MAX_UTC
    } else {
        Instant::MIN_UTC
    };
    match micros {
        i64::MAX | i64::MIN => ends,
        micros => micros
            .checked_add(EPOCH_MICROS)
            .and_then(DateTime::from_timestamp_micros)
            .unwrap_or(ends),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_numeric_is_read_to_its_last_digit() {
        let bytes = |words: &[i16]| {
            words
                .iter()
                .flat_map(|word| word.to_be_bytes())
                .collect::<Vec<u8>>()
        };
        assert_eq!(
            numeric_of(&bytes(&[2, 0, 0, 2, 9999, 9900])),
            Some((99_999_900, 4)),
            "9999.99"
        );
        assert_eq!(
            numeric_of(&bytes(&[1, 1, 0x4000, 0, 3])),
            Some((-30_000, 0)),
            "-30000"
        );
        assert_eq!(numeric_of(&bytes(&[0, 0, 0, 2])), Some((0, 0)), "0.00");
        assert_eq!(numeric_of(&bytes(&[0, 0, -0x4000, 0])), None, "NaN");
    }

    #[test]
    fn infinity_is_the_end_of_time_and_no_error() {
        assert_eq!(instant_of(i64::MAX), Instant::MAX_UTC);
        assert_eq!(instant_of(i64::MIN), Instant::MIN_UTC);
        assert_eq!(instant_of(i64::MAX - 1), Instant::MAX_UTC);
        assert_eq!(instant_of(0).to_rfc3339(), "2000-01-01T00:00:00+00:00");
    }
}
