//! Yrs.

use yrs::updates::decoder::Decode;
use yrs::{Any, Doc, Map, MapPrelim, MapRef, Out, ReadTxn, StateVector, Transact, Update};

use crate::peer::{Failure, Peer, split};

pub(crate) struct Yrs {
    doc: Doc,
    root: MapRef,
}

impl Yrs {
    fn of(doc: Doc) -> Self {
        let root = doc.get_or_insert_map("root");
        Self { doc, root }
    }
}

fn inside<T: ReadTxn>(map: &MapRef, txn: &T, label: &str) -> Option<MapRef> {
    match map.get(txn, label)? {
        Out::YMap(map) => Some(map),
        _ => None,
    }
}

impl Peer for Yrs {
    fn new(author: u64) -> Self {
        Self::of(Doc::with_client_id(author))
    }

    fn set(&mut self, sets: &[(String, i64)]) -> Result<Vec<u8>, Failure> {
        let mut txn = self.doc.transact_mut();
        for (path, value) in sets {
            let (bags, label) = split(path);
            let mut at = self.root.clone();
            for bag in bags {
                at = match inside(&at, &txn, bag) {
                    Some(map) => map,
                    None => at.insert(&mut txn, bag, MapPrelim::default()),
                };
            }
            at.insert(&mut txn, label, *value);
        }
        Ok(txn.encode_update_v1())
    }

    fn apply(&mut self, update: &[u8]) -> Result<(), Failure> {
        let mut txn = self.doc.transact_mut();
        txn.apply_update(Update::decode_v1(update)?)?;
        Ok(())
    }

    fn get(&self, path: &str) -> Option<i64> {
        let txn = self.doc.transact();
        let (mut bags, label) = split(path);
        let bag = bags.try_fold(self.root.clone(), |at, bag| inside(&at, &txn, bag))?;
        match bag.get(&txn, label)? {
            Out::Any(Any::Number(number)) => number.to_string().parse().ok(),
            _ => None,
        }
    }

    fn save(&mut self) -> Result<Vec<u8>, Failure> {
        let txn = self.doc.transact();
        Ok(txn.encode_state_as_update_v1(&StateVector::default()))
    }

    fn load(saved: &[u8]) -> Result<Self, Failure> {
        let mut opened = Self::new(3);
        opened.apply(saved)?;
        Ok(opened)
    }
}
