//! Exports the open breaks as a sheet, for settling them with the provider.

use crate::sheet::{ExportSheet, amount_and_currency_cells, cell_text_or_empty};
use payments::time::format_timestamp;
use reconcile::settlement::{Reconciliation, SettlementBreak};

const BREAK_EXPORT_HEADERS: &str = "break,kind,provider,provider_ref,scope,key,order,payment,ours,ours_currency,theirs,theirs_currency,\
                     at,first_seen,owner,report,line";

pub fn breaks_export_sheet<'a>(
    all: &Reconciliation,
    shown: impl Iterator<Item = &'a SettlementBreak>,
) -> ExportSheet {
    let row = |one: SettlementBreak| {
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
            cell_text_or_empty(one.provider_ref),
            cell_text_or_empty(scope),
            cell_text_or_empty(key),
            cell_text_or_empty(one.order),
            cell_text_or_empty(one.payment),
        ]);
        cells.extend(
            [one.ours, one.theirs]
                .into_iter()
                .flat_map(amount_and_currency_cells),
        );
        cells.extend([
            cell_text_or_empty(one.at.map(format_timestamp)),
            format_timestamp(one.first_seen),
            cell_text_or_empty(one.owner),
            report,
            cell_text_or_empty(one.line),
        ]);
        cells
    };
    ExportSheet::new("breaks", BREAK_EXPORT_HEADERS, shown.cloned().map(row))
}
