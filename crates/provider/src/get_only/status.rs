//! Sends a signed status query, and checks what is particular to VNPay's responses.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use sha2::{Digest as _, Sha256};

use payments::text::hex;
use payments::time::{Instant, Seconds, age};

use super::{GetOnly, NoReply, Reply};
use crate::fixed::{FixedRequest, PlainId, StatusInputs, StatusQuery, vnpay_signature};
use crate::json::Json;
use crate::{answer, clock};

/// VNPay refuses a repeated query for some minutes, and a resume checks with the provider right
/// after its look-up. A response of at most this age then serves as that check.
const REUSED_WITHIN: Seconds = Seconds(30);

const VNPAY_ANSWERED: &str = "00";
const VNPAY_REPEATED: &str = "94";

/// The fields of VNPay's response, in the order in which they are signed.
const VNPAY_SIGNED: [&str; 15] = [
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

/// VNPay's recent responses with the start of their queries, by reference and creation time.
pub(super) type Recent = Mutex<BTreeMap<(PlainId, Instant), (Instant, Reply)>>;

impl GetOnly {
    /// Asks about the payment that was created at `created_at` with this reference.
    pub(super) async fn ask_status(
        &self,
        query: StatusQuery,
        reference: &str,
        created_at: Instant,
    ) -> Result<Reply, NoReply> {
        let now = clock::now();
        let inputs = StatusInputs {
            reference: PlainId::new(reference).ok_or(NoReply::NotSent)?,
            created_at,
            now,
            nonce: nonce(now).ok_or(NoReply::NotSent)?,
        };
        let request = FixedRequest::Status(query, &inputs);
        let reply = self.send_fixed(request).await?;
        match query {
            StatusQuery::VnPay => self.check_vnpay(inputs, reply),
            StatusQuery::MoMo | StatusQuery::ZaloPay => Ok(reply),
        }
    }

    fn check_vnpay(&self, inputs: StatusInputs, reply: Reply) -> Result<Reply, NoReply> {
        let json = answer::body(&reply).unwrap_or(Json::Null);
        let now = clock::now();
        let key = (inputs.reference, inputs.created_at);
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        recent.retain(|_, (at, _)| age(*at, now) <= REUSED_WITHIN);
        match json.member("vnp_ResponseCode") {
            Some(VNPAY_ANSWERED) => {
                let values = VNPAY_SIGNED.map(|name| json.member(name).unwrap_or_default());
                let expected = vnpay_signature(&self.credentials, &values);
                let both = expected.as_deref().zip(json.member("vnp_SecureHash"));
                if !both.is_some_and(|(expected, sent)| expected.eq_ignore_ascii_case(sent)) {
                    return Err(NoReply::BadSignature);
                }
                recent.insert(key, (inputs.now, reply.clone()));
                Ok(reply)
            }
            Some(VNPAY_REPEATED) => match recent.get(&key) {
                Some((at, earlier)) => Ok(Reply {
                    reused_after: Some(age(*at, now)),
                    ..earlier.clone()
                }),
                None => Err(NoReply::Repeated),
            },
            Some(_) | None => Ok(reply),
        }
    }
}

/// Returns 32 hexadecimal digits that no other request has. They need not be secret.
fn nonce(now: Instant) -> Option<PlainId> {
    static SENT: AtomicU64 = AtomicU64::new(0);
    let count = SENT.fetch_add(1, Ordering::Relaxed);
    let digest = Sha256::digest(format!("{now:?} {} {count}", std::process::id()));
    PlainId::new(&hex(digest.get(..16)?))
}
