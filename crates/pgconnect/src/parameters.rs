//! libpq's parameters. The address takes precedence over the service file, and that over the
//! environment.

use std::collections::BTreeMap;

use super::text::ConnectionParameterPairs;
use super::{ConnectionStringError, EnvVarReader, service};

/// The extent to which unstuck supports a libpq connection parameter.
#[derive(Clone, Copy)]
enum LibpqParameterSupport {
    Read,
    /// The parameter is supported only with one of these values. Any other value asks for something that unstuck cannot
    /// do.
    Only(&'static [&'static str]),
}

use LibpqParameterSupport::{Only, Read};

/// The connection parameters of libpq 17, each with its environment variable, if it has one.
const LIBPQ_PARAMETERS: &[(&str, &str, LibpqParameterSupport)] = &[
    ("service", "PGSERVICE", Read),
    ("host", "PGHOST", Read),
    ("hostaddr", "PGHOSTADDR", Read),
    ("port", "PGPORT", Read),
    ("dbname", "PGDATABASE", Read),
    ("user", "PGUSER", Read),
    ("password", "PGPASSWORD", Read),
    ("passfile", "PGPASSFILE", Read),
    ("connect_timeout", "PGCONNECT_TIMEOUT", Read),
    ("options", "PGOPTIONS", Read),
    ("target_session_attrs", "PGTARGETSESSIONATTRS", Read),
    ("sslmode", "PGSSLMODE", Read),
    ("sslnegotiation", "PGSSLNEGOTIATION", Read),
    ("sslrootcert", "PGSSLROOTCERT", Read),
    ("sslcert", "PGSSLCERT", Read),
    ("sslkey", "PGSSLKEY", Read),
    ("channel_binding", "PGCHANNELBINDING", Read),
    ("gssencmode", "PGGSSENCMODE", Only(&["prefer", "disable"])),
    ("replication", "", Only(&["false", "off", "no", "0"])),
    ("require_auth", "PGREQUIREAUTH", Only(&[])),
    ("requirepeer", "PGREQUIREPEER", Only(&[])),
    ("sslcrl", "PGSSLCRL", Only(&[])),
    ("sslcrldir", "PGSSLCRLDIR", Only(&[])),
    ("sslpassword", "", Only(&[])),
    ("sslcertmode", "PGSSLCERTMODE", Only(&["allow"])),
];

/// The connection parameters that unstuck accepts and ignores.
const IGNORED_CONNECTION_PARAMETERS: &str = "application_name fallback_application_name client_encoding keepalives keepalives_idle \
    keepalives_interval keepalives_count tcp_user_timeout load_balance_hosts sslcompression sslsni \
    ssl_min_protocol_version ssl_max_protocol_version krbsrvname gsslib gssdelegation connection_limit \
    pool_timeout pgbouncer statement-cache-capacity";

/// The environment variables that say where a database is. With one of them, psql needs no connection string.
pub(super) const DATABASE_LOCATION_ENV_VARS: [&str; 6] = [
    "PGSERVICE",
    "PGHOST",
    "PGHOSTADDR",
    "PGPORT",
    "PGDATABASE",
    "PGUSER",
];

/// The place where a connection parameter's value was set, for use in messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ConnectionParameterSource {
    Address,
    Service,
    Variable(&'static str),
}

impl std::fmt::Display for ConnectionParameterSource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Address => "the address",
            Self::Service => "the service file",
            Self::Variable(name) => name,
        })
    }
}

