//! The lines of `unstuck doctor` about providers. Real requests test what each API key may read,
//! and whether paid payments are found.

use super::{DoctorCheckOutcome, DoctorFinding};
use crate::cli::connect;
use config::settings::Settings;
use engine::account::calibration::calibrate_provider;
use engine::service_store::ServiceStore;
use payments::calibration::ProviderCalibrationReport;
use payments::evidence::LookUpCalibrationResult;
use payments::ids::ProviderName;
use pgconnect::EnvVarReader;
use provider::{Adapter, HttpProvider, KeyReadPermission, ProviderSetupError};
use reconcile::{AccountListFailure, AccountSource};

/// Checks every configured provider and returns the results. `store` is absent when the database could not be reached.
pub(super) async fn check_providers(
    settings: &Settings,
    store: Option<&ServiceStore>,
    variable: EnvVarReader<'_>,
) -> Vec<DoctorFinding> {
    let opened = connect::open_configured_providers(settings, variable);
    if opened.is_empty() {
        return vec![DoctorFinding::check_failed(
            "providers: none is configured, so payments cannot be looked up",
            "add [providers.NAME], where NAME is the provider's name as your payment service \
             stores it",
        )];
    }
    let mut findings = Vec::new();
    let mut stripe = None;
    for (adapter, (name, opened)) in settings.providers.iter().zip(opened) {
        let mut refused = Vec::new();
        if let Ok(provider) = &opened {
            refused = Box::pin(find_refused_objects(provider)).await;
        }
        findings.extend(report_adapter_requests(adapter, &refused));
        findings.extend(refused.into_iter().map(|objects| objects.finding));
        let provider = match opened {
            Ok(provider) => provider,
            Err(error) => {
                findings.push(DoctorFinding::check_failed(
                    error.to_string(),
                    advice_for_provider_setup_error(&error),
                ));
                continue;
            }
        };
        findings.push(report_idempotency_key_retention(&provider));
        // Calibration comes first, because it tells which lists this shop needs.
        if let Some(store) = store {
            findings.extend(report_provider_lookup_test(
                &name,
                &calibrate_provider(store, &provider).await,
            ));
        }
        findings.extend(report_api_key_permissions(
            &name,
            &provider.probe_key_permissions().await,
        ));
        findings.extend(provider.last_error_message().map(|message| {
            unavailable(format!("provider {name}: its last error says: {message}"))
        }));
        if provider.is_stripe() {
            stripe.get_or_insert(provider);
        }
    }
    if let Some(application) = settings
        .mapping
        .as_ref()
        .and_then(|mapping| mapping.finish.as_ref()?.application.as_ref())
    {
        findings.extend(
            super::resend::check(application, stripe.as_ref(), settings.environment_name()).await,
        );
    }
    findings
}

/// A kind of object that the key cannot read, besides the lists by time.
struct RefusedObjects {
    /// The beginning of the requests for them.
    request: &'static str,
    finding: DoctorFinding,
}

async fn find_refused_objects(provider: &HttpProvider) -> Vec<RefusedObjects> {
    let name = provider.name();
    let mut refused = Vec::new();
    if provider.are_customers_forbidden().await {
        refused.push(RefusedObjects {
            request: "GET /v1/customers",
            finding: unavailable(format!(
                "provider {name}: the API key may not read customers, so a ticket cannot search \
                 them for an e-mail address"
            )),
        });
    }
    if provider.account_source() == AccountSource::Rows {
        return refused;
    }
    let accounts = provider.list_accounts(None).await;
    if accounts
        .as_ref()
        .is_ok_and(|page| !page.accounts.is_empty())
        && let Err(why) = provider.list_newest_sellers().await
    {
        refused.push(RefusedObjects {
            request: "GET /v1/application_fees",
            finding: DoctorFinding::check_failed(
                format!(
                    "provider {name}: cannot list application fees, so check is NOT KNOWN: {why}"
                ),
                "let the API key read application fees",
            ),
        });
    }
    if let Err(AccountListFailure::Refused(why)) = accounts {
        refused.push(RefusedObjects {
            request: "GET /v1/accounts",
            finding: DoctorFinding::check_failed(
                format!(
                    "provider {name}: cannot list connected accounts, so check is NOT KNOWN: {why}"
                ),
                format!(
                    "let the API key read accounts, or if you have none, write \
                     connected_accounts = \"none\" in [providers.{name}]"
                ),
            ),
        });
    }
    refused
}

fn unavailable(what: String) -> DoctorFinding {
    DoctorFinding {
        standing: DoctorCheckOutcome::Off,
        what,
        fix: None,
    }
}

