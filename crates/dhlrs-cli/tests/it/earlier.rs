//! Guarded writes and nodes of releases that know no guards. `cargo xtask compat` runs these tests.

use std::{env, process::Command, time::Duration};

use dhlrs::{Node, RefusalKind, StoreHandle};

use crate::world::{Server, World};

/// The path of the release's program.
const PROGRAM: &str = "DHLRS_EARLIER_PROGRAM";
const PATIENCE: Duration = Duration::from_secs(60);

fn serve_earlier(world: &World, words: &[&str]) -> Server {
    let mut command = Command::new(env::var_os(PROGRAM).unwrap());
    command.env("DHLRS_IDENTITY", world.path("identity"));
    command.args(["serve", "--name", "old/p", "--listen", "ws://127.0.0.1:0"]);
    world.serve_by(command.args(words))
}

async fn store(via: &Server, address: &str) -> (Node, StoreHandle) {
    let node = Node::client(&via.url).unwrap().start().await.unwrap();
    node.connected(PATIENCE).await.unwrap();
    let store = node.remote(&address.parse().unwrap());
    let reached = async {
        while store.get("").await.is_err() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, reached).await.unwrap();
    (node, store)
}

#[tokio::test]
#[ignore = "needs the program of a release"]
async fn passes_guarded_writes_on() {
    let world = World::new();
    let new = world.serve(&["--name", "new/p"]);
    let old = serve_earlier(&world, &["--connect", &new.url]);
    let (_node, store) = store(&old, "new/p/main").await;
    let read = store.set("o1.n", 1).await.unwrap().revision;
    store.set("o1.n", 2).if_unchanged_since(read).await.unwrap();
    let refused = store.remove("o1").if_unchanged_since(read).await;
    assert_eq!(
        refused.unwrap_err().refusal(),
        Some(RefusalKind::PreconditionFailed)
    );
    assert_eq!(store.get_as("o1.n").await.unwrap(), Some(2_i64));
}

#[tokio::test]
#[ignore = "needs the program of a release"]
async fn refuses_a_guarded_write_and_takes_the_plain_ones_behind_it() {
    let world = World::new();
    let old = serve_earlier(&world, &["--data", "data"]);
    let (_node, store) = store(&old, "old/p/main").await;
    let read = store.set("kept", 1).await.unwrap().revision;
    // All are sent before the first is answered.
    let writes = (0..60).map(|n| match n % 3 {
        0 => store
            .remove("kept")
            .if_unchanged_since(read)
            .timeout(PATIENCE)
            .into_future(),
        _ => store.set("n", n).timeout(PATIENCE).into_future(),
    });
    let mut revision = read.number;
    let answers = futures_util::future::join_all(writes).await;
    for (n, answer) in answers.into_iter().enumerate() {
        if n % 3 == 0 {
            let error = answer.unwrap_err();
            assert!(!error.outcome_unknown());
            let said =
                "the write has a guard, and old/p cannot decode the request: upgrade dhlrs there";
            assert_eq!(error.message(), said);
        } else {
            revision += 1;
            assert_eq!(answer.unwrap().revision.number, revision);
        }
    }
    assert_eq!(store.get_as("kept").await.unwrap(), Some(1_i64));
    let refused = old.dhlrs(&world, &["rm", "//main/kept", "--if-unchanged-since", "1"]);
    assert!(refused.fails(3).contains("older version of dhlrs"));
    for words in [
        ["set", "//main/kept", "1", "--confirm"],
        ["attachments", "prune", "//main", "--dry-run"],
    ] {
        assert!(
            old.dhlrs(&world, &words)
                .fails(3)
                .contains("upgrade dhlrs there")
        );
    }
}
