//! One row, read column by column.

use chrono::DateTime;
use serde_json::value::RawValue;
use sqlx::postgres::{PgRow, PgValueFormat, Postgres};
use sqlx::{Column, Decode, Row, Type as SqlType, TypeInfo, ValueRef};

use super::column::Field;
use super::text;
use monitor::store_error::StoreError;
use payments::money::Money;
use payments::time::Instant;

/// 2000-01-01, where PostgreSQL counts from, in microseconds after 1970.
const POSTGRES_EPOCH_MICROS: i64 = 946_684_800_000_000;

/// Reads the columns of one result row. It holds the name of the query file for error messages.
pub struct ResultRowReader<'r> {
    file: &'r str,
    row: &'r PgRow,
}

impl<'r> ResultRowReader<'r> {
    pub(crate) fn new(file: &'r str, row: &'r PgRow) -> Self {
        Self { file, row }
    }

    /// Returns an error that names the query file and `column`, with the expected and the actual value.
    pub(crate) fn column_mismatch_error(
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

    /// Returns the column's type name as the server reports it, or `absent` if there is no such column.
    fn column_type_name(&self, column: &str) -> String {
        let kind = self
            .row
            .columns()
            .iter()
            .find(|c| c.name() == column)
            .map(|c| c.type_info().name());
        kind.map_or_else(|| "absent".to_owned(), str::to_ascii_lowercase)
    }

    /// Decodes a column with the driver. Returns `None` for NULL.
    pub(super) fn decode_column<T>(
        &self,
        column: &str,
        expected: &str,
    ) -> Result<Option<T>, StoreError>
    where
        T: Decode<'r, Postgres> + SqlType<Postgres>,
    {
        self.row.try_get::<Option<T>, _>(column).map_err(|error| {
            tracing::warn!(file = self.file, column, error = %error, "a column could not be read");
            let found = self.column_type_name(column);
            let found = if found == expected {
                format!("a {found} that cannot be read")
            } else {
                found
            };
            self.column_mismatch_error(column, expected, found)
        })
    }

    /// Reads a column by name, either as a required value or as an `Option` that allows NULL.
    pub fn get<T: Field>(&self, column: &str) -> Result<T, StoreError> {
        T::field(self, column)
    }

    /// Reads a column that the query has only for some mappings.
    pub(crate) fn get_if_present<T>(&self, column: &str) -> Result<Option<T>, StoreError>
    where
        Option<T>: Field,
    {
        if self.row.try_column(column).is_err() {
            return Ok(None);
        }
        self.get(column)
    }

    /// Reads a column by its position.
    pub(crate) fn get_by_position<T: Field>(&self, place: usize) -> Result<T, StoreError> {
        self.get(self.row.columns().get(place).map_or("", Column::name))
    }

    /// Reads a JSON column of a known structure. On a mismatch, the error names the column but leaves out its content.
    pub fn read_json_column<T: serde::de::DeserializeOwned>(
        &self,
        column: &str,
    ) -> Result<T, StoreError> {
        let document = self.decode_column::<&RawValue>(column, "jsonb")?;
        serde_json::from_str(document.map_or("null", RawValue::get)).map_err(|error| {
            tracing::warn!(column, error = %error, "a document could not be read");
            self.column_mismatch_error(
                column,
                "a JSON document of the expected structure",
                "a different structure",
            )
        })
    }

    /// Reads a `timestamptz` column from its raw microseconds. PostgreSQL's range of instants is wider than ours and
    /// has infinities, on which the usual decoding panics.
    pub(super) fn read_timestamp(&self, column: &str) -> Result<Option<Instant>, StoreError> {
        const EXPECTED_COLUMN_TYPE: &str = "timestamptz";
        let value = self
            .row
            .try_get_raw(column)
            .map_err(|_| self.column_mismatch_error(column, EXPECTED_COLUMN_TYPE, "absent"))?;
        if value.is_null() {
            return Ok(None);
        }
        if !value
            .type_info()
            .name()
            .eq_ignore_ascii_case(EXPECTED_COLUMN_TYPE)
        {
            return Err(self.column_mismatch_error(
                column,
                EXPECTED_COLUMN_TYPE,
                self.column_type_name(column),
            ));
        }
        let instant = match value.format() {
            PgValueFormat::Text => value.as_str().ok().and_then(text::parse_timestamptz),
            PgValueFormat::Binary => {
                let bytes = value
                    .as_bytes()
                    .ok()
                    .and_then(|bytes| bytes.try_into().ok());
                bytes
                    .map(i64::from_be_bytes)
                    .map(instant_from_postgres_micros)
            }
        };
        match instant {
            Some(instant) => Ok(Some(instant)),
            None => Err(self.column_mismatch_error(
                column,
                EXPECTED_COLUMN_TYPE,
                "a time that cannot be read",
            )),
        }
    }

    /// Reads an amount and its currency as money. Returns `None` unless both are present.
    pub(super) fn read_money(
        &self,
        amount: &str,
        currency: &str,
    ) -> Result<Option<Money>, StoreError> {
        let Some(currency) = self.get::<Option<String>>(currency)? else {
            return Ok(None);
        };
        if self.is_in_major_units(amount) {
            let amount = self.read_numeric(amount)?;
            return Ok(amount
                .and_then(|(unscaled, scale)| Money::from_major_units(unscaled, scale, currency)));
        }
        Ok(self
            .get::<Option<i64>>(amount)?
            .map(|minor| Money::new(minor, currency)))
    }

    /// Reads a sum of amounts, whose SQL type is always `numeric`, so the type of the column `largest` tells whether
    /// the sum is in major or minor units. A sum of minor units that overflows is clamped to an obviously absurd limit,
    /// so that one odd row does not hide all the others.
    pub(crate) fn read_amount_sum(&self) -> Result<Option<Money>, StoreError> {
        if self.is_in_major_units("largest") || !self.is_in_major_units("amount") {
            return self.get("amount");
        }
        let (sum, currency) = (
            self.read_numeric("amount")?,
            self.get::<Option<String>>("currency")?,
        );
        let fitting =
            |sum: i128| i64::try_from(sum).unwrap_or(if sum < 0 { -i64::MAX } else { i64::MAX });
        Ok(sum
            .zip(currency)
            .map(|((sum, _), currency)| Money::new(fitting(sum), currency)))
    }

    /// Whether an amount column is in major units, which is the case if its type is `numeric`.
    pub(crate) fn is_in_major_units(&self, column: &str) -> bool {
        self.column_type_name(column) == "numeric"
    }

    /// Reads a `numeric` column as an unscaled integer and its number of decimal places. `NaN` is read as absent.
    fn read_numeric(&self, column: &str) -> Result<Option<(i128, u32)>, StoreError> {
        let value = self
            .row
            .try_get_raw(column)
            .map_err(|_| self.column_mismatch_error(column, "numeric", "absent"))?;
        Ok(match value.format() {
            PgValueFormat::Text => value.as_str().ok().and_then(text::parse_numeric),
            PgValueFormat::Binary => value.as_bytes().ok().and_then(decode_binary_numeric),
        })
    }
}

/// Decodes PostgreSQL's binary `numeric`, which consists of the number of base-10,000 digits, the power of the first
/// digit, the sign, the scale and the digits.
fn decode_binary_numeric(bytes: &[u8]) -> Option<(i128, u32)> {
    let (pairs, _) = bytes.as_chunks();
    let mut words = pairs.iter().copied().map(i16::from_be_bytes);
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

/// Converts PostgreSQL's microseconds since 2000 to an instant. The infinities and years beyond our range become the
/// latest or the earliest instant, because one odd row must not hide a whole list.
fn instant_from_postgres_micros(micros: i64) -> Instant {
    let ends = if micros > 0 {
        Instant::MAX_UTC
    } else {
        Instant::MIN_UTC
    };
    match micros {
        i64::MAX | i64::MIN => ends,
        micros => micros
            .checked_add(POSTGRES_EPOCH_MICROS)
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
            decode_binary_numeric(&bytes(&[2, 0, 0, 2, 9999, 9900])),
            Some((99_999_900, 4)),
            "9999.99"
        );
        assert_eq!(
            decode_binary_numeric(&bytes(&[1, 1, 0x4000, 0, 3])),
            Some((-30_000, 0)),
            "-30000"
        );
        assert_eq!(
            decode_binary_numeric(&bytes(&[0, 0, 0, 2])),
            Some((0, 0)),
            "0.00"
        );
        assert_eq!(
            decode_binary_numeric(&bytes(&[0, 0, -0x4000, 0])),
            None,
            "NaN"
        );
    }

    #[test]
    fn infinite_timestamps_decode_as_min_or_max_instant() {
        assert_eq!(instant_from_postgres_micros(i64::MAX), Instant::MAX_UTC);
        assert_eq!(instant_from_postgres_micros(i64::MIN), Instant::MIN_UTC);
        assert_eq!(instant_from_postgres_micros(i64::MAX - 1), Instant::MAX_UTC);
        assert_eq!(
            instant_from_postgres_micros(0).to_rfc3339(),
            "2000-01-01T00:00:00+00:00"
        );
    }
}
