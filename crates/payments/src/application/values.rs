//! Fills in the placeholders of a template with the ids of an operation and its charge.

use crate::evidence::ObservedCharge;
use crate::payment::PaymentStatus;
use crate::record::RecordDetail;
use crate::terms::{Placeholder, Template, TemplatePart};

/// The payment and the charge from which a template's placeholders get their values.
#[derive(Debug, Clone, Copy)]
pub(super) struct PlaceholderValues<'a> {
    pub detail: &'a RecordDetail,
    /// A retry has no charge.
    pub charge: Option<&'a ObservedCharge>,
    /// The status that the payment is to get.
    pub outcome: &'a PaymentStatus,
}

impl PlaceholderValues<'_> {
    pub fn get(self, placeholder: &Placeholder) -> Option<String> {
        let record = &self.detail.record;
        let facts = &self.detail.rows.step_facts;
        let order = || record.order.as_ref().map(ToString::to_string);
        let money = self
            .charge
            .map(ObservedCharge::money)
            .or(record.money.clone());
        let value = match placeholder {
            Placeholder::Ref => self.charge?.provider_ref.to_string(),
            Placeholder::Event => self
                .charge?
                .details
                .event
                .as_ref()?
                .likeliest_id()?
                .to_owned(),
            Placeholder::Payment => record.payment.as_ref()?.to_string(),
            Placeholder::Order => order()?,
            Placeholder::OrderCode => facts.order_code.clone()?,
            Placeholder::AmountMajor => money
                .filter(|money| money.currency.exponent().is_some())?
                .format_amount(),
            Placeholder::AmountMinor => money?.minor.to_string(),
            Placeholder::Currency => money?.currency.code().to_owned(),
            Placeholder::Scope => record.id.scope.to_string(),
            Placeholder::Key => record.id.key.to_string(),
            Placeholder::EndsOrder => self.detail.ends_order(self.outcome).to_string(),
            Placeholder::Column(column) => facts.columns.get(column)?.clone()?,
        };
        Some(value).filter(|value| !value.is_empty())
    }
}

impl Template {
    /// Fills in the placeholders for display. A placeholder without a value is shown as not known.
    pub(super) fn fill_for_display(&self, values: PlaceholderValues<'_>) -> String {
        let shown = |part: &TemplatePart| match part {
            TemplatePart::Text(text) => text.clone(),
            TemplatePart::Value(name) => values
                .get(name)
                .unwrap_or_else(|| format!("<{name} not known>")),
        };
        self.0.iter().map(shown).collect()
    }

    /// Fills in the template's placeholders, or returns the first placeholder without a value.
    pub(super) fn fill_placeholders(
        &self,
        values: PlaceholderValues<'_>,
    ) -> Result<String, Placeholder> {
        let filled = |part: &TemplatePart| match part {
            TemplatePart::Text(text) => Ok(text.clone()),
            TemplatePart::Value(name) => values.get(name).ok_or_else(|| name.clone()),
        };
        self.0.iter().map(filled).collect()
    }
}
