//! The loopback HTTP client and server that all parts of the demo use.

use std::time::Duration;

use axum::Router;
use tokio::net::TcpListener;

use super::LabError;
use super::task::AbortOnDropTask;

/// Builds an HTTP client that connects to loopback directly, and ignores any proxy that the environment names.
pub(super) fn loopback_http_client(name: &str) -> Result<reqwest::Client, LabError> {
    let client = reqwest::Client::builder()
        .user_agent(name)
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .connect_timeout(Duration::from_secs(5));
    Ok(client.build()?)
}

/// Serves on a free loopback port for as long as the task lives. Returns the base URL, without a slash at the end.
pub(super) async fn serve_on_loopback(
    router: Router,
) -> Result<(String, AbortOnDropTask), LabError> {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
    let url = format!("http://{}", listener.local_addr()?);
    let server = AbortOnDropTask::spawn(async move {
        axum::serve(listener, router).await.ok();
    });
    Ok((url, server))
}
