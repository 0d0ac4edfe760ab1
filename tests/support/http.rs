//! A JSON server on loopback that records its requests. Every provider mock is a function that it serves.

use std::sync::{Arc, Mutex};

use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::{Json, Router};
use reqwest::Url;
use serde_json::Value;
use tokio::net::TcpListener;

/// A line for the section of a mocked provider. At a real provider's rate, a test would spend most of its time waiting.
pub const FULL_SPEED: &str = "requests_per_second = 1000";

/// A status code and a body.
pub type Response = (u16, Value);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    pub method: Method,
    pub path: String,
    pub query: Parameters,
    pub body: String,
    headers: HeaderMap,
}

impl Request {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(|value| value.to_str().unwrap())
    }
}

/// The decoded parameters of a query string or a form. A name may occur several times.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Parameters(Vec<(String, String)>);

impl Parameters {
    pub fn parse(text: &str) -> Self {
        let url = Url::parse(&format!("form:?{text}")).unwrap();
        Self(url.query_pairs().into_owned().collect())
    }

    pub fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub fn values(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.pairs()
            .filter_map(move |(key, value)| (key == name).then_some(value))
    }

    pub fn get(&self, name: &'static str) -> Option<&str> {
        self.values(name).next()
    }
}

/// A server that runs until the test's runtime ends.
#[derive(Clone)]
pub struct MockServer {
    url: String,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl MockServer {
    pub async fn start(
        respond: impl Fn(&Request) -> Response + Clone + Send + Sync + 'static,
    ) -> Self {
        Self::start_async(move |request| std::future::ready(respond(&request))).await
    }

    /// Starts a server that can hold a response back.
    pub async fn start_async<F>(
        respond: impl Fn(Request) -> F + Clone + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Response> + Send + 'static,
    {
        let requests = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&requests);
        let handler = move |method: Method, uri: Uri, headers: HeaderMap, body: String| {
            let request = Request {
                method,
                path: uri.path().to_owned(),
                query: Parameters::parse(uri.query().unwrap_or_default()),
                body,
                headers,
            };
            log.lock().unwrap().push(request.clone());
            let response = respond(request);
            async move {
                let (status, json) = response.await;
                (StatusCode::from_u16(status).unwrap(), Json(json))
            }
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(axum::serve(listener, Router::new().fallback(handler)).into_future());
        Self { url, requests }
    }

    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns the requests since the last call.
    pub fn take_requests(&self) -> Vec<Request> {
        std::mem::take(&mut self.requests.lock().unwrap())
    }
}
