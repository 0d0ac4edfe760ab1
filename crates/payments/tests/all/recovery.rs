use payments::balance::ChargeOwner;
use payments::environment::LiveOrTestMode;
use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge,
};
use payments::ids::{Holder, PaymentId, ProviderRef};
use payments::payment::PaymentStatus;
use payments::policy::{Policy, ProviderGuarantees};
use payments::record::{
    Lease, MAX_SIBLING_PAYMENTS, RecordDetail, RecordStatus, RecoveryPoint, SiblingPayment,
};
use payments::recovery::*;
use payments::samples::any::{any_record_detail, arbitrary_provider_lookups};
use payments::samples::{
    charge_matching_order_only, charge_of_sample_payment, empty_lookup, paid_sibling_payment,
    sample_lookup_with_charges, sample_lookup_with_outcome, sample_now, sample_provider_guarantees,
    seconds_before_sample_now, stuck_record_detail, with_different_order_id,
};
use payments::time::{self, Seconds};
use proptest::prelude::*;

fn me() -> Holder {
    Holder::new("operator:dana")
}

fn decide(detail: &RecordDetail, evidence: &[Evidence]) -> Decision {
    Case {
        detail,
        lookups: evidence,
        reported: &[],
        requested: None,
        caller: &me(),
        policy: &Policy::default(),
        guarantees: sample_provider_guarantees(),
        now: sample_now(),
    }
    .decide()
}

fn row(detail: &RecordDetail, evidence: &[Evidence]) -> u8 {
    let decision = decide(detail, evidence);
    if let RecoveryStep::Refuse(refusal) = &decision.step {
        assert!(
            refusal.why.ends_with('.') && refusal.way_out.ends_with('.'),
            "{refusal:?}"
        );
    }
    decision.row.number()
}

fn refused(detail: &RecordDetail, evidence: &[Evidence]) -> String {
    let decision = decide(detail, evidence);
    let RecoveryStep::Refuse(refusal) = decision.step else {
        panic!("must refuse: {decision:?}")
    };
    refusal.why
}

fn hits(hits: Vec<ObservedCharge>) -> [Evidence; 1] {
    [sample_lookup_with_charges(5, hits)]
}

#[test]
fn row_1_a_live_lease_of_another_is_left_alone() {
    let mut detail = stuck_record_detail();
    detail.record.lease.until = Some(Seconds(10).after(sample_now()));
    let took = hits(vec![charge_of_sample_payment(
        "ch_1",
        ChargeStatusClass::Succeeded,
    )]);
    assert_eq!(row(&detail, &took), 1);
    detail.record.lease.holder = Some(me());
    assert_eq!(row(&detail, &took), 10, "one's own hold goes on");
}

#[test]
fn rows_2_and_3_done_is_done_unless_the_provider_says_otherwise() {
    let done = |status: PaymentStatus, stored: Option<&str>| {
        let mut detail = stuck_record_detail();
        detail.record.status = RecordStatus::Done;
        detail.record.payment_status = Some(status);
        detail.record.provider_ref = stored.map(ProviderRef::new);
        detail
    };
    let (paid, failed) = (
        done(PaymentStatus::Succeeded, Some("ch_1")),
        done(PaymentStatus::Failed, None),
    );
    assert_eq!(decide(&failed, &[]).step, RecoveryStep::NothingToDo);
    let table = [
        (ChargeStatusClass::Succeeded, 3, 2),
        (ChargeStatusClass::Failed, 2, 3),
        (ChargeStatusClass::Authorised, 3, 2),
        (ChargeStatusClass::Reversed, 2, 3),
        (ChargeStatusClass::Refunding, 2, 2),
        (ChargeStatusClass::Disputed, 2, 2),
        (ChargeStatusClass::ChargedBack, 2, 2),
        (ChargeStatusClass::Pending, 3, 3),
    ];
    for (class, when_paid, when_failed) in table {
        let reported = hits(vec![charge_of_sample_payment("ch_1", class)]);
        assert_eq!(
            (row(&paid, &reported), row(&failed, &reported)),
            (when_paid, when_failed),
            "{class}"
        );
    }
    let second = hits(vec![
        charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded),
        charge_of_sample_payment("ch_2", ChargeStatusClass::Succeeded),
    ]);
    assert_eq!(
        row(&paid, &second),
        2,
        "a charge that our books do not know"
    );
    let newest_counts = [
        sample_lookup_with_charges(
            60,
            vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Disputed,
            )],
        ),
        sample_lookup_with_charges(
            5,
            vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Succeeded,
            )],
        ),
    ];
    assert_eq!(row(&paid, &newest_counts), 3);
    let of_another_order = hits(vec![with_different_order_id(charge_of_sample_payment(
        "ch_1",
        ChargeStatusClass::Succeeded,
    ))]);
    assert!(
        refused(&paid, &of_another_order).contains("ord_1"),
        "finished with somebody else's charge"
    );
    assert_eq!(
        row(&paid, &[empty_lookup(400), empty_lookup(5)]),
        2,
        "paid by our books, and the provider proves to know nothing"
    );
    assert_eq!(row(&paid, &[empty_lookup(5)]), 3);
}

