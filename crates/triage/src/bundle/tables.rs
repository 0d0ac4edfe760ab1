//! The tables of a bundle, and their conversion from and to a case.

use serde::{Deserialize, Serialize};

use super::{ChargeRow, NearbyRow, PayerRows, PaymentRow, convert_rows, import};
use crate::case::{
    IdempotencyKeyRecord, LoggedApiRequest, PaymentStatusChange, ProviderLookupSummary,
    RecommendedRecoveryStep, SettlementLine, SupportCase, Webhook,
};
use crate::zone::ShopTimeZone;
use payments::evidence::LookUpCalibrationResult;
use payments::ids::RecordId;
use payments::record::Decisions;
use payments::terms::PaymentsAllowedPerOrder;
use payments::time::Instant;

/// A case as a file holds it. [`SupportCase`] describes the fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Bundle {
    pub about: Option<String>,
    pub asked: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub found: Vec<RecordId>,
    pub now: Option<Instant>,
    pub retention_hours: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retention_s: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_paid: Option<PaymentsAllowedPerOrder>,
    #[serde(rename = "request", skip_serializing_if = "Option::is_none")]
    pub requests: Option<Vec<LoggedApiRequest>>,
    #[serde(rename = "record", skip_serializing_if = "Option::is_none")]
    pub records: Option<Vec<IdempotencyKeyRecord>>,
    #[serde(rename = "payment", skip_serializing_if = "Option::is_none")]
    pub payments: Option<Vec<PaymentRow>>,
    #[serde(
        rename = "other_scope_payment",
        skip_serializing_if = "Option::is_none"
    )]
    pub other_scope_payments: Option<Vec<PaymentRow>>,
    #[serde(rename = "transition", skip_serializing_if = "Option::is_none")]
    pub transitions: Option<Vec<PaymentStatusChange>>,
    #[serde(rename = "charge", skip_serializing_if = "Option::is_none")]
    pub charges: Option<Vec<ChargeRow>>,
    #[serde(rename = "webhook", skip_serializing_if = "Option::is_none")]
    pub webhooks: Option<Vec<Webhook>>,
    #[serde(rename = "settlement", skip_serializing_if = "Option::is_none")]
    pub settlements: Option<Vec<SettlementLine>>,
    #[serde(rename = "step", skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<RecommendedRecoveryStep>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub not_asked: Vec<RecordId>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cut: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub calibration: Option<LookUpCalibrationResult>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unattributed: Vec<ChargeRow>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nearby: Vec<NearbyRow>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub payer: Option<PayerRows>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lookup: Option<ProviderLookupSummary>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<ShopTimeZone>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub statements: Vec<payments::evidence::AppliedStatement>,
    #[serde(skip_serializing_if = "Decisions::is_empty")]
    pub decisions: Decisions,
}

impl From<Bundle> for SupportCase {
    fn from(bundle: Bundle) -> Self {
        let mut case = Self {
            about: bundle.about,
            asked: bundle.asked,
            found: bundle.found,
            now: bundle.now,
            retention_hours: bundle.retention_hours,
            retention_s: bundle.retention_s,
            order_paid: bundle.order_paid,
            requests: bundle.requests,
            records: bundle.records,
            payments: bundle.payments.map(convert_rows),
            other_scope_payments: bundle.other_scope_payments.map(convert_rows),
            transitions: bundle.transitions,
            charges: bundle.charges.map(convert_rows),
            webhooks: bundle.webhooks,
            settlements: bundle.settlements,
            steps: bundle.steps,
            not_asked: bundle.not_asked,
            cut: bundle.cut,
            calibration: bundle.calibration,
            unattributed: convert_rows(bundle.unattributed),
            nearby: convert_rows(bundle.nearby),
            payer: bundle.payer.map(Into::into),
            lookup: bundle.lookup,
            statements: bundle.statements,
            zone: bundle.zone,
            decisions: bundle.decisions,
            ..Self::default()
        };
        import::complete(&mut case);
        case
    }
}

impl From<SupportCase> for Bundle {
    fn from(case: SupportCase) -> Self {
        Self {
            about: case.about,
            asked: case.asked,
            found: case.found,
            now: case.now,
            retention_hours: case.retention_hours,
            retention_s: case.retention_s,
            order_paid: case.order_paid,
            requests: case.requests,
            records: case.records,
            payments: case.payments.map(convert_rows),
            other_scope_payments: case.other_scope_payments.map(convert_rows),
            transitions: case.transitions,
            charges: case.charges.map(convert_rows),
            webhooks: case.webhooks,
            settlements: case.settlements,
            steps: case.steps,
            not_asked: case.not_asked,
            cut: case.cut,
            calibration: case.calibration,
            unattributed: convert_rows(case.unattributed),
            nearby: convert_rows(case.nearby),
            payer: case.payer.map(Into::into),
            lookup: case.lookup,
            statements: case.statements,
            zone: case.zone,
            decisions: case.decisions,
        }
    }
}
