//! Builds and sends one request, and records it in the lookup's trace.

use reqwest::header::HeaderMap;
use sha2::{Digest as _, Sha256};
use tokio::time::timeout_at;

use payments::evidence::{LookupSubject, LookupTraceEntry, ResponseUse};
use payments::ids::ProviderRef;
use payments::query::ProviderLookUpQuery;

use super::{Completeness, LookupRunner, no_response};
use crate::adapter::requests::describe_status_query;
use crate::adapter::template::{
    AllowedIdCharacters, LookupIdKind, LookupSkipReason, RequestPathTemplate,
};
use crate::adapter::{LookupConsistency, LookupDefinition, NotFoundPattern, ProviderFilterSupport};
use crate::lookup::window::ChargeListPeriod;
use crate::response::answer::classify_response;
use crate::response::json::{Json, JsonPointer};
use crate::transport::breaker::Unanswered;
use crate::transport::get_only::{LookupRequestKind, PacedRequest};

/// The options of one provider request, such as the special meanings that a response other than 200 may have.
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
    /// Builds the path and query string of a lookup's request for a payment.
    pub(super) fn request_path(
        &self,
        lookup: &LookupDefinition,
        query: &ProviderLookUpQuery,
        span: Option<ChargeListPeriod>,
    ) -> Result<String, LookupSkipReason> {
        let fields = &self.adapter.object_kind_by_name(&lookup.object).fields;
        let link = lookup.matched.and_then(LookupIdKind::merchant_id_kind);
        let link = link.and_then(|target| fields.merchant_id_field(target));
        let path = lookup
            .path
            .fill_metadata_key(link.and_then(JsonPointer::metadata_key));
        let ids = |id: LookupIdKind| id.id_value_of_payment(query, self.adapter.key_encoding);
        path.fill_placeholders(ids, span.map(|span| span.window), lookup.values)
    }

    /// Sends one request. Returns `None` if the provider says that there is no such object.
    pub(super) async fn send_request(
        &self,
        expected: RequestOptions<'_>,
        target: &str,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Option<Json>, Completeness> {
        let asked = match expected.call {
            LookupRequestKind::Get => format!("GET {target}"),
            LookupRequestKind::Status(query, _) => describe_status_query(query, target),
        };
        let account = match (&self.adapter.account_header, &self.account) {
            (Some(header), Some(account)) => Some((header, account.as_str())),
            (None, Some(_)) => {
                return Err(no_response(
                    "the mapping has `provider_account`, but the adapter has no `account_header`",
                ));
            }
            (_, None) => None,
        };
        let sent = self.client.send(PacedRequest {
            call: expected.call,
            target,
            account,
            headers: expected.headers,
            consistency: expected.consistency,
            on_rate_limit: self.on_rate_limit,
        });
        let reply = match timeout_at(self.deadline, sent).await {
            Ok(reply) => reply,
            Err(_) => Err("timeout: the lookup as a whole took too long"
                .to_owned()
                .into()),
        };
        let reply = match reply {
            Ok(reply) => reply,
            Err(Unanswered { why, retry_after_s }) => {
                steps.push(LookupTraceEntry {
                    asked: LookupSubject::Described(asked),
                    answered: why.clone(),
                    body_sha256: None,
                    retry_after_s,
                    request_id: None,
                    ..LookupTraceEntry::default()
                });
                return Err(Completeness::NoResponse {
                    why,
                    retry_after_s,
                    status: None,
                });
            }
        };
        let answer = classify_response(&reply, expected.absent, self.adapter, self.client);
        let status = reply.status;
        let (response, answered) = match (&answer, reply.reused_after) {
            (Ok(Some(_)), None) => (ResponseUse::Read, status.to_string()),
            (Ok(Some(_)), Some(age)) => (
                ResponseUse::Reused,
                format!(
                    "refused as a repeat; the response of {} s ago is used",
                    age.0
                ),
            ),
            (Ok(None), _) => (
                ResponseUse::NoSuchObject,
                format!("{status}, no such object"),
            ),
            (Err(why), _) => (ResponseUse::Unusable { status }, why.clone()),
        };
        let retry_after_s = reply.retry_after_s.filter(|_| answer.is_err());
        let body_sha256 = Some(hex::encode(Sha256::digest(&reply.body)));
        steps.push(LookupTraceEntry {
            asked: LookupSubject::Described(asked),
            answered,
            response: Some(response),
            body_sha256,
            retry_after_s,
            request_id: reply.request_id,
            ..LookupTraceEntry::default()
        });
        // A wrong secret, a timeout and a rate limit say nothing about the filter.
        let rejected =
            matches!(reply.status, 400..=499 | 501) && !matches!(reply.status, 401 | 408 | 429);
        answer.map_err(|why| match expected.support {
            ProviderFilterSupport::Optional if rejected => {
                Completeness::Unsupported(format!("the provider rejects this filter ({why})"))
            }
            ProviderFilterSupport::Optional | ProviderFilterSupport::Declared => {
                Completeness::NoResponse {
                    why,
                    retry_after_s,
                    status: Some(reply.status),
                }
            }
        })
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
