//! The commands that remain after `init`, with their values filled in.

use crate::cli::connect;
use crate::cli::install::INSTALL_URL_VARIABLE;
use crate::cli::out::Out;
use config::settings::Settings;
use payments::environment::EnvironmentKind;
use payments::money::Money;
use rehearsal::history::PaymentHistorySample;

/// Prints the commands that install the configuration, and returns the main one. It prints nothing if schema `unstuck`
/// is installed for this configuration.
pub async fn print_next_steps(
    settings: &Settings,
    history: Option<&PaymentHistorySample>,
    out: &mut Out<'_>,
) -> Option<String> {
    let environment = settings.environment.as_ref()?;
    let store = connect::build_store_for_command(settings).ok()?;
    let facts = store.connect().await.ok()?;
    if facts.environment.is_some() && facts.read_only.is_none() {
        return None;
    }
    let suffix = store.database_role_name_suffix().await.unwrap_or_default();
    let (name, kind) = (&environment.name, environment.kind.as_str());
    let owner = store
        .database_owner()
        .await
        .unwrap_or_else(|_| "OWNER".to_owned());
    let address = settings
        .database
        .as_ref()
        .map(|address| address.connection_string_for_user(&owner))
        .unwrap_or_default();
    let install = format!("unstuck install --apply --environment {name} --kind {kind}");
    let grant = |role: &str, login: &str| psql(&format!("GRANT unstuck_{role}{suffix} TO {login}"));
    out.print_line("");
    out.print_line("To resume payments, the database's owner runs:");
    for command in [
        format!(
            "export {INSTALL_URL_VARIABLE}={}",
            quote_for_shell(&address)
        ),
        install.clone(),
        grant("operator", &quote_sql_identifier(&facts.role)),
    ] {
        out.print_line(&format!("  {command}"));
    }
    out.print_line("For a second person who approves, and for people who only read, put in their database users:");
    out.print_line(&format!("  {}", grant("approver", "APPROVER")));
    out.print_line(&format!("  {}", grant("reader", "SUPPORT")));
    if !suffix.is_empty() {
        out.print_line(&format!(
            "The roles end in {suffix} while another database on this server has the plain names. install prints the final name."
        ));
    }
    if environment.kind == EnvironmentKind::Production {
        print_approval_limit(history, out);
    }
    Some(install)
}

fn psql(sql: &str) -> String {
    format!(
        "psql \"${INSTALL_URL_VARIABLE}\" -c {}",
        quote_for_shell(sql)
    )
}

fn print_approval_limit(history: Option<&PaymentHistorySample>, out: &mut Out<'_>) {
    let Some(limit) = history.and_then(suggest_approval_limit) else {
        return out.print_line(
            "Every resume needs approval until you set a limit, as docs/reference/guard.md describes.",
        );
    };
    let currency = limit.currency.code();
    out.print_line(&format!(
        "Every resume needs approval until you set a limit. Nine in ten of the sampled payments are below {limit}:"
    ));
    out.print_line(&format!(
        "  {}",
        psql(&format!(
            "SELECT unstuck.set_approval_limit('{currency}', {})",
            limit.minor
        ))
    ));
    out.print_line(&format!(
        "  and add {currency} = {} under [policy.approval] in the configuration.",
        limit.minor
    ));
}

/// Suggests an approval limit: a round amount that is above nine in ten of the payments in the newest payment's
/// currency.
fn suggest_approval_limit(history: &PaymentHistorySample) -> Option<Money> {
    let amounts = history
        .operations
        .iter()
        .filter_map(|one| one.detail.record.money.as_ref());
    let currency = &amounts.clone().next()?.currency;
    let mut minor: Vec<i64> = amounts
        .filter(|one| one.currency == *currency)
        .map(|one| one.minor)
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
