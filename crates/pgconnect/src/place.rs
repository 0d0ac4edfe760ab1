//! The servers of an address: hosts, numeric addresses, ports, and sockets.

use std::path::Path;

use super::AddressError;
use super::parameters::Parameters;

/// Where Debian, and everybody else, put the server's socket.
const SOCKETS: [&str; 2] = ["/var/run/postgresql", "/tmp"];

/// libpq's default port.
const PORT: u16 = 5432;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Place {
    /// The name its certificate must have, and its name in the password file.
    pub(super) host: String,
    pub(super) way: Way,
    pub(super) port: u16,
}

/// How a server is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Way {
    /// The folder of its socket; on Linux `@…` is no folder but an abstract name.
    Socket(String),
    /// A name or a number.
    Tcp(String),
}

/// This text is part of the key of the saved reconciliation state, so it must not change.
impl std::fmt::Display for Place {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.way {
            Way::Socket(folder) => write!(f, "{folder}/.s.PGSQL.{}", self.port),
            Way::Tcp(address) if *address == self.host => {
                write!(f, "{} port {}", self.host, self.port)
            }
            Way::Tcp(address) => write!(f, "{} ({address}) port {}", self.host, self.port),
        }
    }
}

impl Place {
    /// Every server of the address, in its order.
    pub(super) fn all(parameters: &Parameters) -> Result<Vec<Self>, AddressError> {
        let list = |key| {
            parameters
                .text(key)
                .map(|text| text.split(',').map(str::trim).collect::<Vec<_>>())
        };
        let (hosts, addresses) = (list("host"), list("hostaddr"));
        let count = hosts.as_ref().or(addresses.as_ref()).map_or(1, Vec::len);
        let ports = list("port").unwrap_or_else(|| vec![""]);
        if addresses
            .as_ref()
            .is_some_and(|addresses| addresses.len() != count)
        {
            return Err(AddressError::new(
                "host and hostaddr must name the same number of servers",
            ));
        }
        if ports.len() != 1 && ports.len() != count {
            return Err(AddressError::new(
                "the address must have one port, or one port for each host",
            ));
        }
        let nth = |list: &Option<Vec<&str>>, nth: usize| {
            list.as_ref()
                .and_then(|list| list.get(nth))
                .filter(|text| !text.is_empty())
                .map(|text| (*text).to_owned())
        };
        (0..count)
            .map(|number| {
                let port = port(
                    ports
                        .get(number)
                        .or(ports.first())
                        .copied()
                        .unwrap_or_default(),
                )?;
                Ok(Self::new(
                    nth(&hosts, number),
                    nth(&addresses, number),
                    port,
                ))
            })
            .collect()
    }

    fn new(host: Option<String>, address: Option<String>, port: u16) -> Self {
        let (host, way) = match (host, address) {
            (Some(host), Some(address)) => (host, Way::Tcp(address)),
            (None, Some(address)) => (address.clone(), Way::Tcp(address)),
            (Some(host), None) if host.starts_with(['/', '@']) => (host.clone(), Way::Socket(host)),
            (Some(host), None) => (host.clone(), Way::Tcp(host)),
            (None, None) => ("localhost".to_owned(), Way::Socket(default_socket(port))),
        };
        Self { host, way, port }
    }

    /// The name in the password file: every default socket is `localhost` there.
    pub(super) fn in_password_file(&self) -> &str {
        if SOCKETS.contains(&self.host.as_str()) {
            "localhost"
        } else {
            &self.host
        }
    }
}

/// The folder where a server of that port listens, else the first.
fn default_socket(port: u16) -> String {
    let listens = |folder: &&&str| Path::new(folder).join(format!(".s.PGSQL.{port}")).exists();
    SOCKETS
        .iter()
        .find(listens)
        .unwrap_or(&SOCKETS[0])
        .to_string()
}

fn port(text: &str) -> Result<u16, AddressError> {
    if text.is_empty() {
        return Ok(PORT);
    }
    let port = text.parse().ok().filter(|port| *port > 0);
    port.ok_or_else(|| {
        AddressError::new(
            "a port in the address is not a number from 1 to 65535. If the password contains \
             : or /, write them as %3A and %2F",
        )
    })
}
