//! Masks customers, other personal data and credentials in a case before it is exported.

use std::borrow::Cow;

use super::{Charge, ChargeWarning, Payment, SupportCase};
use payments::evidence::{ChargeExtras, LookUpCalibrationResult, ObservedCharge};
use payments::finding::FindingAcknowledgementKey;
use payments::ids::{
    Key, Operator, OrderId, PaymentId, ProviderKey, ProviderRef, RecordId, Scope, Tenant,
};
use payments::record::StoredRow;
use safetext::mask::SensitiveDataMasker;

/// Masks personal data in ids. Equal ids stay equal.
macro_rules! hide_ids {
    ($masks:ident: $($type:ident $id:expr),* $(,)?) => {$(
        if let Some(id) = &mut $id
            && let Cow::Owned(hidden) = $masks.mask_personal_data_in_id(id.as_str())
        {
            *id = $type::new(hidden);
        }
    )*};
}

impl SupportCase {
    /// Returns the case with its customers masked. Each customer gets a distinct mask, and masking
    /// twice changes nothing.
    #[must_use]
    pub fn with_personal_data_masked(mut self) -> Self {
        let mut masks = SensitiveDataMasker::default();
        self.texts_that_may_contain_masks()
            .for_each(|text| masks.reserve_mask_numbers_used_in_text(text));
        let mut customers: Vec<(String, String)> = Vec::new();
        for customer in self
            .payments
            .iter_mut()
            .chain(&mut self.other_scope_payments)
            .flatten()
            .filter_map(|row| row.customer.as_mut())
        {
            let mask = masks.mask_customer_id(customer);
            let known = std::mem::replace(customer, mask.clone());
            if known != mask {
                customers.push((known, mask));
            }
        }
        // Replace the longest ids first, because one id may contain another.
        customers.sort_by(|a, b| (b.0.len(), &a.0).cmp(&(a.0.len(), &b.0)));
        customers.dedup();
        // The search term may be a bare customer id, which no pattern matches.
        for text in [&mut self.about, &mut self.asked].into_iter().flatten() {
            *text = masks
                .mask_text(&mask_customer_ids(text, &customers))
                .into_owned();
        }
        let message = self
            .transitions
            .iter_mut()
            .flatten()
            .filter_map(|change| change.by.as_mut());
        let paths = self
            .requests
            .iter_mut()
            .flatten()
            .filter_map(|request| request.path.as_mut());
        for text in message.chain(paths) {
            *text = masks
                .mask_text(&mask_customer_ids(text, &customers))
                .into_owned();
        }
        self.mask_personal_data_in_ids(&mut masks);
        self
    }

    /// Returns every text of the support case that may already contain a placeholder for masked data.
    fn texts_that_may_contain_masks(&self) -> impl Iterator<Item = &str> {
        let customers = self
            .all_payments()
            .filter_map(|row| row.customer.as_deref());
        let message = self
            .transitions
            .iter()
            .flatten()
            .filter_map(|change| change.by.as_deref());
        let paths = self
            .requests
            .iter()
            .flatten()
            .filter_map(|request| request.path.as_deref());
        let ids = self.all_payments().flat_map(|row| {
            let id = row.id().map(PaymentId::as_str);
            [
                id,
                row.scope.as_ref().map(Scope::as_str),
                row.key.as_ref().map(Key::as_str),
            ]
            .into_iter()
            .flatten()
        });
        let head = [self.about.as_deref(), self.asked.as_deref()]
            .into_iter()
            .flatten();
        customers.chain(message).chain(paths).chain(ids).chain(head)
    }

