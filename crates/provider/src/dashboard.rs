//! The address of a charge in the provider's dashboard. It is shown, and never requested.

use payments::evidence::Mode;
use payments::ids::ProviderRef;

use super::json::{Json, Pointer};
use super::template::encoded;

/// The addresses for one kind of object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Dashboard {
    pub live: Address,
    /// The address of a test charge, where it differs.
    pub test: Option<Address>,
}

/// An address with one placeholder, which comes after the host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address {
    before: String,
    /// The field with the id, or `None` for the charge's main id.
    field: Option<Pointer>,
    after: String,
}

impl Dashboard {
    /// Returns the address of a charge, unless it lacks the id that the address needs.
    pub fn link(&self, id: &ProviderRef, json: &Json, mode: Option<Mode>) -> Option<String> {
        let test = self.test.as_ref().filter(|_| mode == Some(Mode::Test));
        let address = test.unwrap_or(&self.live);
        let id = match &address.field {
            Some(field) => json.at(field)?.scalar()?,
            None => id.as_str(),
        };
        Some(format!(
            "{}{}{}",
            address.before,
            encoded(id),
            address.after
        ))
    }
}

impl Address {
    pub fn parse(text: &str) -> Result<Self, String> {
        const EXPECTED: &str = "expected an HTTPS address with {provider_ref} or a {/pointer} \
            after its host, such as \"https://dashboard.example/payments/{provider_ref}\"";
        let (before, rest) = text.split_once('{').ok_or(EXPECTED)?;
        let (placeholder, after) = rest.split_once('}').ok_or(EXPECTED)?;
        let host = before.strip_prefix("https://");
        let has_host = host.is_some_and(|host| host.find('/').is_some_and(|end| end > 0));
        if !has_host || after.contains('{') || !text.bytes().all(|b| b.is_ascii_graphic()) {
            return Err(EXPECTED.to_owned());
        }
        let field = match placeholder {
            "provider_ref" => None,
            pointer if pointer.starts_with('/') => Some(Pointer::parse(pointer)?),
            _ => return Err(EXPECTED.to_owned()),
        };
        Ok(Self {
            before: before.to_owned(),
            field,
            after: after.to_owned(),
        })
    }
}
