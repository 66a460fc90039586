//! The order of frames.

use std::sync::Arc;
use std::time::Duration;

use dhlrs_transport::{Channel, TransportErrorKind};
use tokio::task::JoinSet;

use crate::Pair;
use crate::frames::{next_number, number, numbered};
use crate::run::{is_lossless, messages, volume};

const SOURCES: u64 = 4;

pub async fn order_is_kept_on_four_channels(pair: Pair) {
    let site = pair.listen().await;
    let each = messages() / 40;
    let mut work = JoinSet::new();
    for _ in 0..SOURCES {
        let (near, far) = site.connect().await;
        if !is_lossless("order_is_kept_on_four_channels", &*near) {
            return;
        }
        work.spawn(async move {
            for number in 0..each {
                let _receipt = near.send(numbered(number, 100)).await.unwrap();
            }
            near
        });
        work.spawn(async move {
            for number in 0..each {
                assert_eq!(next_number(&*far).await, number);
            }
            far
        });
    }
    work.join_all().await;
}

pub async fn order_is_kept_for_each_of_four_tasks(pair: Pair) {
    let (_site, (near, far)) = pair.connected().await;
    if !is_lossless("order_is_kept_for_each_of_four_tasks", &*near) {
        return;
    }
    let near: Arc<dyn Channel> = Arc::from(near);
    let each = messages() / 40;
    let mut sources = JoinSet::new();
    for source in 0..SOURCES {
        let near = Arc::clone(&near);
        sources.spawn(async move {
            for number in 0..each {
                let _receipt = near
                    .send(numbered(number * SOURCES + source, 16))
                    .await
                    .unwrap();
            }
        });
    }
    let mut due = [0; SOURCES as usize];
    for _ in 0..each * SOURCES {
        let number = next_number(&*far).await;
        let due = &mut due[usize::try_from(number % SOURCES).unwrap()];
        assert_eq!(number / SOURCES, *due);
        *due += 1;
    }
    sources.join_all().await;
}

/// Frames bypass the queue until the buffers are full, and then go through the queue.
pub async fn frames_without_and_with_the_queue_keep_their_order(pair: Pair) {
    const FRAMES: u64 = 2_000;
    let (_site, (near, far)) = pair.connected().await;
    if !is_lossless("frames_without_and_with_the_queue_keep_their_order", &*near) {
        return;
    }
    let bytes = volume(&*near, 8 << 10) as usize;
    let writer = tokio::spawn(async move {
        for number in (0..FRAMES).step_by(2) {
            let frames = [number, number + 1].map(|number| numbered(number, bytes));
            if !near.write_now(&frames) {
                for frame in frames {
                    let _receipt = near.send(frame).await.unwrap();
                }
            }
        }
        near.close(Duration::from_secs(10)).await.unwrap();
    });
    let mut due = 0;
    while due < FRAMES {
        assert_eq!(next_number(&*far).await, due);
        due += 1;
        while let Some(frame) = far.try_recv() {
            assert_eq!(number(&frame), due);
            due += 1;
        }
        if due % 100 == 0 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
    let end = far.recv().await.unwrap_err();
    assert_eq!(end.kind(), TransportErrorKind::Closed);
    writer.await.unwrap();
}

/// Sends more data than the buffers can hold, so two ends that only sent would block each other.
pub async fn both_directions_flow_at_once(pair: Pair) {
    const FRAMES: u64 = 512;
    let (_site, (near, far)) = pair.connected().await;
    if !is_lossless("both_directions_flow_at_once", &*near) {
        return;
    }
    let bytes = volume(&*near, 32 << 10) as usize;
    let send = |channel: &Arc<dyn Channel>| {
        let channel = Arc::clone(channel);
        async move {
            for number in 0..FRAMES {
                let _receipt = channel.send(numbered(number, bytes)).await.unwrap();
            }
        }
    };
    let receive = |channel: &Arc<dyn Channel>| {
        let channel = Arc::clone(channel);
        async move {
            for number in 0..FRAMES {
                assert_eq!(next_number(&*channel).await, number);
            }
        }
    };
    let (near, far) = (Arc::from(near), Arc::from(far));
    let mut work = JoinSet::new();
    work.spawn(send(&near));
    work.spawn(send(&far));
    work.spawn(receive(&near));
    work.spawn(receive(&far));
    work.join_all().await;
}