#[test]
fn row_4_an_order_that_is_paid_is_not_paid_again() {
    let mut detail = stuck_record_detail();
    detail.siblings = vec![paid_sibling_payment("pay_2", "ch_2")];
    let why = refused(
        &detail,
        &hits(vec![charge_of_sample_payment(
            "ch_1",
            ChargeStatusClass::Succeeded,
        )]),
    );
    assert!(why.contains("pay_2") && why.contains("ch_1"), "{why}");
    assert_eq!(
        row(
            &detail,
            &hits(vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Succeeded
            )])
        ),
        4
    );
    let beside_a_hold = hits(vec![
        charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded),
        charge_of_sample_payment("ah_3", ChargeStatusClass::Authorised),
    ]);
    assert_eq!(row(&detail, &beside_a_hold), 4);
    let on_its_way = decide(
        &detail,
        &hits(vec![charge_of_sample_payment(
            "ch_1",
            ChargeStatusClass::Refunding,
        )]),
    );
    assert!(
        on_its_way.row.number() == 4 && matches!(on_its_way.step, RecoveryStep::Wait { .. }),
        "{on_its_way:?}"
    );
    let back = charge_of_sample_payment("ch_1", ChargeStatusClass::Reversed);
    for beside in [
        vec![],
        vec![charge_of_sample_payment("ch_3", ChargeStatusClass::Failed)],
        vec![charge_matching_order_only(
            "ch_2",
            ChargeStatusClass::Succeeded,
        )],
    ] {
        let decision = decide(&detail, &hits([vec![back.clone()], beside].concat()));
        assert!(
            decision.row.number() == 4
                && matches!(decision.step, RecoveryStep::FinishAsReversed { .. }),
            "{decision:?}"
        );
    }
    // What can still take money beside it, or a charge of the other mode, ends nothing.
    for class in [
        ChargeStatusClass::Pending,
        ChargeStatusClass::Open,
        ChargeStatusClass::Unrecognised,
        ChargeStatusClass::Authorised,
    ] {
        assert_eq!(
            row(
                &detail,
                &hits(vec![back.clone(), charge_of_sample_payment("ch_3", class)])
            ),
            7,
            "{class}"
        );
    }
    let live = Policy {
        mode: Some(LiveOrTestMode::Live),
        ..Policy::default()
    };
    let test = hits(vec![ObservedCharge {
        mode: Some(LiveOrTestMode::Test),
        ..back
    }]);
    assert_eq!(
        Case {
            detail: &detail,
            lookups: &test,
            reported: &[],
            requested: None,
            caller: &me(),
            policy: &live,
            guarantees: sample_provider_guarantees(),
            now: sample_now()
        }
        .decide()
        .row
        .number(),
        7
    );
}

