//! Verifies a server's certificate the way libpq does.
//!
//! rustls verifies the chain wherever it can. This module adds what libpq accepts and rustls
//! refuses by design: X.509 v1 certificates, which `openssl x509 -req` writes; a self-signed CA
//! certificate that is itself listed in `sslrootcert`; and a host name that appears only as the
//! common name. `rustls-platform-verifier` uses the same webpki code on Linux, so it refuses them
//! too.

use std::net::IpAddr;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, DigitallySignedStruct, Error, PeerMisbehaved, RootCertStore, SignatureScheme,
};
use tokio_rustls::rustls;
use x509_cert::Certificate;
use x509_cert::certificate::Version;
use x509_cert::der::{Decode as _, Encode as _};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, SubjectAltName};
use x509_cert::spki::{AlgorithmIdentifierOwned, SubjectPublicKeyInfoOwned};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Check {
    Nothing,
    Authority,
    AuthorityAndName,
}

#[derive(Debug)]
pub(super) struct Verifier {
    check: Check,
    authorities: Vec<CertificateDer<'static>>,
    roots: RootCertStore,
    /// The origin of the trusted certificates, for messages.
    source: String,
    host: String,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    pub(super) fn new(
        check: Check,
        authorities: Vec<CertificateDer<'static>>,
        source: String,
        host: &str,
        provider: &Arc<CryptoProvider>,
    ) -> Self {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(authorities.iter().cloned());
        let algorithms = provider.signature_verification_algorithms;
        Self {
            check,
            authorities,
            roots,
            source,
            host: host.to_owned(),
            algorithms,
        }
    }

