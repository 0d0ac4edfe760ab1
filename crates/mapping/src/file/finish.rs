//! Reads `[schemas.NAME.finish]`.

use std::collections::BTreeMap;

use declared::Section;
use payments::terms::StagingCharges;
use strum::VariantArray as _;
use toml::de::DeValue;

use crate::finish::{Expression, Finish, Insert, LateWorker, Row, Step, Value, Writes};
use crate::{Mapping, Relation, UNFINISHED};

/// The relations whose rows a step may update.
const UPDATED: &[Relation] = &[
    Relation::IdempotencyKeys,
    Relation::Payments,
    Relation::Orders,
    Relation::Attempts,
];

/// The key of an inserted row that limits it to some states of the payment.
const ONLY_FROM: &str = "@from";

const LATE_WORKER: &str = "describe a worker that is still running after its lease expired. Set late_worker = \
 \"guarded\" if its last write checks the status, hits a unique index or is SERIALIZABLE. \
 Otherwise set worker_life, such as \"15m\", to the time after the lease by which the worker \
 has certainly stopped";

const TWO_FINISHERS: &str = "a payment is marked as paid either by your application (`event`, `step`, `command`) or by \
 the direct writes under `adopt`, not by both. Remove one of them";

pub(super) fn read(mapping: &Mapping, mut section: Section<'_>) -> Finish {
    let definition = section.identity();
    let guarded = section.parsed("late_worker", |word| {
        if word == "guarded" {
            Ok(())
        } else {
            Err(format!("must {LATE_WORKER}"))
        }
    });
    let life = section
        .duration("worker_life")
        .map(toml::Spanned::into_inner);
    let staging_charges = section.parsed("staging_charges", |word| match word {
        "test" => Ok(StagingCharges::Test),
        "test_or_live" => Ok(StagingCharges::TestOrLive),
        _ => Err("must be \"test\" or \"test_or_live\"".to_owned()),
    });
    let application = super::application::read(&mut section);
    let steps: BTreeMap<Step, Writes> = Step::VARIANTS
        .iter()
        .filter_map(|step| Some((*step, writes(mapping, section.section(step.as_str())?))))
        .collect();
    if let (Some(_), Some(adopt)) = (&application, steps.get(&Step::Adopt)) {
        section.wrong_on_line(adopt.line, TWO_FINISHERS);
    }
    // A late worker can only overwrite what the installed function writes.
    let may_omit_both = application.is_some() && steps.is_empty() && life.is_none();
    if guarded.is_some() == life.is_some() && !may_omit_both {
        section.wrong(
            &section.place(),
            format!(
                "[schemas.{}.finish] needs `late_worker` or `worker_life` to {LATE_WORKER}",
                mapping.name
            ),
        );
    }
    section.close();
    Finish {
        late_worker: life.map_or(LateWorker::Guarded, LateWorker::LivesFor),
        staging_charges: staging_charges
            .map(toml::Spanned::into_inner)
            .unwrap_or_default(),
        steps,
        application,
        definition,
    }
}

/// The relation that a name stands for: its own name, or that of its table.
fn relation_named(mapping: &Mapping, name: &str) -> Option<Relation> {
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
        if relation == Relation::IdempotencyKeys && mapping.key_is_on_payment() {
            Relation::Payments
        } else {
            relation
        },
    )
}

fn writes(mapping: &Mapping, mut section: Section<'_>) -> Writes {
    let mut writes = Writes {
        line: section.line_of(&section.place()),
        ..Writes::default()
    };
    for (name, rows) in section
        .section("insert")
        .map(Section::named_lists)
        .unwrap_or_default()
    {
        let mapped = relation_named(mapping, name.get_ref())
            .and_then(|relation| mapping.tables.get(&relation));
        let table = mapped.map_or(name.get_ref(), |table| &table.from);
        for mut section in rows {
            let only_from = section.parsed_texts(ONLY_FROM, |state| {
                if UNFINISHED.contains(&state) {
                    Ok(state.to_owned())
                } else {
                    Err(format!("must list some of {}", UNFINISHED.join(", ")))
                }
            });
            writes.inserts.push(Insert {
                table: table.clone(),
                row: row(section),
                only_from,
            });
        }
    }
    for (name, section) in section.named_sections() {
        let Some(relation) =
            relation_named(mapping, name.get_ref()).filter(|relation| UPDATED.contains(relation))
        else {
            let known: Vec<&str> = UPDATED
                .iter()
                .filter(|relation| mapping.tables.contains_key(relation))
                .map(|relation| relation.as_str())
                .collect();
            let name_text = name.get_ref();
            section.wrong(
                &name.span(),
                format!(
                    "a step can only update {}. To add a row to another table, write \
                     insert.{name_text}",
                    known.join(", ")
                ),
            );
            continue;
        };
        let row = row(section);
        let known = writes.updates.entry(relation).or_insert_with(|| Row {
            line: row.line,
            ..Row::default()
        });
        known.values.extend(row.values);
    }
    writes
}

fn row(mut section: Section<'_>) -> Row {
    let line = section.line_of(&section.place());
    let mut values = BTreeMap::new();
    for (column, value) in section.rest("a value", |written| Some(value(written))) {
        match value {
            Ok(value) => drop(values.insert(column.into_inner(), value)),
            Err(why) => section.wrong(&column.span(), format!("`{}`: {why}", column.get_ref())),
        }
    }
    if values.is_empty() {
        section.wrong(&section.place(), "name at least one column and its value");
    }
    Row { values, line }
}

fn value(written: &DeValue<'_>) -> Result<Value, String> {
    let not_a_number = || "this number cannot be stored".to_owned();
    match written {
        DeValue::String(text) => Value::text(text),
        DeValue::Integer(number) => {
            let number = i64::from_str_radix(&number.as_str().replace('_', ""), number.radix());
            number
                .map(|number| Value::Scalar(number.to_string()))
                .map_err(|_| not_a_number())
        }
        DeValue::Float(number) => {
            let number = number
                .as_str()
                .parse::<f64>()
                .ok()
                .filter(|number| number.is_finite());
            number
                .map(|number| Value::Scalar(number.to_string()))
                .ok_or_else(not_a_number)
        }
        DeValue::Boolean(flag) => Ok(Value::Scalar(flag.to_string())),
        DeValue::Datetime(_) => Err("write a time as a quoted string, or as \"{now}\"".to_owned()),
        DeValue::Array(items) => items
            .iter()
            .map(|item| value(item.get_ref()))
            .collect::<Result<_, _>>()
            .map(Value::List),
        DeValue::Table(fields) => {
            if fields.len() == 1
                && let Some(sql) = fields.get("sql").and_then(|sql| sql.get_ref().as_str())
            {
                return Expression::parse(sql).map(Value::Sql);
            }
            let fields = fields
                .iter()
                .map(|(name, field)| Ok((name.get_ref().to_string(), value(field.get_ref())?)));
            fields.collect::<Result<_, String>>().map(Value::Object)
        }
    }
}