/// Lists every request that the provider adapter can send, and warns if the API key can do more than those.
fn report_adapter_requests(adapter: &Adapter, refused: &[RefusedObjects]) -> Vec<DoctorFinding> {
    let name = &adapter.name;
    let mut findings = Vec::new();
    for request in adapter.possible_requests() {
        let what = format!("provider {name}: can send {request}");
        let mut refused = refused.iter();
        findings.push(
            if refused.any(|objects| request.starts_with(objects.request)) {
                unavailable(format!("{what}, which is refused"))
            } else {
                DoctorFinding::check_passed(what)
            },
        );
    }
    let warning = adapter.auth.as_ref().and_then(|auth| auth.warning.as_ref());
    findings.extend(warning.map(|warning| DoctorFinding {
        standing: DoctorCheckOutcome::Warning,
        what: format!("provider {name}: {warning} Guard it like your payment service's own key."),
        fix: None,
    }));
    findings
}

fn report_idempotency_key_retention(provider: &HttpProvider) -> DoctorFinding {
    let name = provider.name();
    DoctorFinding::check_passed(match provider.key_retention_and_delays().key_retention {
        Some(kept) => format!(
            "provider {name}: supports lookups; keeps idempotency keys for {}",
            payments::time::format_duration(kept)
        ),
        None => format!(
            "provider {name}: supports lookups; it is not known how long it \
             keeps idempotency keys, so your service is never told to retry a charge"
        ),
    })
}

fn report_provider_lookup_test(
    name: &ProviderName,
    report: &ProviderCalibrationReport,
) -> Vec<DoctorFinding> {
    let mode = report.mode.map_or_else(
        || "mode not known".to_owned(),
        |mode| format!("{mode} mode"),
    );
    let counted = format!(
        "provider {name}: {mode}; found {} of {} recent paid payments",
        report.found, report.sampled
    );
    let mut findings = vec![match &report.calibration {
        LookUpCalibrationResult::Confirmed => DoctorFinding::check_passed(counted),
        LookUpCalibrationResult::Failed { why } => DoctorFinding::check_failed(
            format!(
                "{counted}, so a lookup that finds nothing is no proof that nothing was charged"
            ),
            why,
        ),
        LookUpCalibrationResult::NoPaidRows => unavailable(format!(
            "provider {name}: {mode}; there is no paid payment to test the account with, \
             so verdicts have at most MEDIUM confidence"
        )),
    }];
    if !report.links.is_empty() {
        let links = &report.links;
        findings.push(DoctorFinding::check_passed(format!(
            "provider {name}: links = {links}"
        )));
    }
    findings
}

fn report_api_key_permissions(
    name: &ProviderName,
    rights: &[KeyReadPermission],
) -> Vec<DoctorFinding> {
    let readable = rights.iter().filter(|right| right.refusal.is_none());
    let readable: Vec<&str> = readable.map(|right| right.list.as_str()).collect();
    let mut findings = Vec::new();
    if !readable.is_empty() {
        let lists = readable.join(", ");
        findings.push(DoctorFinding::check_passed(format!(
            "provider {name}: the API key may list {lists}"
        )));
    }
    // A wrong key fails every list with the same error, which is reported once.
    let mut refused: Vec<(&str, Vec<&str>)> = Vec::new();
    for right in rights.iter().filter(|right| right.is_needed) {
        let Some(why) = right.refusal.as_deref() else {
            continue;
        };
        match refused.iter_mut().find(|(known, _)| *known == why) {
            Some((_, lists)) => lists.push(&right.list),
            None => refused.push((why, vec![&right.list])),
        }
    }
    findings.extend(refused.into_iter().map(|(why, lists)| {
        DoctorFinding::check_failed(
            format!("provider {name}: cannot list {}: {why}", lists.join(", ")),
            format!(
                "check the API key, its read permissions, and `base_url` in [providers.{name}]"
            ),
        )
    }));
    findings
}

fn advice_for_provider_setup_error(error: &ProviderSetupError) -> String {
    match error {
        ProviderSetupError::NoAddress(_) | ProviderSetupError::BadAddress { .. } => {
            "set `base_url` in the provider's section to an https address".to_owned()
        }
        ProviderSetupError::SecretMissing { variable, .. } => {
            format!("set {variable} to a restricted, read-only API key of this provider")
        }
        ProviderSetupError::SecretUnreadable { name, .. } => {
            format!("correct `secret_file` or `secret_command` in [providers.{name}]")
        }
        ProviderSetupError::SecretTooStrong { variable, .. }
        | ProviderSetupError::SecretUnusable { variable, .. } => {
            format!(
                "create a restricted, read-only API key at the provider and put it in {variable}"
            )
        }
        ProviderSetupError::UserUnusable {
            variable, expected, ..
        } => {
            format!("set {variable} to {expected}, or name another variable in `user_env`")
        }
        ProviderSetupError::BadHeader(_) => {
            "correct `header` under [auth] in the provider's adapter file".to_owned()
        }
        ProviderSetupError::NoTls(_) => {
            "install the system's certificates (package ca-certificates)".to_owned()
        }
    }
}
