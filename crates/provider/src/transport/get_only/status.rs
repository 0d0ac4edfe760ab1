//! Sends a signed status query, and checks what is particular to VNPay's responses.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use sha2::{Digest as _, Sha256};

use payments::time::{Instant, Seconds, age};

use super::{ProviderHttpResponse, ProviderRequestError, ReadOnlyHttpClient};
use crate::adapter::auth::SignedStatusQuery;
use crate::adapter::safe_id::InjectionSafeId;
use crate::clock;
use crate::json::Json;
use crate::transport::fixed::{LoginOrStatusPostRequest, SignedStatusQueryInputs, vnpay_signature};
use crate::transport::reply::parse_json_body;

/// VNPay refuses a repeated query for some minutes, but resuming a payment checks with the provider again right after
/// the first lookup. A cached response of at most this age then serves as that check.
const MAX_REUSED_RESPONSE_AGE: Seconds = Seconds(30);

const VNPAY_SUCCESS_CODE: &str = "00";
const VNPAY_DUPLICATE_QUERY_CODE: &str = "94";

/// The fields of VNPay's response, in the order in which they are signed.
const VNPAY_SIGNED_FIELDS: [&str; 15] = [
    "vnp_ResponseId",
    "vnp_Command",
    "vnp_ResponseCode",
    "vnp_Message",
    "vnp_TmnCode",
    "vnp_TxnRef",
    "vnp_Amount",
    "vnp_BankCode",
    "vnp_PayDate",
    "vnp_TransactionNo",
    "vnp_TransactionType",
    "vnp_TransactionStatus",
    "vnp_OrderInfo",
    "vnp_PromotionCode",
    "vnp_PromotionAmount",
];

/// The cache of VNPay's recent responses, each with the time at which its query started. The key is the payment's
/// reference and creation time.
pub(super) type VnPayResponseCache =
    Mutex<BTreeMap<(InjectionSafeId, Instant), (Instant, ProviderHttpResponse)>>;

impl ReadOnlyHttpClient {
    /// Sends a signed query to the provider for the status of the payment that has this reference and was created at
    /// `created_at`.
    pub(super) async fn send_status_query(
        &self,
        query: SignedStatusQuery,
        reference: &str,
        created_at: Instant,
    ) -> Result<ProviderHttpResponse, ProviderRequestError> {
        let now = clock::now();
        let inputs = SignedStatusQueryInputs {
            reference: InjectionSafeId::new(reference).ok_or(ProviderRequestError::NotSent)?,
            created_at,
            now,
            nonce: generate_request_nonce(now).ok_or(ProviderRequestError::NotSent)?,
        };
        let request = LoginOrStatusPostRequest::Status(query, &inputs);
        let reply = self.send_login_or_status_query(request).await?;
        match query {
            SignedStatusQuery::VnPay => self.verify_vnpay_response(inputs, reply),
            SignedStatusQuery::MoMo | SignedStatusQuery::ZaloPay => Ok(reply),
        }
    }

    fn verify_vnpay_response(
        &self,
        inputs: SignedStatusQueryInputs,
        reply: ProviderHttpResponse,
    ) -> Result<ProviderHttpResponse, ProviderRequestError> {
        let json = parse_json_body(&reply).unwrap_or(Json::Null);
        let now = clock::now();
        let key = (inputs.reference, inputs.created_at);
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        recent.retain(|_, (at, _)| age(*at, now) <= MAX_REUSED_RESPONSE_AGE);
        match json.member_text("vnp_ResponseCode") {
            Some(VNPAY_SUCCESS_CODE) => {
                let values =
                    VNPAY_SIGNED_FIELDS.map(|name| json.member_text(name).unwrap_or_default());
                let expected = vnpay_signature(&self.credentials, &values);
                let both = expected.as_deref().zip(json.member_text("vnp_SecureHash"));
                if !both.is_some_and(|(expected, sent)| expected.eq_ignore_ascii_case(sent)) {
                    return Err(ProviderRequestError::BadSignature);
                }
                recent.insert(key, (inputs.now, reply.clone()));
                Ok(reply)
            }
            Some(VNPAY_DUPLICATE_QUERY_CODE) => match recent.get(&key) {
                Some((at, earlier)) => Ok(ProviderHttpResponse {
                    reused_after: Some(age(*at, now)),
                    ..earlier.clone()
                }),
                None => Err(ProviderRequestError::Repeated),
            },
            Some(_) | None => Ok(reply),
        }
    }
}

/// Returns 32 hexadecimal digits that no other request has. They need not be secret.
fn generate_request_nonce(now: Instant) -> Option<InjectionSafeId> {
    static NONCE_COUNTER: AtomicU64 = AtomicU64::new(0);
    let count = NONCE_COUNTER.fetch_add(1, Ordering::Relaxed);
    let digest = Sha256::digest(format!("{now:?} {} {count}", std::process::id()));
    InjectionSafeId::new(&hex::encode(digest.get(..16)?))
}
