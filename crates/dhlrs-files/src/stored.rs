//! Reads a stored branch into memory.

use std::time::Duration;

use dhlrs_bag::{BRANCH_NODES_MAX, Bag, BranchBuilder, Content, Edit, Row, marks};
use dhlrs_node_core::StoreHandle;
use dhlrs_path::{DEPTH_MAX, Path};
use dhlrs_wire::{ReadRow, Revision, View};

use crate::error::{FileError, FileErrorKind};

/// The maximum size of the file's rows, and separately of the stored branch's rows.
const COMPARED_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Reads the stored bag node into an in-memory tree, at the path `top`.
pub(crate) async fn stored(
    store: &StoreHandle,
    path: &Path<'static>,
    timeout: Duration,
    top: &Path<'static>,
) -> Result<(Bag, Revision), FileError> {
    let mut rows = store
        .read(path)
        .depth(u16::try_from(DEPTH_MAX).unwrap_or(u16::MAX))
        .view(View::Stored)
        .timeout(timeout)
        .await?;
    let mut bag = Bag::new();
    // A numeric step can select a list item by position if no item has that label. So the read may return an item with
    // a different label.
    let is_other = |own: &ReadRow| {
        Path::parse(&own.name).is_ok_and(|found| {
            path.step_texts()
                .zip(found.step_texts())
                .any(|(asked, found)| marks::is_number(asked) && asked != found)
        })
    };
    let Some(own) = rows.next().await?.filter(|own| !is_other(own)) else {
        return Ok((bag, rows.revision()));
    };
    let (mut branch, mut size) = (BranchBuilder::new(), Size::default());
    while let Some(row) = rows.next().await? {
        let row = branch_row(row)?;
        size.add(1, row.encoded_bytes(), "the stored bag")?;
        branch.push(row).map_err(unfit)?;
    }
    let (path, branch) = (top.clone(), branch.finish());
    let edit = match top.is_root() {
        true => Edit::Replace { path, branch },
        false => Edit::SetResolver {
            path,
            resolver: own.resolver,
            content: Some(own.value.map_or(Content::Branch(branch), Content::Value)),
            attributes: None,
            position: None,
        },
    };
    bag.edit(edit).map_err(unfit)?;
    let (path, attributes) = (top.clone(), own.attributes);
    bag.edit(Edit::SetAttributes { path, attributes })
        .map_err(unfit)?;
    Ok((bag, rows.revision()))
}

#[derive(Default)]
pub(crate) struct Size {
    nodes: usize,
    bytes: usize,
}

impl Size {
    pub(crate) fn add(&mut self, nodes: usize, bytes: usize, whose: &str) -> Result<(), FileError> {
        self.nodes += nodes;
        self.bytes += bytes;
        if self.nodes <= BRANCH_NODES_MAX && self.bytes <= COMPARED_BYTES_MAX {
            return Ok(());
        }
        let message = format!(
            "{whose} is too large to be compared: over {BRANCH_NODES_MAX} bag nodes or {COMPARED_BYTES_MAX} bytes"
        );
        Err(FileError::new(FileErrorKind::TooLargeToCompare, message))
    }
}

pub(crate) fn unfit(cause: impl std::error::Error + Send + Sync + 'static) -> FileError {
    FileError::new(
        FileErrorKind::Unfit,
        format!("the file cannot be stored at this address: {cause}"),
    )
    .caused_by(cause)
}

/// Turns a row of a read into a row of the branch below the addressed bag.
pub(crate) fn branch_row(row: ReadRow) -> Result<Row, FileError> {
    row.into_branch_row().map_err(|cause| {
        FileError::of(FileErrorKind::InvalidAnswer, cause).at("the node sent an invalid label")
    })
}
