//! A settlement report of any format is read or refused, and its summary counts its lines.

#![no_main]

use settlement::format::SETTLEMENT_REPORT_FORMATS;
use settlement::options::Options;
use settlement::report::SettlementReportFile;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, bytes).unwrap();
    for format in SETTLEMENT_REPORT_FORMATS {
        let mut lines = 0;
        let summary = SettlementReportFile::open(file.path(), format, &Options::default())
            .and_then(|report| {
                report.read_lines(&mut |_, _| {
                    lines += 1;
                    Ok(())
                })
            });
        if let Ok(summary) = summary {
            assert_eq!(summary.lines, lines);
        }
    }
});
