//! Classifies a response as a usable body, a definite "no such object", or an error.

use payments::mask::Masks;

use super::adapter::NoSuchObject;
use super::get_only::{GetOnly, Reply};
use super::json::{Json, Pointer};

/// The most characters of a provider's error message that are shown.
const LONGEST_SENTENCE: usize = 200;

/// Returns the body, or `None` if the provider says that there is no such object. `error` points at
/// the provider's error message, which is included in the reason because it often says what to do.
pub fn understand(
    reply: &Reply,
    absent: Option<&NoSuchObject>,
    error: Option<&Pointer>,
    client: &GetOnly,
) -> Result<Option<Json>, String> {
    let declared = absent.filter(|absent| absent.status == reply.status);
    let json = body(reply);
    if let (Some(absent), Ok(json)) = (declared, &json)
        && says_absent(absent, json)
    {
        return Ok(None);
    }
    let status = reply.status;
    let meaning = match status {
        200 => return json.map(Some),
        300..=399 => {
            return Err(format!(
                "{status}: the provider sent a redirect, which is never followed"
            ));
        }
        401 => "the provider rejected the credentials; check the secret",
        403 => "the key is not allowed to read this",
        404 if declared.is_none() => {
            "this may be a missing route, so it is not proof that the charge does not exist"
        }
        429 => "the provider's rate limit was reached",
        500..=599 => "the provider had a server error",
        _ if declared.is_some() => match &json {
            Ok(_) => {
                "the response lacks the provider's code for \"no such object\", so it is not \
             proof that the charge does not exist"
            }
            Err(why) => why,
        },
        _ => "unexpected HTTP status for a look-up",
    };
    let said = json
        .as_ref()
        .ok()
        .zip(error)
        .and_then(|(json, at)| sentence(json, at, client));
    Err(match said {
        Some(said) if status == 400 => format!("{status}: {said}"),
        Some(said) => format!("{status}: {meaning}. The provider says: {said}"),
        None => format!("{status}: {meaning}"),
    })
}

fn body(reply: &Reply) -> Result<Json, String> {
    if reply.html || reply.body.trim_ascii_start().first() == Some(&b'<') {
        return Err("the response is an HTML page, not JSON".to_owned());
    }
    let text = std::str::from_utf8(&reply.body).map_err(|_| "the response is not UTF-8")?;
    Json::parse(text).map_err(|why| format!("the response is not valid JSON ({why})"))
}

fn says_absent(absent: &NoSuchObject, json: &Json) -> bool {
    match json.at(&absent.pointer) {
        Some(Json::Text(text) | Json::Number(text)) => *text == absent.value,
        Some(Json::Null | Json::Truth(_) | Json::List(_) | Json::Object(_)) | None => false,
    }
}

/// Returns the provider's error message on one line, shortened, with personal data and secrets
/// masked.
fn sentence(json: &Json, at: &Pointer, client: &GetOnly) -> Option<String> {
    let Some(Json::Text(text)) = json.at(at) else {
        return None;
    };
    let plain = |c: char| if c.is_control() { ' ' } else { c };
    let line = client
        .without_secret(text)
        .chars()
        .take(LONGEST_SENTENCE.saturating_mul(4))
        .map(plain)
        .collect::<String>();
    let line = line.split_whitespace().collect::<Vec<_>>().join(" ");
    let hidden = Masks::default().hide(&line).into_owned();
    let mut shown: String = hidden.chars().take(LONGEST_SENTENCE).collect();
    if shown.len() < hidden.len() {
        shown.push('…');
    }
    // More text may follow the message, so its full stop is removed.
    let shown = shown.trim_end_matches('.');
    (!shown.is_empty()).then(|| shown.to_owned())
}
