//! Disks that fail, fill up, lose power or are damaged.

use std::path::Path;

use dhlrs_raft::{RaftErrorKind, recover};
use dhlrs_storage::{DataDir, Fault, MemoryVfs, Survival, Vfs};
use dhlrs_wire::Reply;

use crate::group::{Group, SMALL_BYTES, large, run, set, until, wait_ms};

const WRITES: u64 = 8;

fn files(disk: &MemoryVfs, suffix: &str) -> Vec<String> {
    let names = disk
        .list(Path::new("data/stores/shop"))
        .unwrap()
        .into_iter()
        .map(|entry| entry.name);
    names
        .filter(|name| name.ends_with(suffix))
        .map(|name| format!("data/stores/shop/{name}"))
        .collect()
}

/// Writes with a pause after each, in which a checkpoint can be taken.
async fn fill(group: &Group, leader: usize, session: [u8; 16]) -> Vec<u64> {
    for counter in 1..=WRITES {
        group
            .write(
                leader,
                set(session, counter, &counter.to_string(), &large()),
            )
            .await;
        wait_ms(60).await;
    }
    (1..=WRITES).collect()
}

/// One member founds a group, writes, loses power, and must have all writes. Returns the operations until the loss.
async fn short_run(fault: Option<(u64, Fault)>) -> u64 {
    let (mut group, disk) = (Group::new(1), MemoryVfs::new());
    group.options.checkpoint_bytes_min = 2_000;
    fault.inspect(|(operation, fault)| disk.fail(*operation, *fault));
    group.disks.insert(0, disk.clone());
    if let Err(error) = group.start(0).await {
        assert_eq!(error.kind(), RaftErrorKind::Storage, "{fault:?}: {error}");
        group.start(0).await.unwrap();
    }
    let session = group.open_session(group.leader(&[0]).await).await;
    let written = fill(&group, 0, session).await;
    let operations = disk.counts().operations;
    group.crash(0, Survival::Torn { seed: operations });
    group
        .start(0)
        .await
        .unwrap_or_else(|error| panic!("{fault:?}: {error}"));
    group.all_have(&written).await;
    assert!(fault.is_some() || !files(&group.disks[&0], ".checkpoint").is_empty());
    operations
}

#[test]
fn each_fault_at_each_operation_loses_nothing() {
    let operations = run(short_run(None));
    assert!(operations > 50, "{operations}");
    for fault in [Fault::Full, Fault::Io, Fault::ShortWrite, Fault::Sync] {
        for operation in 1..=operations {
            run(short_run(Some((operation, fault))));
        }
    }
}

#[test]
fn a_leader_with_a_full_disk_gives_way_and_catches_up_without_a_restart() {
    run(async {
        let (group, [leader, a, b], session) = Group::of_three().await;
        group.disks[&leader].set_capacity_bytes(Some(0));
        let first = group
            .answer(group.ask(leader, set(session, 1, "first", "1")))
            .await;
        assert!(matches!(first, Ok(Reply::Written(_))) || first.unwrap_err().outcome_unknown());
        let next = group.leader(&[a, b]).await;
        group.write(next, set(session, 1, "first", "1")).await;
        group.write(next, set(session, 2, "second", "2")).await;
        wait_ms(60_000).await;
        let status = group.member(leader).status();
        assert!(status.log_failure.unwrap().contains("disk full") && !status.leads);
        group.disks[&leader].set_capacity_bytes(None);
        group.all_have(&["first", "second"]).await;
    });
}

#[test]
fn a_member_that_crashes_while_it_installs_a_snapshot_opens_and_catches_up() {
    run(async {
        let mut group = Group::new(3);
        group.options.checkpoint_bytes_min = 1_000;
        let ([leader, ..], session) = group.start_three().await;
        let written = fill(&group, leader, session).await;
        // A new member installs no entries before the snapshot, so each of its operations belongs to the installation.
        for survived in 0.. {
            group.start(3).await.unwrap();
            let disk = group.disks[&3].clone();
            let last = disk.counts().operations + survived;
            (last + 1..last + 1_000).for_each(|operation| disk.fail(operation, Fault::Io));
            let has_ended = || disk.counts().operations > last || group.copy(3).0 == WRITES;
            until("it has failed, or is done", || has_ended().then_some(())).await;
            let is_done = group.copy(3).0 == WRITES;
            group.crash(3, Survival::Torn { seed: survived });
            group.start(3).await.unwrap();
            group.all_have(&written).await;
            assert!(!files(&group.disks[&3], ".checkpoint").is_empty());
            group.crash(3, Survival::SyncedOnly);
            group.disks.remove(&3);
            if is_done {
                assert!(survived > 5, "{survived}");
                break;
            }
        }
    });
}

