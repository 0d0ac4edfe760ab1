//! Builds and sends one request, and records it in the lookup's trace.

use reqwest::header::HeaderMap;
use sha2::{Digest as _, Sha256};
use tokio::time::timeout_at;

use payments::evidence::{LookupSubject, LookupTraceEntry, ResponseUse};
use payments::ids::ProviderRef;
use payments::query::ProviderLookUpQuery;
use payments::time::Seconds;
use reconcile::ListRefusal;

use super::{Completeness, LookupRunner, no_response};
use crate::adapter::template::{
    AllowedIdCharacters, LookupIdKind, LookupSkipReason, RequestPathTemplate,
};
use crate::adapter::{LookupConsistency, LookupDefinition, NotFoundPattern, ProviderFilterSupport};
use crate::json::Json;
use crate::lookup::window::ChargeListPeriod;
use crate::response::answer::classify_response;
use crate::transport::breaker::Unanswered;
use crate::transport::get_only::{LookupRequestKind, PacedRequest, ProviderHttpResponse};

const TOO_SLOW: &str = "timeout: the lookup as a whole took too long";

/// What a request needs besides its path, and what a response other than 200 means for it.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RequestOptions<'l> {
    pub(super) absent: &'l [NotFoundPattern],
    pub(super) support: ProviderFilterSupport,
    pub(super) consistency: Option<LookupConsistency>,
    pub(super) call: LookupRequestKind,
    pub(super) headers: Option<&'l HeaderMap>,
}

impl<'l> From<&'l LookupDefinition> for RequestOptions<'l> {
    fn from(lookup: &'l LookupDefinition) -> Self {
        Self {
            absent: &lookup.absent,
            support: lookup.support,
            consistency: Some(lookup.consistency),
            call: LookupRequestKind::Get,
            headers: Some(&lookup.headers),
        }
    }
}

impl LookupRunner<'_> {
    pub(super) fn request_path(
        &self,
        lookup: &LookupDefinition,
        query: &ProviderLookUpQuery,
        period: Option<ChargeListPeriod>,
    ) -> Result<String, LookupSkipReason> {
        let fields = &self.adapter.object_kind_by_name(&lookup.object).fields;
        let metadata_key = lookup.matched.and_then(|id| {
            fields
                .merchant_id_field(id.merchant_id_kind()?)?
                .metadata_key()
        });
        lookup
            .path
            .fill_metadata_key(metadata_key)
            .fill_placeholders(
                |id| id.id_value_of_payment(query, self.adapter.key_encoding),
                period.map(|period| period.window),
                lookup.values,
            )
    }

    /// Sends a GET that is none of the adapter's lookups. It has no declared "not found", so a 404 is a failure.
    pub(super) async fn get(
        &self,
        target: &str,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Option<Json>, Completeness> {
        self.send_request(RequestOptions::default(), target, steps)
            .await
    }

    /// Sends one request. Returns `None` if the provider says that there is no such object.
    pub(super) async fn send_request(
        &self,
        options: RequestOptions<'_>,
        target: &str,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Option<Json>, Completeness> {
        let asked = match options.call {
            LookupRequestKind::Get => format!("GET {target}"),
            LookupRequestKind::Status(query, _) => query.describe(target),
        };
        let account = match (&self.adapter.account_header, &self.account) {
            (Some(header), Some(account)) => Some((header, account.as_str())),
            // Without the header, another account would answer, and would not know the charge.
            (None, Some(_)) => {
                return Err(no_response(
                    "the mapping has `provider_account`, but the adapter has no `account_header`",
                ));
            }
            (_, None) => None,
        };
        let sent = self.client.send(PacedRequest {
            call: options.call,
            target,
            account,
            headers: options.headers,
            consistency: options.consistency,
            when_busy: self.when_busy,
        });
        let reply = timeout_at(self.deadline, sent)
            .await
            .unwrap_or_else(|_| Err(TOO_SLOW.to_owned().into()));
        let reply = match reply {
            Ok(reply) => reply,
            Err(Unanswered {
                why, retry_after_s, ..
            }) => {
                steps.push(LookupTraceEntry {
                    asked: LookupSubject::Described(asked),
                    answered: why.clone(),
                    retry_after_s,
                    ..LookupTraceEntry::default()
                });
                return Err(Completeness::NoResponse {
                    why,
                    retry_after_s,
                    status: None,
                });
            }
        };
        let answer = classify_response(&reply, options.absent, self.adapter, self.client);
        let status = reply.status;
        let (response, answered) = describe_answer(&answer, &reply);
        let retry_after_s = if answer.is_err() {
            reply.retry_after_s
        } else {
            None
        };
        steps.push(LookupTraceEntry {
            asked: LookupSubject::Described(asked),
            answered,
            response: Some(response),
            body_sha256: Some(hex::encode(Sha256::digest(&reply.body))),
            retry_after_s,
            request_id: reply.request_id,
            ..LookupTraceEntry::default()
        });
        let why = match answer {
            Ok(json) => return Ok(json),
            Err(why) => why,
        };
        // A wrong secret, a timeout and a rate limit say nothing about the filter.
        let is_rejected = matches!(status, 400..=499 | 501) && !matches!(status, 401 | 408 | 429);
        if is_rejected && options.support == ProviderFilterSupport::Optional {
            let why = format!("the provider rejects this filter ({why})");
            let refusal = match status {
                403 => ListRefusal::Forbidden,
                _ => ListRefusal::NotOffered,
            };
            return Err(Completeness::Unsupported(why, refusal));
        }
        Err(Completeness::NoResponse {
            why,
            retry_after_s,
            status: Some(status),
        })
    }
}

fn describe_answer(
    answer: &Result<Option<Json>, String>,
    reply: &ProviderHttpResponse,
) -> (ResponseUse, String) {
    let status = reply.status;
    match (answer, reply.reused_after) {
        (Ok(Some(_)), None) => (ResponseUse::Read, status.to_string()),
        (Ok(Some(_)), Some(Seconds(age))) => (
            ResponseUse::Reused,
            format!("refused as a repeat; the response of {age} s ago is used"),
        ),
        (Ok(None), _) => (
            ResponseUse::NoSuchObject,
            format!("{status}, no such object"),
        ),
        (Err(why), _) => (ResponseUse::Unusable { status }, why.clone()),
    }
}

/// Adds the requests of a shared list to a trace, unless an earlier use of the list has added them.
pub(super) fn add_steps_once(steps: &mut Vec<LookupTraceEntry>, shared: &[LookupTraceEntry]) {
    if !shared.first().is_some_and(|first| steps.contains(first)) {
        steps.extend_from_slice(shared);
    }
}

pub(super) fn path_for_id(
    path: &RequestPathTemplate,
    id: &ProviderRef,
    values: AllowedIdCharacters,
) -> Result<String, Completeness> {
    let ids = |wanted| (wanted == LookupIdKind::ProviderRef).then(|| id.as_str().to_owned());
    path.fill_placeholders(ids, None, values)
        .map_err(Completeness::NotAsked)
}