#[test]
fn row_5_without_fresh_evidence_look_up_first() {
    assert_eq!(row(&stuck_record_detail(), &[]), 5);
    assert_eq!(
        row(
            &stuck_record_detail(),
            &[sample_lookup_with_charges(
                301,
                vec![charge_of_sample_payment(
                    "ch_1",
                    ChargeStatusClass::Succeeded
                )]
            )]
        ),
        5
    );
    let mut called_again = stuck_record_detail();
    called_again.last_attempt_at = Some(seconds_before_sample_now(3));
    assert_eq!(
        row(
            &called_again,
            &hits(vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Succeeded
            )])
        ),
        5
    );
    let mut charged = stuck_record_detail();
    charged.record.recovery_point = Some(RecoveryPoint::Charged);
    charged.record.provider_ref = Some(ProviderRef::new("ch_1"));
    assert_eq!(
        row(&charged, &[]),
        5,
        "a stored ref is verified before it is adopted"
    );
}

#[test]
fn row_6_no_answer_concludes_nothing() {
    let unanswered = LookupOutcome::Unreachable {
        why: "time-out".to_owned(),
        retry_after_s: Some(7),
    };
    let RecoveryStep::Wait { look_again, .. } = decide(
        &stuck_record_detail(),
        &[sample_lookup_with_outcome(5, unanswered)],
    )
    .step
    else {
        panic!("must wait")
    };
    assert_eq!(look_again, Seconds(7).after(seconds_before_sample_now(5)));
}

#[test]
fn row_6_a_query_without_an_answer_keeps_what_was_found_and_concludes_nothing() {
    let half = |observed| {
        let unanswered = Some("by order: time-out".to_owned());
        [sample_lookup_with_outcome(
            5,
            LookupOutcome::Found {
                observed,
                unanswered,
                others: AbsenceCertainty::MayHaveMissed,
            },
        )]
    };
    for class in [ChargeStatusClass::Succeeded, ChargeStatusClass::Failed] {
        let decision = decide(
            &stuck_record_detail(),
            &half(vec![charge_of_sample_payment("ch_1", class)]),
        );
        let RecoveryStep::Wait { why, .. } = &decision.step else {
            panic!("{class}: {decision:?}")
        };
        assert!(
            decision.row.number() == 6 && why.contains("ch_1") && why.contains("other charges"),
            "{why}"
        );
    }
    assert_eq!(
        row(
            &stuck_record_detail(),
            &half(vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Disputed
            )])
        ),
        7,
        "a refusal stands on what was found"
    );
    assert_eq!(
        row(
            &stuck_record_detail(),
            &half(vec![
                charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded),
                charge_of_sample_payment("ch_2", ChargeStatusClass::Succeeded)
            ])
        ),
        8
    );
}

#[test]
fn row_7_what_does_not_fit_is_refused() {
    let odd = |change: fn(&mut ObservedCharge)| {
        let mut charge = charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded);
        change(&mut charge);
        charge
    };
    let charges = [
        odd(|charge| charge.money.amount = 12_841),
        odd(|charge| charge.money.captured = Some(1)),
        odd(|charge| charge.money.refunded = Some(1)),
        odd(|charge| charge.money.currency = "USD".to_owned()),
        charge_of_sample_payment("ch_1", ChargeStatusClass::Reversed),
        charge_of_sample_payment("ch_1", ChargeStatusClass::Refunding),
        charge_of_sample_payment("ch_1", ChargeStatusClass::Disputed),
        charge_of_sample_payment("ch_1", ChargeStatusClass::ChargedBack),
    ];
    for charge in charges {
        assert_eq!(
            row(&stuck_record_detail(), &hits(vec![charge.clone()])),
            7,
            "{charge:?}"
        );
    }
    let live = Policy {
        mode: Some(LiveOrTestMode::Live),
        ..Policy::default()
    };
    let test = hits(vec![ObservedCharge {
        mode: Some(LiveOrTestMode::Test),
        ..charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded)
    }]);
    assert_eq!(
        Case {
            detail: &stuck_record_detail(),
            lookups: &test,
            reported: &[],
            requested: None,
            caller: &me(),
            policy: &live,
            guarantees: sample_provider_guarantees(),
            now: sample_now()
        }
        .decide()
        .row
        .number(),
        7
    );
}