#[test]
fn a_damaged_log_or_checkpoint_says_to_delete_the_directory() {
    for (suffix, is_deleted) in [
        (".checkpoint", false),
        (".checkpoint", true),
        (".log", true),
    ] {
        run(async {
            let mut group = Group::new(1);
            group.options.checkpoint_bytes_min = 2_000;
            group.start(0).await.unwrap();
            fill(
                &group,
                0,
                group.open_session(group.leader(&[0]).await).await,
            )
            .await;
            group.crash(0, Survival::SyncedOnly);
            let disk = &group.disks[&0];
            let file = files(disk, suffix).pop().unwrap();
            match is_deleted {
                true => disk.remove(file.as_ref()).unwrap(),
                false => disk
                    .overwrite(
                        file.as_ref(),
                        disk.read(file.as_ref()).unwrap()[..100].to_vec(),
                    )
                    .unwrap(),
            }
            let error = group.start(0).await.unwrap_err();
            assert_eq!(error.kind(), RaftErrorKind::Damaged, "{suffix}: {error}");
            assert!(
                error.to_string().contains("delete the directory data;"),
                "{error}"
            );
        });
    }
}

#[test]
fn a_recovered_member_has_its_data_a_higher_revision_and_no_old_session() {
    run(async {
        let (mut group, [leader, a, b], session) = Group::of_three().await;
        group.write(leader, set(session, 1, "kept", "1")).await;
        group.settle().await;
        for at in [leader, a, b] {
            group.crash(at, Survival::SyncedOnly);
        }
        let disk = &group.disks[&a];
        recover(
            disk,
            DataDir::open_existing(disk.clone(), "data").unwrap(),
            5_000,
        )
        .unwrap();
        group.start(a).await.unwrap();
        group.leader(&[a]).await;
        assert!(
            group
                .answer(group.ask(a, set(session, 2, "late", "2")))
                .await
                .is_err()
        );
        let session = group.open_session(a).await;
        assert_eq!(group.write(a, set(session, 1, "new", "3")).await, 5_001);

        // A former member is reported, and never joins.
        group.start(b).await.unwrap();
        wait_ms(5_000).await;
        assert_eq!(group.member(a).status().strangers.len(), 1);
        assert_eq!(
            (group.copy(a).1, group.member(a).status().voters),
            (vec!["kept".to_owned(), "new".to_owned()], 1)
        );
    });
}

/// A group whose leader has crashed after it noticed the rollback of the second member. Only the leader has the write `kept`.
async fn after_a_rollback() -> (Group, [usize; 3]) {
    let (mut group, [leader, back, other], session) = Group::of_three().await;
    let snapshot = group.disks[&back].duplicate();
    group.let_pass(move |_, to, bytes| to != other || bytes < SMALL_BYTES);
    group.write(leader, set(session, 1, "kept", &large())).await;
    group.let_pass(|_, _, bytes| bytes < SMALL_BYTES);
    group.disks.insert(back, snapshot);
    group.crash(back, Survival::SyncedOnly);
    group.start(back).await.unwrap();
    wait_ms(1_000).await;
    assert!(
        group
            .problems(leader)
            .contains(&format!("host/{back} was rolled back"))
    );
    assert!(group.problems(back).contains("this member was rolled back"));

    group.crash(leader, Survival::SyncedOnly);
    group.heal();
    (group, [leader, back, other])
}

#[test]
fn a_rolled_back_member_is_reported_and_elects_no_leader_that_lacks_its_lost_write() {
    for restarts in [false, true] {
        run(async {
            let (mut group, [leader, back, other]) = after_a_rollback().await;
            if restarts {
                group.crash(back, Survival::SyncedOnly);
                group.start(back).await.unwrap();
            }
            wait_ms(20_000).await;
            assert!(
                [back, other]
                    .iter()
                    .all(|at| !group.member(*at).status().leads)
            );
            group.start(leader).await.unwrap();
            group.all_have(&["kept"]).await;
        });
    }
}

#[test]
fn a_rolled_back_member_votes_again_without_its_floor_file() {
    run(async {
        let (mut group, [_, back, other]) = after_a_rollback().await;
        group.crash(back, Survival::SyncedOnly);
        let disk = &group.disks[&back];
        disk.remove(files(disk, ".floor")[0].as_ref()).unwrap();
        // This election loses a committed entry. A member that remembers the commit would fail an assertion of openraft.
        group.crash(other, Survival::SyncedOnly);
        group.start(other).await.unwrap();
        group.start(back).await.unwrap();
        wait_ms(20_000).await;
        assert!(
            [back, other]
                .iter()
                .any(|at| group.member(*at).status().leads)
        );
    });
}

#[test]
fn a_rolled_back_member_can_be_verified_backed_up_and_recovered() {
    run(async {
        let (mut group, [_, back, _]) = after_a_rollback().await;
        group.crash(back, Survival::SyncedOnly);
        let disk = &group.disks[&back];
        let open = |path| DataDir::open_existing(disk.clone(), path).unwrap();
        open("data")
            .back_up("backup".as_ref(), &[], &mut |_| {})
            .unwrap();
        for path in ["data", "backup"] {
            assert!(
                open(path)
                    .inspect("shop", |_| {})
                    .unwrap()
                    .damaged
                    .is_empty()
            );
            let recovered = recover(disk, open(path), 0).unwrap();
            assert_eq!(recovered.was_rolled_back, path == "data");
        }
        group.start(back).await.unwrap();
        group.leader(&[back]).await;
        assert!(!group.problems(back).contains("rolled back"));
    });
}
