//! A command that is printed for a record works when it is pasted into a shell.

use payments::command_line::CommandLine;
use payments::ids::RecordId;

use crate::support::keyed_service::{KeyedService, SENT};

#[tokio::test(flavor = "multi_thread")]
async fn a_key_or_a_scope_may_begin_with_a_hyphen() {
    let service = KeyedService::start("").await;
    service.strand(&["-k1", "--help", "k 2", "k3"], SENT).await;
    service
        .sql("UPDATE requests SET tenant = '-eu' WHERE key = 'k3'; UPDATE payments SET tenant = '-eu' WHERE key = 'k3'")
        .await;
    for (scope, key) in [
        ("shop", "-k1"),
        ("shop", "--help"),
        ("shop", "k 2"),
        ("-eu", "k3"),
    ] {
        let id = RecordId::new(scope, key);
        let run = |command: CommandLine| {
            let words = shlex::split(&command.flag("--json").to_string()).unwrap();
            let words: Vec<&str> = words.iter().skip(1).map(String::as_str).collect();
            service.place.run(&words).json()
        };
        let ticket = run(CommandLine::triage_record(&id).with_lookup());
        assert_eq!(ticket["order"], format!("ord_{key}"), "{ticket:#}");
        let plan = run(CommandLine::resume(&id));
        assert_eq!(plan["steps"][0]["key"], key, "{plan:#}");
    }
    let ticket = service
        .place
        .run(&["triage", "ord_-k1", "--lookup", "--md"]);
    let command = "unstuck triage --scope shop --lookup -- -k1";
    assert!(ticket.output.contains(command), "{ticket:?}");
}
