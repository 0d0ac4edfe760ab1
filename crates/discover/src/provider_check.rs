//! Asks the configured provider about a few recent paid payments, so that the proposal can be checked against its charges.

use crate::{Discovery, FoundCharge, Inspector, Learned, PaidPayment};
use pgconnect::Variable;
use provider::{Adapter, HttpProvider, Limits};

/// The facts learned from the provider's charges, and the lines that report them.
#[derive(Debug, Clone, Default)]
pub struct Report {
    pub learned: Learned,
    pub lines: Vec<String>,
}

/// A provider that cannot be asked is reported, and the mapping is written without it.
pub async fn from_provider(
    inspector: &Inspector<'_>,
    found: &mut Discovery,
    adapter: &Adapter,
    variable: Variable<'_>,
) -> Report {
    let name = &adapter.name;
    let not_asked = |why: String| Report {
        lines: vec![format!(
            "The mapping was not checked against {name}: {why}."
        )],
        ..Report::default()
    };
    let provider = match HttpProvider::open(adapter.clone(), variable, Limits::default()) {
        Ok(provider) => provider,
        Err(why) => return not_asked(format!("{why}. Correct that and run init again")),
    };
    inspector.find_stored_ids(found, &provider).await;
    let sample = inspector.sample_paid(found).await;
    let payments = sample.payments();
    if payments.is_empty() {
        return not_asked("no paid payment has a provider id yet".to_owned());
    }
    let mut charges = Vec::new();
    for payment in &payments {
        match find_charge(&provider, payment).await {
            Ok(charge) => charges.push(charge),
            Err(why) => return not_asked(why.trim_end_matches('.').to_owned()),
        }
    }
    let (asked, known) = (charges.len(), charges.iter().flatten().count());
    if known == 0 {
        let mut reasons = payments
            .iter()
            .map(|one| adapter.unsupported_id(&one.provider_ref));
        if let Some(Some(why)) = reasons.next().filter(|_| reasons.all(|why| why.is_some())) {
            return not_asked(why.trim_end_matches('.').to_owned());
        }
        return not_asked(format!(
            "the provider found none of {asked} recent paid payments. Check that the API key \
             is for the right account and mode"
        ));
    }
    let learned = found.learn(&sample, &charges);
    let mut lines = vec![format!(
        "{name} found {known} of {asked} recent paid payments."
    )];
    lines.extend(describe(&learned));
    Report { learned, lines }
}

/// Asks on the key's own account, and then on each connected account that the row names.
async fn find_charge(
    provider: &HttpProvider,
    payment: &PaidPayment,
) -> Result<Option<FoundCharge>, String> {
    let connected = payment.accounts.iter().map(Some);
    for account in std::iter::once(None).chain(connected) {
        if let Some(inspected) = provider.inspect(&payment.provider_ref, account).await? {
            return Ok(Some(FoundCharge {
                charge: inspected.charge,
                fields: inspected.fields,
                account: account.cloned(),
            }));
        }
    }
    Ok(None)
}

fn describe(learned: &Learned) -> Vec<String> {
    let mut lines = Vec::new();
    if learned.links.is_empty() {
        lines.push(
            "  These charges name neither an order nor a payment, so a charge whose id was \
             never stored cannot be matched to its order."
                .to_owned(),
        );
    } else {
        lines.push(format!(
            "  These charges are linked to your rows by: {}",
            learned.links
        ));
    }
    lines.extend(
        learned.amount_unit.map(|unit| {
            format!("  The amounts match, and your table stores them in {unit} units.")
        }),
    );
    lines
}