/// The libpq parameters of a connection, each with its source. No value is empty.
pub(super) struct ConnectionParameters(BTreeMap<&'static str, (ConnectionParameterSource, String)>);

impl ConnectionParameters {
    /// Collects the parameters from the connection string, and fills in the missing ones from the service file and then
    /// the environment, as libpq does.
    pub(super) fn collect_from_all_sources(
        address: ConnectionParameterPairs,
        variable: EnvVarReader<'_>,
    ) -> Result<Self, ConnectionStringError> {
        let mut found = Self(BTreeMap::new());
        found.add_pairs(address, ConnectionParameterSource::Address)?;
        let service = found
            .value_of("service")
            .map(str::to_owned)
            .or_else(|| variable("PGSERVICE"));
        if let Some(service) = service.filter(|name| !name.is_empty()) {
            let mut pairs = service::read_pg_service_parameters(&service, variable)?;
            pairs.retain(|(key, _)| !found.0.contains_key(key.as_str()));
            found.add_pairs(pairs, ConnectionParameterSource::Service)?;
        }
        for (key, name, _) in LIBPQ_PARAMETERS
            .iter()
            .filter(|(_, name, _)| !name.is_empty())
        {
            if let Some(value) = variable(name).filter(|value| !value.is_empty()) {
                found
                    .0
                    .entry(key)
                    .or_insert((ConnectionParameterSource::Variable(name), value));
            }
        }
        found.reject_unsupported_values()?;
        Ok(found)
    }

    /// Adds the parameters from one source. The later of two values wins, and an empty value clears the earlier one.
    fn add_pairs(
        &mut self,
        pairs: ConnectionParameterPairs,
        source: ConnectionParameterSource,
    ) -> Result<(), ConnectionStringError> {
        for (key, value) in pairs {
            if IGNORED_CONNECTION_PARAMETERS
                .split(' ')
                .any(|known| known == key)
            {
                continue;
            }
            let (key, _, _) = LIBPQ_PARAMETERS
                .iter()
                .find(|(known, _, _)| *known == key)
                .ok_or_else(|| unknown_parameter_error(&key, source))?;
            if value.is_empty() {
                self.0.remove(key);
            } else {
                self.0.insert(key, (source, value));
            }
        }
        Ok(())
    }

    fn reject_unsupported_values(&self) -> Result<(), ConnectionStringError> {
        for (key, _, treated) in LIBPQ_PARAMETERS {
            if let (Only(values), Some((source, value))) = (treated, self.0.get(key))
                && !values.contains(&value.as_str())
            {
                return Err(ConnectionStringError(format!(
                    "{source} sets {key} to a value that unstuck does not support. Remove it"
                )));
            }
        }
        Ok(())
    }

    pub(super) fn value_of(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(|(_, value)| value.as_str())
    }

    pub(super) fn source_of(&self, key: &str) -> Option<ConnectionParameterSource> {
        self.0.get(key).map(|(source, _)| *source)
    }

    /// Parses a parameter whose value must be one of a fixed list of words.
    pub(super) fn parse_enum_value<T: std::str::FromStr + strum::VariantNames>(
        &self,
        key: &'static str,
    ) -> Result<Option<T>, ConnectionStringError> {
        let Some((source, value)) = self.0.get(key) else {
            return Ok(None);
        };
        let read = value.parse().map(Some);
        read.map_err(|_| {
            ConnectionStringError(format!(
                "{source}: {key} must be one of {}",
                T::VARIANTS.join(", ")
            ))
        })
    }
}

/// Returns the error for an unknown parameter. It quotes the key only where the key cannot be part of a password.
fn unknown_parameter_error(key: &str, source: ConnectionParameterSource) -> ConnectionStringError {
    match (source, key) {
        (ConnectionParameterSource::Address, "schema") => ConnectionStringError::new(
            "`schema` is not a PostgreSQL connection parameter. Remove it from the address, \
             or write options=-csearch_path%3DNAME",
        ),
        (ConnectionParameterSource::Address, _) => ConnectionStringError::new(
            "the address has an unknown connection parameter. Remove it. If the password \
             contains ? or &, write them as %3F and %26",
        ),
        (ConnectionParameterSource::Service | ConnectionParameterSource::Variable(_), key) => {
            ConnectionStringError(format!(
                "{source} has an unknown connection parameter: {key}"
            ))
        }
    }
}
