//! When "not found" is proof that nothing was charged. One rule for records, lost records and payments marked failed.

use payments::evidence::{Absence, Class, Evidence, LookupOutcome};
use payments::policy::Policy;
use payments::recovery::*;
use payments::samples::{ago, asked, found, hit, nothing, now, terms};
use payments::time::Seconds;

fn disputed(seconds: u64) -> Evidence {
    Evidence {
        disputed: Some("lee (INC-1): wrong account".to_owned()),
        ..nothing(seconds)
    }
}

fn proven(look_ups: &[Evidence], last_attempt: u64) -> bool {
    let judged = not_found(
        look_ups,
        ago(last_attempt),
        &Policy::default(),
        &terms(),
        now(),
    );
    if let NotFound::NotYet { why, look_again } = &judged {
        assert!(
            !why.is_empty() && *look_again >= now(),
            "{why} {look_again}"
        );
    }
    matches!(judged, NotFound::Proven { .. })
}

#[test]
fn two_agreeing_look_ups_after_the_last_attempt_prove_absence() {
    let search = LookupOutcome::NotFound {
        absence: Absence::MayHaveMissed,
        why: "index".to_owned(),
    };
    let silence = LookupOutcome::Unreachable {
        why: "time-out".to_owned(),
        retry_after_s: None,
    };
    let table = [
        ("two that agree", vec![nothing(400), nothing(5)], true),
        ("in any order", vec![nothing(5), nothing(400)], true),
        (
            "days ago, and nothing was sent since",
            vec![nothing(90_400), nothing(90_000)],
            true,
        ),
        (
            "silence takes nothing away",
            vec![nothing(400), nothing(50), asked(5, silence.clone())],
            true,
        ),
        ("none", vec![], false),
        (
            "silence only",
            vec![asked(400, silence.clone()), asked(5, silence)],
            false,
        ),
        ("one", vec![nothing(5)], false),
        ("too close together", vec![nothing(100), nothing(5)], false),
        ("too far apart", vec![nothing(2_400), nothing(5)], false),
        (
            "a search index now",
            vec![nothing(400), asked(5, search.clone())],
            false,
        ),
        (
            "a search index before",
            vec![asked(400, search), nothing(5)],
            false,
        ),
        (
            "it was seen long ago",
            vec![
                found(9_000, vec![hit("c", Class::Succeeded)]),
                nothing(400),
                nothing(5),
            ],
            false,
        ),
        (
            "it was seen on its way",
            vec![
                found(9_000, vec![hit("c", Class::Pending)]),
                nothing(400),
                nothing(5),
            ],
            false,
        ),
        (
            "declined long ago",
            vec![
                found(9_000, vec![hit("c", Class::Failed)]),
                nothing(400),
                nothing(5),
            ],
            false,
        ),
        (
            "declined in between",
            vec![
                nothing(400),
                found(200, vec![hit("c", Class::Failed)]),
                nothing(5),
            ],
            false,
        ),
        (
            "one of them disputed",
            vec![disputed(400), nothing(5)],
            false,
        ),
        (
            "any of them disputed",
            vec![disputed(9_000), nothing(400), nothing(5)],
            false,
        ),
        (
            "declined last",
            vec![nothing(400), found(5, vec![hit("c", Class::Failed)])],
            false,
        ),
    ];
    for (what, look_ups, expected) in table {
        assert_eq!(proven(&look_ups, 100_000), expected, "{what}");
    }
}

#[test]
fn the_settle_time_after_the_last_attempt_counts_for_both() {
    let both = [nothing(400), nothing(5)];
    assert!(proven(&both, 400 + 60 + 120 + 1));
    assert!(
        !proven(&both, 400 + 60 + 120),
        "the first was made too early"
    );
    assert!(!proven(&both, 0));
    let NotFound::NotYet { look_again, .. } =
        not_found(&both, ago(10), &Policy::default(), &terms(), now())
    else {
        panic!("must wait");
    };
    assert_eq!(
        look_again,
        Seconds(295).after(now()),
        "a gap after the latest, later than the settle time"
    );
}
