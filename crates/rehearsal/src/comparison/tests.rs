//! Each history is a line of letters, one for each charge and the oldest first. Four letters are a day.

use super::*;

const STEP: Seconds = Seconds(6 * 3_600 + 1);

/// `.` agrees, `o` has an open row, `x` has no row, `t` is in another table, and `a` has another amount. An `_` is an
/// open row without a charge.
fn sample(history: &str) -> JudgedSample {
    let mut sample = JudgedSample::default();
    let mut at = Instant::UNIX_EPOCH;
    for (number, letter) in history.chars().enumerate() {
        // A capital letter follows the charge before it at once.
        if !letter.is_uppercase() {
            at = STEP.after(at);
        }
        add(&mut sample, number, letter.to_ascii_lowercase(), at);
    }
    sample
}

fn add(sample: &mut JudgedSample, number: usize, letter: char, at: Instant) {
    let id = ProviderRef::new(format!("ch_{number}"));
    let payment = (!"xt".contains(letter)).then(|| PaymentId::new(number.to_string()));
    if let Some(payment) = &payment {
        let (status, state) = match letter {
            'o' | '_' => ("sent", PaymentRowState::Unfinished),
            _ => ("done", PaymentRowState::Paid),
        };
        let row = SampledRow {
            status: Some(status.to_owned()),
            state,
            money: None,
            created_at: at,
            order: None,
            has_address: false,
        };
        sample.rows.insert(payment.clone(), row);
    }
    if letter == '_' {
        return;
    }
    let mut charge = ObservedCharge::with_id_only(id.clone(), ChargeStatusClass::Succeeded);
    charge.created_at = Some(at);
    let tie = payment.clone().map_or(Tie::None, Tie::Stored);
    sample.charges.push(SampledCharge {
        charge,
        tie,
        also_stored_by: Vec::new(),
    });
    if letter == 't' {
        let table = sample.other_tables.entry("invoices".to_owned());
        table.or_default().insert(id.clone());
    }
    let kind = match letter {
        '.' => return,
        'a' => FindingKind::OtherAmount,
        _ => FindingKind::NotRecorded,
    };
    sample.findings.push(SampledFinding {
        kind,
        charge: id,
        payment,
        at,
    });
}

/// Compares the sample at the time of its newest charge.
fn compared(sample: &JudgedSample) -> MappingComparison {
    let times = sample.paid_charges().map(|paid| paid.charge.created_at);
    sample.summarise(times.max().flatten().unwrap())
}

fn in_history(sample: &JudgedSample) -> String {
    let groups = compared(sample).disagreements.into_iter();
    let payments: Vec<_> = groups.flat_map(|group| group.in_history).collect();
    payments.join(" ")
}

#[test]
fn anything_in_the_history_speaks_against_the_mapping() {
    for (history, expected, story) in [
        ("....................ooo", "", "today's incident"),
        (
            "....oOOOOOOOOOOOOOOOOOO",
            "",
            "an incident with most charges",
        ),
        ("..a......__.........ooo", "2", "one old amount"),
        ("....t...............xxx", "ch_4", "a second table"),
        (
            "..............ooooooo",
            "14 15 16",
            "two days of one status",
        ),
        ("..oO", "", "a new shop's incident"),
        ("o..o", "0", "a new shop's first payment"),
    ] {
        assert_eq!(in_history(&sample(history)), expected, "{story}");
    }
}

#[test]
fn a_log_of_all_charges_is_no_second_table() {
    let mut sample = sample("....................xxx");
    let all = sample.charges.iter();
    let all = all.map(|sampled| sampled.charge.provider_ref.clone());
    sample
        .other_tables
        .insert("messages".to_owned(), all.collect());
    let groups = compared(&sample).disagreements;
    assert_eq!(groups.len(), 1);
    assert_eq!(
        (&groups[0].cause, groups[0].standing, groups[0].count),
        (&Cause::NoRow, Standing::Alarm, 3)
    );
}

#[test]
fn archived_rows_do_not_turn_an_incident_into_a_doubt() {
    let mut sample = sample("xxxxxxxxxxxx............xxx");
    assert!(in_history(&sample).starts_with("ch_0 "));
    sample.leave_out_archived();
    assert_eq!(in_history(&sample), "");
    let comparison = compared(&sample);
    assert_eq!(comparison.disagreements[0].count, 3);
    assert_eq!(comparison.charges_before_first_row, 12);
}
