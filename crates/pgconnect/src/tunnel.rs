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
use tokio_rustls::{TlsConnector, rustls};

use super::encryption::{Encryption, Negotiation};
use super::failure::Failure;

/// Length and code of the message that asks a server for SSL.
const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];

/// The time allowed for sqlx to connect to the tunnel. It connects immediately or not at all.
const ENTERS_WITHIN: Duration = Duration::from_secs(10);

/// Tells the sockets of one process apart.
static NUMBER: AtomicU32 = AtomicU32::new(0);

/// Where sqlx enters, as the folder of a server's socket.
pub(super) struct Tunnel {
    pub(super) folder: String,
    /// Ends when both sides are closed.
    pub(super) carrying: JoinHandle<()>,
}

/// Connects to `address`, whose certificate must be for `host` where names are compared.
pub(super) async fn open(
    address: &str,
    host: &str,
    port: u16,
    how: &Encryption,
) -> Result<Tunnel, Failure> {
    let config = how.config(host).map_err(Failure::Settings)?;
    let mut server = TcpStream::connect((address, port))
        .await
        .map_err(Failure::Unreachable)?;
    server.set_nodelay(true).map_err(Failure::Unreachable)?;
    if how.negotiation == Negotiation::Postgres {
        server
            .write_all(&SSL_REQUEST)
            .await
            .map_err(Failure::Unreachable)?;
        // Read exactly one byte, because any data that arrived with it would be unencrypted.
        if server.read_u8().await.map_err(Failure::Unreachable)? != b'S' {
            return Err(Failure::NotEncrypted);
        }
    }
    let name = match ServerName::try_from(host.to_owned()) {
        Ok(name) => name,
        Err(_) => ServerName::from(server.peer_addr().map_err(Failure::Unreachable)?.ip()),
    };
    let connecting = TlsConnector::from(Arc::new(config)).connect(name, server);
    let mut server = connecting.await.map_err(Failure::Handshake)?;
    let (folder, listener) = entrance(port).map_err(Failure::Unreachable)?;
    let entered = folder.clone();
    let carrying = tokio::spawn(async move {
        let client = tokio::time::timeout(ENTERS_WITHIN, our_own(&listener)).await;
        std::fs::remove_dir_all(entered).ok();
        if let Ok(Ok(mut client)) = client {
            copy_bidirectional(&mut client, &mut server).await.ok();
        }
    });
    Ok(Tunnel { folder, carrying })
}

/// A socket named as a server's. On Linux it needs no file system; elsewhere it stands in a folder of our own.
fn entrance(port: u16) -> io::Result<(String, UnixListener)> {
    let name = format!(
        "unstuck-{}-{}",
        std::process::id(),
        NUMBER.fetch_add(1, Ordering::Relaxed)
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

/// The first connection that this process made.
async fn our_own(listener: &UnixListener) -> io::Result<UnixStream> {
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