#[test]
fn row_7_a_charge_that_names_somebody_else_is_never_adopted() {
    let why = refused(
        &stuck_record_detail(),
        &hits(vec![with_different_order_id(charge_of_sample_payment(
            "ch_1",
            ChargeStatusClass::Succeeded,
        ))]),
    );
    assert!(
        why.contains("pay:shop-eu:7Q4K-91ab") && why.contains("order ord_1"),
        "both owners are named: {why}"
    );
    let mut detail = stuck_record_detail();
    detail.siblings = vec![SiblingPayment {
        status: PaymentStatus::Unknown,
        ..paid_sibling_payment("pay_2", "ch_1")
    }];
    assert!(
        refused(
            &detail,
            &hits(vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Succeeded
            )])
        )
        .contains("pay_2")
    );
    let mut owned = stuck_record_detail();
    owned.record.provider_ref = Some(ProviderRef::new("ch_1"));
    owned.ref_owner = Some(PaymentId::new("pay_9"));
    assert!(
        refused(
            &owned,
            &hits(vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Succeeded
            )])
        )
        .contains("pay_9")
    );
    let unnamed = ObservedCharge {
        reference: None,
        order: None,
        provider_key: None,
        ..charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded)
    };
    assert!(
        refused(&stuck_record_detail(), &hits(vec![unnamed])).contains("may belong to this one")
    );
}

#[test]
fn another_row_of_the_same_key_is_the_same_intent() {
    let mut detail = stuck_record_detail();
    let row_before = SiblingPayment {
        key: detail.record.id.key.clone(),
        ..paid_sibling_payment("pay_0", "ch_0")
    };
    detail.siblings = vec![SiblingPayment {
        status: PaymentStatus::Unknown,
        provider_ref: None,
        ..row_before.clone()
    }];
    let of_the_first_row = ObservedCharge {
        reference: Some(PaymentId::new("pay_0")),
        ..charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded)
    };
    assert_eq!(row(&detail, &hits(vec![of_the_first_row])), 10);
    assert_eq!(
        decide(&detail, &[empty_lookup(400), empty_lookup(5)]).step,
        RecoveryStep::LetRetry,
        "one key charges once"
    );
    detail.siblings = vec![row_before];
    assert!(
        refused(
            &detail,
            &hits(vec![charge_of_sample_payment(
                "ch_0",
                ChargeStatusClass::Succeeded
            )])
        )
        .contains("stored on payment pay_0")
    );
}

#[test]
fn row_8_two_charges_are_never_take_the_newest() {
    let own = charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded);
    assert_eq!(
        row(
            &stuck_record_detail(),
            &hits(vec![
                own.clone(),
                charge_of_sample_payment("ch_2", ChargeStatusClass::Succeeded)
            ])
        ),
        8
    );
    for class in [
        ChargeStatusClass::Succeeded,
        ChargeStatusClass::Disputed,
        ChargeStatusClass::Pending,
        ChargeStatusClass::Open,
        ChargeStatusClass::Authorised,
    ] {
        let other = charge_matching_order_only("ch_2", class);
        assert_eq!(
            row(
                &stuck_record_detail(),
                &hits(vec![own.clone(), other.clone()])
            ),
            8,
            "{class}"
        );
        assert_eq!(
            row(&stuck_record_detail(), &hits(vec![other])),
            8,
            "{class}: it is never \"not found\""
        );
    }
    assert_eq!(
        row(
            &stuck_record_detail(),
            &hits(vec![
                own,
                charge_matching_order_only("ch_2", ChargeStatusClass::Failed)
            ])
        ),
        10
    );
    std::assert_matches!(
        decide(
            &stuck_record_detail(),
            &hits(vec![charge_matching_order_only(
                "ch_2",
                ChargeStatusClass::Failed
            )])
        )
        .step,
        RecoveryStep::Refuse(_)
    );
}

