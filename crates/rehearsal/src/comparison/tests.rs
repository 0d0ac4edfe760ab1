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

fn doubted(sample: &JudgedSample) -> String {
    let comparison = sample.summarise();
    let parts = comparison.doubts().filter_map(|group| group.cause.part());
    parts.map(|part| part.to_string()).collect()
}

#[test]
fn an_incident_has_a_beginning_and_a_wrong_mapping_has_none() {
    for (history, expected, story) in [
        ("....................ooo", "", "today's incident"),
        (
            "........oOOOOOOOOOOOOOO",
            "",
            "an incident with most of the charges",
        ),
        (
            ".o......o.......oOOOOOOOOOOOO",
            "",
            "an incident after old accidents",
        ),
        (
            "............oooooooooooo",
            "payments.status",
            "money in transit",
        ),
        (
            "..__...__...oo_ooooo_ooooo",
            "",
            "three days without webhooks",
        ),
        (
            "o._o.o._o.o._o.o._o.o._o.o",
            "payments.status",
            "one status for two things",
        ),
        (
            "................xxxxxxxxxx",
            "",
            "a handler that has written no row for days",
        ),
        (
            ".x.x.x.x.x.x.x.x.x.x.x.x",
            "payments.from",
            "another application",
        ),
        (
            "....t.........t.........",
            "payments.from",
            "a second table",
        ),
        (
            "aaaaaaaaaaaaaaaaaaaaaaaa",
            "payments.amount",
            "amounts net of fees",
        ),
        ("..a.........a.........a.", "", "a few wrong amounts"),
    ] {
        assert_eq!(doubted(&sample(history)), expected, "{story}");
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
    let groups = sample.summarise().disagreements;
    assert_eq!(groups.len(), 1);
    assert_eq!(
        (&groups[0].cause, groups[0].standing, groups[0].count),
        (&Cause::NoRow, Standing::Alarm, 3)
    );
}

#[test]
fn archived_rows_do_not_turn_an_incident_into_a_doubt() {
    let mut sample = sample("xxxxxxxxxxxx............xxx");
    assert_eq!(doubted(&sample), "payments.from");
    sample.leave_out_archived();
    assert_eq!(doubted(&sample), "");
    let comparison = sample.summarise();
    assert_eq!(comparison.disagreements[0].count, 3);
    assert_eq!(comparison.charges_before_first_row, 12);
}