    /// Checks that the certificate was signed by a trusted authority, or is itself trusted.
    fn is_vouched_for(
        &self,
        der: &CertificateDer<'_>,
        certificate: &Certificate,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let judged = ParsedCertificate::try_from(der).and_then(|parsed| {
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &self.roots,
                others,
                now,
                self.algorithms.all,
            )
        });
        let is_listed = || self.authorities.iter().any(|authority| authority == der);
        let is_old = certificate.tbs_certificate().version() != Version::V3;
        match judged {
            Ok(()) => Ok(()),
            Err(_)
                if is_in_date(certificate, now)
                    && (is_listed() || is_old && self.signed_old(certificate, now)) =>
            {
                Ok(())
            }
            Err(why) => Err(self.refused(&why, certificate, now)),
        }
    }

    /// Returns true if a trusted authority signed this X.509 v1 certificate.
    fn signed_old(&self, certificate: &Certificate, now: UnixTime) -> bool {
        let Ok(signed) = certificate.tbs_certificate().to_der() else {
            return false;
        };
        let algorithm = contents(certificate.signature_algorithm());
        let algorithms = self
            .algorithms
            .all
            .iter()
            .filter(|known| known.signature_alg_id().as_ref() == algorithm);
        let algorithms: Vec<_> = algorithms.copied().collect();
        self.authorities
            .iter()
            .filter_map(|der| Certificate::from_der(der).ok())
            .any(|authority| {
                let known = authority.tbs_certificate();
                known.subject() == certificate.tbs_certificate().issuer()
                    && may_sign(&authority)
                    && is_in_date(&authority, now)
                    && fits(
                        &algorithms,
                        known.subject_public_key_info(),
                        &signed,
                        certificate.signature().raw_bytes(),
                    )
            })
    }

    fn refused(&self, why: &Error, certificate: &Certificate, now: UnixTime) -> Error {
        let tbs = certificate.tbs_certificate();
        let source = &self.source;
        let stranger = [
            CertificateError::UnknownIssuer,
            CertificateError::BadSignature,
        ]
        .map(Error::InvalidCertificate);
        let unknown =
            stranger.contains(why) || !is_v3(certificate) || tbs.issuer() == tbs.subject();
        Error::General(if !is_in_date(certificate, now) {
            let validity = tbs.validity();
            format!(
                "the server's certificate is only valid from {} to {}: renew it on the \
                 server, or check this machine's clock",
                validity.not_before, validity.not_after
            )
        } else if unknown {
            format!(
                "no authority in {source} signed the server's certificate, whose issuer is \
                 {}: add that authority's certificate, or name its file with sslrootcert=FILE",
                tbs.issuer()
            )
        } else {
            format!("the server's certificate failed verification against {source}: {why}")
        })
    }

    fn has_the_name(&self, certificate: &Certificate) -> Result<(), Error> {
        let names = names(certificate);
        if names.iter().any(|name| is_name_of(name, &self.host)) {
            return Ok(());
        }
        Err(Error::General(format!(
            "the server's certificate is for {}, not for {}: connect by that name, or use sslmode=verify-ca, which \
             does not compare names",
            if names.is_empty() {
                "no name".to_owned()
            } else {
                names.join(", ")
            },
            self.host
        )))
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        der: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.check != Check::Nothing {
            let certificate = read(der)?;
            self.is_vouched_for(der, &certificate, others, now)?;
            if self.check == Check::AuthorityAndName {
                self.has_the_name(&certificate)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        // Without verifying the certificate, proof that the server holds its key is of no use.
        if self.check == Check::Nothing {
            return Ok(HandshakeSignatureValid::assertion());
        }
        let certificate = read(der)?;
        let key = certificate.tbs_certificate().subject_public_key_info();
        let algorithms = self
            .algorithms
            .mapping
            .iter()
            .find(|(scheme, _)| *scheme == signed.scheme);
        match algorithms {
            Some((_, algorithms)) if fits(algorithms, key, message, signed.signature()) => {
                Ok(HandshakeSignatureValid::assertion())
            }
            Some(_) => Err(CertificateError::BadSignature.into()),
            None => Err(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme.into()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.check == Check::Nothing {
            return Ok(HandshakeSignatureValid::assertion());
        }
        let key = read(der)?
            .tbs_certificate()
            .subject_public_key_info()
            .to_der();
        let key = key.map_err(|_| Error::from(CertificateError::BadEncoding))?;
        let key = SubjectPublicKeyInfoDer::from(key);
        verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

type Algorithm = &'static dyn rustls::pki_types::SignatureVerificationAlgorithm;

/// Returns true if the key made the signature, with one of the algorithms that suit the key.
fn fits(
    algorithms: &[Algorithm],
    key: &SubjectPublicKeyInfoOwned,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let kind = contents(&key.algorithm);
    algorithms
        .iter()
        .filter(|algorithm| algorithm.public_key_alg_id().as_ref() == kind)
        .any(|algorithm| {
            algorithm
                .verify_signature(key.subject_public_key.raw_bytes(), message, signature)
                .is_ok()
        })
}

/// Encodes an algorithm as rustls does, without the two bytes that start the DER sequence.
fn contents(algorithm: &AlgorithmIdentifierOwned) -> Vec<u8> {
    algorithm
        .to_der()
        .ok()
        .and_then(|der| der.get(2..).map(<[u8]>::to_vec))
        .unwrap_or_default()
}

fn read(der: &CertificateDer<'_>) -> Result<Certificate, Error> {
    Certificate::from_der(der).map_err(|why| {
        Error::General(format!(
            "the server's certificate cannot be parsed ({why}): create a new one on the \
             server"
        ))
    })
}

fn is_v3(certificate: &Certificate) -> bool {
    certificate.tbs_certificate().version() == Version::V3
}

/// Returns true if a certificate may sign others. X.509 v1 has no field that forbids it.
fn may_sign(certificate: &Certificate) -> bool {
    let constraints = certificate
        .tbs_certificate()
        .get_extension::<BasicConstraints>();
    !is_v3(certificate) || matches!(constraints, Ok(Some((_, constraints))) if constraints.ca)
}

fn is_in_date(certificate: &Certificate, now: UnixTime) -> bool {
    let validity = certificate.tbs_certificate().validity();
    let (from, to) = (
        validity.not_before.to_unix_duration(),
        validity.not_after.to_unix_duration(),
    );
    (from.as_secs()..=to.as_secs()).contains(&now.as_secs())
}

/// Returns the host names and IP addresses of a certificate. As in libpq, the common name counts
/// only if there are none.
fn names(certificate: &Certificate) -> Vec<String> {
    let tbs = certificate.tbs_certificate();
    let listed = tbs
        .get_extension::<SubjectAltName>()
        .ok()
        .flatten()
        .map(|(_, names)| names.0)
        .unwrap_or_default();
    let listed: Vec<String> = listed.iter().filter_map(listed_name).collect();
    if listed.is_empty() {
        return tbs
            .subject()
            .common_name()
            .ok()
            .flatten()
            .map(|name| name.value().into_owned())
            .into_iter()
            .collect();
    }
    listed
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "a server has no other kinds of names"
)]
fn listed_name(name: &GeneralName) -> Option<String> {
    match name {
        GeneralName::DnsName(name) => Some(name.to_string()),
        GeneralName::IpAddress(bytes) => {
            let bytes = bytes.as_bytes();
            let four = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            four.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
                .ok()
                .map(|address| address.to_string())
        }
        _ => None,
    }
}

/// Matches a host against a name. A wildcard such as `*.example.com` covers exactly one label.
fn is_name_of(name: &str, host: &str) -> bool {
    if let Ok(address) = host.parse::<IpAddr>() {
        return name.parse() == Ok(address);
    }
    match (name.strip_prefix("*."), host.split_once('.')) {
        (Some(rest), Some((first, tail))) => !first.is_empty() && tail.eq_ignore_ascii_case(rest),
        (Some(_), None) => false,
        (None, _) => name.eq_ignore_ascii_case(host),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_one_part_of_a_name() {
        assert!(is_name_of("*.Example.com", "db.example.COM"));
        assert!(is_name_of("db.example.com", "db.example.com"));
        assert!(is_name_of("::1", "0:0:0:0:0:0:0:1"));
        for (name, host) in [
            ("*.example.com", "a.db.example.com"),
            ("*.example.com", "example.com"),
            ("*.0.0.1", "127.0.0.1"),
            ("*.com", "com"),
            ("db", "db.example.com"),
        ] {
            assert!(!is_name_of(name, host), "{name} {host}");
        }
    }
}
