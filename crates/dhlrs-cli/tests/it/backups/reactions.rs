//! A restore does not trigger rule reactions again.

use super::Host;
use crate::desk::says;
use crate::world::World;

const BILLING: &str = r#"
fact Bill(sent) at "main/bills.{id}"
fact Alarm(level) at "main/alarms.{id}"
rule "bill" when v: Visit() then put Bill(id: v.id, sent: true)
rule "ring" when a: Alarm(level > 1) then log "alarm"
"#;
const CHAINED: &str = r#"
fact Stay(nights) at "main/visits.{id}"
fact Visit(id) key id
rule "visit" when s: Stay() then emit Visit(id: s.id)
"#;
const LAYOUTS: [&str; 4] = [
    "--store main --store desk=rules:direct.rules",
    "--store main=replicated --store desk=rules:direct.rules,reacts=here",
    "--store main --store first=rules:first.rules --store desk=rules:second.rules",
    "STRONG --store desk=rules:direct.rules,reacts=//main",
];
const RESTORE: &str = "dhlrs restore //main/visits --from saved";

fn hotel(options: &str) -> Host {
    let world = World::new();
    for (file, place) in [
        ("direct.rules", "main/visits"),
        ("second.rules", "first/Visit"),
    ] {
        world.file(
            file,
            format!("fact Visit(nights) at \"{place}.{{id}}\"{BILLING}"),
        );
    }
    world.file("first.rules", CHAINED);
    Host::on(world, "data", options)
}

/// A visit was billed, and is removed with its bill. The backup `saved` has it.
fn after_a_wrong_removal(options: &str) -> Host {
    let host = hotel(options);
    visit(&host, "old");
    host.run("dhlrs backup data saved; dhlrs rm //main/visits; dhlrs rm //main/bills; dhlrs wait //desk/fired.bill --missing --timeout 60s").ok();
    host
}

fn visit(host: &Host, id: &str) {
    host.run(&format!("dhlrs set //main/visits.{id}.nights 2 --timeout 60s; dhlrs wait //main/bills.{id} --timeout 60s")).ok();
}

fn bills_only_new_visits(host: &Host) {
    // A due match could come after the first of them, but not after the second.
    visit(host, "new");
    visit(host, "newer");
    host.run("dhlrs get //main/visits.old.nights").ok();
    host.run("dhlrs get //main/bills.old").fails(1);
}

#[test]
fn restored_matches_count_as_handled_unless_they_are_to_react() {
    for options in LAYOUTS {
        let host = after_a_wrong_removal(options);
        for more in ["--dry-run", ""] {
            let done = host.run(&format!("{RESTORE} {more}"));
            says(&done, 0, &["as already handled: desk/bill"]);
            assert!(!done.err.contains("desk/ring"), "{options}");
        }
        bills_only_new_visits(&host);
        let again = host.run(&format!(
            "dhlrs rm //main/visits; {RESTORE} --react; dhlrs wait //main/bills.old --timeout 60s"
        ));
        says(&again, 0, &["react to restored matches: desk/bill"]);
    }
}

#[test]
fn a_crash_before_the_rules_have_seen_a_restore_repeats_nothing() {
    for options in LAYOUTS {
        let Host { node, world } = after_a_wrong_removal(options);
        node.kill();
        let stores = if options.contains("STRONG") {
            "data/main/1/node/stores"
        } else {
            "data/stores"
        };
        let move_rules = |world: &World, from: &str, to: &str| {
            for store in ["desk", "first"]
                .into_iter()
                .filter(|store| options.contains(store))
            {
                let [from, to] = [from, to].map(|dir| world.path(&format!("{dir}/{store}")));
                std::fs::rename(from, to).unwrap();
            }
        };
        move_rules(&world, stores, ".");
        let host = Host::on(world, "data", options.split(" --store").next().unwrap());
        host.run(&format!("{RESTORE} --timeout 60s")).ok();
        host.node.kill();
        move_rules(&host.world, ".", stores);
        bills_only_new_visits(&Host::on(host.world, "data", options));
    }
}

#[test]
fn a_restore_at_a_replica_names_the_rules_that_react_elsewhere() {
    let host = hotel("--store main=replicated --store desk=rules:direct.rules,reacts=far/main");
    host.run(
        "dhlrs set //main/visits.old.nights 2; dhlrs backup data saved; dhlrs rm //main/visits",
    )
    .ok();
    says(&host.run(RESTORE), 0, &["as already handled: desk/bill"]);
}

const ADMIT_CLERK: &str = "dhlrs access add $(dhlrs key --identity clerk)=clerk write main/visits";

#[test]
fn only_a_key_that_may_write_the_rules_keeps_them_from_reacting() {
    let host = after_a_wrong_removal(&format!("{} --access keys", LAYOUTS[0]));
    let restore = format!("{RESTORE} --identity clerk");
    for grant in [ADMIT_CLERK, "dhlrs access add clerk write main"] {
        host.run(grant).ok();
        says(
            &host.run(&restore),
            3,
            &["may not suppress rule reactions", "the option `react`"],
        );
    }
    host.run("dhlrs access add clerk write desk").ok();
    host.run(&restore).ok();
    bills_only_new_visits(&host);
}

#[test]
fn a_key_restores_its_own_branch_at_a_node_without_rules() {
    let host = Host::with("--access keys");
    host.run("dhlrs set //main/visits.old 2; dhlrs backup data saved; dhlrs rm //main/visits")
        .ok();
    host.run(&format!("{ADMIT_CLERK}; {RESTORE} --identity clerk"))
        .ok();
    assert_eq!(host.run("dhlrs get //main/visits.old").ok(), "2\n");
}

#[test]
fn the_forward_of_a_limited_key_delivers_a_restore_and_the_rules_react() {
    let host = hotel(&format!("{} --name hotel/main --access keys", LAYOUTS[0]));
    host.run(ADMIT_CLERK).ok();
    let world = World::new();
    std::fs::create_dir(world.path("data")).unwrap();
    std::fs::copy(host.world.path("clerk"), world.path("data/identity")).unwrap();
    let options = format!(
        "--name clerk/main --connect {} --forward main/visits.**=hotel/main/main/visits",
        host.node.url
    );
    let clerk = Host::on(world, "data", &options);
    clerk
        .run(
            "dhlrs set //main/past.old.nights 2; dhlrs restore //main/past --from data --to visits",
        )
        .ok();
    host.run("dhlrs wait //main/bills.old --timeout 60s").ok();
}
