//! The lines of `unstuck doctor` about providers. Real requests test what each API key may read,
//! and whether paid payments are found.

use super::{CheckState, Finding};
use crate::cli::connect;
use config::settings::Settings;
use engine::calibration::calibrate;
use payments::calibration::{Calibration, CalibrationReport};
use payments::ids::ProviderName;
use pgconnect::Variable;
use provider::{Adapter, HttpProvider, OpenError, Right};
use store::postgres::PgStore;

/// `store` is absent when the database could not be reached.
pub(super) async fn findings(
    settings: &Settings,
    store: Option<&PgStore>,
    variable: Variable<'_>,
) -> Vec<Finding> {
    let opened = connect::providers(settings, variable);
    if opened.is_empty() {
        return vec![Finding::wrong(
            "providers: none is configured, so payments cannot be looked up",
            "add [providers.NAME], where NAME is the provider's name as your payment service \
             stores it",
        )];
    }
    let mut findings = Vec::new();
    for (adapter, (name, opened)) in settings.providers.iter().zip(opened) {
        findings.extend(requests(adapter));
        let provider = match opened {
            Ok(provider) => provider,
            Err(error) => {
                findings.push(Finding::wrong(error.to_string(), fix_of(&error)));
                continue;
            }
        };
        findings.push(key_retention(&provider));
        // Calibration comes first, because it tells which lists this shop needs.
        if let Some(store) = store {
            findings.extend(calibration(&name, &calibrate(store, &provider).await));
        }
        findings.extend(rights(&name, &provider.rights().await));
    }
    findings
}

/// Lists every request that can be sent, and warns if the key can do more than those.
fn requests(adapter: &Adapter) -> Vec<Finding> {
    let name = &adapter.name;
    let line = |request| Finding::good(format!("provider {name}: can send {request}"));
    let mut findings: Vec<Finding> = adapter.requests().into_iter().map(line).collect();
    let warning = adapter.auth.as_ref().and_then(|auth| auth.warning.as_ref());
    findings.extend(warning.map(|warning| Finding {
        standing: CheckState::Warning,
        what: format!("provider {name}: {warning} Guard it like your payment service's own key."),
        fix: None,
    }));
    findings
}

fn key_retention(provider: &HttpProvider) -> Finding {
    let name = provider.name();
    Finding::good(match provider.terms().key_retention {
        Some(kept) => format!(
            "provider {name}: supports look-ups; keeps idempotency keys for {}",
            payments::time::format_duration(kept)
        ),
        None => format!(
            "provider {name}: supports look-ups; it is not known how long it \
             keeps idempotency keys, so your service is never told to retry a charge"
        ),
    })
}

fn calibration(name: &ProviderName, report: &CalibrationReport) -> Vec<Finding> {
    let mode = report.mode.map_or_else(
        || "mode not known".to_owned(),
        |mode| format!("{mode} mode"),
    );
    let counted = format!(
        "provider {name}: {mode}; found {} of {} recent paid payments",
        report.found, report.sampled
    );
    let mut findings = vec![match &report.calibration {
        Calibration::Confirmed => Finding::good(counted),
        Calibration::Failed { why } => Finding::wrong(
            format!(
                "{counted}, so a look-up that finds nothing is no proof that nothing was charged"
            ),
            why,
        ),
        Calibration::NoPaidRows => Finding {
            standing: CheckState::Off,
            what: format!(
                "provider {name}: {mode}; there is no paid payment to test the account with, \
                 so verdicts have at most MEDIUM confidence"
            ),
            fix: None,
        },
    }];
    if !report.links.is_empty() {
        let links = &report.links;
        findings.push(Finding::good(format!("provider {name}: links = {links}")));
    }
    findings
}

fn rights(name: &ProviderName, rights: &[Right]) -> Vec<Finding> {
    let readable = rights.iter().filter(|right| right.refusal.is_none());
    let readable: Vec<&str> = readable.map(|right| right.list.as_str()).collect();
    let mut findings = Vec::new();
    if !readable.is_empty() {
        let lists = readable.join(", ");
        findings.push(Finding::good(format!(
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
        Finding::wrong(
            format!("provider {name}: cannot list {}: {why}", lists.join(", ")),
            format!(
                "check the API key, its read permissions, and `base_url` in [providers.{name}]"
            ),
        )
    }));
    findings
}

fn fix_of(error: &OpenError) -> String {
    match error {
        OpenError::NoAddress(_) | OpenError::BadAddress { .. } => {
            "set `base_url` in the provider's section to an https address".to_owned()
        }
        OpenError::SecretMissing { variable, .. } => {
            format!("set {variable} to a restricted, read-only API key of this provider")
        }
        OpenError::SecretTooStrong { variable, .. }
        | OpenError::SecretUnusable { variable, .. } => {
            format!(
                "create a restricted, read-only API key at the provider and set {variable} to it"
            )
        }
        OpenError::UserUnusable {
            variable, expected, ..
        } => {
            format!("set {variable} to {expected}, or name another variable in `user_env`")
        }
        OpenError::BadHeader(_) => {
            "correct `header` under [auth] in the provider's adapter file".to_owned()
        }
        OpenError::NoTls(_) => {
            "install the system's certificates (package ca-certificates)".to_owned()
        }
    }
}
