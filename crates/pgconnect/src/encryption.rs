//! The SSL settings of an address, and the rustls configuration built from them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::certificate::{CertificateCheckLevel, LibpqCertVerifier};
use super::parameters::ConnectionParameters;
use super::place::ServerEndpoint;
use super::{ConnectionStringError, EnvVarReader, home_directory};

/// libpq's `sslmode`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub(super) enum SslMode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

/// Whether the SSL handshake follows an SSL request, or starts at once (PostgreSQL 17).
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub(super) enum SslNegotiation {
    Postgres,
    Direct,
}

/// libpq's `channel_binding`. The driver cannot bind a login to the SSL channel. Where that is
/// required, the server's certificate and name are verified instead, which also defeats a man in
/// the middle.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::VariantNames)]
#[strum(serialize_all = "kebab-case")]
enum ChannelBinding {
    Disable,
    Prefer,
    Require,
}

/// What decided the `sslmode` of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SslModeOrigin {
    /// The mode is the one that libpq would use.
    Libpq,
    /// A server is on another machine and no `sslmode` is written, which implies `verify-full`.
    RemoteHost,
    /// `channel_binding=require` implies `verify-full`.
    ChannelBinding,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum TrustedCaSource {
    /// The certificate authorities that the operating system trusts.
    System,
    File(PathBuf),
}

/// The SSL settings of a connection: its mode, the trusted authorities, and the checks that are required.
#[derive(Debug, Clone)]
pub(super) struct SslSettings {
    pub(super) mode: SslMode,
    pub(super) negotiation: SslNegotiation,
    authorities: TrustedCaSource,
    check: CertificateCheckLevel,
    pub(super) origin: SslModeOrigin,
    /// The paths of the client certificate and its key, for a server that asks for one.
    identity: Option<(PathBuf, PathBuf)>,
}

impl SslSettings {
    pub(super) fn new(
        parameters: &ConnectionParameters,
        places: &[ServerEndpoint],
        variable: EnvVarReader<'_>,
    ) -> Result<Self, ConnectionStringError> {
        let own = |name: &str| {
            home_directory(variable)
                .unwrap_or_default()
                .join(".postgresql")
                .join(name)
        };
        let file = |key: &str, default: &str| {
            parameters
                .value_of(key)
                .map_or_else(|| own(default), PathBuf::from)
        };
        let system = parameters.value_of("sslrootcert") == Some("system");
        let written = parameters.parse_enum_value("sslmode")?;
        let origin = match (parameters.parse_enum_value("channel_binding")?, written) {
            (Some(ChannelBinding::Require), Some(SslMode::Disable)) => {
                return Err(ConnectionStringError::new(
                    "channel_binding=require needs SSL, but sslmode is disable. Write \
                     sslmode=verify-full",
                ));
            }
            (Some(ChannelBinding::Require), _) => SslModeOrigin::ChannelBinding,
            (_, None) if !system && places.iter().any(ServerEndpoint::is_remote) => {
                SslModeOrigin::RemoteHost
            }
            _ => SslModeOrigin::Libpq,
        };
        let (mode, system) = match origin {
            SslModeOrigin::Libpq if system => (written.unwrap_or(SslMode::VerifyFull), system),
            SslModeOrigin::Libpq => (written.unwrap_or(SslMode::Prefer), system),
            SslModeOrigin::RemoteHost | SslModeOrigin::ChannelBinding => {
                let has_own =
                    parameters.value_of("sslrootcert").is_some() || own("root.crt").exists();
                (SslMode::VerifyFull, system || !has_own)
            }
        };
        if system && mode != SslMode::VerifyFull {
            return Err(ConnectionStringError::new(
                "sslrootcert=system needs sslmode=verify-full, because anybody can get a \
                 certificate from a public authority",
            ));
        }
        let authorities = if system {
            TrustedCaSource::System
        } else {
            TrustedCaSource::File(file("sslrootcert", "root.crt"))
        };
        let has_file = matches!(&authorities, TrustedCaSource::File(file) if file.exists());
        let check = match mode {
            SslMode::VerifyFull => CertificateCheckLevel::AuthorityAndName,
            SslMode::VerifyCa => CertificateCheckLevel::Authority,
            // As in libpq, the certificate is verified if a CA file is available.
            SslMode::Require if has_file => CertificateCheckLevel::Authority,
            SslMode::Require | SslMode::Prefer | SslMode::Allow | SslMode::Disable => {
                CertificateCheckLevel::Nothing
            }
        };
        // libpq reads this file whenever it verifies the server against a file of authorities.
        if has_file && check != CertificateCheckLevel::Nothing && own("root.crl").exists() {
            return Err(ConnectionStringError::new(
                "~/.postgresql/root.crl lists revoked certificates, which unstuck cannot check. \
                 Move that file away to connect without the check",
            ));
        }
        let (certificate, key) = (
            file("sslcert", "postgresql.crt"),
            file("sslkey", "postgresql.key"),
        );
        let identity = (parameters.value_of("sslcert").is_some() || certificate.exists())
            .then_some((certificate, key));
        let negotiation = parameters
            .parse_enum_value("sslnegotiation")?
            .unwrap_or(SslNegotiation::Postgres);
        Ok(Self {
            mode,
            negotiation,
            authorities,
            check,
            origin,
            identity,
        })
    }