    fn mask_personal_data_in_ids(&mut self, masks: &mut SensitiveDataMasker) {
        self.drop_unrelated_decisions();
        for key in &mut self.decisions.acknowledged {
            let parts: Vec<_> = key
                .as_str()
                .split(':')
                .map(|part| masks.mask_personal_data_in_id(part).into_owned())
                .collect();
            *key = FindingAcknowledgementKey::new(parts.join(":"));
        }
        for id in &mut self.decisions.keep {
            *id = ProviderRef::new(masks.mask_personal_data_in_id(id.as_str()));
        }
        for stated in &mut self.statements {
            mask_record_id(&mut stated.id, masks);
            stated.payment = None;
            stated.by = Operator::new(masks.mask_personal_data_in_id(stated.by.as_str()));
            stated.reason = masks.mask_text(&stated.reason).into_owned();
        }
        for message in &mut self.cut {
            *message = masks.mask_text(message).into_owned();
        }
        for id in self.found.iter_mut().chain(&mut self.not_asked) {
            mask_record_id(id, masks);
        }
        for row in self.requests.iter_mut().flatten() {
            hide_ids!(masks: Scope row.scope, Key row.key, OrderId row.order, Scope row.answered_scope,
                PaymentId row.answered_payment);
        }
        for row in self.records.iter_mut().flatten() {
            hide_ids!(masks: Scope row.scope, Key row.key, OrderId row.order, OrderId row.order_code, ProviderRef row.provider_ref);
            if let Some(stored) = &mut row.row {
                mask_stored_row(stored, masks);
            }
        }
        let payments = self
            .payments
            .iter_mut()
            .chain(&mut self.other_scope_payments);
        for row in payments.flatten() {
            mask_stored_row(&mut row.stored, masks);
            hide_ids!(masks: OrderId row.order_code, Scope row.scope, Key row.key);
        }
        for nearby in &mut self.nearby {
            let row = &mut nearby.payment;
            hide_ids!(masks: PaymentId row.id, OrderId row.order, OrderId row.order_code, Scope row.scope,
                Key row.key, ProviderRef row.provider_ref);
            for charge in &mut nearby.charges {
                *charge = ProviderRef::new(masks.mask_personal_data_in_id(charge.as_str()));
            }
        }
        for row in self.transitions.iter_mut().flatten() {
            hide_ids!(masks: PaymentId row.payment);
        }
        for row in self
            .charges
            .iter_mut()
            .flatten()
            .chain(&mut self.unattributed)
            .chain(self.payer.iter_mut().flat_map(|payer| &mut payer.charges))
        {
            mask_charge(&mut row.observed, masks);
            if let Some(ChargeWarning::Other(why)) = &mut row.warning {
                *why = masks.mask_text(why).into_owned();
            }
        }
        for row in self.webhooks.iter_mut().flatten() {
            hide_ids!(masks: ProviderRef row.provider_ref);
        }
        for row in self.settlements.iter_mut().flatten() {
            hide_ids!(masks: ProviderRef row.provider_ref, OrderId row.order);
            for alias in &mut row.aliases {
                *alias = ProviderRef::new(masks.mask_personal_data_in_id(alias.as_str()));
            }
        }
        for row in &mut self.steps {
            row.instruction = row
                .instruction
                .take()
                .map(|text| masks.mask_personal_data_in_id(&text).into_owned());
            hide_ids!(masks: Scope row.scope, Key row.key, ProviderRef row.unknown_id);
            let texts = [
                &mut row.why,
                &mut row.unanswered,
                &mut row.unknown_id_because,
            ];
            for text in texts.into_iter().flatten() {
                *text = masks.mask_text(text).into_owned();
            }
        }
        if let Some(payer) = &mut self.payer {
            for id in &mut payer.without_row {
                *id = ProviderRef::new(masks.mask_personal_data_in_id(id.as_str()));
            }
            for id in &mut payer.recorded_alike {
                *id = PaymentId::new(masks.mask_personal_data_in_id(id.as_str()));
            }
            payer.unanswered =
                (payer.unanswered.as_ref()).map(|why| masks.mask_text(why).into_owned());
        }
        if let Some(LookUpCalibrationResult::Failed { why }) = &mut self.calibration {
            *why = masks.mask_text(why).into_owned();
        }
        mask_operations(self, masks);
    }

    /// Drops the decisions about other customers' purchases, once the charges are known.
    fn drop_unrelated_decisions(&mut self) {
        let rows = || self.all_payments();
        self.decisions = self.decisions.naming(
            |id| rows().filter_map(Payment::id).any(|own| own.as_str() == id),
            |id| {
                let stored = rows().filter_map(Payment::provider_ref);
                let seen = self.charges.iter().flatten().flat_map(Charge::ids);
                stored.chain(seen).any(|own| own.as_str() == id)
            },
        );
    }
}

