//! Guarded writes between real processes.

use std::{collections::BTreeMap, env, process::Command};

use dhlrs::Node;
use dhlrs_process_testkit::{PATIENCE, repetitions};

use crate::world::World;

const WRITERS: usize = 8;
/// Makes a run of the test one of its writers: the node's URL, a space, and the writer's field.
const WRITER: &str = "DHLRS_TEST_WRITER";

/// The updates of each writer.
fn updates() -> u32 {
    repetitions(25, 200)
}

#[tokio::main(flavor = "current_thread")]
async fn add_to(url: &str, field: &str) {
    let node = Node::client(url).unwrap().start().await.unwrap();
    node.connected(PATIENCE).await.unwrap();
    let store = node.store("m/p/main").await.unwrap();
    for _ in 0..updates() {
        let update = store.update("record", |record: Option<BTreeMap<String, u32>>| {
            let mut record = record.unwrap_or_default();
            // All writers share the total, so updates would be lost without compare-and-swap.
            for field in [field, "total"] {
                *record.entry(field.to_owned()).or_default() += 1;
            }
            record
        });
        update
            .timeout(PATIENCE)
            .retry_for(10 * PATIENCE)
            .await
            .unwrap();
    }
}

#[test]
fn eight_processes_update_one_record_and_lose_nothing() {
    if let Ok(writer) = env::var(WRITER) {
        let (url, field) = writer.split_once(' ').unwrap();
        return add_to(url, field);
    }
    let world = World::new();
    let server = world.serve(&["--name", "m/p", "--data", "data"]);
    let writer = |number| {
        let mut writer = Command::new(env::current_exe().unwrap());
        writer.args([
            "--exact",
            "guards::eight_processes_update_one_record_and_lose_nothing",
        ]);
        writer.env(WRITER, format!("{} f{number}", server.url));
        writer.stdout(std::process::Stdio::piped()).spawn().unwrap()
    };
    let writers: Vec<_> = (0..WRITERS).map(writer).collect();
    for writer in writers {
        let output = writer.wait_with_output().unwrap();
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stdout)
        );
    }
    let record = server.dhlrs(&world, &["get", "//main/record"]).ok();
    let mut record: BTreeMap<String, u32> = serde_json::from_str(&record).unwrap();
    assert_eq!(record.remove("total"), Some(WRITERS as u32 * updates()));
    assert_eq!(
        record.into_values().collect::<Vec<_>>(),
        [updates(); WRITERS]
    );
}

#[test]
fn each_command_is_refused_after_a_field_has_changed() {
    let world = World::new();
    let server = world.serve(&["--store", "main", "--store", "field=replicated"]);
    let run = |line: &str| server.dhlrs(&world, &line.split(' ').collect::<Vec<_>>());
    for store in ["main", "field"] {
        for command in [
            "rm //S/o1",
            "set //S/o1 gone",
            "set //S/o1?by me",
            "mv //S/o1 //S/o2",
            "rename //S/o1 o3",
        ] {
            let command = command.replace('S', store);
            run(&format!("rm //{store}/o1")).ok();
            let read = run(&format!("set //{store}/o1.status new")).ok();
            let changed = run(&format!("set //{store}/o1.status paid")).ok();
            let guarded =
                |since: &str| run(&format!("{command} --if-unchanged-since {}", since.trim()));
            let said = format!("o1 has changed since revision {}", read.trim());
            assert!(guarded(&read).fails(3).contains(&said), "{command}");
            let by_rev = run(&format!("{command} --if-rev {}", read.trim()));
            assert!(by_rev.fails(3).contains(&said), "{command}");
            assert!(
                guarded("999")
                    .fails(3)
                    .contains("has not reached revision 999")
            );
            assert!(
                run(&format!("{command} --if-rev 999"))
                    .fails(3)
                    .contains("has not reached")
            );
            assert_eq!(run(&format!("get //{store}/o1.status")).ok(), "paid\n");
            assert_ne!(guarded(&changed).ok(), changed, "{command}");
        }
    }
}

#[test]
fn changed_of_a_fresh_get_is_accepted_as_the_revision() {
    let world = World::new();
    let server = world.serve(&["--store", "main"]);
    let run = |line: &str| server.dhlrs(&world, &line.split(' ').collect::<Vec<_>>());
    run(r#"set //main/list --type json [{"n":1},{"n":2}]"#).ok();
    run(r#"append //main/list --type json {"n":3}"#).ok();
    run("set //main/tags [1,2]").ok();
    run("set //main/o1.pay.card old").ok();
    run("set //main/o1.pay.card new").ok();
    for path in ["o1?by", "o1", "list.#0", "list.1", "tags.1"] {
        run("set //main/o1?by me").ok();
        run(&format!("set //main/o1.pay.card {}", path.len())).ok();
        let read = run(&format!("get //main/{path} --json")).ok();
        let read: serde_json::Value = serde_json::from_str(&read).unwrap();
        run(&format!("set //main/{path} 7 --if-rev {}", read["changed"])).ok();
        run("rm //main/o1").ok();
    }
}
