//! Collects the reasons to distrust a purchase's evidence.

use super::{Doubt, DoubtKind, Ledger, Role};
use crate::evidence::REUSED_ID;

impl Ledger<'_> {
    /// Returns the doubts that were passed in, and those about charges that may or may not be this purchase's.
    pub(super) fn doubts(&self) -> Vec<Doubt> {
        let mut doubts = self.purchase.coverage.doubts.clone();
        doubts.extend(self.doubt_about_possible_charges());
        for entry in self.entries {
            if entry.role == Role::None || !entry.charge.details.has_reused_id {
                continue;
            }
            // A charge without a row counts in its own operation, where it must lead to no refund.
            let kind = if entry.is_counted() {
                DoubtKind::WrongRows
            } else {
                DoubtKind::Blind
            };
            doubts.push(Doubt::new(
                kind,
                format!("{} {REUSED_ID}.", entry.charge.provider_ref),
            ));
        }
        doubts
    }

    fn doubt_about_possible_charges(&self) -> Option<Doubt> {
        let possible = self
            .entries
            .iter()
            .filter(|entry| entry.role == Role::Possible && !entry.charge.details.has_reused_id);
        let subject = match possible.count() {
            0 => return None,
            1 => "One charge at the provider".to_owned(),
            count => format!("{count} charges at the provider"),
        };
        let why = format!(
            "{subject} may be for this purchase, but no id confirms that. Check in the \
             provider's dashboard. If your application sends its order number, name that \
             field in `links` under [providers]."
        );
        Some(Doubt::new(DoubtKind::Blind, why))
    }
}