fn mask_record_id(id: &mut RecordId, masks: &mut SensitiveDataMasker) {
    *id = RecordId::new(
        masks.mask_personal_data_in_id(id.scope.as_str()),
        masks.mask_personal_data_in_id(id.key.as_str()),
    );
}

/// No export shows the operations, but their ids must still match those of the masked payments and charges.
fn mask_operations(case: &mut SupportCase, masks: &mut SensitiveDataMasker) {
    for row in &mut case.operations {
        mask_stored_row(&mut row.stored, masks);
        hide_ids!(masks: ProviderKey row.provider_key, PaymentId row.ref_owner);
    }
    for owner in &mut case.key_owners {
        mask_record_id(&mut owner.id, masks);
        hide_ids!(masks: OrderId owner.order);
        let key = masks.mask_personal_data_in_id(owner.provider_key.as_str());
        owner.provider_key = ProviderKey::new(key);
    }
}

fn mask_stored_row(row: &mut StoredRow, masks: &mut SensitiveDataMasker) {
    hide_ids!(masks: PaymentId row.payment, OrderId row.order, Tenant row.tenant, ProviderRef row.provider_ref);
    if let Some(operation) = &mut row.operation {
        mask_record_id(operation, masks);
    }
}

fn mask_charge(charge: &mut ObservedCharge, masks: &mut SensitiveDataMasker) {
    let details = &mut charge.details;
    let aliases = charge.aliases.iter_mut().chain(&mut details.checkouts);
    for id in [&mut charge.provider_ref].into_iter().chain(aliases) {
        *id = ProviderRef::new(masks.mask_personal_data_in_id(id.as_str()));
    }
    hide_ids!(masks: PaymentId charge.reference, OrderId charge.order, ProviderKey charge.provider_key,
        ProviderRef details.refund_by, ProviderRef details.subscription, ProviderRef details.invoice);
    for row in &mut details.stored_by {
        row.payment = PaymentId::new(masks.mask_personal_data_in_id(row.payment.as_str()));
        hide_ids!(masks: OrderId row.order);
    }
    if let Some(address) = &mut details.dashboard {
        *address = masks.mask_personal_data_in_id(address).into_owned();
    }
    // Equal addresses get equal masks, so that the page still tells the payers apart.
    if let Some(address) = &mut details.email {
        *address = masks.mask_text(&address.to_lowercase()).into_owned();
    }
    details.extras = ChargeExtras::default();
}

/// Replaces customer ids with their masks. An id of one or two characters is replaced only as a
/// whole word.
fn mask_customer_ids(text: &str, customers: &[(String, String)]) -> String {
    let mut text = text.to_owned();
    for (customer, mask) in customers {
        if customer.chars().count() >= 3 {
            text =
                edit_text_outside_placeholders(&text, |part| part.replace(customer.as_str(), mask));
        } else if !customer.is_empty() {
            let alone = |part: &str| {
                let words = part.split_inclusive(|c: char| !c.is_alphanumeric());
                words
                    .map(|word| match word.strip_prefix(customer.as_str()) {
                        Some(rest) if !rest.starts_with(char::is_alphanumeric) => {
                            format!("{mask}{rest}")
                        }
                        Some(_) | None => word.to_owned(),
                    })
                    .collect()
            };
            text = edit_text_outside_placeholders(&text, alone);
        }
    }
    text
}

/// Applies `change` to the parts of a text outside placeholders such as `<customer 1>`. The placeholders are left as
/// they are, because a customer may be called `customer`.
fn edit_text_outside_placeholders(text: &str, change: impl Fn(&str) -> String) -> String {
    let mut done = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("<customer ") {
        done.push_str(&change(before));
        done.push_str("<customer ");
        match after.split_once('>') {
            Some((number, next)) if number.bytes().all(|byte| byte.is_ascii_digit()) => {
                done.push_str(number);
                done.push('>');
                rest = next;
            }
            Some(_) | None => rest = after,
        }
    }
    done.push_str(&change(rest));
    done
}
