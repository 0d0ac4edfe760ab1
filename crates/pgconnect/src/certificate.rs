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
use x509_cert::Certificate;
use x509_cert::certificate::Version;
use x509_cert::der::{Decode as _, Encode as _};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, SubjectAltName};
use x509_cert::spki::{AlgorithmIdentifierOwned, SubjectPublicKeyInfoOwned};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CertificateCheckLevel {
    Nothing,
    Authority,
    AuthorityAndName,
}

#[derive(Debug)]
pub(super) struct LibpqCertVerifier {
    check: CertificateCheckLevel,
    authorities: Vec<CertificateDer<'static>>,
    roots: RootCertStore,
    /// A description of where the trusted certificates come from, for error messages.
    source: String,
    host: String,
    algorithms: WebPkiSupportedAlgorithms,
}

impl LibpqCertVerifier {
    pub(super) fn new(
        check: CertificateCheckLevel,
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
    fn verify_trusted_issuer(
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
                if is_within_validity_period(certificate, now)
                    && (is_listed()
                        || is_old && self.is_trusted_v1_certificate(certificate, now)) =>
            {
                Ok(())
            }
            Err(why) => Err(self.explain_rejected_certificate(&why, certificate, now)),
        }
    }

    /// Returns true if a trusted authority signed this X.509 v1 certificate.
    fn is_trusted_v1_certificate(&self, certificate: &Certificate, now: UnixTime) -> bool {
        let Ok(signed) = certificate.tbs_certificate().to_der() else {
            return false;
        };
        let algorithm = encode_algorithm_id(certificate.signature_algorithm());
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
                    && may_sign_certificates(&authority)
                    && is_within_validity_period(&authority, now)
                    && is_valid_signature(
                        &algorithms,
                        known.subject_public_key_info(),
                        &signed,
                        certificate.signature().raw_bytes(),
                    )
            })
    }

    fn explain_rejected_certificate(
        &self,
        why: &Error,
        certificate: &Certificate,
        now: UnixTime,
    ) -> Error {
        let tbs = certificate.tbs_certificate();
        let source = &self.source;
        let stranger = [
            CertificateError::UnknownIssuer,
            CertificateError::BadSignature,
        ]
        .map(Error::InvalidCertificate);
        let unknown =
            stranger.contains(why) || !is_x509_v3(certificate) || tbs.issuer() == tbs.subject();
        Error::General(if !is_within_validity_period(certificate, now) {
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

    fn verify_host_name(&self, certificate: &Certificate) -> Result<(), Error> {
        let names = certificate_host_names(certificate);
        if names.iter().any(|name| name_matches_host(name, &self.host)) {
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

impl ServerCertVerifier for LibpqCertVerifier {
    fn verify_server_cert(
        &self,
        der: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.check != CertificateCheckLevel::Nothing {
            let certificate = parse_certificate(der)?;
            self.verify_trusted_issuer(der, &certificate, others, now)?;
            if self.check == CertificateCheckLevel::AuthorityAndName {
                self.verify_host_name(&certificate)?;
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
        if self.check == CertificateCheckLevel::Nothing {
            return Ok(HandshakeSignatureValid::assertion());
        }
        let certificate = parse_certificate(der)?;
        let key = certificate.tbs_certificate().subject_public_key_info();
        let algorithms = self
            .algorithms
            .mapping
            .iter()
            .find(|(scheme, _)| *scheme == signed.scheme);
        match algorithms {
            Some((_, algorithms))
                if is_valid_signature(algorithms, key, message, signed.signature()) =>
            {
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
        if self.check == CertificateCheckLevel::Nothing {
            return Ok(HandshakeSignatureValid::assertion());
        }
        let key = parse_certificate(der)?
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

type SignatureCheckAlgorithm = &'static dyn rustls::pki_types::SignatureVerificationAlgorithm;

/// Returns true if the key made the signature, with one of the algorithms that suit the key.
fn is_valid_signature(
    algorithms: &[SignatureCheckAlgorithm],
    key: &SubjectPublicKeyInfoOwned,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let kind = encode_algorithm_id(&key.algorithm);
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
fn encode_algorithm_id(algorithm: &AlgorithmIdentifierOwned) -> Vec<u8> {
    algorithm
        .to_der()
        .ok()
        .and_then(|der| der.get(2..).map(<[u8]>::to_vec))
        .unwrap_or_default()
}

fn parse_certificate(der: &CertificateDer<'_>) -> Result<Certificate, Error> {
    Certificate::from_der(der).map_err(|why| {
        Error::General(format!(
            "the server's certificate cannot be parsed ({why}): create a new one on the \
             server"
        ))
    })
}

fn is_x509_v3(certificate: &Certificate) -> bool {
    certificate.tbs_certificate().version() == Version::V3
}

/// Returns true if a certificate may sign others. X.509 v1 has no field that forbids it.
fn may_sign_certificates(certificate: &Certificate) -> bool {
    let constraints = certificate
        .tbs_certificate()
        .get_extension::<BasicConstraints>();
    !is_x509_v3(certificate) || matches!(constraints, Ok(Some((_, constraints))) if constraints.ca)
}

fn is_within_validity_period(certificate: &Certificate, now: UnixTime) -> bool {
    let validity = certificate.tbs_certificate().validity();
    let (from, to) = (
        validity.not_before.to_unix_duration(),
        validity.not_after.to_unix_duration(),
    );
    (from.as_secs()..=to.as_secs()).contains(&now.as_secs())
}

/// Returns the host names and IP addresses of a certificate. As in libpq, the common name counts
/// only if there are none.
fn certificate_host_names(certificate: &Certificate) -> Vec<String> {
    let tbs = certificate.tbs_certificate();
    let listed = tbs
        .get_extension::<SubjectAltName>()
        .ok()
        .flatten()
        .map_or_default(|(_, names)| names.0);
    let listed: Vec<String> = listed.iter().filter_map(alt_name_text).collect();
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
fn alt_name_text(name: &GeneralName) -> Option<String> {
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
fn name_matches_host(name: &str, host: &str) -> bool {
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
    fn wildcard_matches_exactly_one_host_name_label() {
        assert!(name_matches_host("*.Example.com", "db.example.COM"));
        assert!(name_matches_host("db.example.com", "db.example.com"));
        assert!(name_matches_host("::1", "0:0:0:0:0:0:0:1"));
        for (name, host) in [
            ("*.example.com", "a.db.example.com"),
            ("*.example.com", "example.com"),
            ("*.0.0.1", "127.0.0.1"),
            ("*.com", "com"),
            ("db", "db.example.com"),
        ] {
            assert!(!name_matches_host(name, host), "{name} {host}");
        }
    }
}
