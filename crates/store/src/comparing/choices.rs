//! Stores which charge of a double charge is kept, so that no later answer names that one for the refund.
//!
//! A choice is an open item of the subject `keep`, and its id is all that counts. It is only ever added, so two
//! processes that disagree leave two choices, and the balance sees both. A user who may not write to the database keeps
//! hers as empty files, which cannot be left half written.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use percent_encoding::{NON_ALPHANUMERIC, percent_decode, utf8_percent_encode};
use serde_json::json;

use crate::postgres::PgStore;
use guard::plan::hash_plan_parts;
use payments::ids::{OrderId, PaymentId, ProviderRef};
use payments::record::{Choice, ChoiceReach, Decisions, StoredPurchases};
use payments::time::Instant;
use payments::undecided::{GuessedLink, UnmappedRows};
use reconcile::OpenItems;

const SUBJECT: &str = "keep";

impl PgStore {
    /// Names the state directory for the choices that cannot be shared.
    pub fn keep_own_choices_in(&self, directory: &Path) {
        self.options
            .own_choices
            .get_or_init(|| directory.join(SUBJECT));
    }

    pub async fn save_choices(&self, choices: &[Choice], now: Instant) -> ChoiceReach {
        let mut items = OpenItems::default();
        for Choice { purchase, keep } in choices {
            items.record(
                &format!("{keep} {purchase}"),
                now,
                Some(json!({ "purchase": purchase, "keep": keep })),
                now,
            );
        }
        if choices.is_empty()
            || Box::pin(self.save_open_items(SUBJECT, &items, None))
                .await
                .is_ok()
        {
            return ChoiceReach::Everybody;
        }
        let Some(directory) = self.options.own_choices.get() else {
            return ChoiceReach::Nobody;
        };
        match choices
            .iter()
            .try_for_each(|choice| write_choice(directory, choice))
        {
            Ok(()) => ChoiceReach::ThisUser,
            Err(error) => {
                tracing::warn!(%error, "a charge to keep could not be stored");
                ChoiceReach::Nobody
            }
        }
    }

    /// Adds this user's own decisions to those that the database holds. `orders` may have no row.
    pub(crate) fn add_own_decisions<'o>(
        &self,
        purchases: &mut StoredPurchases,
        orders: impl Iterator<Item = &'o OrderId>,
    ) {
        let ids = purchases.rows.iter().filter_map(|row| {
            row.order
                .as_ref()
                .map(OrderId::as_str)
                .or(row.payment.as_ref().map(PaymentId::as_str))
        });
        purchases.decisions.merge(self.own_decisions(ids));
        purchases
            .decisions
            .merge(self.own_decisions(orders.map(OrderId::as_str)));
    }

    /// Returns what this user has decided outside the database: charges to keep, and what the mapping leaves open.
    pub(crate) fn own_decisions<'p>(&self, purchases: impl Iterator<Item = &'p str>) -> Decisions {
        let mut decisions = Decisions::default();
        if let Some(mapping) = &self.options.mapping {
            decisions.undecided.clone_from(&mapping.undecided);
            let roles = mapping.not_confirmed.iter();
            decisions.guessed = roles
                .filter_map(|role| GuessedLink::of_role(role))
                .collect();
            let payments = mapping.tables.get(&mapping::Relation::Payments);
            if payments.is_some_and(|table| !table.has_column_role("order_paid")) {
                decisions.guessed.insert(GuessedLink::PaidOnce);
            }
            for (relation, _) in mapping.undecided_tables() {
                if relation == mapping::Relation::Orders {
                    decisions.unmapped.insert(UnmappedRows::Orders);
                } else if relation == mapping::Relation::Refunds {
                    decisions.unmapped.insert(UnmappedRows::Refunds);
                }
            }
        }
        let Some(directory) = self
            .options
            .own_choices
            .get()
            .filter(|directory| directory.exists())
        else {
            return decisions;
        };
        for purchase in purchases.collect::<BTreeSet<_>>() {
            match read_choices(&folder(directory, purchase)) {
                Ok(keep) => decisions.keep.extend(keep),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    tracing::warn!(%error, "the charges to keep could not be read");
                    decisions.are_incomplete = true;
                }
            }
        }
        decisions
    }
}

fn folder(directory: &Path, purchase: &str) -> PathBuf {
    directory.join(hash_plan_parts(&[purchase]).to_string())
}

fn write_choice(directory: &Path, choice: &Choice) -> io::Result<()> {
    let folder = folder(directory, &choice.purchase);
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&folder)?;
    let name = utf8_percent_encode(choice.keep.as_str(), NON_ALPHANUMERIC).to_string();
    File::create(folder.join(name))?;
    File::open(folder)?.sync_all()
}

fn read_choices(folder: &Path) -> io::Result<Vec<ProviderRef>> {
    let mut keep = Vec::new();
    for file in fs::read_dir(folder)? {
        let name = file?.file_name();
        keep.push(ProviderRef::new(
            percent_decode(name.as_encoded_bytes()).decode_utf8_lossy(),
        ));
    }
    Ok(keep)
}
