//! The servers of an address: hosts, numeric addresses, ports, and sockets.

use std::net::IpAddr;
use std::path::Path;

use super::ConnectionStringError;
use super::parameters::ConnectionParameters;

/// The default directories of the server's socket: first Debian's, then that of other systems.
const DEFAULT_SOCKET_DIRECTORIES: [&str; 2] = ["/var/run/postgresql", "/tmp"];

/// libpq's default port.
const DEFAULT_PORT: u16 = 5432;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ServerEndpoint {
    /// The host name that the server's certificate must have, which is also its name in the password file.
    pub(super) host: String,
    pub(super) way: ServerTransport,
    pub(super) port: u16,
}

/// How a server is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ServerTransport {
    /// The directory of the server's Unix socket. On Linux, a value that starts with `@` is an abstract socket name,
    /// not a directory.
    Socket(String),
    /// The host name or IP address for a TCP connection.
    Tcp(String),
}

/// Formats the server's host or socket and its port. This text is part of the key of the saved reconciliation state, so
/// it must not change.
impl std::fmt::Display for ServerEndpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.way {
            ServerTransport::Socket(folder) => write!(f, "{folder}/.s.PGSQL.{}", self.port),
            ServerTransport::Tcp(address) if *address == self.host => {
                write!(f, "{} port {}", self.host, self.port)
            }
            ServerTransport::Tcp(address) => {
                write!(f, "{} ({address}) port {}", self.host, self.port)
            }
        }
    }
}

impl ServerEndpoint {
    /// Returns every server of the connection string, in the order in which they are listed.
    pub(super) fn list_from_parameters(
        parameters: &ConnectionParameters,
    ) -> Result<Vec<Self>, ConnectionStringError> {
        let list = |key| {
            parameters
                .value_of(key)
                .map(|text| text.split(',').map(str::trim).collect::<Vec<_>>())
        };
        let (hosts, addresses) = (list("host"), list("hostaddr"));
        let count = hosts.as_ref().or(addresses.as_ref()).map_or(1, Vec::len);
        let ports = list("port").unwrap_or_else(|| vec![""]);
        if addresses
            .as_ref()
            .is_some_and(|addresses| addresses.len() != count)
        {
            return Err(ConnectionStringError::new(
                "host and hostaddr must name the same number of servers",
            ));
        }
        if ports.len() != 1 && ports.len() != count {
            return Err(ConnectionStringError::new(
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
                let port = parse_port(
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
            (Some(host), Some(address)) => (host, ServerTransport::Tcp(address)),
            (None, Some(address)) => (address.clone(), ServerTransport::Tcp(address)),
            (Some(host), None) if host.starts_with(['/', '@']) => {
                (host.clone(), ServerTransport::Socket(host))
            }
            (Some(host), None) => (host.clone(), ServerTransport::Tcp(host)),
            (None, None) => (
                "localhost".to_owned(),
                ServerTransport::Socket(default_socket_directory(port)),
            ),
        };
        Self { host, way, port }
    }

    /// Whether the server counts as being on another machine. Names are not resolved, because DNS may lie. Another
    /// machine's name with a loopback `hostaddr` is a tunnel to that machine.
    pub(super) fn is_remote(&self) -> bool {
        let is_loopback = |name: &str| {
            name.eq_ignore_ascii_case("localhost")
                || name.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
        };
        match &self.way {
            ServerTransport::Socket(_) => false,
            ServerTransport::Tcp(address) => !is_loopback(address) || !is_loopback(&self.host),
        }
    }

    /// Returns the host name to look up in the password file, where every default socket counts as `localhost`.
    pub(super) fn host_in_password_file(&self) -> &str {
        if DEFAULT_SOCKET_DIRECTORIES.contains(&self.host.as_str()) {
            "localhost"
        } else {
            &self.host
        }
    }
}

/// Returns the default directory that has a server's socket for this port, or else the first default directory.
fn default_socket_directory(port: u16) -> String {
    let listens = |folder: &&&str| Path::new(folder).join(format!(".s.PGSQL.{port}")).exists();
    DEFAULT_SOCKET_DIRECTORIES
        .iter()
        .find(listens)
        .unwrap_or(&DEFAULT_SOCKET_DIRECTORIES[0])
        .to_string()
}

fn parse_port(text: &str) -> Result<u16, ConnectionStringError> {
    if text.is_empty() {
        return Ok(DEFAULT_PORT);
    }
    let port = text.parse().ok().filter(|port| *port > 0);
    port.ok_or_else(|| {
        ConnectionStringError::new(
            "a port in the address is not a number from 1 to 65535. If the password contains \
             : or /, write them as %3A and %2F",
        )
    })
}
