//! Lists every request that an adapter can cause, for `unstuck doctor`.

use crate::adapter::Adapter;
use crate::adapter::auth::ProviderAuthScheme;
use crate::adapter::template::RequestPathTemplate;

impl Adapter {
    /// Returns the HTTP method and path of every request that this adapter can send, without duplicates. A request for
    /// a list may also carry a paging parameter.
    pub fn possible_requests(&self) -> Vec<String> {
        let mut requests = Vec::new();
        match self.auth_scheme() {
            ProviderAuthScheme::Signed(query) => {
                let ids = self.look_ups.iter().map(|lookup| &lookup.path);
                return ids.map(|id| query.describe(id)).collect();
            }
            ProviderAuthScheme::Login(login) => {
                requests.push(format!("POST {} (login)", login.path()));
            }
            ProviderAuthScheme::Header | ProviderAuthScheme::Basic => {}
        }
        let lists = self
            .look_ups
            .iter()
            .chain(&self.reconciliation_list)
            .chain(&self.changes)
            .chain(&self.failure_list);
        let objects = std::iter::once(&self.main).chain(&self.objects);
        let of_objects = objects.flat_map(|object| {
            let related = object.of_charge.iter().chain(&object.disputes);
            let mut paths: Vec<&RequestPathTemplate> = related.map(|list| &list.path).collect();
            if let Some(follow_up) = &object.follow_up {
                paths.push(&follow_up.path);
                paths.extend(follow_up.entry.iter().map(|entry| &entry.path));
            }
            if let Some(parent) = &object.parent {
                paths.push(&parent.path);
                paths.extend(parent.list.iter().map(|list| &list.path));
            }
            paths.extend(object.payments.iter().flat_map(|route| &route.path));
            paths
        });
        let events = self.events.iter().map(|events| &events.path);
        for path in (lists.map(|one| &one.path)).chain(of_objects).chain(events) {
            let request = format!("GET {path}");
            if !requests.contains(&request) {
                requests.push(request);
            }
        }
        if self.is_stripe() {
            let paths = [
                crate::accounts::STRIPE_ACCOUNTS_PATH,
                crate::accounts::STRIPE_FEES_PATH,
                crate::events::STRIPE_ENDPOINTS_PATH,
                crate::events::STRIPE_DESTINATIONS_PATH,
                crate::customer::STRIPE_CUSTOMER_SEARCH_PATH,
                crate::customer::STRIPE_CUSTOMER_LIST_PATH,
                crate::customer::STRIPE_SESSION_LIST_PATH,
            ];
            requests.extend(paths.map(|path| format!("GET {path}")));
        }
        requests
    }
}
