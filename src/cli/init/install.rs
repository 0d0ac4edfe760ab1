//! The commands that install a configuration, with their values filled in.

use config::settings::Settings;
use document::{Document, Text};
use engine::service_store::ServiceStore;
use payments::environment::EnvironmentKind;
use payments::money::Money;
use rehearsal::history::PaymentHistorySample;

use crate::cli::install::INSTALL_URL_VARIABLE;

/// Adds the commands as details, and returns the main one. It adds nothing if this configuration is installed.
pub async fn add_commands(
    page: &mut Document,
    store: &ServiceStore,
    settings: &Settings,
    approval_limit: Option<&Money>,
) -> Option<String> {
    let environment = settings.environment.as_ref()?;
    let facts = store.connect().await.ok()?;
    if facts.environment.is_some() && facts.read_only.is_none() {
        return None;
    }
    let suffix = store.database_role_name_suffix().await.unwrap_or_default();
    let (name, kind) = (&environment.name, environment.kind.as_str());
    let owner = store.database_owner().await.unwrap_or("OWNER".to_owned());
    let address = settings.database.as_ref().ok()?;
    let address = quote_for_shell(&address.connection_string_for_user(&owner));
    let install = format!("unstuck install --apply --environment {name} --kind {kind}");
    let grant = |role: &str, login: &str| psql(&format!("GRANT unstuck_{role}{suffix} TO {login}"));
    let mut commands = vec![
        format!("export {INSTALL_URL_VARIABLE}={address}"),
        install.clone(),
        grant("operator", &quote_sql_identifier(&facts.role)),
        grant("approver", "APPROVER"),
        grant("reader", "SUPPORT"),
    ];
    let mut notes = vec![
        "APPROVER is a second person who approves, and SUPPORT one who only reads.".to_owned(),
    ];
    if !suffix.is_empty() {
        notes.push(format!(
            "The roles end in {suffix} while another database on this server has the plain names. install prints the final name."
        ));
    }
    if environment.kind == EnvironmentKind::Production {
        notes.push("Every resume needs approval until you set a limit.".to_owned());
        if let Some(limit) = approval_limit {
            let (currency, minor) = (limit.currency.code(), limit.minor);
            commands.push(psql(&format!(
                "SELECT unstuck.set_approval_limit('{currency}', {minor})"
            )));
            notes.push(format!(
                "Nine in ten of the sampled payments are below {limit}. Also add {currency} = {minor} under [policy.approval]."
            ));
        }
    }
    page.details(|page| {
        page.add_section("To resume payments, the database's owner runs:");
        for command in commands {
            page.add_item("  ", Text::command(command));
        }
        page.add_paragraph(notes.join(" "));
        page.add_blank_line();
    });
    Some(install)
}

fn psql(sql: &str) -> String {
    format!(
        "psql \"${INSTALL_URL_VARIABLE}\" -c {}",
        quote_for_shell(sql)
    )
}

/// Suggests an approval limit: a round amount that is above nine in ten of the payments in the newest payment's
/// currency.
pub fn suggest_approval_limit(history: &PaymentHistorySample) -> Option<Money> {
    let amounts = history
        .operations
        .iter()
        .filter_map(|operation| operation.detail.record.money.as_ref());
    let currency = &amounts.clone().next()?.currency;
    let mut minor: Vec<i64> = amounts
        .filter(|money| money.currency == *currency)
        .map(|money| money.minor)
        .collect();
    minor.sort_unstable();
    let usual = *minor.get(minor.len() * 9 / 10)?;
    let unit = 10_i64.pow(usual.checked_ilog10()?);
    let is_code = currency
        .code()
        .chars()
        .all(|letter| letter.is_ascii_uppercase());
    is_code.then(|| Money::new((usual / unit + 1).saturating_mul(unit), currency.code()))
}

pub fn quote_sql_identifier(name: &str) -> String {
    let is_plain = name.starts_with(|c: char| c.is_ascii_lowercase())
        && name
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_');
    if is_plain {
        name.to_owned()
    } else {
        format!("\"{}\"", name.replace('"', "\"\""))
    }
}

/// Quotes a text for a POSIX shell.
fn quote_for_shell(text: &str) -> String {
    if text.contains('\'') && !text.contains(['"', '$', '`', '\\', '!']) {
        format!("\"{text}\"")
    } else {
        format!("'{}'", text.replace('\'', "'\\''"))
    }
}
