//! Finds tables that look like stores of idempotency keys and are not mapped.

use super::connect::Bound;
use super::reading::{Given, Reading, Request};

const KEY_STORES: &str = include_str!("key_stores.sql");

impl Bound {
    /// Returns the request for those tables. An application that finishes payments itself also finishes its records.
    pub(super) fn key_stores_request(&self) -> Option<Request> {
        let tables = self.schema.mapping().tables.keys();
        let mapped = tables.map(|relation| self.schema.whole_name(*relation));
        let known = mapped.chain(self.profile.tables.iter().cloned());
        let given = [Given::Texts(
            known.filter(|name| !name.is_empty()).collect(),
        )];
        self.profile
            .application
            .is_none()
            .then(|| Request::own(KEY_STORES, &given))
    }

    /// Returns the tables that are neither mapped nor listed in `ignored_tables`. They are only advice, so an error gives none.
    pub(super) async fn unmapped_key_stores(&self, reading: &mut Reading) -> Vec<String> {
        let Some(request) = self.key_stores_request() else {
            return Vec::new();
        };
        let mut found: Vec<String> = reading.fetch(&request).await.unwrap_or_default();
        let plain = |name: &str| name.replace('"', "");
        found.retain(|name| {
            let whole = plain(name);
            let mut ignored = self
                .schema
                .mapping()
                .ignored_tables
                .iter()
                .map(|ignored| plain(ignored));
            !ignored.any(|ignored| whole == ignored || whole.ends_with(&format!(".{ignored}")))
        });
        found
    }
}
