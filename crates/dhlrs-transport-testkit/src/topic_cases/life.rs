//! Cases for the release of a topic's resources.

use std::time::Duration;

use dhlrs_transport::{Keeps, ReadFrom, Reading};
use tokio::runtime::Handle;

use crate::TopicSite;
use crate::cases::no_task_is_left;
use crate::site::append;

pub async fn a_dropped_topic_leaves_no_task(site: TopicSite) {
    let before = Handle::current().metrics().num_alive_tasks();
    for breaks in [false, true] {
        let topic = site.open(Keeps::Replicas).await;
        append(&*topic, 0..100).await;
        let mut records = topic.read(ReadFrom::Start).await.unwrap();
        while records.next().await.unwrap() != Reading::End {}
        let waiting = tokio::time::timeout(Duration::from_millis(50), records.next()).await;
        assert!(waiting.is_err(), "{waiting:?}");
        if let Some(broker) = site.faults.as_ref().filter(|_| breaks) {
            broker.stop().await;
        }
        drop((topic, records));
        no_task_is_left(before).await;
    }
}
