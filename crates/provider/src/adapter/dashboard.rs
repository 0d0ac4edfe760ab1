//! The address of a charge in the provider's dashboard. It is shown, and never requested.

use payments::ids::ProviderRef;

use super::template::percent_encoded;
use crate::json::{Json, JsonPointer};

/// A dashboard URL with one placeholder for an id, which comes after the host.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(try_from = "String")]
#[schemars(with = "String")]
pub struct DashboardUrlTemplate {
    before: String,
    /// The JSON field that holds the id to put into the URL, or `None` to use the charge's main id.
    field: Option<JsonPointer>,
    after: String,
}

impl TryFrom<String> for DashboardUrlTemplate {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text)
    }
}

impl DashboardUrlTemplate {
    /// Returns `None` if the charge lacks the id that the URL needs.
    pub(crate) fn charge_url(&self, id: &ProviderRef, json: &Json) -> Option<String> {
        let id = match &self.field {
            Some(field) => json.value_at(field)?.scalar_text()?,
            None => id.as_str(),
        };
        Some(format!(
            "{}{}{}",
            self.before,
            percent_encoded(id),
            self.after
        ))
    }

    pub fn parse(text: &str) -> Result<Self, String> {
        const INVALID_TEMPLATE_MESSAGE: &str = "expected an HTTPS address with {provider_ref} or a {/pointer} \
            after its host, such as \"https://dashboard.example/payments/{provider_ref}\"";
        let (before, rest) = text.split_once('{').ok_or(INVALID_TEMPLATE_MESSAGE)?;
        let (placeholder, after) = rest.split_once('}').ok_or(INVALID_TEMPLATE_MESSAGE)?;
        let host = before.strip_prefix("https://");
        let has_host = host.is_some_and(|host| host.find('/').is_some_and(|end| end > 0));
        if !has_host || after.contains('{') || !text.bytes().all(|b| b.is_ascii_graphic()) {
            return Err(INVALID_TEMPLATE_MESSAGE.to_owned());
        }
        let field = match placeholder {
            "provider_ref" => None,
            pointer if pointer.starts_with('/') => Some(JsonPointer::parse(pointer)?),
            _ => return Err(INVALID_TEMPLATE_MESSAGE.to_owned()),
        };
        Ok(Self {
            before: before.to_owned(),
            field,
            after: after.to_owned(),
        })
    }
}
