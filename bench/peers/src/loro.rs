//! Loro.

use loro::{Container, ExportMode, LoroDoc, LoroMap, ValueOrContainer};

use crate::peer::{Failure, Peer, split};

pub(crate) struct Loro {
    doc: LoroDoc,
    root: LoroMap,
}

impl Loro {
    fn of(doc: LoroDoc) -> Self {
        let root = doc.get_map("root");
        Self { doc, root }
    }
}

fn inside(map: &LoroMap, label: &str) -> Option<LoroMap> {
    match map.get(label)? {
        ValueOrContainer::Container(Container::Map(map)) => Some(map),
        _ => None,
    }
}

impl Peer for Loro {
    fn new(author: u64) -> Self {
        let doc = LoroDoc::new();
        // The only way to fail is an open transaction.
        let _ = doc.set_peer_id(author);
        Self::of(doc)
    }

    fn set(&mut self, sets: &[(String, i64)]) -> Result<Vec<u8>, Failure> {
        let before = self.doc.oplog_vv();
        for (path, value) in sets {
            let (bags, label) = split(path);
            let mut at = self.root.clone();
            for bag in bags {
                at = match inside(&at, bag) {
                    Some(map) => map,
                    None => at.insert_container(bag, LoroMap::new())?,
                };
            }
            at.insert(label, *value)?;
        }
        self.doc.commit();
        Ok(self.doc.export(ExportMode::updates(&before))?)
    }

    fn apply(&mut self, update: &[u8]) -> Result<(), Failure> {
        self.doc.import(update)?;
        Ok(())
    }

    fn get(&self, path: &str) -> Option<i64> {
        let (mut bags, label) = split(path);
        let bag = bags.try_fold(self.root.clone(), |at, bag| inside(&at, bag))?;
        match bag.get(label)? {
            ValueOrContainer::Value(value) => value.into_i64().ok(),
            ValueOrContainer::Container(_) => None,
        }
    }

    fn save(&mut self) -> Result<Vec<u8>, Failure> {
        Ok(self.doc.export(ExportMode::Snapshot)?)
    }

    fn load(saved: &[u8]) -> Result<Self, Failure> {
        Ok(Self::of(LoroDoc::from_snapshot(saved)?))
    }
}
