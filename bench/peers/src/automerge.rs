//! Automerge.

use automerge::transaction::Transactable;
use automerge::{AutoCommit, ObjId, ObjType, ROOT, ReadDoc, Value};

use crate::peer::{Failure, Peer, split};

pub(crate) struct Automerge(AutoCommit);

fn inside(doc: &AutoCommit, map: &ObjId, label: &str) -> Option<ObjId> {
    match doc.get(map, label).ok()?? {
        (Value::Object(ObjType::Map), id) => Some(id),
        _ => None,
    }
}

impl Peer for Automerge {
    fn new(author: u64) -> Self {
        Self(AutoCommit::new().with_actor(author.to_be_bytes().into()))
    }

    fn set(&mut self, sets: &[(String, i64)]) -> Result<Vec<u8>, Failure> {
        for (path, value) in sets {
            let (bags, label) = split(path);
            let mut at = ROOT;
            for bag in bags {
                at = match inside(&self.0, &at, bag) {
                    Some(map) => map,
                    None => self.0.put_object(&at, bag, ObjType::Map)?,
                };
            }
            self.0.put(&at, label, *value)?;
        }
        self.0.commit();
        Ok(self.0.save_incremental())
    }

    fn apply(&mut self, update: &[u8]) -> Result<(), Failure> {
        self.0.load_incremental(update)?;
        Ok(())
    }

    fn get(&self, path: &str) -> Option<i64> {
        let (mut bags, label) = split(path);
        let bag = bags.try_fold(ROOT, |at, bag| inside(&self.0, &at, bag))?;
        self.0.get(&bag, label).ok()??.0.as_i64()
    }

    fn save(&mut self) -> Result<Vec<u8>, Failure> {
        Ok(self.0.save())
    }

    fn load(saved: &[u8]) -> Result<Self, Failure> {
        Ok(Self(AutoCommit::load(saved)?))
    }
}
