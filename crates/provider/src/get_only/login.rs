//! Logs in where a provider needs a bearer token, and keeps the token until it expires.

use std::sync::{Mutex, MutexGuard, PoisonError};

use reqwest::RequestBuilder;
use reqwest::header::AUTHORIZATION;
use secrecy::{ExposeSecret as _, SecretString};

use payments::fault::step;
use payments::time::{Instant, Seconds};

use super::{GetOnly, NoReply, Reply};
use crate::credentials::{HIDDEN, sensitive};
use crate::fixed::{FixedRequest, Login};
use crate::json::Json;
use crate::{answer, clock, read};

/// A token is replaced this long before it expires.
const MARGIN: Seconds = Seconds(60);

/// The life of a token whose response does not state one.
const ASSUMED_LIFE: Seconds = Seconds(600);

#[derive(Default)]
pub(super) struct Tokens {
    /// Held during a login, so that concurrent requests share one.
    turn: tokio::sync::Mutex<()>,
    state: Mutex<LoginState>,
}

#[derive(Default)]
struct LoginState {
    current: Option<(SecretString, Instant)>,
    /// The previous token. It is kept for masking, because a request in progress may have used it.
    previous: Option<SecretString>,
}

impl Tokens {
    fn state(&self) -> MutexGuard<'_, LoginState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn valid(&self) -> Option<SecretString> {
        let (token, expires_at) = self.state().current.clone()?;
        (MARGIN.after(clock::now()) < expires_at).then_some(token)
    }

    fn keep(&self, token: SecretString, expires_at: Instant) {
        let mut state = self.state();
        let replaced = state.current.replace((token, expires_at));
        state.previous = replaced.map(|(token, _)| token);
    }

    /// Removes the tokens from a provider's message.
    pub(super) fn hide(&self, text: &str) -> String {
        let state = self.state();
        let current = state.current.iter().map(|(token, _)| token);
        let tokens = current.chain(&state.previous);
        tokens.fold(text.to_owned(), |text, token| {
            text.replace(token.expose_secret(), HIDDEN)
        })
    }
}

impl GetOnly {
    /// Sends a GET request with a token. If the provider has revoked the token, it logs in again once.
    pub(super) async fn get_with_token(
        &self,
        login: Login,
        request: RequestBuilder,
    ) -> Result<Reply, NoReply> {
        let with = |token: &SecretString| {
            let value = sensitive(&format!("Bearer {}", token.expose_secret()));
            let both = request.try_clone().zip(value).ok_or(NoReply::NotSent);
            both.map(|(request, value)| request.header(AUTHORIZATION, value))
        };
        let kept = self.tokens.valid();
        if let Some(token) = &kept {
            let reply = self.receive("GET", with(token)?).await?;
            if reply.status != 401 {
                return Ok(reply);
            }
        }
        match self.log_in(login, kept.as_ref()).await? {
            Ok(token) => self.receive("GET", with(&token)?).await,
            Err(rate_limited) => Ok(rate_limited),
        }
    }

    /// Returns a token other than `rejected`, or the response if the provider asks for a pause.
    async fn log_in(
        &self,
        login: Login,
        rejected: Option<&SecretString>,
    ) -> Result<Result<SecretString, Reply>, NoReply> {
        let _turn = step("login", "turn", self.tokens.turn.lock()).await;
        let is_new = |token: &SecretString| {
            rejected.is_none_or(|rejected| rejected.expose_secret() != token.expose_secret())
        };
        if let Some(token) = self.tokens.valid().filter(is_new) {
            return Ok(Ok(token));
        }
        let reply = self.send_fixed(FixedRequest::Login(login)).await?;
        if reply.status == 429 {
            return Ok(Err(reply));
        }
        let json = answer::body(&reply).unwrap_or(Json::Null);
        let token = read_token(login, &json).filter(|_| matches!(reply.status, 200 | 201));
        let (token, expires_at) = token.ok_or_else(|| self.refusal(reply.status, &json))?;
        self.tokens.keep(token.clone(), expires_at);
        Ok(Ok(token))
    }

    fn refusal(&self, status: u16, json: &Json) -> NoReply {
        let meaning = match status {
            200 | 201 => "the response has no token",
            400 | 401 | 403 => "check the client id and the secret",
            _ => "unexpected HTTP status",
        };
        let mut messages = ["error_description", "message"].into_iter();
        let message = messages.find_map(|name| answer::sentence(json.member(name)?, self));
        let description = message.map(|message| format!(". The provider says: {message}"));
        NoReply::Login(format!(
            "{status}: {meaning}{}",
            description.unwrap_or_default()
        ))
    }
}

fn read_token(login: Login, json: &Json) -> Option<(SecretString, Instant)> {
    let text = |name| json.member(name).filter(|text| !text.is_empty());
    let now = clock::now();
    let (token, expires_at) = match login {
        Login::PayPal => {
            let life = text("expires_in").and_then(|seconds| seconds.parse().ok());
            (text("access_token"), life.map(|s| Seconds(s).after(now)))
        }
        Login::Airwallex => (
            text("token"),
            text("expires_at").and_then(|at| read::parse_time(at, None)),
        ),
    };
    Some((token?.into(), expires_at.unwrap_or(ASSUMED_LIFE.after(now))))
}
