//! Writes every query and rule for a schema.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use crate::finish::{self, Step};
use crate::install::Generated;
use crate::profile::{Installed, Profile, Proof, WriteTerms};
use crate::template::Templates;
use crate::vet::tables_read_by;
use crate::{Mapping, Relation, Schema, Source, Table};
use monitor::snapshot::Signal;
use payments::application::Application;
use payments::live::KeyFormat;
use payments::rule::ORDER_RULES;
use payments::terms::{DirectWrites, MappingVersion, Orders};
use payments::time::Seconds;
use triage::case::OrderPaid;

/// The roles that each signal counts.
const SIGNALS: &[(Signal, &str)] = &[
    (Signal::Stuck, "idempotency_keys.in_progress"),
    (
        Signal::Unknown,
        "payments.unfinished or idempotency_keys.unknown",
    ),
    (Signal::Outbox, "outbox"),
    (Signal::Webhooks, "webhook_events"),
    (Signal::Escalated, "installed"),
];

/// How many profiles are remembered. Databases with the same tables share the texts of one.
const REMEMBERED: usize = 4;

/// The queries and rules for a schema. One that cannot be asked there has a sentence that says why.
pub(crate) fn profile(schema: &Schema, installed: Installed) -> Profile {
    static WRITTEN: Mutex<Vec<(Schema, Installed, Profile)>> = Mutex::new(Vec::new());
    let lock = || WRITTEN.lock().unwrap_or_else(PoisonError::into_inner);
    let is_same =
        |(known, level, _): &&(Schema, Installed, Profile)| *level == installed && known == schema;
    if let Some((_, _, profile)) = lock().iter().find(is_same) {
        return profile.clone();
    }
    let profile = write(schema, installed);
    let mut written = lock();
    written.insert(0, (schema.clone(), installed, profile.clone()));
    written.truncate(REMEMBERED);
    profile
}

fn write(schema: &Schema, installed: Installed) -> Profile {
    let templates = Templates::new(schema, installed);
    let mut profile = Profile::new(|file| templates.fill(file), installed);
    let off = SIGNALS
        .iter()
        .filter_map(|(signal, roles)| Some((*signal, templates.has(roles).err()?)));
    profile.signals_off.extend(off);
    if schema.has("payments.unknown").is_err() {
        profile.signals_off.insert(
            Signal::Pending,
            "open payments count as unknown outcomes".to_owned(),
        );
    }
    // Many payment services keep no orders, so nothing is missing from their mapping.
    if schema.table(Relation::Orders).is_none() {
        profile
            .rules_off
            .retain(|(rule, _)| !ORDER_RULES.contains(&rule.id.as_str()));
    }
    // Only Adyen's customers need it, so it is listed only where it runs.
    profile
        .rules_off
        .retain(|(rule, _)| rule.id != payments::rule::EVENT_RULE);
    for file in &mut profile.rules {
        file.proof = file
            .proof
            .as_ref()
            .and_then(|proof| in_own_names(schema, proof));
    }
    profile.name.clone_from(&schema.mapping.name);
    profile.order_paid = schema.mapping.order_paid();
    profile.tables = {
        let names: BTreeSet<String> = schema
            .mapping
            .tables
            .values()
            .flat_map(tables_read_by)
            .collect();
        names
            .into_iter()
            .filter(|name| schema.catalog.contains_key(name))
            .collect()
    };
    profile.terms = write_terms(schema);
    profile.direct_writes = direct_writes(schema);
    profile.application = finish::application(&schema.mapping).cloned();
    profile.version = (installed == Installed::Current).then(|| version(schema));
    profile
}

fn version(schema: &Schema) -> MappingVersion {
    let roles = Mapping::identity(Some(&schema.mapping), KeyFormat::V2);
    let step = finish::application(&schema.mapping).map(Application::identity);
    MappingVersion {
        installed: Generated::new(schema).mark().to_owned(),
        settings: guard::plan::hash_of(&[&roles, &step.unwrap_or_default()]).to_string(),
    }
}

/// Whether `[finish]` would be accepted: records and payments must be ordinary tables on one server, and the application
/// must have no step of its own.
fn direct_writes(schema: &Schema) -> DirectWrites {
    let is_ordinary = |table: &Table| {
        let found = schema.catalog.get(&table.from);
        found.is_some_and(|found| found.is_table)
    };
    let mut written = [Relation::IdempotencyKeys, Relation::Payments]
        .into_iter()
        .filter_map(|relation| schema.table(relation));
    let has_own_step = finish::application(&schema.mapping).is_some();
    if !has_own_step && schema.writes_off().is_none() && written.all(is_ordinary) {
        DirectWrites::Possible {
            schema: schema.mapping.name.clone(),
        }
    } else {
        DirectWrites::Impossible
    }
}

fn write_terms(schema: &Schema) -> WriteTerms {
    let orders = match schema.mapping.order_paid() {
        _ if schema
            .has("payments.order_id")
            .or_else(|_| schema.has("idempotency_keys.order_id"))
            .is_err() =>
        {
            Orders::NotMapped
        }
        OrderPaid::Once => Orders::PaidOnce,
        OrderPaid::Several => Orders::PaidSeveralTimes,
    };
    WriteTerms {
        adopt: finish::effects(schema, Step::Adopt),
        fail: finish::effects(schema, Step::Fail),
        hold: finish::leased_relation(schema)
            .filter(|_| !finish::statements(schema, Step::Hold).is_empty()),
        orders,
        payment_row: finish::payment_row(schema),
        staging_charges: schema.staging_charges(),
        worker_life: Some(Seconds(schema.worker_life())).filter(|life| life.0 > 0),
    }
}

/// The unique index that would prove a rule, translated from relation and roles to the table's own names.
fn in_own_names(schema: &Schema, proof: &Proof) -> Option<Proof> {
    let relation: Relation = proof.table.parse().ok()?;
    let table = schema.table(relation).filter(|table| !table.is_select())?;
    // An index without the provider proves more than one with it. Every other role must be a column.
    let is_needed = |role: &&String| role.as_str() != "provider" || table.column(role).is_some();
    let columns = proof
        .columns
        .iter()
        .filter(is_needed)
        .map(|role| table.column(role).map(str::to_owned));
    let only = match proof.only.strip_suffix(" IS NOT NULL") {
        Some(role) => format!("{} IS NOT NULL", table.column(role)?),
        None => match (
            table.column("status"),
            table.source("succeeded").map(Source::words),
        ) {
            (Some(status), Some([paid])) => format!("{status} = '{paid}'"),
            _ => String::new(),
        },
    };
    Some(Proof {
        table: table.from.clone(),
        columns: columns.collect::<Option<_>>()?,
        only,
    })
}
