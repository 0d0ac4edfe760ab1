//! Writes every query and rule for a schema.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use crate::finish::{self, DirectWriteAction};
use crate::install::GeneratedInstallSql;
use crate::profile::{
    QueryProfile, SchemaInstallLevel, UniqueIndexEnforcingRule, WriteCapabilities,
};
use crate::template::QueryTemplates;
use crate::vet::referenced_table_names;
use crate::working_set::KeyQueries;
use crate::{ColumnRoleSource, Mapping, Relation, RelationMapping, Schema};
use monitor::snapshot::Signal;
use payments::terms::{
    BookedIn, IdempotencyRecords, OrderPaymentModel, PaymentsAllowedPerOrder,
    ServiceRowWriteSupport, TableMappingVersion,
};
use payments::time::Seconds;
use reconcile::rule::{PAYMENT_VS_ORDER_RULE_IDS, Severity};

/// The parts of the table mapping that each monitored count, such as stuck records, needs.
const MAPPING_NEEDED_PER_MONITORED_COUNT: &[(Signal, &str)] = &[
    (Signal::Stuck, "idempotency_keys.unfinished"),
    (
        Signal::Unknown,
        "payments.unfinished or idempotency_keys.unknown",
    ),
    (Signal::Outbox, "outbox"),
    (Signal::Webhooks, "webhook_events"),
    (Signal::Escalated, "installed"),
];

/// The number of query profiles (sets of generated SQL queries) that are cached. Databases with the same tables share
/// one profile.
const MAX_CACHED_QUERY_PROFILES: usize = 4;

/// Returns the queries and rules for a schema. Each one that cannot run on that schema has a sentence that says why.
pub(crate) fn cached_query_profile(schema: &Schema, installed: SchemaInstallLevel) -> QueryProfile {
    static PROFILE_CACHE: Mutex<Vec<(Schema, SchemaInstallLevel, QueryProfile)>> =
        Mutex::new(Vec::new());
    let lock = || PROFILE_CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    let is_same = |(known, level, _): &&(Schema, SchemaInstallLevel, QueryProfile)| {
        *level == installed && known == schema
    };
    if let Some((_, _, profile)) = lock().iter().find(is_same) {
        return profile.clone();
    }
    let profile = generate_queries_for_schema(schema, installed);
    let mut written = lock();
    written.insert(0, (schema.clone(), installed, profile.clone()));
    written.truncate(MAX_CACHED_QUERY_PROFILES);
    profile
}

fn generate_queries_for_schema(schema: &Schema, installed: SchemaInstallLevel) -> QueryProfile {
    let templates = QueryTemplates::new(schema, installed);
    let mut profile = QueryProfile::new(
        |file| templates.render_file(file),
        |role| schema.require_mapped(role).is_ok(),
        installed,
    );
    let off = MAPPING_NEEDED_PER_MONITORED_COUNT
        .iter()
        .filter_map(|(signal, roles)| {
            Some((*signal, templates.check_template_condition(roles).err()?))
        });
    profile.signals_off.extend(off);
    if schema.require_mapped("payments.unknown").is_err() {
        profile.signals_off.insert(
            Signal::Pending,
            "open payments count as unknown outcomes".to_owned(),
        );
    }
    // Many payment services keep no orders, so nothing is missing from their mapping.
    if schema.table(Relation::Orders).is_none() {
        profile
            .rules_off
            .retain(|(rule, _)| !PAYMENT_VS_ORDER_RULE_IDS.contains(&rule.id.as_str()));
    }
    // Only Adyen's customers need it, so it is listed only where it runs.
    profile
        .rules_off
        .retain(|(rule, _)| rule.id != reconcile::rule::ADYEN_EVENT_RULE_ID);
    // A service that keeps only idempotency records knows no payer.
    if schema.table(Relation::Payments).is_none() {
        profile
            .rules_off
            .retain(|(rule, _)| rule.id != reconcile::rule::LOOK_ALIKE_RULE_ID);
    }
    let undecided = &schema.mapping.undecided;
    for file in &mut profile.rules {
        let id = file.rule.id.as_str();
        if undecided.iter().any(|part| part.rule_ids().contains(&id)) {
            file.rule.severity = Severity::Unclear;
        }
        file.proof = file
            .proof
            .as_ref()
            .and_then(|proof| resolve_rule_index_columns(schema, proof));
    }
    profile.keys = KeyQueries::new(schema, &templates);
    profile.name.clone_from(&schema.mapping.name);
    profile.order_paid = schema.mapping.payments_per_order();
    profile.tables = {
        let names: BTreeSet<String> = schema
            .mapping
            .tables
            .values()
            .flat_map(referenced_table_names)
            .collect();
        names
            .into_iter()
            .filter(|name| schema.catalog.contains_key(name))
            .collect()
    };
    profile.terms = direct_write_capabilities(schema);
    profile.direct_writes = determine_direct_write_support(schema);
    profile.application = finish::application_mark_paid_config(&schema.mapping).cloned();
    profile.command = schema.mapping.command(DirectWriteAction::Adopt).cloned();
    profile.fail_command = schema.mapping.command(DirectWriteAction::Fail).cloned();
    profile.records_rowless_charges =
        schema.mapping.records_rowless_charges() && schema.mapping.resend_endpoint().is_none();
    profile.corrections = schema.corrections();
    profile.uncharged = schema.mapping.uncharged_terms();
    profile.finish_values = schema.finish_values();
    profile.version = (installed == SchemaInstallLevel::Current).then(|| mapping_version(schema));
    profile
}

