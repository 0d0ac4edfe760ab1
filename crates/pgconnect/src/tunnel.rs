//! An SSL tunnel for sqlx, which cannot be configured to accept the same certificates as libpq.
//!
//! This module handles SSL. sqlx connects to a socket that only this process can use, and its
//! traffic is forwarded to the server.

use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpStream, UnixListener, UnixStream};
use tokio::task::JoinHandle;
use tokio_rustls::TlsConnector;

use super::encryption::{SslNegotiation, SslSettings};
use super::failure::ConnectFailure;

/// The bytes of the message that asks a PostgreSQL server for SSL: its length and its request code.
const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];

/// The time allowed for sqlx to connect to the tunnel. It connects immediately or not at all.
const CLIENT_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// A counter that gives each tunnel socket of this process a unique name.
static NEXT_SOCKET_NUMBER: AtomicU32 = AtomicU32::new(0);

/// An open SSL tunnel. sqlx connects to its folder as if that held a server's Unix socket.
pub(super) struct SslTunnel {
    pub(super) folder: String,
    /// The task that forwards the traffic. It ends when both sides are closed.
    pub(super) carrying: JoinHandle<()>,
}

/// Opens an SSL tunnel to `address`. If host names are verified, the server's certificate must be for `host`.
pub(super) async fn open_ssl_tunnel(
    address: &str,
    host: &str,
    port: u16,
    how: &SslSettings,
) -> Result<SslTunnel, ConnectFailure> {
    let config = how
        .build_tls_config(host)
        .map_err(ConnectFailure::Settings)?;
    let mut server = TcpStream::connect((address, port))
        .await
        .map_err(ConnectFailure::Unreachable)?;
    server
        .set_nodelay(true)
        .map_err(ConnectFailure::Unreachable)?;
    if how.negotiation == SslNegotiation::Postgres {
        server
            .write_all(&SSL_REQUEST)
            .await
            .map_err(ConnectFailure::Unreachable)?;
        // Read exactly one byte, because any data that arrived with it would be unencrypted.
        if server
            .read_u8()
            .await
            .map_err(ConnectFailure::Unreachable)?
            != b'S'
        {
            return Err(ConnectFailure::NotEncrypted);
        }
    }
    let name = match ServerName::try_from(host.to_owned()) {
        Ok(name) => name,
        Err(_) => ServerName::from(
            server
                .peer_addr()
                .map_err(ConnectFailure::Unreachable)?
                .ip(),
        ),
    };
    let connecting = TlsConnector::from(Arc::new(config)).connect(name, server);
    let mut server = connecting.await.map_err(ConnectFailure::Handshake)?;
    let (folder, listener) = bind_local_socket(port).map_err(ConnectFailure::Unreachable)?;
    let entered = folder.clone();
    let carrying = tokio::spawn(async move {
        let client = tokio::time::timeout(
            CLIENT_CONNECT_TIMEOUT,
            accept_connection_from_this_process(&listener),
        )
        .await;
        std::fs::remove_dir_all(entered).ok();
        if let Ok(Ok(mut client)) = client {
            copy_bidirectional(&mut client, &mut server).await.ok();
        }
    });
    Ok(SslTunnel { folder, carrying })
}

/// Binds a Unix socket that is named like a PostgreSQL server's. On Linux it needs no file system; elsewhere it is
/// created in a private folder.
fn bind_local_socket(port: u16) -> io::Result<(String, UnixListener)> {
    let name = format!(
        "unstuck-{}-{}",
        std::process::id(),
        NEXT_SOCKET_NUMBER.fetch_add(1, Ordering::Relaxed)
    );
    let folder = if cfg!(target_os = "linux") {
        format!("\0{name}")
    } else {
        let folder = std::env::temp_dir().join(name);
        std::fs::DirBuilder::new().mode(0o700).create(&folder)?;
        folder.display().to_string()
    };
    let listener = UnixListener::bind(Path::new(&format!("{folder}/.s.PGSQL.{port}")))?;
    Ok((folder, listener))
}

/// Accepts the first connection that comes from this process, and drops those of other processes.
async fn accept_connection_from_this_process(listener: &UnixListener) -> io::Result<UnixStream> {
    loop {
        let (client, _) = listener.accept().await?;
        if client
            .peer_cred()?
            .pid()
            .and_then(|pid| u32::try_from(pid).ok())
            == Some(std::process::id())
        {
            return Ok(client);
        }
    }
}
