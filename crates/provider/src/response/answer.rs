//! Classifies a response as a usable body, a definite "no such object", or an error.

use crate::adapter::{Adapter, NotFoundPattern};
use crate::json::{Json, JsonPointer};
use crate::transport::get_only::{ProviderHttpResponse, ReadOnlyHttpClient};
use crate::transport::reply::{outage_meaning, parse_json_body};

/// Returns the body, or `None` if the provider says that there is no such object. The reason for an
/// error reaches the audit log and reports, so it has only the provider's code, and not its message.
pub fn classify_response(
    reply: &ProviderHttpResponse,
    absent: &[NotFoundPattern],
    adapter: &Adapter,
    client: &ReadOnlyHttpClient,
) -> Result<Option<Json>, String> {
    let with_status = || absent.iter().filter(|one| one.status == reply.status);
    let declared = with_status().next();
    let json = parse_json_body(reply);
    if with_status().any(|absent| matches_not_found_pattern(absent, reply, json.as_ref().ok())) {
        return Ok(None);
    }
    let status = reply.status;
    let meaning = match status {
        200 if json
            .as_ref()
            .is_ok_and(|json| !is_success_response(adapter, json)) =>
        {
            "the response reports an error, or has a form that the adapter does not know"
        }
        200 => return json.map(Some).map_err(|why| format!("{status}, {why}")),
        300..=399 => {
            return Err(format!(
                "{status}: the provider sent a redirect, which is never followed"
            ));
        }
        _ if let Some(meaning) = outage_meaning(status) => meaning,
        403 => "the key is not allowed to read this",
        404 if declared.is_none() => {
            "this may be a missing route, so it is not proof that the charge does not exist"
        }
        501 => "the provider does not support this request",
        _ if declared.is_some() => match &json {
            Ok(_) => {
                "the response lacks the provider's code for \"no such object\", so it is not \
             proof that the charge does not exist"
            }
            Err(why) => why,
        },
        400 => "the provider rejects the request",
        _ => "unexpected HTTP status for a lookup",
    };
    let text_at =
        |at: &Option<JsonPointer>| json.as_ref().ok()?.value_at(at.as_ref()?)?.scalar_text();
    let code = client.note_error(text_at(&adapter.error_code), text_at(&adapter.error));
    Err(format!("{status}: {meaning}{code}"))
}

fn is_success_response(adapter: &Adapter, json: &Json) -> bool {
    adapter.success.is_empty() || adapter.success.iter().any(|one| one.holds(json))
}

fn matches_not_found_pattern(
    absent: &NotFoundPattern,
    reply: &ProviderHttpResponse,
    json: Option<&Json>,
) -> bool {
    match &absent.code {
        Some((at, code)) => json.and_then(|json| json.value_at(at)?.scalar_text()) == Some(code),
        None => {
            (reply.body.trim_ascii().is_empty() && reply.status != 200)
                || matches!(json, Some(Json::Object(members)) if members.is_empty())
        }
    }
}