#[test]
fn a_charge_that_took_money_and_vanished_decides_nothing() {
    let earlier = sample_lookup_with_charges(
        60,
        vec![charge_of_sample_payment(
            "ch_9",
            ChargeStatusClass::Succeeded,
        )],
    );
    for latest in [ChargeStatusClass::Failed, ChargeStatusClass::Succeeded] {
        let evidence = [
            sample_lookup_with_charges(5, vec![charge_of_sample_payment("ch_1", latest)]),
            earlier.clone(),
        ];
        assert!(
            row(&stuck_record_detail(), &evidence) == 8
                && refused(&stuck_record_detail(), &evidence).contains("ch_9")
        );
    }
    // The same charge under another word, or another of its names, is what the provider says now.
    assert_eq!(
        row(
            &stuck_record_detail(),
            &[
                sample_lookup_with_charges(
                    5,
                    vec![charge_of_sample_payment("ch_9", ChargeStatusClass::Failed)]
                ),
                earlier.clone()
            ]
        ),
        13
    );
    let renamed = ObservedCharge {
        aliases: vec![ProviderRef::new("ch_9")],
        ..charge_of_sample_payment("pi_9", ChargeStatusClass::Succeeded)
    };
    assert_eq!(
        row(
            &stuck_record_detail(),
            &[
                sample_lookup_with_charges(5, vec![renamed]),
                earlier.clone()
            ]
        ),
        10
    );
    assert!(
        refused(
            &stuck_record_detail(),
            &[earlier, empty_lookup(400), empty_lookup(5)]
        )
        .contains("ch_9"),
        "nor is it \"not found\""
    );
}

#[test]
fn rows_9_to_12_only_a_final_status_is_final() {
    let of = |charges| row(&stuck_record_detail(), &hits(charges));
    for class in [
        ChargeStatusClass::Pending,
        ChargeStatusClass::Open,
        ChargeStatusClass::Unrecognised,
    ] {
        assert_eq!(
            of(vec![
                charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded),
                charge_of_sample_payment("ch_2", class)
            ]),
            9,
            "{class}"
        );
    }
    assert_eq!(
        of(vec![charge_of_sample_payment(
            "ch_1",
            ChargeStatusClass::Succeeded
        )]),
        10
    );
    assert_eq!(
        of(vec![
            charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded),
            charge_of_sample_payment("ah_2", ChargeStatusClass::Authorised),
            charge_of_sample_payment("ch_3", ChargeStatusClass::Failed)
        ]),
        10
    );
    for class in [
        ChargeStatusClass::Authorised,
        ChargeStatusClass::Pending,
        ChargeStatusClass::Unrecognised,
    ] {
        assert_eq!(
            of(vec![
                charge_of_sample_payment("ch_1", class),
                charge_of_sample_payment("ch_2", ChargeStatusClass::Failed)
            ]),
            12,
            "{class}"
        );
    }
}

#[test]
fn row_10_a_ref_we_stored_has_to_be_among_the_charges() {
    let mut detail = stuck_record_detail();
    detail.record.provider_ref = Some(ProviderRef::new("ch_9"));
    assert_eq!(
        row(
            &detail,
            &hits(vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Succeeded
            )])
        ),
        14
    );
    let named = ObservedCharge {
        aliases: vec![ProviderRef::new("ch_9")],
        ..charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded)
    };
    assert_eq!(row(&detail, &hits(vec![named])), 10);
}

