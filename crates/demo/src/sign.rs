//! Webhook signatures: HMAC-SHA256 over the time and the bytes of the body.
//!
//! The format is `t=UNIX_SECONDS,v1=HEX`, as at the large providers. A message without a valid
//! signature is not trusted.

use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

use payments::text::hex;

/// The name of the signature header.
pub(super) const HEADER: &str = "lab-signature";
/// The secret that the demo's provider and service share. It protects no real money.
pub(super) const SECRET: &str = "whsec_lab_only_for_practice";
/// The maximum difference in seconds between a signature's time and ours. It prevents replays of
/// old messages.
pub(super) const TOLERANCE: i64 = 300;

/// The result of verifying a signature.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The signature matches the secret and the body, and is recent.
    Good,
    /// No header, or one that cannot be read.
    Missing,
    /// The signature matches, but its time is too far in the past or the future.
    Stale,
    /// The signature does not match the body or the secret.
    Forged,
}

/// The header for `body` at `at` (unix seconds).
pub(super) fn sign(secret: &str, at: i64, body: &[u8]) -> String {
    format!("t={at},v1={}", mac(secret, at, body))
}

/// Judges the header of a message that arrived at `now` (unix seconds).
pub(super) fn verify(secret: &str, header: Option<&str>, body: &[u8], now: i64) -> Verdict {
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
        return Verdict::Missing;
    };
    if !same(mac(secret, at, body).as_bytes(), given.as_bytes()) {
        return Verdict::Forged;
    }
    if now.abs_diff(at) > TOLERANCE.unsigned_abs() {
        Verdict::Stale
    } else {
        Verdict::Good
    }
}

fn mac(secret: &str, at: i64, body: &[u8]) -> String {
    // HMAC accepts keys of any length, so this cannot fail.
    let mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).into_iter();
    mac.map(|mac| {
        hex(&mac
            .chain_update(format!("{at}."))
            .chain_update(body)
            .finalize()
            .into_bytes())
    })
    .collect()
}

/// Compares in constant time, so that the duration does not reveal how many bytes match.
fn same(a: &[u8], b: &[u8]) -> bool {
    a.len() == b.len() && a.iter().zip(b).fold(0, |differ, (a, b)| differ | (a ^ b)) == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_believed_with_our_secret_over_its_bytes_and_in_time() {
        let header = sign(SECRET, 1_000, b"{}");
        let judge = |header: Option<&str>, body: &[u8], now| verify(SECRET, header, body, now);
        assert_eq!(judge(Some(&header), b"{}", 1_000), Verdict::Good);
        assert_eq!(
            judge(Some(&header), b"{}", 1_000 + TOLERANCE),
            Verdict::Good
        );
        assert_eq!(
            judge(Some(&header), b"{}", 1_001 + TOLERANCE),
            Verdict::Stale
        );
        assert_eq!(judge(Some(&header), b"{}", 999 - TOLERANCE), Verdict::Stale);
        assert_eq!(judge(Some(&header), b"{ }", 1_000), Verdict::Forged);
        assert_eq!(
            judge(Some(&header.replace("t=1000", "t=1001")), b"{}", 1_000),
            Verdict::Forged
        );
        assert_eq!(
            judge(Some(&sign("another", 1_000, b"{}")), b"{}", 1_000),
            Verdict::Forged
        );
        assert_eq!(judge(Some("t=1000,v1="), b"{}", 1_000), Verdict::Forged);
        for unreadable in [
            None,
            Some(""),
            Some("v1=ab"),
            Some("t=x,v1=ab"),
            Some("t=1000"),
        ] {
            assert_eq!(
                judge(unreadable, b"{}", 1_000),
                Verdict::Missing,
                "{unreadable:?}"
            );
        }
        assert_eq!(
            judge(Some("t=9223372036854775807,v1=ab"), b"{}", -5),
            Verdict::Forged
        );
    }
}
