//! Reads `[schemas.NAME.finish]`.

use std::collections::BTreeMap;

use declared::TomlSection;
use payments::terms::{
    NonProductionChargeModes, Placeholder, SecondDelivery, SendFence, UnchargedTerms,
};
use strum::VariantArray as _;
use toml::de::DeValue;

use super::application::{parse_command, parse_command_timeout, parse_mark_paid_settings};
use crate::finish::{
    ConfiguredRowValues, ConfiguredValue, DirectWriteAction, Expression, FinishStepWrites,
    LateWorkerBehaviour, ResumeWritesConfig, RowInsert,
};
use crate::{Mapping, Relation, UNFINISHED_PAYMENT_STATES};

/// The mapped tables whose rows a step of `[finish]` may update.
const TABLES_UPDATABLE_ON_RESUME: &[Relation] = &[
    Relation::IdempotencyKeys,
    Relation::Payments,
    Relation::Orders,
    Relation::Attempts,
];

/// The configuration key that lists the payment states in which a `[finish]` step inserts a row.
const INSERT_STATE_FILTER_CONFIG_KEY: &str = "@from";

const LATE_WORKER_HELP: &str = "describe a worker that is still running after its lease expired. Set late_worker = \
 \"guarded\" if its last write checks the status, hits a unique index or is SERIALIZABLE. \
 Otherwise set worker_life, such as \"15m\", to the time after the lease by which the worker \
 has certainly stopped";

const MARK_PAID_CONFLICT_MESSAGE: &str = "a payment is marked as paid either by your application (`resend`, `event`, `step`, `command`) or by \
 the direct writes under `adopt`, not by both. Remove one of them";

pub(super) fn parse_finish_config_section(
    mapping: &Mapping,
    mut section: TomlSection<'_>,
) -> ResumeWritesConfig {
    let definition = section.canonical_text();
    let guarded = section.parse_string("late_worker", |word| {
        if word == "guarded" {
            Ok(())
        } else {
            Err(format!("must {LATE_WORKER_HELP}"))
        }
    });
    let life = section
        .read_duration("worker_life")
        .map(toml::Spanned::into_inner);
    let staging_charges = section.parse_string("staging_charges", |word| match word {
        "test" => Ok(NonProductionChargeModes::Test),
        "test_or_live" => Ok(NonProductionChargeModes::TestOrLive),
        _ => Err("must be \"test\" or \"test_or_live\"".to_owned()),
    });
    let corrections = section.read_typed_value("corrections", "true or false", DeValue::as_bool);
    let fenced_send = section.read_typed_value("fenced_send", "true or false", DeValue::as_bool);
    let timeout = parse_command_timeout(&mut section);
    let uncharged = UnchargedTerms {
        retry_command: parse_command(
            &mut section,
            "retry_command",
            timeout,
            &[Placeholder::Ref, Placeholder::Event],
        ),
        send: match fenced_send.map(toml::Spanned::into_inner) {
            Some(true)
                if mapping
                    .not_confirmed
                    .iter()
                    .any(|role| role == "idempotency_keys.points") =>
            {
                SendFence::OnGuessedPoints
            }
            Some(true) => SendFence::Declared,
            Some(false) | None => SendFence::Undeclared,
        },
    };
    let mut application = parse_mark_paid_settings(&mut section, timeout);
    // A guarded last write ends the warning about a late webhook. It is not enough for sending one.
    if let Some(application) = &mut application
        && guarded.is_some()
        && application.resend.is_none()
    {
        application.second_delivery = SecondDelivery::ChangesNothing;
    }
    let steps: BTreeMap<DirectWriteAction, FinishStepWrites> = DirectWriteAction::VARIANTS
        .iter()
        .filter_map(|step| {
            Some((
                *step,
                parse_updates_and_inserts(mapping, section.read_subtable(step.as_str())?),
            ))
        })
        .collect();
    if let (Some(_), Some(adopt)) = (&application, steps.get(&DirectWriteAction::Adopt)) {
        section.report_error_on_line(adopt.line, MARK_PAID_CONFLICT_MESSAGE);
    }
    // A late worker can only overwrite what the installed function writes, or send after a proof of absence.
    let may_omit_both = application.is_some()
        && steps.is_empty()
        && uncharged == UnchargedTerms::default()
        && life.is_none();
    if guarded.is_some() == life.is_some() && !may_omit_both {
        section.report_error(
            &section.source_span(),
            format!(
                "[schemas.{}.finish] needs `late_worker` or `worker_life` to {LATE_WORKER_HELP}",
                mapping.name
            ),
        );
    }
    section.report_unknown_keys();
    ResumeWritesConfig {
        late_worker: life.map_or(LateWorkerBehaviour::Guarded, LateWorkerBehaviour::LivesFor),
        staging_charges: staging_charges
            .map(toml::Spanned::into_inner)
            .unwrap_or_default(),
        corrections: corrections.is_some_and(toml::Spanned::into_inner),
        uncharged,
        steps,
        application,
        definition,
    }
}