#[test]
fn row_11_what_only_the_customer_can_finish_is_cancelled_first() {
    let open = hits(vec![
        ObservedCharge {
            created_at: Some(seconds_before_sample_now(4_000)),
            ..charge_of_sample_payment("ch_1", ChargeStatusClass::Open)
        },
        charge_of_sample_payment("ch_2", ChargeStatusClass::Failed),
    ]);
    let RecoveryStep::Refuse(refusal) = decide(&stuck_record_detail(), &open).step else {
        panic!("must refuse")
    };
    assert!(refusal.way_out.contains("cancel ch_1"), "{refusal:?}");
    assert_eq!(row(&stuck_record_detail(), &open), 11);
    let mut recent = stuck_record_detail();
    recent.last_attempt_at = Some(seconds_before_sample_now(100));
    assert_eq!(row(&recent, &open), 12, "the customer may be at it");
    assert_eq!(
        row(
            &stuck_record_detail(),
            &hits(vec![
                charge_of_sample_payment("ch_1", ChargeStatusClass::Open),
                charge_of_sample_payment("ch_2", ChargeStatusClass::Pending)
            ])
        ),
        12
    );
}

#[test]
fn row_13_a_final_no_is_final_once_nothing_else_can_show_up() {
    let declined = vec![
        charge_of_sample_payment("ch_1", ChargeStatusClass::Failed),
        charge_of_sample_payment("ch_2", ChargeStatusClass::Failed),
    ];
    let decision = decide(&stuck_record_detail(), &hits(declined.clone()));
    assert!(
        decision.row.number() == 13 && matches!(decision.step, RecoveryStep::FinishAsFailed { .. }),
        "{decision:?}"
    );
    let mut recent = stuck_record_detail();
    recent.last_attempt_at = Some(seconds_before_sample_now(100));
    let may_miss = LookupOutcome::Found {
        observed: declined.clone(),
        unanswered: None,
        others: AbsenceCertainty::MayHaveMissed,
    };
    for (detail, evidence) in [
        (recent, hits(declined)),
        (
            stuck_record_detail(),
            [sample_lookup_with_outcome(5, may_miss)],
        ),
    ] {
        let decision = decide(&detail, &evidence);
        assert!(
            decision.row.number() == 13 && matches!(decision.step, RecoveryStep::Wait { .. }),
            "{decision:?}"
        );
    }
}

#[test]
fn row_14_a_stored_ref_the_provider_does_not_know_is_escalated() {
    let mut detail = stuck_record_detail();
    detail.record.provider_ref = Some(ProviderRef::new("ch_1"));
    assert_eq!(row(&detail, &[empty_lookup(400), empty_lookup(5)]), 14);
}

#[test]
fn row_15_one_not_found_is_no_proof() {
    assert_eq!(row(&stuck_record_detail(), &[empty_lookup(5)]), 15);
    let mut recent = stuck_record_detail();
    recent.record.lease.until = Some(seconds_before_sample_now(450));
    assert_eq!(
        row(&recent, &[empty_lookup(400), empty_lookup(5)]),
        15,
        "the lease ended too late for the first"
    );
}

#[test]
fn row_16_nothing_is_released_for_retry_while_money_may_move_for_the_order() {
    let proof = [empty_lookup(400), empty_lookup(5)];
    assert_eq!(
        decide(&stuck_record_detail(), &proof),
        Decision {
            row: TableRow::KeyRemembered,
            step: RecoveryStep::LetRetry,
            withheld: None
        }
    );
    let with = |status| {
        let mut detail = stuck_record_detail();
        detail.siblings = vec![SiblingPayment {
            status,
            ..paid_sibling_payment("pay_2", "ch_2")
        }];
        decide(&detail, &proof)
    };
    assert_eq!(with(PaymentStatus::Failed).step, RecoveryStep::LetRetry);
    let mut timed_out = stuck_record_detail();
    timed_out.siblings = vec![SiblingPayment {
        status: PaymentStatus::Failed,
        provider_ref: None,
        ..paid_sibling_payment("pay_2", "ch_2")
    }];
    assert_eq!(
        decide(&timed_out, &[empty_lookup(400), empty_lookup(5)])
            .row
            .number(),
        18,
        "a time-out taken for a failure may be a charge"
    );
    let unknown = PaymentStatus::Unrecognised("maybe".to_owned());
    for status in [
        PaymentStatus::Succeeded,
        PaymentStatus::Created,
        PaymentStatus::Pending,
        PaymentStatus::Unknown,
        unknown,
    ] {
        let decision = with(status.clone());
        let RecoveryStep::Wait { why, .. } = &decision.step else {
            panic!("{status}: {decision:?}")
        };
        assert!(
            decision.row.number() == 18 && why.contains("pay_2"),
            "{status}: {why}"
        );
    }
    let mut many = stuck_record_detail();
    many.siblings = vec![
        SiblingPayment {
            status: PaymentStatus::Failed,
            ..paid_sibling_payment("pay_2", "ch_2")
        };
        MAX_SIBLING_PAYMENTS
    ];
    assert_eq!(row(&many, &proof), 18, "there may be more that nobody read");
}

