//! Six clients add 1 to a number under a lock, while holders are stopped and members are killed.

use std::collections::BTreeSet;
use std::fs::File;
use std::time::Duration;

use dhlrs_cluster::{Cluster, ClusterErrorKind};
use dhlrs_process_testkit::PATIENCE;

use super::crew::{Crew, note, numbers, signal, test_with};

/// At each multiple of `stop_every`, the holder is stopped between its read and its write. Halfway, a member is killed.
async fn add(cluster: &Cluster, total: u64, stop_every: u64, is_fenced: bool) {
    let (lock, map) = (
        cluster.dlock("l").await.unwrap(),
        cluster.dhashmap::<u8, u64>("m").await.unwrap(),
    );
    loop {
        let guard = lock.lock().await.unwrap();
        let Ok(old) = map.get(0).await else { continue };
        let (to, token) = (old.unwrap_or(0) + 1, guard.token());
        if to > total {
            return note(&format!("done {}", to - 1));
        }
        // The kill before a stop must not hit the stopped holder.
        while to % stop_every == 0 && File::open(format!("killed-before-{to}")).is_err() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        let stops = to % stop_every == 0 && File::create_new(format!("stop-{to}")).is_ok();
        if stops {
            // The test sends both signals, so that SIGSTOP cannot come after SIGCONT.
            note(&format!("stop {} {to}", std::process::id()));
            while File::open(format!("go-{to}")).is_err() {
                std::thread::sleep(Duration::from_millis(10));
            }
        }
        note(&format!("try {to} {token}"));
        let written = loop {
            if is_fenced {
                break map.insert(0, to).fenced(&guard).timeout(PATIENCE).await;
            }
            // The lost update shows only if the stale write is known to be applied.
            if let Ok(old) = map.insert(0, to).await {
                break Ok(old);
            }
        };
        match written {
            Ok(_) => note(&format!("applied {to} {token}")),
            Err(error) if error.kind() == ClusterErrorKind::OutcomeUnknown => {}
            Err(_) => note(&format!("refused {to} {token}")),
        }
        if stops {
            note(&format!("resumed {to}"));
        }
    }
}

/// Returns the journal, and the number at the end.
async fn disturb(mut crew: Crew, stop_every: u64) -> (String, u64) {
    let cluster = crew.start(3).await;
    let (mut stops, mut continued, mut kills) = (0, 0, 0);
    loop {
        let journal = crew.journal().await;
        let has_passed = |number| numbers(&journal, "try").iter().any(|add| add[0] > number);
        if let Some(stopped) = numbers(&journal, "stop").get(continued) {
            if stops == continued {
                signal(stopped[0] as u32, "-STOP");
                stops += 1;
            }
            // The lock has passed on when another client has read the holder's next number.
            if has_passed(stopped[1]) || !numbers(&journal, "done").is_empty() {
                File::create(crew.path(&format!("go-{}", stopped[1]))).unwrap();
                signal(stopped[0] as u32, "-CONT");
                continued += 1;
            }
        } else if numbers(&journal, "resumed").len() < continued {
            // Neither a kill nor the end may come before the stale write.
        } else if has_passed(kills * stop_every + stop_every / 2) {
            crew.kill(kills as usize % 3);
            kills += 1;
            File::create(crew.path(&format!("killed-before-{}", kills * stop_every))).unwrap();
        } else if numbers(&journal, "done").len() >= 6 {
            assert!(continued > 0 && kills > 0);
            let map = cluster.dhashmap::<u8, u64>("m").await.unwrap();
            return (
                crew.journal().await,
                map.get(0).timeout(PATIENCE).await.unwrap().unwrap(),
            );
        }
    }
}

fn adds(total: u64, stop_every: u64, is_fenced: bool) {
    let work = async |cluster: &Cluster, _| {
        tokio::join!(
            add(cluster, total, stop_every, is_fenced),
            add(cluster, total, stop_every, is_fenced)
        );
    };
    test_with(work, async |crew| {
        let (journal, number) = disturb(crew, stop_every).await;
        let (mut applied, refused) = (numbers(&journal, "applied"), numbers(&journal, "refused"));
        applied.sort_unstable();
        let has_lost_update = applied.windows(2).any(|pair| pair[0][0] == pair[1][0]);
        assert_eq!(has_lost_update, !is_fenced);
        if is_fenced {
            assert!(
                applied.is_sorted_by(|one, next| one[1] < next[1]),
                "a token has fallen"
            );
            let tried = numbers(&journal, "try")
                .into_iter()
                .filter(|add| !refused.contains(add));
            assert_eq!(
                tried.map(|add| add[0]).collect::<BTreeSet<_>>(),
                (1..=number).collect()
            );
            assert_eq!(number, total);
            assert!(!refused.is_empty(), "no stopped holder was refused");
        }
    });
}

#[test]
fn three_hundred_fenced_adds_lose_none() {
    adds(300, 120, true);
}

#[test]
fn without_the_fence_an_update_is_lost() {
    adds(150, 120, false);
}

#[test]
#[ignore = "the long form"]
fn ten_thousand_fenced_adds_lose_none() {
    adds(10_000, 400, true);
}