    /// Says what these settings leave unprotected, as the rest of a sentence about the connection.
    pub(super) fn weakness(&self) -> Option<&'static str> {
        match (self.mode, self.check) {
            (_, CertificateCheckLevel::AuthorityAndName) => None,
            (_, CertificateCheckLevel::Authority) => Some("does not verify the server's name"),
            (SslMode::Disable, _) => Some("is unencrypted"),
            (SslMode::Allow | SslMode::Prefer, _) => Some("is unverified, and may be unencrypted"),
            (_, CertificateCheckLevel::Nothing) => Some("is encrypted, but unverified"),
        }
    }

    /// Builds the rustls configuration for one connection. The files are read again each time, because certificates may
    /// be replaced while the program runs.
    pub(super) fn build_tls_config(&self, host: &str) -> Result<ClientConfig, String> {
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let authorities = match self.check {
            CertificateCheckLevel::Nothing => Vec::new(),
            CertificateCheckLevel::Authority | CertificateCheckLevel::AuthorityAndName => {
                self.load_trusted_certificates()?
            }
        };
        let source = match &self.authorities {
            TrustedCaSource::System => "the system's certificate authorities".to_owned(),
            TrustedCaSource::File(file) => file.display().to_string(),
        };
        let source = match self.origin {
            SslModeOrigin::ChannelBinding => {
                format!("{source} (channel_binding=require implies sslmode=verify-full)")
            }
            SslModeOrigin::Libpq | SslModeOrigin::RemoteHost => source,
        };
        let verifier = LibpqCertVerifier::new(self.check, authorities, source, host, &provider);
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|why| why.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match &self.identity {
            None => builder.with_no_client_auth(),
            Some((certificate, key)) => {
                let chain = read_pem_certificates(certificate)?;
                let secret = PrivateKeyDer::from_pem_file(key).map_err(|why| {
                    format!(
                        "sslkey {} cannot be used ({why}). Keys with a passphrase are not \
                         supported",
                        key.display()
                    )
                })?;
                builder
                    .with_client_auth_cert(chain, secret)
                    .map_err(|why| {
                        format!(
                            "sslcert {} does not match its key ({why})",
                            certificate.display()
                        )
                    })?
            }
        };
        if self.negotiation == SslNegotiation::Direct {
            config.alpn_protocols = vec![b"postgresql".to_vec()];
        }
        Ok(config)
    }

    fn load_trusted_certificates(&self) -> Result<Vec<CertificateDer<'static>>, String> {
        match &self.authorities {
            TrustedCaSource::System => Ok(rustls_native_certs::load_native_certs().certs),
            TrustedCaSource::File(file) if file.exists() => read_pem_certificates(file),
            TrustedCaSource::File(file) => Err(format!(
                "sslmode requires the server's certificate to be verified, but {} does not \
                 exist. Put the CA certificate there, or set sslrootcert=FILE. For a public \
                 CA, set sslrootcert=system",
                file.display()
            )),
        }
    }
}

fn read_pem_certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let read = CertificateDer::pem_file_iter(file).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    match read {
        Ok(all) if !all.is_empty() => Ok(all),
        Ok(_) => Err(format!("{} contains no certificate", file.display())),
        Err(why) => Err(format!(
            "cannot read certificates from {} ({why})",
            file.display()
        )),
    }
}