/// Finds the mapped relation that has this name, or whose database table has this name.
fn find_relation_by_name(mapping: &Mapping, name: &str) -> Option<Relation> {
    let by_name = name
        .parse()
        .ok()
        .filter(|relation| mapping.tables.contains_key(relation));
    let is_its_table = |from: &str| from == name || from.rsplit('.').next() == Some(name);
    let relation = by_name.or_else(|| {
        mapping
            .tables
            .iter()
            .find(|(_, table)| is_its_table(&table.from))
            .map(|(relation, _)| *relation)
    })?;
    Some(
        if relation == Relation::IdempotencyKeys && mapping.is_idempotency_key_on_payment_row() {
            Relation::Payments
        } else {
            relation
        },
    )
}

fn parse_updates_and_inserts(mapping: &Mapping, mut section: TomlSection<'_>) -> FinishStepWrites {
    let mut writes = FinishStepWrites {
        line: section.line_number(&section.source_span()),
        ..FinishStepWrites::default()
    };
    for (name, rows) in section
        .read_subtable("insert")
        .map(TomlSection::into_named_table_lists)
        .unwrap_or_default()
    {
        let mapped = find_relation_by_name(mapping, name.get_ref())
            .and_then(|relation| mapping.tables.get(&relation));
        let table = mapped.map_or(name.get_ref(), |table| &table.from);
        for mut section in rows {
            let only_from = section.parse_string_list(INSERT_STATE_FILTER_CONFIG_KEY, |state| {
                if UNFINISHED_PAYMENT_STATES.contains(&state) || state == "failed" {
                    Ok(state.to_owned())
                } else {
                    Err(format!(
                        "must list some of {}, failed",
                        UNFINISHED_PAYMENT_STATES.join(", ")
                    ))
                }
            });
            writes.inserts.push(RowInsert {
                table: table.clone(),
                row: parse_row_values(section),
                only_from,
            });
        }
    }
    for (name, section) in section.into_named_subtables() {
        let Some(relation) = find_relation_by_name(mapping, name.get_ref())
            .filter(|relation| TABLES_UPDATABLE_ON_RESUME.contains(relation))
        else {
            let known: Vec<&str> = TABLES_UPDATABLE_ON_RESUME
                .iter()
                .filter(|relation| mapping.tables.contains_key(relation))
                .map(|relation| relation.as_str())
                .collect();
            let name_text = name.get_ref();
            section.report_error(
                &name.span(),
                format!(
                    "a step can only update {}. To add a row to another table, write \
                     insert.{name_text}",
                    known.join(", ")
                ),
            );
            continue;
        };
        let row = parse_row_values(section);
        let known = writes
            .updates
            .entry(relation)
            .or_insert_with(|| ConfiguredRowValues {
                line: row.line,
                ..ConfiguredRowValues::default()
            });
        known.values.extend(row.values);
    }
    writes
}

fn parse_row_values(mut section: TomlSection<'_>) -> ConfiguredRowValues {
    let line = section.line_number(&section.source_span());
    let mut values = BTreeMap::new();
    for (column, value) in
        section.read_remaining_values("a value", |written| Some(parse_column_value(written)))
    {
        match value {
            Ok(value) => drop(values.insert(column.into_inner(), value)),
            Err(why) => {
                section.report_error(&column.span(), format!("`{}`: {why}", column.get_ref()));
            }
        }
    }
    if values.is_empty() {
        section.report_error(
            &section.source_span(),
            "name at least one column and its value",
        );
    }
    ConfiguredRowValues { values, line }
}

fn parse_column_value(written: &DeValue<'_>) -> Result<ConfiguredValue, String> {
    let not_a_number = || "this number cannot be stored".to_owned();
    match written {
        DeValue::String(text) => ConfiguredValue::parse_template(text),
        DeValue::Integer(number) => {
            let number = i64::from_str_radix(&number.as_str().replace('_', ""), number.radix());
            number
                .map(|number| ConfiguredValue::Scalar(number.to_string()))
                .map_err(|_| not_a_number())
        }
        DeValue::Float(number) => {
            let number = number
                .as_str()
                .parse::<f64>()
                .ok()
                .filter(|number| number.is_finite());
            number
                .map(|number| ConfiguredValue::Scalar(number.to_string()))
                .ok_or_else(not_a_number)
        }
        DeValue::Boolean(flag) => Ok(ConfiguredValue::Scalar(flag.to_string())),
        DeValue::Datetime(_) => Err("write a time as a quoted string, or as \"{now}\"".to_owned()),
        DeValue::Array(items) => items
            .iter()
            .map(|item| parse_column_value(item.get_ref()))
            .collect::<Result<_, _>>()
            .map(ConfiguredValue::List),
        DeValue::Table(fields) => {
            if fields.len() == 1
                && let Some(sql) = fields.get("sql").and_then(|sql| sql.get_ref().as_str())
            {
                return Expression::parse(sql).map(ConfiguredValue::Sql);
            }
            let fields = fields.iter().map(|(name, field)| {
                Ok((
                    name.get_ref().to_string(),
                    parse_column_value(field.get_ref())?,
                ))
            });
            fields
                .collect::<Result<_, String>>()
                .map(ConfiguredValue::Object)
        }
    }
}
