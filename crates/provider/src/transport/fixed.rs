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

use payments::time::Instant;

use super::credentials::{Credentials, sensitive_header_value};
use crate::adapter::auth::{SignedStatusQuery, TokenLoginKind};
use crate::adapter::safe_id::InjectionSafeId;

const JSON_CONTENT_TYPE: &str = "application/json";
const FORM_CONTENT_TYPE: &str = "application/x-www-form-urlencoded";

#[derive(Debug, Clone, Copy)]
pub enum LoginOrStatusPostRequest<'q> {
    Login(TokenLoginKind),
    Status(SignedStatusQuery, &'q SignedStatusQueryInputs),
}

/// The values from which a signed request for a payment's status is built.
#[derive(Debug, Clone)]
pub struct SignedStatusQueryInputs {
    /// Our payment id, as it was sent to the provider.
    pub reference: InjectionSafeId,
    /// The time at which the payment was created.
    pub created_at: Instant,
    pub now: Instant,
    pub nonce: InjectionSafeId,
}

impl TokenLoginKind {
    pub fn path(self) -> &'static str {
        match self {
            Self::PayPal => "/v1/oauth2/token",
            Self::Airwallex => "/api/v1/authentication/login",
        }
    }
}

impl SignedStatusQuery {
    pub fn path(self) -> &'static str {
        match self {
            Self::VnPay => "/merchant_webapi/api/transaction",
            Self::MoMo => "/v2/gateway/api/query",
            Self::ZaloPay => "/v2/query",
        }
    }

    /// Describes the query by its method, path and reference. The body is left out, because it holds a signature.
    pub fn describe(self, reference: impl std::fmt::Display) -> String {
        format!("POST {} (status of {reference})", self.path())
    }

    /// Describes the second credential, for error messages.
    pub(crate) fn describe_second_credential(self) -> &'static str {
        match self {
            Self::VnPay => "the terminal code (vnp_TmnCode)",
            Self::MoMo => "PARTNER_CODE:ACCESS_KEY, with the colon",
            Self::ZaloPay => "the app id, which is a number",
        }
    }

    /// Whether the provider's second credential from `user_env`, such as a merchant code, has the expected format. An
    /// invalid credential is never sent.
    pub(crate) fn is_valid_second_credential(self, user: &str) -> bool {
        let is_plain = |text| InjectionSafeId::new(text).is_some();
        match self {
            Self::VnPay => is_plain(user),
            Self::MoMo => user
                .split_once(':')
                .is_some_and(|(partner, access)| is_plain(partner) && is_plain(access)),
            Self::ZaloPay => user.parse::<u64>().is_ok_and(|id| id.to_string() == user),
        }
    }
}

impl LoginOrStatusPostRequest<'_> {
    /// Builds the POST request, with its path appended to the URL `base`. Returns `None` if a credential cannot be
    /// sent.
    pub fn build(self, client: &Client, base: &Url, keys: &Credentials) -> Option<RequestBuilder> {
        let path = match self {
            Self::Login(login) => login.path(),
            Self::Status(query, _) => query.path(),
        };
        let mut url = base.clone();
        url.set_path(&format!("{}{path}", base.path().trim_end_matches('/')));
        let request = client.post(url);
        Some(match self {
            Self::Login(TokenLoginKind::PayPal) => request
                .header(
                    AUTHORIZATION,
                    sensitive_header_value(&format!("Basic {}", keys.encode_basic_auth()))?,
                )
                .header(CONTENT_TYPE, FORM_CONTENT_TYPE)
                .body("grant_type=client_credentials"),
            Self::Login(TokenLoginKind::Airwallex) => request
                .header(
                    "x-client-id",
                    sensitive_header_value(keys.client_id_or_merchant_code())?,
                )
                .header("x-api-key", sensitive_header_value(keys.secret())?)
                .header(CONTENT_TYPE, JSON_CONTENT_TYPE)
                .header(CONTENT_LENGTH, "0")
                .body(""),
            Self::Status(query, _)
                if !query.is_valid_second_credential(keys.client_id_or_merchant_code()) =>
            {
                return None;
            }
            Self::Status(query, inputs) => {
                request
                    .header(CONTENT_TYPE, JSON_CONTENT_TYPE)
                    .body(match query {
                        SignedStatusQuery::VnPay => vnpay_query_body(keys, inputs)?,
                        SignedStatusQuery::MoMo => momo_query_body(keys, inputs)?,
                        SignedStatusQuery::ZaloPay => zalopay_query_body(keys, inputs)?,
                    })
            }
        })
    }
}

/// Builds the body of VNPay's status query. VNPay takes refunds at the same path; the command `querydr` makes this a
/// query, and is part of the signed text.
fn vnpay_query_body(keys: &Credentials, inputs: &SignedStatusQueryInputs) -> Option<String> {
    let (reference, nonce) = (inputs.reference.as_str(), inputs.nonce.as_str());
    let in_vietnam = |at: Instant| {
        let local = at.checked_add_signed(TimeDelta::hours(7))?;
        Some(local.format("%Y%m%d%H%M%S").to_string())
    };
    let created = in_vietnam(inputs.created_at)?;
    let now = in_vietnam(inputs.now)?;
    let fields = [
        ("vnp_RequestId", nonce),
        ("vnp_Version", "2.1.0"),
        ("vnp_Command", "querydr"),
        ("vnp_TmnCode", keys.client_id_or_merchant_code()),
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

/// Signs values as VNPay does for both requests and responses.
pub fn vnpay_signature(keys: &Credentials, values: &[&str]) -> Option<String> {
    hex_hmac_signature::<Hmac<Sha512>>(keys, &values.join("|"))
}

fn momo_query_body(keys: &Credentials, inputs: &SignedStatusQueryInputs) -> Option<String> {
    let (reference, nonce) = (inputs.reference.as_str(), inputs.nonce.as_str());
    let (partner, access) = keys.client_id_or_merchant_code().split_once(':')?;
    let signed =
        format!("accessKey={access}&orderId={reference}&partnerCode={partner}&requestId={nonce}");
    let signature = hex_hmac_signature::<Hmac<Sha256>>(keys, &signed)?;
    Some(format!(
        r#"{{"partnerCode":"{partner}","requestId":"{nonce}","orderId":"{reference}","lang":"en","signature":"{signature}"}}"#
    ))
}

fn zalopay_query_body(keys: &Credentials, inputs: &SignedStatusQueryInputs) -> Option<String> {
    let reference = inputs.reference.as_str();
    let app = keys.client_id_or_merchant_code();
    let mac =
        hex_hmac_signature::<Hmac<Sha256>>(keys, &format!("{app}|{reference}|{}", keys.secret()))?;
    Some(format!(
        r#"{{"app_id":{app},"app_trans_id":"{reference}","mac":"{mac}"}}"#
    ))
}

fn hex_hmac_signature<M: Mac + KeyInit>(keys: &Credentials, text: &str) -> Option<String> {
    let mut mac = <M as KeyInit>::new_from_slice(keys.secret().as_bytes()).ok()?;
    mac.update(text.as_bytes());
    Some(hex::encode(mac.finalize().into_bytes()))
}

#[cfg(test)]
mod tests;
