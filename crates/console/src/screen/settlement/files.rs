//! Exports the open breaks as a sheet, for settling them with the provider.

use crate::sheet::{Sheet, cell, money_cells};
use payments::settlement::{Break, Reconciliation};
use payments::time::stamp;

const HEADS: &str = "break,kind,provider,provider_ref,scope,key,order,payment,ours,ours_currency,theirs,theirs_currency,\
                     at,first_seen,owner,report,line";

pub fn breaks<'a>(all: &Reconciliation, shown: impl Iterator<Item = &'a Break>) -> Sheet {
    let row = |one: Break| {
        let report = all
            .reports
            .iter()
            .find(|report| report.hash == one.report)
            .map_or(one.report, |report| report.name.clone());
        let (scope, key) = one.record.map(|id| (id.scope, id.key)).unzip();
        let mut cells = vec![
            format!("rb_{}", one.number),
            one.kind.as_str().to_owned(),
            one.provider.to_string(),
        ];
        cells.extend([
            cell(one.provider_ref),
            cell(scope),
            cell(key),
            cell(one.order),
            cell(one.payment),
        ]);
        cells.extend([one.ours, one.theirs].into_iter().flat_map(money_cells));
        cells.extend([
            cell(one.at.map(stamp)),
            stamp(one.first_seen),
            cell(one.owner),
            report,
            cell(one.line),
        ]);
        cells
    };
    Sheet::new("breaks", HEADS, shown.cloned().map(row))
}
