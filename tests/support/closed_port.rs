//! A loopback port that refuses every connection.

use std::sync::LazyLock;

use tokio::net::TcpSocket;

/// The socket is bound and never listens, so no other program can get its port.
static SOCKET: LazyLock<TcpSocket> = LazyLock::new(|| {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    socket
});

/// Replaces `PORT` in the text by the number of that port.
pub fn with_closed_port(text: &str) -> String {
    text.replace("PORT", &SOCKET.local_addr().unwrap().port().to_string())
}
