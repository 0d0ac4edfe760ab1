//! libpq's parameters. The address takes precedence over the service file, and that over the
//! environment.

use std::collections::BTreeMap;

use super::text::Pairs;
use super::{AddressError, Variable, service};

/// What this console does with a parameter.
#[derive(Clone, Copy)]
enum Use {
    Read,
    /// Asks for something this console cannot do, unless the value is one of these.
    Only(&'static [&'static str]),
}

use Use::{Only, Read};

/// The parameters of libpq 17, each with its variable, if it has one.
const KNOWN: &[(&str, &str, Use)] = &[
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

/// Parameters that change nothing here.
const IGNORED: &str = "application_name fallback_application_name client_encoding keepalives keepalives_idle \
    keepalives_interval keepalives_count tcp_user_timeout load_balance_hosts sslcompression sslsni \
    ssl_min_protocol_version ssl_max_protocol_version krbsrvname gsslib gssdelegation connection_limit \
    pool_timeout pgbouncer statement-cache-capacity";

/// The variables that say where a database is: with one of them psql needs no address.
pub(super) const PLACES: [&str; 6] = [
    "PGSERVICE",
    "PGHOST",
    "PGHOSTADDR",
    "PGPORT",
    "PGDATABASE",
    "PGUSER",
];

/// Where a value stands, for messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Address,
    Service,
    Variable(&'static str),
}

impl std::fmt::Display for Source {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Address => "the address",
            Self::Service => "the service file",
            Self::Variable(name) => name,
        })
    }
}

/// What is known about a connection. No value is empty.
pub(super) struct Parameters(BTreeMap<&'static str, (Source, String)>);

impl Parameters {
    /// Fills what the address leaves open, in libpq's order.
    pub(super) fn gather(address: Pairs, variable: Variable<'_>) -> Result<Self, AddressError> {
        let mut found = Self(BTreeMap::new());
        found.add(address, Source::Address)?;
        let service = found
            .text("service")
            .map(str::to_owned)
            .or_else(|| variable("PGSERVICE"));
        if let Some(service) = service.filter(|name| !name.is_empty()) {
            let mut pairs = service::read(&service, variable)?;
            pairs.retain(|(key, _)| !found.0.contains_key(key.as_str()));
            found.add(pairs, Source::Service)?;
        }
        for (key, name, _) in KNOWN.iter().filter(|(_, name, _)| !name.is_empty()) {
            if let Some(value) = variable(name).filter(|value| !value.is_empty()) {
                found
                    .0
                    .entry(key)
                    .or_insert((Source::Variable(name), value));
            }
        }
        found.possible()?;
        Ok(found)
    }

    /// The later of two values wins, and an empty value clears the earlier one.
    fn add(&mut self, pairs: Pairs, source: Source) -> Result<(), AddressError> {
        for (key, value) in pairs {
            if IGNORED.split(' ').any(|known| known == key) {
                continue;
            }
            let (key, _, _) = KNOWN
                .iter()
                .find(|(known, _, _)| *known == key)
                .ok_or_else(|| unknown(&key, source))?;
            if value.is_empty() {
                self.0.remove(key);
            } else {
                self.0.insert(key, (source, value));
            }
        }
        Ok(())
    }

    fn possible(&self) -> Result<(), AddressError> {
        for (key, _, treated) in KNOWN {
            if let (Only(values), Some((source, value))) = (treated, self.0.get(key))
                && !values.contains(&value.as_str())
            {
                return Err(AddressError(format!(
                    "{source} sets {key} to a value that unstuck does not support. Remove it"
                )));
            }
        }
        Ok(())
    }

    pub(super) fn text(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(|(_, value)| value.as_str())
    }

    pub(super) fn source(&self, key: &str) -> Option<Source> {
        self.0.get(key).map(|(source, _)| *source)
    }

    /// A value out of a list of words.
    pub(super) fn word<T: std::str::FromStr + strum::VariantNames>(
        &self,
        key: &'static str,
    ) -> Result<Option<T>, AddressError> {
        let Some((source, value)) = self.0.get(key) else {
            return Ok(None);
        };
        let read = value.parse().map(Some);
        read.map_err(|_| {
            AddressError(format!(
                "{source}: {key} must be one of {}",
                T::VARIANTS.join(", ")
            ))
        })
    }
}

/// The error quotes the key only where it cannot be part of a password.
fn unknown(key: &str, source: Source) -> AddressError {
    match (source, key) {
        (Source::Address, "schema") => AddressError::new(
            "`schema` is not a PostgreSQL connection parameter. Remove it from the address, \
             or write options=-csearch_path%3DNAME",
        ),
        (Source::Address, _) => AddressError::new(
            "the address has an unknown connection parameter. Remove it. If the password \
             contains ? or &, write them as %3F and %26",
        ),
        (Source::Service | Source::Variable(_), key) => AddressError(format!(
            "{source} has an unknown connection parameter: {key}"
        )),
    }
}
