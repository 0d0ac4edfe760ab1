//! The only requests to a provider that are not GET: two logins and three signed status queries.
//!
//! Their paths and field names are literals in this file. Their inputs are the credentials, one id,
//! two times and a nonce, and never an amount. An adapter selects one of them by name and cannot
//! change it. `fixed/tests.rs` pins each request byte for byte.

use chrono::TimeDelta;
use hmac::{Hmac, KeyInit, Mac};
use reqwest::header::{AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE};
use reqwest::{Client, RequestBuilder, Url};
use sha2::{Sha256, Sha512};

use payments::text::hex;
use payments::time::Instant;

use super::credentials::{Credentials, sensitive};

const JSON: &str = "application/json";
const FORM: &str = "application/x-www-form-urlencoded";

/// A request that exchanges the credentials for a bearer token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Login {
    PayPal,
    Airwallex,
}

/// A signed request for the status of one payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StatusQuery {
    VnPay,
    MoMo,
    ZaloPay,
}

#[derive(Debug, Clone, Copy)]
pub enum FixedRequest<'q> {
    Login(Login),
    Status(StatusQuery, &'q StatusInputs),
}

/// The inputs of a status query.
#[derive(Debug, Clone)]
pub struct StatusInputs {
    /// Our payment id, as it was sent to the provider.
    pub reference: PlainId,
    /// The time at which the payment was created.
    pub created_at: Instant,
    pub now: Instant,
    pub nonce: PlainId,
}

/// An id of letters, digits, `_`, `.` and `-`. It cannot end a JSON string or add a field to a signed text.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PlainId(String);

impl PlainId {
    const LONGEST: usize = 100;

    pub fn new(text: &str) -> Option<Self> {
        let is_plain = |b: u8| b.is_ascii_alphanumeric() || b"_.-".contains(&b);
        ((1..=Self::LONGEST).contains(&text.len()) && text.bytes().all(is_plain))
            .then(|| Self(text.to_owned()))
    }
}

impl Login {
    pub fn path(self) -> &'static str {
        match self {
            Self::PayPal => "/v1/oauth2/token",
            Self::Airwallex => "/api/v1/authentication/login",
        }
    }
}

impl StatusQuery {
    pub fn path(self) -> &'static str {
        match self {
            Self::VnPay => "/merchant_webapi/api/transaction",
            Self::MoMo => "/v2/gateway/api/query",
            Self::ZaloPay => "/v2/query",
        }
    }

    /// Describes the second credential, for error messages.
    pub fn user_form(self) -> &'static str {
        match self {
            Self::VnPay => "the terminal code (vnp_TmnCode)",
            Self::MoMo => "PARTNER_CODE:ACCESS_KEY, with the colon",
            Self::ZaloPay => "the app id, which is a number",
        }
    }

    /// Whether the second credential has the expected format. An invalid one is never sent.
    pub fn accepts_user(self, user: &str) -> bool {
        let is_plain = |text| PlainId::new(text).is_some();
        match self {
            Self::VnPay => is_plain(user),
            Self::MoMo => user
                .split_once(':')
                .is_some_and(|(partner, access)| is_plain(partner) && is_plain(access)),
            Self::ZaloPay => user.parse::<u64>().is_ok_and(|id| id.to_string() == user),
        }
    }
}

