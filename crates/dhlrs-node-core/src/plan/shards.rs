//! Extends the forwards and publications of a cluster's store to its further shards.

use dhlrs_path::Path;
use dhlrs_store::cluster_layout::MAPS;

use crate::config::outlets::is_mqtt;
use crate::config::store_options::StoreOptions;

/// Copies each forward that reaches the maps to the further shards, unless a shard has a forward with that pattern. The
/// copies are not saved, so that one `setup drop` ends a forward in all shards. The limit of the backlogs is copied too.
pub(super) fn spread_forwards(stores: &mut [StoreOptions]) {
    let mut shards = stores
        .iter_mut()
        .filter(|options| options.kind.cluster().is_some());
    let Some(first) = shards.next() else { return };
    let maps = Path::parse(MAPS).unwrap_or_default();
    let running = first.forwards.len() - first.outlets.paused;
    for shard in shards {
        shard.backlog_bytes_max = shard.backlog_bytes_max.or(first.backlog_bytes_max);
        let own = shard.forwards.clone();
        for (index, forward) in first.forwards.iter().enumerate() {
            if !forward.covered().intersects_subtree(&maps)
                || own.iter().any(|own| own.pattern == forward.pattern)
            {
                continue;
            }
            let position = shard.forwards.len() - shard.outlets.paused;
            let (from, to) = (&first.outlets, &mut shard.outlets);
            shard.forwards.insert(position, forward.clone());
            to.modes.insert(position, from.modes[index]);
            to.records.insert(position, from.records[index].clone());
            if from.starting_now.contains(forward) {
                to.starting_now.push(forward.clone());
            }
            to.paused += usize::from(index >= running);
        }
    }
}

/// Copies each publication that reaches the maps to the further shards, unless a shard publishes that pattern. A topic has one
/// publisher, so shard N gets the topic `TOPIC-shard-N`. With MQTT, each record has its own topic.
pub(super) fn spread_publications(stores: &mut [StoreOptions]) {
    let mut shards = stores
        .iter_mut()
        .filter(|options| options.kind.cluster().is_some());
    let Some(first) = shards.next() else { return };
    let maps = Path::parse(MAPS).unwrap_or_default();
    for (number, shard) in (1..).zip(shards) {
        let own = shard.publications.clone();
        for (pattern, url) in &first.publications {
            if pattern.intersects_subtree(&maps) && own.iter().all(|(own, _)| own != pattern) {
                let (topic, options) = url.split_at(url.find('?').unwrap_or(url.len()));
                let url = if is_mqtt(url) {
                    url.clone()
                } else {
                    format!("{topic}-shard-{number}{options}")
                };
                shard.publications.push((pattern.clone(), url));
            }
        }
    }
}
