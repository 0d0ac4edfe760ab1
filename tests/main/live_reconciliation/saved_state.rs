//! The saved state of live reconciliation is found and read by every later release.

use std::path::Path;
use std::sync::Arc;

use serde_json::Value;

use engine::account::storage::storage_key;
use engine::service_store::ServiceStore;
use pgconnect::PgConnectionSettings;
use provider::{HttpProvider, ProviderRequestLimits};
use reconcile::{ProviderChargeCache, ReconciliationState};
use store::options::StoreOptions;

/// A configuration with every way to write a role.
const CONFIGURATION: &str = include_str!("../../fixtures/live_state/unstuck.toml");

/// Returns the provider and the database of a configuration, without connecting to either.
fn open(configuration: &str) -> (HttpProvider, Arc<ServiceStore>) {
    let read = config::parse_config(
        Path::new("unstuck.toml"),
        configuration,
        &|_| unreachable!(),
    );
    let mut config = read.unwrap();
    let secret = |_: &str| Some("rk_test_1".to_owned());
    let provider = HttpProvider::open(
        config.providers.remove(0),
        &secret,
        ProviderRequestLimits::default(),
    );
    let url = "postgres://reader@127.0.0.1:55432/shop".into();
    let mut options = StoreOptions::from_address(
        PgConnectionSettings::parse_with_environment(Some(&url), &|_| None).unwrap(),
    );
    options.mapping = Some(Arc::new(config.schemas.remove(0)));
    (provider.unwrap(), Arc::new(ServiceStore::new(options)))
}

fn key(configuration: &str) -> String {
    let (provider, store) = open(configuration);
    storage_key(&provider, [&store])
}

/// This is the name of the file that release 0.3.0 wrote for the configuration.
#[tokio::test]
async fn the_key_never_changes() {
    assert_eq!(
        key(CONFIGURATION),
        "a0033e876bc97cc51b254088ef274a849438fbc28b79beb52a5b569725efa4a1"
    );
}

#[tokio::test]
async fn the_key_and_the_settings_follow_values_and_not_layout() {
    let identity = |text: &str| (key(text), open(text).0.canonical_settings_text());
    let (key, settings) = identity(CONFIGURATION);
    let commented = CONFIGURATION.replace("]\n", "]\n# A comment.\n");
    assert_eq!(identity(&commented), (key.clone(), settings.clone()));
    for (old, new) in [("55433", "55434"), ("north", "south"), ("paid", "sold")] {
        assert_ne!(identity(&CONFIGURATION.replace(old, new)).0, key, "{old}");
    }
    let slower = identity(&CONFIGURATION.replace("links =", "settle = '9m'\nlinks ="));
    assert_eq!(slower.0, key);
    assert_ne!(slower.1, settings);
}

#[test]
fn a_released_state_keeps_its_findings_and_proves_no_period() {
    let stored = include_str!("../../fixtures/live_state/format-1.json");
    let state: ReconciliationState = serde_json::from_str(stored).unwrap();
    assert!(state.findings().next().is_some());
    assert_eq!(
        *state.cached_provider_charges(),
        ProviderChargeCache::default()
    );
    assert_eq!(
        serde_json::to_value(state).unwrap()["tracked"],
        serde_json::from_str::<Value>(stored).unwrap()["tracked"]
    );
}
