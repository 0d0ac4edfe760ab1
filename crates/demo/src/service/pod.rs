//! A pod with its own runtime, listener, connections and name, so that it can be killed separately.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use sqlx::postgres::PgPoolOptions;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};

use super::api;
use super::flaw::ServiceFlawSet;
use super::options::ServiceWorkerConfig;
use crate::LabError;

/// A pod of the payment service. Its tasks run on their own runtime, so killing it drops each of
/// them at its current await, along with its sockets and transactions.
#[derive(Debug)]
pub struct Pod {
    name: String,
    address: SocketAddr,
    setup: ServiceWorkerConfig,
    runtime: Option<Runtime>,
}

impl Pod {
    pub(super) async fn start(name: String, setup: ServiceWorkerConfig) -> Result<Self, LabError> {
        let anywhere = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let mut pod = Self {
            name,
            address: anywhere,
            setup,
            runtime: None,
        };
        pod.start_or_restart().await?;
        Ok(pod)
    }

    /// Base URL, without a slash at the end.
    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub(super) fn kill(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }

    /// Restarts the pod with a release that has no flaws.
    pub(super) async fn restart_without_flaws(&mut self) -> Result<(), LabError> {
        Arc::make_mut(&mut self.setup.options).conduct = ServiceFlawSet::CORRECT;
        self.start_or_restart().await
    }

    /// Starts the pod. A restarted pod keeps its address.
    pub(super) async fn start_or_restart(&mut self) -> Result<(), LabError> {
        self.kill();
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name(&self.name)
            .enable_all()
            .build()?;
        let serving = runtime.spawn(start_pod_http_server(
            self.name.clone(),
            self.address,
            self.setup.clone(),
        ));
        // Store the runtime first, so that the pod shuts it down even if the next step fails.
        self.runtime = Some(runtime);
        self.address = serving
            .await
            .unwrap_or_else(|error| Err(LabError::Listen(std::io::Error::other(error))))?;
        Ok(())
    }
}

impl Drop for Pod {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Opens the connections and the listener, spawns the server on the pod's runtime, and returns its
/// address.
async fn start_pod_http_server(
    name: String,
    address: SocketAddr,
    setup: ServiceWorkerConfig,
) -> Result<SocketAddr, LabError> {
    let connections = setup.options.connections;
    let pool = PgPoolOptions::new()
        .max_connections(connections)
        .min_connections(connections)
        .acquire_timeout(Duration::from_secs(30))
        .idle_timeout(None)
        .max_lifetime(None);
    let flow = setup.connect_worker(&name, pool).await?;
    // Every connection is opened now: a cold pool lets requests trickle in one by one and hides races.
    let mut held = Vec::new();
    for _ in 0..connections {
        held.push(flow.records.pool.acquire().await?);
    }
    drop(held);
    let listener = bind_with_retries(address).await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move {
        axum::serve(listener, api::router(flow)).await.ok();
    });
    Ok(address)
}

/// Binds the address, retrying for five seconds because a killed pod may not have freed it yet.
async fn bind_with_retries(address: SocketAddr) -> Result<TcpListener, std::io::Error> {
    for _ in 0..50 {
        if let Ok(listener) = TcpListener::bind(address).await {
            return Ok(listener);
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    TcpListener::bind(address).await
}
