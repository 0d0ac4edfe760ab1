//! Each incident of the demo is staged by one test, which then runs all the checks of that incident.
//!
//! The checks run in the order of their list. Those that change the database or the provider come after those that the change
//! would affect. A failed check does not stop the later ones, and the test names every check that failed.

mod alarms;
mod commands;
mod first_screen;
mod lookup;
mod recovery;
mod rows;
mod staged;
mod tickets;

use super::terminal;
use staged::StagedIncident;

/// Declares a test for each incident, and one that no incident is missing.
macro_rules! incidents {
    ($($incident:ident: [$($check:path,)+])+) => {
        $(
            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $incident() {
                let name = stringify!($incident).replace('_', "-");
                let staged = Box::pin(StagedIncident::start(&name)).await;
                $(staged.check(stringify!($check), Box::pin($check(&staged))).await;)+
                staged.finish().await;
            }
        )+

        #[test]
        fn every_incident_has_a_test() {
            let tested = [$(stringify!($incident).replace('_', "-")),+];
            let all: Vec<_> = demo::incident::ALL_INCIDENTS.iter().map(|incident| incident.name).collect();
            assert_eq!(all, tested);
        }
    };
}

incidents! {
    pod_crash: [
        first_screen::shows_number_money_since_cause_and_key,
    ]
    oom_kill: [
        rows::oom_kill_leaves_records_stuck_that_the_provider_knows_about,
        lookup::a_look_up_finds_out_the_truth_and_only_gets,
        first_screen::shows_number_money_since_cause_and_key,
        commands::check_show_and_doctor_tell_of_an_incident,
        terminal::a_dumb_terminal_gets_lines_and_a_full_disk_a_notice,
        terminal::no_escape_of_a_database_reaches_the_clipboard,
        first_screen::without_the_events_no_cause_is_invented,
        tickets::without_a_look_up_nobody_is_told_that_all_is_well,
        recovery::every_record_of_oom_kill_can_be_finished_by_two_people,
    ]
    slow_provider: [
        rows::slow_provider_leaves_unknown_payments,
        lookup::a_look_up_finds_out_the_truth_and_only_gets,
        first_screen::shows_number_money_since_cause_and_key,
        tickets::a_slow_provider_charges_nobody_twice,
    ]
    cron_deletes_keys: [
        first_screen::shows_number_money_since_cause_and_key,
        alarms::cron_deletes_keys_is_a_lost_record_and_a_second_charge,
        tickets::keys_that_a_cron_removed,
        alarms::refunds_do_not_restore_deleted_records,
    ]
    key_per_attempt: [
        first_screen::shows_number_money_since_cause_and_key,
        alarms::key_per_attempt_is_an_order_with_several_keys,
        tickets::a_new_key_for_every_attempt,
    ]
    payload_reuse: [
        alarms::payload_reuse_is_a_wave_of_422_and_says_whose,
        first_screen::shows_number_money_since_cause_and_key,
    ]
    timeout_as_failed: [
        first_screen::shows_number_money_since_cause_and_key,
        alarms::timeout_as_failed_is_a_failure_that_nobody_reported,
        tickets::a_time_out_that_was_taken_for_a_failure,
        alarms::refunds_do_not_correct_a_failed_payment,
    ]
    lost_webhook: [
        first_screen::shows_number_money_since_cause_and_key,
        alarms::a_lost_webhook_is_unknown_payments_and_no_event,
    ]
    short_lease: [
        first_screen::shows_number_money_since_cause_and_key,
        alarms::a_short_lease_is_named_with_the_workers_it_put_on_one_charge,
    ]
    orphan_charges: [
        first_screen::shows_number_money_since_cause_and_key,
        alarms::orphan_charges_are_named_by_ref_and_amount,
    ]
    key_expired: [
        first_screen::shows_number_money_since_cause_and_key,
        alarms::an_expired_key_is_a_lost_record_and_an_order_paid_twice,
        tickets::keys_that_expired_too_early,
        alarms::refunds_end_the_incident,
    ]
    global_key: [
        first_screen::shows_number_money_since_cause_and_key,
        alarms::a_global_key_is_an_answer_from_another_scope,
        tickets::an_answer_that_reached_another_tenant,
    ]
    tight_fingerprint: [
        first_screen::shows_number_money_since_cause_and_key,
        alarms::a_tight_fingerprint_is_honest_retries_refused,
        terminal::support_gets_the_ticket_screen_and_no_way_out_of_it,
        tickets::honest_retries_that_were_refused,
    ]
    shipment_down: [
        first_screen::shows_number_money_since_cause_and_key,
        alarms::a_carrier_that_is_down_is_a_saga_past_its_pivot,
    ]
    flash_sale: [
        first_screen::shows_number_money_since_cause_and_key,
    ]
    calm: [
        first_screen::a_calm_day_shows_no_alarm,
        alarms::an_ordinary_day_raises_nothing,
        tickets::an_ordinary_day_charges_nobody_twice,
    ]
}
