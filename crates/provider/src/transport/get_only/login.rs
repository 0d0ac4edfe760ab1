//! Logs in where a provider needs a bearer token, and keeps the token until it expires.

use std::sync::{Mutex, MutexGuard, PoisonError};

use reqwest::RequestBuilder;
use reqwest::header::AUTHORIZATION;
use secrecy::{ExposeSecret as _, SecretString};

use failpoint::step;
use payments::time::{Instant, Seconds};

use super::{ProviderHttpResponse, ProviderRequestError, ReadOnlyHttpClient};
use crate::adapter::auth::TokenLoginKind;
use crate::clock;
use crate::json::Json;
use crate::time::parse_time;
use crate::transport::credentials::{REDACTION_PLACEHOLDER, sensitive_header_value};
use crate::transport::fixed::LoginOrStatusPostRequest;
use crate::transport::reply::parse_json_body;

/// A token is replaced this long before it expires.
const TOKEN_REFRESH_MARGIN: Seconds = Seconds(60);

/// The lifetime that is assumed for a bearer token if the login response does not state one.
const DEFAULT_TOKEN_LIFETIME: Seconds = Seconds(600);

#[derive(Default)]
pub(super) struct BearerTokenCache {
    /// This lock is held during a login, so that concurrent requests share one login.
    turn: tokio::sync::Mutex<()>,
    state: Mutex<LoginState>,
}

#[derive(Default)]
struct LoginState {
    current: Option<(SecretString, Instant)>,
    /// The previous token. It is kept for masking, because a request in progress may have used it.
    previous: Option<SecretString>,
}

impl BearerTokenCache {
    fn lock_state(&self) -> MutexGuard<'_, LoginState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn unexpired_token(&self) -> Option<SecretString> {
        let (token, expires_at) = self.lock_state().current.clone()?;
        (TOKEN_REFRESH_MARGIN.after(clock::now()) < expires_at).then_some(token)
    }

    fn store_token(&self, token: SecretString, expires_at: Instant) {
        let mut state = self.lock_state();
        let replaced = state.current.replace((token, expires_at));
        state.previous = replaced.map(|(token, _)| token);
    }

    /// Removes the tokens from a provider's message.
    pub(super) fn redact_tokens(&self, text: &str) -> String {
        let state = self.lock_state();
        let current = state.current.iter().map(|(token, _)| token);
        let tokens = current.chain(&state.previous);
        tokens.fold(text.to_owned(), |text, token| {
            text.replace(token.expose_secret(), REDACTION_PLACEHOLDER)
        })
    }
}

impl ReadOnlyHttpClient {
    /// Sends a GET request with a token. If the provider has revoked the token, it logs in again once.
    pub(super) async fn get_with_token(
        &self,
        login: TokenLoginKind,
        request: RequestBuilder,
    ) -> Result<ProviderHttpResponse, ProviderRequestError> {
        let with = |token: &SecretString| {
            let value = sensitive_header_value(&format!("Bearer {}", token.expose_secret()));
            let both = request
                .try_clone()
                .zip(value)
                .ok_or(ProviderRequestError::NotSent);
            both.map(|(request, value)| request.header(AUTHORIZATION, value))
        };
        let kept = self.tokens.unexpired_token();
        if let Some(token) = &kept {
            let reply = self.send_and_read_response("GET", with(token)?).await?;
            if reply.status != 401 {
                return Ok(reply);
            }
        }
        match self.log_in(login, kept.as_ref()).await? {
            Ok(token) => self.send_and_read_response("GET", with(&token)?).await,
            Err(rate_limited) => Ok(rate_limited),
        }
    }

    /// Returns a bearer token other than `rejected`, logging in if necessary, or the HTTP response if the provider asks
    /// us to back off.
    async fn log_in(
        &self,
        login: TokenLoginKind,
        rejected: Option<&SecretString>,
    ) -> Result<Result<SecretString, ProviderHttpResponse>, ProviderRequestError> {
        let _turn = step("login", "turn", self.tokens.turn.lock()).await;
        let is_new = |token: &SecretString| {
            rejected.is_none_or(|rejected| rejected.expose_secret() != token.expose_secret())
        };
        if let Some(token) = self.tokens.unexpired_token().filter(is_new) {
            return Ok(Ok(token));
        }
        let reply = self
            .send_login_or_status_query(LoginOrStatusPostRequest::Login(login))
            .await?;
        if reply.status == 429 {
            return Ok(Err(reply));
        }
        let json = parse_json_body(&reply).unwrap_or(Json::Null);
        let token = parse_bearer_token_and_expiry(login, &json)
            .filter(|_| matches!(reply.status, 200 | 201));
        let (token, expires_at) = token.ok_or_else(|| self.login_error(reply.status, &json))?;
        self.tokens.store_token(token.clone(), expires_at);
        Ok(Ok(token))
    }

    fn login_error(&self, status: u16, json: &Json) -> ProviderRequestError {
        let meaning = match status {
            200 | 201 => "the response has no token",
            400 | 401 | 403 => "check the client id and the secret",
            _ => "unexpected HTTP status",
        };
        let first = |names: [&str; 2]| names.into_iter().find_map(|name| json.member_text(name));
        let code = self.note_error(
            first(["error", "code"]),
            first(["error_description", "message"]),
        );
        ProviderRequestError::Login(format!("{status}: {meaning}{code}"))
    }
}

fn parse_bearer_token_and_expiry(
    login: TokenLoginKind,
    json: &Json,
) -> Option<(SecretString, Instant)> {
    let text = |name| json.member_text(name).filter(|text| !text.is_empty());
    let now = clock::now();
    let (token, expires_at) = match login {
        TokenLoginKind::PayPal => {
            let life = text("expires_in").and_then(|seconds| seconds.parse().ok());
            (text("access_token"), life.map(|s| Seconds(s).after(now)))
        }
        TokenLoginKind::Airwallex => (
            text("token"),
            text("expires_at").and_then(|at| parse_time(at, None)),
        ),
    };
    Some((
        token?.into(),
        expires_at.unwrap_or(DEFAULT_TOKEN_LIFETIME.after(now)),
    ))
}
