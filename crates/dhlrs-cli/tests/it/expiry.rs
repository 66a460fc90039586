//! `--ttl`, `--keep-alive` and `lock`. The tests of the Python client have them on a cluster that fails.

use dhlrs_broker_testkit::skip_without;

use crate::backups::Host;
use crate::desk::says;

#[test]
fn a_killed_process_loses_its_entry_and_a_stopped_one_removes_it() {
    let host = Host::with("");
    let keep = |ttl: &str| {
        let mut kept = host.start(&format!(
            "exec dhlrs set //main/up.a 1 --ttl {ttl} --keep-alive"
        ));
        kept.line();
        kept
    };
    keep("1h").stop().ok();
    host.run("dhlrs get //main/up.a").fails(1);
    let mut kept = keep("2s");
    let revision = host.run("dhlrs rm //main/up.a").ok();
    assert!(kept.note().contains("written again"));
    drop(kept);
    let mut watch = host.start(&format!(
        "exec dhlrs watch '//main/up.*' --json --from {revision}"
    ));
    while !watch.line().contains(r#""reason":"expired""#) {}
}

#[test]
fn copies_have_no_deadline_and_follow_the_removal() {
    let host = Host::with(
        "--name a/main --store main --store field=replicated --store copy=mirror:a/main/main",
    );
    says(
        &host.run("dhlrs set //field/a 1 --ttl 1h"),
        3,
        &["remove old records by a query"],
    );
    says(
        &host.run("dhlrs lock //field/a -- true"),
        3,
        &["does not support expiry or locks"],
    );
    host.run("dhlrs add //main/a 1 --ttl 1h; dhlrs wait //copy/a --timeout 60s")
        .ok();
    assert_eq!(host.run("dhlrs expire //copy/a").ok(), "never\n");
    host.run("dhlrs expire //copy/a 1s").fails(3);
    host.run("dhlrs expire //main/a 1ms; dhlrs wait //copy/a --missing --timeout 60s")
        .ok();
}

#[test]
fn a_lock_passes_the_exit_code_on_and_fences_its_former_holder() {
    let host = Host::with("");
    let first = host.run(r#"dhlrs lock //main/l -- sh -c 'echo $DHLRS_LOCK_TOKEN $DHLRS_LOCK; dhlrs set //main/n 1 --if-locked $DHLRS_LOCK >&2 && exit 42'"#);
    assert_eq!(first.code, 42, "{first:?}");
    let (token, holder) = first.out.split_once(' ').unwrap();
    assert_eq!(
        (
            token,
            host.run("dhlrs lock //main/l --no-wait -- printenv DHLRS_LOCK_TOKEN")
                .ok()
                .trim()
        ),
        ("1", "4")
    );
    for write in [
        "set //main/n 2",
        "set //main/n {} --type json",
        "add //main/n 1",
        "append //main/b 1",
        "rm //main/n",
    ] {
        says(
            &host.run(&format!(
                "dhlrs lock //main/l -- dhlrs {write} --if-locked {holder}"
            )),
            3,
            &["not held"],
        );
    }
    says(
        &host.run("dhlrs lock //main/l -- dhlrs lock //main/l --no-wait -- true"),
        3,
        &["another holder"],
    );
    says(&host.run("dhlrs lock //main/n -- true"), 3, &["holds data"]);
    says(
        &host.run("dhlrs lock //main/l -- ./missing"),
        2,
        &["cannot run"],
    );
    host.run("dhlrs get //main/l").fails(1);
}

#[test]
fn the_command_and_its_children_end_with_the_holder_or_the_renewals() {
    let host = Host::with("");
    let hold = |lock: &str| {
        let mut holder = host.start(&format!(r#"exec dhlrs lock //main/{lock} --ttl 5s -- sh -c 'trap "" TERM; sleep 1; echo held; sleep 50; echo survived'"#));
        holder.line();
        holder
    };
    let killed = hold("a");
    killed.signal("-KILL");
    assert_eq!(killed.end().out, "");
    let cut_off = hold("b");
    host.node.pause();
    let done = cut_off.end();
    says(&done, 4, &["could not be renewed"]);
    assert_eq!(done.out, "");
}

#[test]
fn a_keeper_spares_the_entry_of_a_successor_and_the_value_of_another_writer() {
    let host = Host::with("");
    let [old, mut new] = ["1h", "4s"].map(|ttl| {
        let mut kept = host.start(&format!(
            "exec dhlrs set //main/a 1 --ttl {ttl} --keep-alive"
        ));
        kept.line();
        kept
    });
    old.stop().ok();
    host.run("dhlrs set //main/a 2 --if-present").ok();
    assert!(new.note().contains("another writer"));
    new.stop().ok();
    assert_eq!(host.run("dhlrs expire //main/a").ok(), "never\n");
}

#[test]
fn a_stopped_command_keeps_the_lock_until_its_children_have_ended() {
    if skip_without(&["setsid"]) {
        return;
    }
    let host = Host::with("");
    host.world.file("worker", "trap 'sleep 1; dhlrs set //main/done 1 --if-locked $DHLRS_LOCK; exit' TERM; echo held; for n in $(seq 600); do sleep 0.1; done");
    let mut holder = host.start("exec setsid dhlrs lock //main/l -- sh -c 'sh worker; true'");
    holder.line();
    says(
        &host.run("dhlrs lock //main/l.inner -- true"),
        3,
        &["inside the lock l"],
    );
    holder.signal("-TERM");
    assert_eq!(holder.end().code, 143);
    host.run("dhlrs get //main/done").ok();
}

#[test]
#[cfg(target_os = "linux")]
fn at_a_terminal_the_children_end_with_the_lock_or_its_holder() {
    if skip_without(&["script"]) {
        return;
    }
    let host = Host::with("");
    let worker = "trap '' TERM; $1; sleep 50; echo survived";
    host.world.file("worker", worker);
    let lose = "(sh worker true &); sh worker 'dhlrs rm //main/lost'; true";
    host.world.file("lost", lose);
    let kill = r#"sh worker "kill -KILL $PPID"; true"#;
    host.world.file("killed", kill);
    for job in ["lost", "killed"] {
        // `cat` ends with the last process that has its pipe.
        let line = format!("dhlrs lock //main/{job} --ttl 4s -- sh {job} | cat; echo ended");
        let shown = host.run(&format!("script -qc '{line}' /dev/null")).ok();
        assert!(shown.contains("ended"), "{shown}");
        assert!(!shown.contains("survived"), "{shown}");
    }
}

#[test]
fn fencing_tokens_rise_after_a_start_from_a_backup() {
    let world = crate::world::World::new();
    let token = |options: &[&str]| -> u64 {
        let node = world.serve(options);
        let print = ["--", "printenv", "DHLRS_LOCK_TOKEN"];
        let words = [&["--via", &node.url, "lock", "//main/kiln"][..], &print].concat();
        world.dhlrs(&words).ok().trim().parse().unwrap()
    };
    token(&["--data", "live"]);
    world.dhlrs(&["backup", "live", "saved"]).ok();
    let lost = token(&["--data", "live"]);
    // The jump of the revisions outlasts a restart.
    token(&["--data", "saved"]);
    assert!(token(&["--data", "saved"]) > lost);
}

#[test]
fn a_wait_can_be_zero_and_a_removed_lock_is_no_outage() {
    let host = Host::with("");
    host.run("dhlrs lock //main/gate --wait 0 -- dhlrs lock //main/gate --wait 0s -- true")
        .fails(3);
    let done =
        host.run("dhlrs lock //main/gate --ttl 20s -- sh -c 'dhlrs rm //main/gate; sleep 60'");
    assert!(done.err.contains("removed or replaced"), "{done:?}");
}
