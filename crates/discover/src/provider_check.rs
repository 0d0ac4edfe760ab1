//! Asks the configured provider about a few recent paid payments, so that the proposal can be checked against its charges.

use crate::{
    DatabaseInspector, DiscoveredDatabase, FoundCharge, SampledPaidPayment,
    SettingsInferredFromCharges,
};
use pgconnect::EnvVarReader;
use provider::{Adapter, HttpProvider, ProviderRequestLimits};

/// What was learned from comparing sampled payments with the provider's charges, and the lines of text that report it
/// to the user.
#[derive(Debug, Clone, Default)]
pub struct ProviderCheckReport {
    pub learned: SettingsInferredFromCharges,
    pub lines: Vec<String>,
}

/// Checks the proposed table mapping against the provider's charges. If the provider cannot be asked, that is reported
/// and the mapping is written unchecked.
pub async fn check_mapping_with_provider(
    inspector: &DatabaseInspector<'_>,
    found: &mut DiscoveredDatabase,
    adapter: &Adapter,
    variable: EnvVarReader<'_>,
) -> ProviderCheckReport {
    let name = &adapter.name;
    let not_asked = |why: String| ProviderCheckReport {
        lines: vec![format!(
            "The mapping was not checked against {name}: {why}."
        )],
        ..ProviderCheckReport::default()
    };
    let provider =
        match HttpProvider::open(adapter.clone(), variable, ProviderRequestLimits::default()) {
            Ok(provider) => provider,
            Err(why) => return not_asked(format!("{why}. Correct that and run init again")),
        };
    let statuses = Box::pin(inspector.read_statuses_from_charges(found, &provider)).await;
    inspector
        .find_id_columns_via_provider(found, &provider)
        .await;
    let mark = Box::pin(inspector.prove_paid_mark(found, &provider)).await;
    let mut sample = inspector.sample_paid_payments(found).await;
    let payments = sample.payments_to_look_up();
    if payments.is_empty() {
        let proposed = found.proposal.payments.as_ref();
        let why = match proposed.and_then(|payments| payments.field_mapping_for_role("succeeded")) {
            Some(_) => "no paid payment has a provider id yet",
            None => "it is not known yet which payments are paid",
        };
        return not_asked(why.to_owned());
    }
    let mut charges = match find_charges(&provider, &payments).await {
        Ok(charges) => charges,
        Err(why) => return not_asked(why),
    };
    let (asked, known) = (charges.len(), charges.iter().flatten().count());
    if known == 0 {
        let mut reasons = payments
            .iter()
            .map(|one| adapter.explain_unsupported_id(&one.provider_ref));
        if let Some(Some(why)) = reasons.next().filter(|_| reasons.all(|why| why.is_some())) {
            return not_asked(why.trim_end_matches('.').to_owned());
        }
        return not_asked(format!(
            "the provider found none of {asked} recent paid payments. Check that the API key \
             is for the right account and mode"
        ));
    }
    let fields = payments
        .iter()
        .zip(&charges)
        .filter_map(|(payment, charge)| {
            Some((payment.provider_ref.as_str(), &charge.as_ref()?.fields))
        })
        .collect();
    let orders = Box::pin(inspector.choose_orders_by_charges(found, &fields)).await;
    if orders.is_some() {
        sample = inspector.sample_paid_payments(found).await;
        charges = match find_charges(&provider, &sample.payments_to_look_up()).await {
            Ok(charges) => charges,
            Err(why) => return not_asked(why),
        };
    }
    let learned = found.compare_payments_with_charges(&sample, &charges);
    let mut lines = vec![format!(
        "{name} found {known} of {asked} recent paid payments."
    )];
    lines.extend(
        [statuses, mark, orders]
            .into_iter()
            .flatten()
            .map(|line| format!("  {line}")),
    );
    lines.extend(describe_charge_comparison(&learned));
    ProviderCheckReport { learned, lines }
}

async fn find_charges(
    provider: &HttpProvider,
    payments: &[SampledPaidPayment],
) -> Result<Vec<Option<FoundCharge>>, String> {
    let mut charges = Vec::new();
    for payment in payments {
        let charge = find_charge(provider, payment).await;
        charges.push(charge.map_err(|why| why.trim_end_matches('.').to_owned())?);
    }
    Ok(charges)
}

/// Looks a payment's charge up on the API key's own account, and then on each connected account that the row names.
async fn find_charge(
    provider: &HttpProvider,
    payment: &SampledPaidPayment,
) -> Result<Option<FoundCharge>, String> {
    let connected = payment.accounts.iter().map(Some);
    for account in std::iter::once(None).chain(connected) {
        if let Some(inspected) = provider
            .inspect_charge(&payment.provider_ref, account)
            .await?
        {
            return Ok(Some(FoundCharge {
                charge: inspected.charge,
                fields: inspected.fields,
                account: account.cloned(),
            }));
        }
    }
    Ok(None)
}

fn describe_charge_comparison(learned: &SettingsInferredFromCharges) -> Vec<String> {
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