#[test]
fn row_16_without_lease_and_attempt_the_team_says_until_when_it_may_be_sent() {
    let mut bare = stuck_record_detail();
    (bare.record.lease, bare.record.attempt, bare.last_attempt_at) = (Lease::default(), None, None);
    let proof = [empty_lookup(400), empty_lookup(5)];
    let by = |detail: &RecordDetail, last_send_after| {
        let policy = Policy {
            last_send_after,
            ..Policy::default()
        };
        Case {
            detail,
            lookups: &proof,
            reported: &[],
            requested: None,
            caller: &me(),
            policy: &policy,
            guarantees: sample_provider_guarantees(),
            now: sample_now(),
        }
        .decide()
    };
    std::assert_matches!(
        by(&bare, None),
        Decision {
            row: TableRow::KeyRemembered,
            step: RecoveryStep::Refuse(_),
            withheld: None
        }
    );
    assert_eq!(by(&bare, Some(Seconds(600))).step, RecoveryStep::LetRetry);
    assert_eq!(
        by(&bare, Some(Seconds(900))).row.number(),
        15,
        "it may have been sent after the first lookup"
    );
    bare.provider_key = None;
    std::assert_matches!(by(&bare, Some(Seconds(600))).step, RecoveryStep::Refuse(_));
}

#[test]
fn a_disputed_look_up_proves_nothing_and_keeps_no_charge_from_being_adopted() {
    let disputed = |evidence: Evidence| Evidence {
        disputed: Some("lee (INC-1): wrong account".to_owned()),
        ..evidence
    };
    let took = sample_lookup_with_charges(
        5,
        vec![charge_of_sample_payment(
            "ch_1",
            ChargeStatusClass::Succeeded,
        )],
    );
    assert_eq!(
        row(&stuck_record_detail(), &[disputed(took.clone())]),
        5,
        "look up again"
    );
    assert_eq!(
        row(
            &stuck_record_detail(),
            &[
                disputed(sample_lookup_with_charges(
                    60,
                    vec![charge_of_sample_payment(
                        "ch_9",
                        ChargeStatusClass::Succeeded
                    )]
                )),
                took
            ]
        ),
        10
    );
    let why = refused(
        &stuck_record_detail(),
        &[
            disputed(empty_lookup(2_000)),
            empty_lookup(400),
            empty_lookup(5),
        ],
    );
    assert!(why.contains("disputed by lee (INC-1)"), "{why}");
}

