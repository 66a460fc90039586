//! The roster, `control adopt`, and the problems of replicas that cannot sync.

use dhlrs_process_testkit::until;
use serde_json::Value as Json;

use crate::desk::says;
use crate::rooted::{base_and_team, json, keeper, serve};
use crate::status::problems;
use crate::world::{Server, World};

fn copies(world: &World, node: &Server) -> Json {
    json(world, node, &["feeds", "//field"])["copies"].clone()
}

#[track_caller]
fn until_problem(world: &World, node: &Server, kind: &str) {
    until(kind, || problems(world, node).iter().any(|own| own == kind));
}

#[test]
fn absent_copies_stay_listed_over_a_restart() {
    let world = World::new();
    let (_, base, team) = base_and_team(&world);
    let unmet = "cd".repeat(32);
    base.dhlrs(&world, &["grant", "//field", &unmet]).ok();
    until("it is in sync", || {
        copies(&world, &base)[0]["state"] == "in_sync"
    });
    team.kill();
    until("it is absent", || {
        copies(&world, &base)[0]["connected"] == false
    });
    let before = copies(&world, &base);
    assert_eq!(before[0]["node"], "team/main");
    assert_eq!(before[0]["level"], dhlrs::PROTOCOL_VERSION);
    assert_eq!(before[1]["key"], unmet);
    assert_eq!(base.terminate().code, 0);

    let base = keeper(&world, "base/main", &[]);
    assert_eq!(copies(&world, &base), before);
    let shown = base.dhlrs(&world, &["feeds", "//field"]).ok();
    assert!(
        shown
            .lines()
            .any(|line| line.starts_with("copy     team/main") && line.contains("last contact 20")),
        "{shown}"
    );
    let key = before[0]["key"].as_str().unwrap();
    assert_eq!(base.dhlrs(&world, &["revoke", "//field", key]).code, 0);
    assert_eq!(copies(&world, &base)[0]["state"], "revoked");
}

#[test]
fn adopt_names_the_copy_that_it_cuts_off_and_both_sides_report_the_fork() {
    let world = World::new();
    let (store, base, team) = base_and_team(&world);
    until("the name is saved", || {
        std::fs::read_to_string(world.path("base/names")).is_ok_and(|all| all.contains("team/main"))
    });
    world.dhlrs(&["backup", "base", "night"]).ok();
    let lost = "cd".repeat(32);
    base.dhlrs(&world, &["grant", "//field", &lost]).ok();
    until("the record has arrived", || {
        copies(&world, &team)[1]["key"] == lost
    });
    let team_key = team.key.clone();
    assert_eq!(team.terminate().code, 0);
    base.kill();
    std::fs::remove_dir_all(world.path("base")).unwrap();
    std::fs::rename(world.path("night"), world.path("base")).unwrap();

    let base = keeper(&world, "base/main", &["--restored"]);
    until_problem(&world, &base, "adoption_awaited");
    let early = base.dhlrs(&world, &["set", "//field/gate", "1", "--timeout", "5s"]);
    says(&early, 4, &["waiting does not help", "control adopt"]);
    let adopted = base.dhlrs(&world, &["control", "adopt", "--alone", "//field"]);
    let (unheard, writers) = adopted.err.split_once("revocations after").unwrap();
    assert!(unheard.contains("team/main"), "{unheard}");
    assert!(
        writers.contains(&format!("team/main {team_key} may write everything")),
        "{writers}"
    );
    until("it writes", || problems(&world, &base).is_empty());

    let team = serve(&world, "team/main", &store, &["--connect", &base.url]);
    until_problem(&world, &team, "control_forked");
    until_problem(&world, &base, "copy_cut_off");
    let sync = team.dhlrs(&world, &["sync", "//field", "--timeout", "5s"]);
    says(&sync, 3, &["base/main has forked", "--join"]);
    assert_eq!((team.terminate().code, base.terminate().code), (0, 0));
    until_problem(&world, &keeper(&world, "base/main", &[]), "copy_cut_off");
    until_problem(
        &world,
        &serve(&world, "team/main", &store, &[]),
        "control_forked",
    );
}

#[test]
fn one_key_on_two_machines_is_a_problem_at_both_and_at_their_base() {
    let world = World::new();
    let (store, base, team) = base_and_team(&world);
    world.dhlrs(&["backup", "team", "spare"]).ok();
    let twin = world.serve(&[
        "--name",
        "team/main",
        "--data",
        "spare",
        "--store",
        &store,
        "--connect",
        &base.url,
    ]);
    for node in [&base, &team, &twin] {
        until_problem(&world, node, "key_in_use");
    }
}
