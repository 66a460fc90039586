//! The log of a store in the database: the chunks of one checkpoint, then the batches after it.

use dhlrs_path::StoreName;
use dhlrs_store::{Image, Recovered};
use serde::{Deserialize, Serialize};

use crate::failure::{Failure, Result};
use crate::instruction::Instruction;

/// The value of the key `STORE/log/NUMBER`.
#[derive(Serialize, Deserialize)]
struct Entry<'a> {
    number: u64,
    is_checkpoint: bool,
    /// The records of a batch, or one chunk.
    #[serde(borrow)]
    parts: Vec<&'a [u8]>,
}

#[derive(Debug)]
pub(crate) struct Log {
    prefix: String,
    next_number: u64,
    last_group: u64,
}

impl Log {
    pub(crate) fn prefix(store: &StoreName) -> String {
        format!("{store}/log/")
    }

    pub(crate) fn new(store: &StoreName) -> Self {
        Self {
            prefix: Self::prefix(store),
            next_number: 0,
            last_group: 0,
        }
    }

    /// Reads the next stored value.
    pub(crate) fn recover(&mut self, value: &[u8]) -> Result<Recovered> {
        let entry: Entry<'_> = dhlrs_codec::decode(value, usize::MAX).map_err(Failure::corrupt)?;
        self.next_number = entry.number + 1;
        Ok(match entry.is_checkpoint {
            true => Recovered::Image(entry.parts.concat()),
            false => Recovered::Records(entry.parts.into_iter().map(Vec::from).collect()),
        })
    }

    pub(crate) fn append(&mut self, commit_group: u64, records: &[Vec<u8>]) -> Result<Instruction> {
        self.last_group = commit_group;
        self.put(false, records.iter().map(Vec::as_slice).collect())
    }

    /// Returns the database changes that replace the log with a checkpoint image. `None`: the log has advanced, or the
    /// image cannot be encoded.
    pub(crate) fn replace(&mut self, commit_group: u64, image: &Image) -> Option<Vec<Instruction>> {
        let deletion =
            (commit_group == self.last_group).then(|| Instruction::delete(self.prefix.clone()));
        [deletion]
            .into_iter()
            .chain(
                image
                    .chunks()
                    .map(|chunk| self.put(true, vec![&chunk.ok()?]).ok()),
            )
            .collect()
    }

    fn put(&mut self, is_checkpoint: bool, parts: Vec<&[u8]>) -> Result<Instruction> {
        let number = self.next_number;
        self.next_number += 1;
        Ok(Instruction::put(
            format!("{}{number:016x}", self.prefix),
            encoded(&Entry {
                number,
                is_checkpoint,
                parts,
            })?,
        ))
    }
}

pub(crate) fn encoded(value: &impl Serialize) -> Result<Vec<u8>> {
    dhlrs_codec::encode(value, usize::MAX).map_err(Failure::bad_input)
}