#[test]
fn rows_17_and_18_the_key_decides() {
    let proof = [empty_lookup(400), empty_lookup(5)];
    let no_keys = ProviderGuarantees {
        key_retention: None,
        settle: Seconds(60),
        escalate_after: None,
    };
    assert_eq!(
        Case {
            detail: &stuck_record_detail(),
            lookups: &proof,
            reported: &[],
            requested: None,
            caller: &me(),
            policy: &Policy::default(),
            guarantees: no_keys,
            now: sample_now()
        }
        .decide()
        .row
        .number(),
        17
    );
    let mut old = stuck_record_detail();
    old.record.first_key_use = Some(seconds_before_sample_now(86_400 + 3_600));
    assert_eq!(
        decide(&old, &proof),
        Decision {
            row: TableRow::NotCharged,
            step: RecoveryStep::FinishAsNotCharged,
            withheld: None
        }
    );
    old.siblings = vec![paid_sibling_payment("pay_2", "ch_2")];
    assert_eq!(
        decide(&old, &proof).step,
        RecoveryStep::FinishAsNotCharged,
        "paid by another payment, and never charged"
    );
    let mut nearly = stuck_record_detail();
    nearly.record.first_key_use = Some(seconds_before_sample_now(86_400 - 1_800));
    let decision = decide(&nearly, &proof);
    assert!(
        decision.row.number() == 18 && matches!(decision.step, RecoveryStep::Wait { .. }),
        "the key may be forgotten at any moment"
    );
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_input_leads_to_a_step_that_can_hurt(detail in any_record_detail(), evidence in arbitrary_provider_lookups()) {
        let decision = decide(&detail, &evidence);
        let latest = evidence.iter().max_by_key(|evidence| (evidence.started_at, evidence.id));
        let fresh = latest.is_some_and(|latest| time::age(latest.started_at, sample_now()) <= Seconds(300));
        let live_for_another = detail.record.lease.is_live(sample_now()) && detail.record.lease.holder != Some(me());
        let hits: Vec<&ObservedCharge> = latest.into_iter().flat_map(|latest| match &latest.outcome {
            LookupOutcome::Found { observed, .. } => observed.iter().collect(),
            LookupOutcome::NotFound { .. } | LookupOutcome::Unreachable { .. } => Vec::new(),
        }).collect();
        let paid_otherwise = detail.siblings.iter().any(|sibling| sibling.status == PaymentStatus::Succeeded);
        let own = |charge: &ObservedCharge| charge.determine_charge_owner(&detail) == ChargeOwner::ThisPayment;
        let ever_found = || evidence.iter().any(|evidence| !evidence.charges().is_empty());
        match &decision.step {
            RecoveryStep::Adopt { charge } => {
                prop_assert!(fresh && !live_for_another && detail.record.status == RecordStatus::Processing);
                prop_assert_eq!(charge.class, ChargeStatusClass::Succeeded);
                prop_assert_eq!(Some(charge.money()), detail.record.money.clone());
                prop_assert!(own(charge), "never a charge that names another order or payment");
                prop_assert!(detail.siblings.iter().all(|sibling| sibling.provider_ref.as_ref() != Some(&charge.provider_ref)));
                prop_assert!(!paid_otherwise);
                let moved = hits.iter().filter(|hit| hit.class.has_ever_moved_money()).count();
                prop_assert_eq!(moved, 1, "never take one of several");
            }
            RecoveryStep::FinishAsFailed { charge, .. } => {
                prop_assert!(fresh && !live_for_another && own(charge));
                prop_assert!(hits.iter().all(|hit| hit.class == ChargeStatusClass::Failed));
            }
            RecoveryStep::LetRetry => {
                prop_assert!(fresh && !live_for_another && !ever_found() && !paid_otherwise);
                prop_assert!(detail.record.provider_ref.is_none());
            }
            RecoveryStep::FinishAsNotCharged => prop_assert!(fresh && !live_for_another && !ever_found()),
            RecoveryStep::FinishAsReversed { charge } => {
                prop_assert!(charge.class == ChargeStatusClass::Reversed && paid_otherwise && own(charge));
            }
            RecoveryStep::Correct { .. } => prop_assert!(false, "corrections are off"),
            RecoveryStep::Refuse(refusal) => prop_assert!(!refusal.why.is_empty() && !refusal.way_out.is_empty()),
            RecoveryStep::Wait { why, .. } | RecoveryStep::LookUpFirst { why } => prop_assert!(!why.is_empty()),
            RecoveryStep::NothingToDo => prop_assert_eq!(&detail.record.status, &RecordStatus::Done),
        }
    }
}
