//! Webhook signatures: HMAC-SHA256 over the time and the bytes of the body.
//!
//! The format is `t=UNIX_SECONDS,v1=HEX`, as at the large providers. A message without a valid
//! signature is not trusted.

use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

/// The name of the signature header.
pub(super) const SIGNATURE_HEADER: &str = "lab-signature";
/// The secret that the demo's provider and service share. It protects no real money.
pub(super) const WEBHOOK_SECRET: &str = "whsec_lab_only_for_practice";
/// The maximum difference in seconds between a signature's time and ours. It prevents replays of
/// old messages.
pub(super) const TIMESTAMP_TOLERANCE_SECONDS: i64 = 300;

/// The result of verifying a signature.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SignatureVerdict {
    /// The signature matches the secret and the body, and is recent.
    Good,
    /// The signature header is missing or cannot be parsed.
    Missing,
    /// The signature matches, but its time is too far in the past or the future.
    Stale,
    /// The signature does not match the body or the secret.
    Forged,
}

/// Returns the value of the signature header for `body`, signed at `at` in Unix seconds.
pub(super) fn webhook_signature_header(secret: &str, at: i64, body: &[u8]) -> String {
    format!("t={at},v1={}", hmac_sha256_hex(secret, at, body))
}

/// Verifies the signature header of a message that arrived at `now`, in Unix seconds.
pub(super) fn verify_webhook_signature(
    secret: &str,
    header: Option<&str>,
    body: &[u8],
    now: i64,
) -> SignatureVerdict {
    let part = |name: &str| {
        header.and_then(|text| {
            text.split(',')
                .find_map(|part| part.trim().strip_prefix(name))
        })
    };
    let Some((at, given)) = part("t=")
        .and_then(|at| at.parse::<i64>().ok())
        .zip(part("v1="))
    else {
        return SignatureVerdict::Missing;
    };
    if !constant_time_eq(
        hmac_sha256_hex(secret, at, body).as_bytes(),
        given.as_bytes(),
    ) {
        return SignatureVerdict::Forged;
    }
    if now.abs_diff(at) > TIMESTAMP_TOLERANCE_SECONDS.unsigned_abs() {
        SignatureVerdict::Stale
    } else {
        SignatureVerdict::Good
    }
}

fn hmac_sha256_hex(secret: &str, at: i64, body: &[u8]) -> String {
    // HMAC accepts keys of any length, so this cannot fail.
    let mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).into_iter();
    mac.map(|mac| {
        hex::encode(
            mac.chain_update(format!("{at}."))
                .chain_update(body)
                .finalize()
                .into_bytes(),
        )
    })
    .collect()
}

/// Compares in constant time, so that the duration does not reveal how many bytes match.
fn constant_time_eq(a: &[u8], b: &[u8]) -> bool {
    a.len() == b.len() && a.iter().zip(b).fold(0, |differ, (a, b)| differ | (a ^ b)) == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn webhook_is_accepted_only_with_valid_signature_and_recent_timestamp() {
        let header = webhook_signature_header(WEBHOOK_SECRET, 1_000, b"{}");
        let judge = |header: Option<&str>, body: &[u8], now| {
            verify_webhook_signature(WEBHOOK_SECRET, header, body, now)
        };
        assert_eq!(judge(Some(&header), b"{}", 1_000), SignatureVerdict::Good);
        assert_eq!(
            judge(Some(&header), b"{}", 1_000 + TIMESTAMP_TOLERANCE_SECONDS),
            SignatureVerdict::Good
        );
        assert_eq!(
            judge(Some(&header), b"{}", 1_001 + TIMESTAMP_TOLERANCE_SECONDS),
            SignatureVerdict::Stale
        );
        assert_eq!(
            judge(Some(&header), b"{}", 999 - TIMESTAMP_TOLERANCE_SECONDS),
            SignatureVerdict::Stale
        );
        assert_eq!(
            judge(Some(&header), b"{ }", 1_000),
            SignatureVerdict::Forged
        );
        assert_eq!(
            judge(Some(&header.replace("t=1000", "t=1001")), b"{}", 1_000),
            SignatureVerdict::Forged
        );
        assert_eq!(
            judge(
                Some(&webhook_signature_header("another", 1_000, b"{}")),
                b"{}",
                1_000
            ),
            SignatureVerdict::Forged
        );
        assert_eq!(
            judge(Some("t=1000,v1="), b"{}", 1_000),
            SignatureVerdict::Forged
        );
        for unreadable in [
            None,
            Some(""),
            Some("v1=ab"),
            Some("t=x,v1=ab"),
            Some("t=1000"),
        ] {
            assert_eq!(
                judge(unreadable, b"{}", 1_000),
                SignatureVerdict::Missing,
                "{unreadable:?}"
            );
        }
        assert_eq!(
            judge(Some("t=9223372036854775807,v1=ab"), b"{}", -5),
            SignatureVerdict::Forged
        );
    }
}