fn mapping_version(schema: &Schema) -> TableMappingVersion {
    let roles = Mapping::fingerprint_text(Some(&schema.mapping));
    let step = finish::application_mark_paid_config(&schema.mapping)
        .map(|own| own.fingerprint_text(schema.mapping.command(DirectWriteAction::Adopt)));
    TableMappingVersion {
        installed: GeneratedInstallSql::new(schema).functions_hash().to_owned(),
        settings: payments::fingerprint::sha256([&roles, &step.unwrap_or_default()]),
    }
}

/// Returns whether the table mapping could have a `[finish]` section, with which a resume writes the rows directly. For
/// that, idempotency records and payments must be ordinary tables on one server, and the application must not be
/// configured to mark payments as paid itself.
fn determine_direct_write_support(schema: &Schema) -> ServiceRowWriteSupport {
    let is_ordinary = |table: &RelationMapping| {
        let found = schema.catalog.get(&table.from);
        found.is_some_and(|found| found.is_table)
    };
    let mut written = [Relation::IdempotencyKeys, Relation::Payments]
        .into_iter()
        .filter_map(|relation| schema.table(relation));
    let has_own_step = finish::application_mark_paid_config(&schema.mapping).is_some();
    if !has_own_step && schema.write_obstacle().is_none() && written.all(is_ordinary) {
        ServiceRowWriteSupport::Possible {
            schema: schema.mapping.name.clone(),
        }
    } else {
        ServiceRowWriteSupport::Impossible
    }
}

fn direct_write_capabilities(schema: &Schema) -> WriteCapabilities {
    let orders = match schema.mapping.payments_per_order() {
        _ if schema
            .require_mapped("payments.order_id")
            .or_else(|_| schema.require_mapped("idempotency_keys.order_id"))
            .is_err() =>
        {
            OrderPaymentModel::NotMapped
        }
        PaymentsAllowedPerOrder::Once => OrderPaymentModel::PaidOnce,
        PaymentsAllowedPerOrder::Several => OrderPaymentModel::PaidSeveralTimes,
    };
    WriteCapabilities {
        adopt: finish::describe_direct_write_effects(schema, DirectWriteAction::Adopt),
        fail: finish::describe_direct_write_effects(schema, DirectWriteAction::Fail),
        hold: finish::find_table_with_lease_columns(schema).filter(|_| {
            !finish::direct_write_statements(schema, DirectWriteAction::Hold).is_empty()
        }),
        orders,
        payment_row: finish::payment_row_insert_timing(schema),
        records: match schema.table(Relation::IdempotencyKeys) {
            Some(_) => IdempotencyRecords::Mapped,
            None => IdempotencyRecords::NotMapped,
        },
        paid_state: schema.mapping.paid_state(),
        booked_in: if schema.require_mapped("payments.record").is_ok() {
            BookedIn::PaymentRow
        } else if schema.table(Relation::Payments).is_some() {
            BookedIn::UnlinkedRow
        } else {
            BookedIn::Record
        },
        payments_name_order: schema.require_mapped("payments.order_id").is_ok(),
        creation_margin: [Relation::Payments, Relation::IdempotencyKeys]
            .map(|relation| schema.mapped_relation(relation))
            .iter()
            .any(|table| table.is_date(table.column_role_source("created_at")))
            .then_some(Seconds(86_400)),
        changes_by_day: schema.require_mapped("payments.changes_by_day").is_ok(),
        staging_charges: schema.charge_modes_allowed_in_staging(),
        worker_life: Some(Seconds(schema.max_worker_seconds_past_lease()))
            .filter(|life| life.0 > 0),
    }
}

/// Returns the unique index that would enforce a rule, with its relation and column roles replaced by the team's own
/// table and column names.
fn resolve_rule_index_columns(
    schema: &Schema,
    proof: &UniqueIndexEnforcingRule,
) -> Option<UniqueIndexEnforcingRule> {
    let relation: Relation = proof.table.parse().ok()?;
    let table = schema.table(relation).filter(|table| !table.is_select())?;
    // An index without the provider proves more than one with it. Every other role must be a column.
    let is_needed =
        |role: &&String| role.as_str() != "provider" || table.column_name_for_role(role).is_some();
    let columns = proof
        .columns
        .iter()
        .filter(is_needed)
        .map(|role| table.column_name_for_role(role).map(str::to_owned));
    let only = match proof.only.strip_suffix(" IS NOT NULL") {
        Some(role) => format!("{} IS NOT NULL", table.column_name_for_role(role)?),
        None => match (
            table.column_name_for_role("status"),
            table
                .column_role_source("succeeded")
                .map(ColumnRoleSource::column_names_or_status_values),
        ) {
            (Some(status), Some([paid])) => format!("{status} = '{paid}'"),
            _ => String::new(),
        },
    };
    Some(UniqueIndexEnforcingRule {
        table: table.from.clone(),
        columns: columns.collect::<Option<_>>()?,
        only,
    })
}