impl FixedRequest<'_> {
    /// Builds the request below `base`. Returns `None` if a credential cannot be sent.
    pub fn build(self, client: &Client, base: &Url, keys: &Credentials) -> Option<RequestBuilder> {
        let path = match self {
            Self::Login(login) => login.path(),
            Self::Status(query, _) => query.path(),
        };
        let mut url = base.clone();
        url.set_path(&format!("{}{path}", base.path().trim_end_matches('/')));
        let request = client.post(url);
        Some(match self {
            Self::Login(Login::PayPal) => request
                .header(
                    AUTHORIZATION,
                    sensitive(&format!("Basic {}", keys.basic()))?,
                )
                .header(CONTENT_TYPE, FORM)
                .body("grant_type=client_credentials"),
            Self::Login(Login::Airwallex) => request
                .header("x-client-id", sensitive(keys.user())?)
                .header("x-api-key", sensitive(keys.secret())?)
                .header(CONTENT_TYPE, JSON)
                .header(CONTENT_LENGTH, "0")
                .body(""),
            Self::Status(query, _) if !query.accepts_user(keys.user()) => return None,
            Self::Status(query, inputs) => request.header(CONTENT_TYPE, JSON).body(match query {
                StatusQuery::VnPay => vnpay(keys, inputs)?,
                StatusQuery::MoMo => momo(keys, inputs)?,
                StatusQuery::ZaloPay => zalopay(keys, inputs)?,
            }),
        })
    }
}

/// VNPay takes refunds at the same path. The command `querydr` makes this a query, and is part of the signed text.
fn vnpay(keys: &Credentials, inputs: &StatusInputs) -> Option<String> {
    let (PlainId(reference), PlainId(nonce)) = (&inputs.reference, &inputs.nonce);
    let in_vietnam = |at: Instant| {
        let local = at.checked_add_signed(TimeDelta::hours(7))?;
        Some(local.format("%Y%m%d%H%M%S").to_string())
    };
    let created = in_vietnam(inputs.created_at)?;
    let now = in_vietnam(inputs.now)?;
    let fields = [
        ("vnp_RequestId", nonce.as_str()),
        ("vnp_Version", "2.1.0"),
        ("vnp_Command", "querydr"),
        ("vnp_TmnCode", keys.user()),
        ("vnp_TxnRef", reference),
        ("vnp_TransactionDate", &created),
        ("vnp_CreateDate", &now),
        ("vnp_IpAddr", "127.0.0.1"),
        ("vnp_OrderInfo", "Status query"),
    ];
    let hash = vnpay_signature(keys, &fields.map(|(_, value)| value))?;
    let members = fields.map(|(name, value)| format!(r#""{name}":"{value}""#));
    let members = members.join(",");
    Some(format!(r#"{{{members},"vnp_SecureHash":"{hash}"}}"#))
}

/// Signs values as VNPay does in both directions.
pub fn vnpay_signature(keys: &Credentials, values: &[&str]) -> Option<String> {
    sign::<Hmac<Sha512>>(keys, &values.join("|"))
}

fn momo(keys: &Credentials, inputs: &StatusInputs) -> Option<String> {
    let (PlainId(reference), PlainId(nonce)) = (&inputs.reference, &inputs.nonce);
    let (partner, access) = keys.user().split_once(':')?;
    let signed =
        format!("accessKey={access}&orderId={reference}&partnerCode={partner}&requestId={nonce}");
    let signature = sign::<Hmac<Sha256>>(keys, &signed)?;
    Some(format!(
        r#"{{"partnerCode":"{partner}","requestId":"{nonce}","orderId":"{reference}","lang":"en","signature":"{signature}"}}"#
    ))
}

fn zalopay(keys: &Credentials, inputs: &StatusInputs) -> Option<String> {
    let PlainId(reference) = &inputs.reference;
    let app = keys.user();
    let mac = sign::<Hmac<Sha256>>(keys, &format!("{app}|{reference}|{}", keys.secret()))?;
    Some(format!(
        r#"{{"app_id":{app},"app_trans_id":"{reference}","mac":"{mac}"}}"#
    ))
}

fn sign<M: Mac + KeyInit>(keys: &Credentials, text: &str) -> Option<String> {
    let mut mac = <M as KeyInit>::new_from_slice(keys.secret().as_bytes()).ok()?;
    mac.update(text.as_bytes());
    Some(hex(&mac.finalize().into_bytes()))
}

#[cfg(test)]
mod tests;
