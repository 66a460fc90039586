//! Loro.

use loro::{Container, ExportMode, LoroDoc, LoroMap, ValueOrContainer};
use serde_json::{Map, Value};

use crate::peer::{Failure, Peer, split};
use crate::timer::Timer;

/// About as many records as an import of dhlrs sends at once.
const TRANSACTION_RECORDS: usize = 1_000;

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

/// Returns the time in ns to import a file of records, each as a map, and the time until a new document shows them all.
pub(crate) fn records(file: &str) -> Result<String, Failure> {
    let begun = Timer::begin();
    let records: Map<String, Value> = serde_json::from_slice(&std::fs::read(file)?)?;
    let writer = Loro::new(1);
    let orders = writer.root.insert_container("orders", LoroMap::new())?;
    for (number, (label, record)) in records.iter().enumerate() {
        let map = orders.insert_container(label, LoroMap::new())?;
        for (name, value) in record.as_object().ok_or("a record is not an object")? {
            match (value, value.as_i64()) {
                (Value::String(text), _) => map.insert(name, text.as_str())?,
                (Value::Bool(flag), _) => map.insert(name, *flag)?,
                (_, Some(int)) => map.insert(name, int)?,
                _ => map.insert(name, value.as_f64().ok_or("a field is not a scalar")?)?,
            }
        }
        if (number + 1) % TRANSACTION_RECORDS == 0 {
            writer.doc.commit();
        }
    }
    writer.doc.commit();
    // A program would store these bytes, as a node writes its log.
    let stored = writer.doc.export(ExportMode::all_updates())?;
    let import_us = begun.elapsed_us();

    let begun = Timer::begin();
    let reader = Loro::new(2);
    reader.doc.import(&stored)?;
    // loro decodes a container when it is first read, and a replica shows its whole tree.
    let shown = reader.doc.get_deep_value();
    let sync_us = begun.elapsed_us();
    if shown != writer.doc.get_deep_value() {
        return Err("the records have not arrived".into());
    }
    Ok(format!("{:.0} {:.0}", import_us * 1e3, sync_us * 1e3))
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
