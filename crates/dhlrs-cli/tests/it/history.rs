//! `log` for each kind of store, over the network and from a backup.

mod past;

use dhlrs_process_testkit::until;

use crate::backups::Host;
use crate::desk::says;

const WRITES: &str = "dhlrs set //main/db.eu.pool 5; dhlrs set //main/db.us.pool 6; dhlrs set //main/db.us.host '=cmd()'
    dhlrs set //main/db.eu.pool 9 --reason '+more, \"now\"'";

/// These columns of each line.
fn columns(text: &str, separator: char, wanted: &[usize]) -> Vec<String> {
    let line = |line: &str| {
        let all = Vec::from_iter(line.split(separator));
        Vec::from_iter(wanted.iter().map(|at| all[*at])).join(" ")
    };
    text.lines().map(line).collect()
}

#[test]
fn an_owned_and_a_strong_store_list_old_and_new_values_for_a_pattern() {
    for options in ["", "STRONG"] {
        let host = Host::with(options);
        host.run(&format!("dhlrs wait; {WRITES}")).ok();
        let log = host.run("dhlrs log '//main/db.*.pool' --since 1h").ok();
        let expected = [
            "value db.eu.pool 5 -> 9",
            "insert db.us.pool - -> 6",
            "insert db.eu.pool - -> 5",
        ];
        assert_eq!(columns(&log, '\t', &[3, 4, 5]), expected);
        let first = log.lines().next().unwrap();
        assert!(
            first.contains("# loopback:") && first.ends_with(r#" "+more, \"now\"""#),
            "{first}"
        );
        let stamp = first.split('\t').next().unwrap();
        let earlier = host
            .run(&format!(
                "dhlrs log '//main/db.*.pool' --before {stamp} --limit 1"
            ))
            .ok();
        assert_eq!(columns(&earlier, '\t', &[3, 4, 5]), expected[1..2]);
        assert_eq!(
            host.run("dhlrs log //main/db --since 2200-01-01T00:00:00Z")
                .ok(),
            ""
        );
        says(
            &host.run("dhlrs log //main/absent"),
            1,
            &["has ever had this path"],
        );

        let table = host.run("dhlrs log //main/db --csv --limit 2").ok();
        let lines = Vec::from_iter(table.lines());
        assert_eq!(
            lines[0],
            "stamp,time,node,principal,reason,kind,path,attribute,old,new,old_path"
        );
        assert!(
            lines[1].ends_with(r#","'+more, ""now""",value,db.eu.pool,,5,9,"#),
            "{table}"
        );
        assert!(
            lines[2].ends_with(",insert,db.us.host,,,'=cmd(),"),
            "{table}"
        );
        assert_eq!(
            host.run(
                "dhlrs backup data saved >&2; dhlrs log //main/db --csv --limit 2 --from saved"
            )
            .ok(),
            table
        );
    }
}

#[test]
fn the_log_files_alone_have_principals_and_times_and_the_status_has_the_start() {
    for options in ["", "STRONG"] {
        let host = Host::with(options);
        host.run(&format!("dhlrs wait; {WRITES}")).ok();
        let log = host.run("dhlrs log //main/db").ok();
        assert!(
            log.lines().all(|line| line.contains("# loopback:")),
            "{log}"
        );
        let side_files = "find data -name '*.times' -o -name attributions";
        assert_eq!(host.run(side_files).ok(), "");
        until("the status has the history", || {
            let status = host.run("dhlrs status").ok();
            status.contains("  history   since 20") && status.contains(", after revision 0\n")
        });
        let status = host.run("dhlrs status --json").ok();
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        assert_eq!(status["stores"][0]["history"]["revision"], 0);
        host.node.kill();
        let stored = host.world.dhlrs(&["log", "//main/db", "--from", "data"]);
        assert_eq!(stored.ok(), log);
    }
}

#[test]
fn the_log_of_a_field_shows_a_swap_a_new_type_and_the_reason_of_a_removal() {
    let host = Host::with("");
    host.run(
        r#"dhlrs wait; dhlrs set //main/stage.port 5; dhlrs rename //main/stage live --reason swap
        dhlrs set //main/live.port '"5"'; dhlrs rm //main/live --reason closed"#,
    )
    .ok();
    let log = host.run("dhlrs log //main/live.port").ok();
    let lines = Vec::from_iter(log.lines());
    assert!(lines[0].ends_with(r#" "closed""#), "{log}");
    assert!(lines[2].contains("stage.port -> live.port = 5\t#"), "{log}");
    assert!(lines[2].ends_with(r#" "swap""#), "{log}");
    let table = host.run("dhlrs log //main/live.port --csv").ok();
    let lines = Vec::from_iter(table.lines());
    assert!(lines[2].ends_with(r#",5,"""5""","#), "{table}");
    assert!(lines[3].ends_with(",5,stage.port"), "{table}");
    let siblings = host.run("dhlrs log //main/live --siblings");
    says(&siblings, 3, &["not replicated", "leave out --siblings"]);
}

#[test]
fn a_replica_lists_the_removal_of_a_record_in_the_log_of_its_field() {
    let host = Host::with("--store main=replicated");
    host.run("dhlrs wait; dhlrs set //main/order.count 1; dhlrs rm //main/order")
        .ok();
    let log = host.run("dhlrs log //main/order.count --limit 2").ok();
    assert_eq!(
        columns(&log, '\t', &[4, 5]),
        ["remove order", "set order.count"]
    );
}

#[test]
fn a_replica_lists_the_events_of_a_pattern_also_from_a_backup() {
    let host = Host::with("--store main=replicated");
    host.run(&format!(
        "{WRITES}; dhlrs rm //main/db.us; dhlrs backup data saved"
    ))
    .ok();
    for source in ["", "--from saved"] {
        let log = host
            .run(&format!(
                "dhlrs log '//main/db.*.pool' --since 1h --names {source}"
            ))
            .ok();
        let mut events = columns(&log, '\t', &[4, 5]);
        events.retain(|event| !event.starts_with("create"));
        assert_eq!(
            events,
            [
                "remove db.us",
                "set db.eu.pool",
                "set db.us.pool",
                "set db.eu.pool"
            ]
        );
        assert!(log.contains("+more"), "{log}");
        let table = host
            .run(&format!("dhlrs log //main/db.us.host --csv {source}"))
            .ok();
        assert!(table.contains(",set,db.us.host,,,'=cmd(),"), "{table}");
        says(
            &host.run(&format!("dhlrs log //main --before r2 {source}")),
            3,
            &["give a time"],
        );
    }
}

#[test]
fn a_backup_has_the_changes_before_its_checkpoints() {
    let host = Host::with("--keep-history 1d");
    host.run("dhlrs set //main/limit 1 --reason first").ok();
    until("the first log file is in the history", || {
        // Large values fill a file of the log in few writes.
        host.run(
            r"printf '//main/filler\t%0100000dx\n' $(seq 100) | dhlrs set --stdin --timeout 60s",
        )
        .ok();
        host.world.path("data/stores/main/history").exists()
    });
    host.run("dhlrs set //main/limit 2").ok();
    host.run("dhlrs backup data whole; dhlrs verify whole; dhlrs backup --via $DHLRS_URL remote --history")
        .ok();
    let whole = host.run("dhlrs log //main/limit --from whole");
    assert_eq!(whole.err, "");
    assert_eq!(
        whole.out,
        host.run("dhlrs log //main/limit --timeout 1m").ok()
    );
    assert_eq!(columns(&whole.out, '\t', &[5]), ["1 -> 2", "- -> 1"]);
    assert!(whole.out.lines().all(|line| line.contains("# loopback:")));
    let remote = host.run("dhlrs log //main/limit --from remote");
    assert_eq!(remote.ok(), whole.out);
    let cut = host.run("rm -r whole/stores/main/history; dhlrs log //main/limit --from whole");
    says(&cut, 0, &["complete from revision"]);
    assert_eq!(columns(&cut.out, '\t', &[5]), ["1 -> 2"]);
}
