//! `?items`: the items of a list as rows, with their labels and ranks.

use std::io::Write;

use dhlrs_bag::formats::JsonDocumentWriter;
use dhlrs_json::document::{flat_items, item_members, value_json};
use dhlrs_node_core::RowStream;
use dhlrs_path::Path;
use dhlrs_wire::ReadRow;
use tempfile::SpooledTempFile;

use crate::read::LIST_BYTES_MAX;
use crate::response::failure::Failure;
use crate::response::spool::Spool;

/// Prints the rows of one read.
pub(crate) struct ItemWriter<'a> {
    pub(crate) rows: RowStream,
    pub(crate) out: &'a mut Spool,
}

impl ItemWriter<'_> {
    /// Writes the list being read as an array of rows. A missing list has no items.
    pub(crate) async fn list(mut self) -> Result<(), Failure> {
        self.out.write_all(b"[")?;
        if let Some(top) = self.rows.next().await? {
            let list: Path<'static> = top.name.parse()?;
            let mut flat = flat_items(&top).into_iter();
            let mut next = self.rows.next().await?;
            let mut comma = "";
            while let Some(item) = next.or_else(|| flat.next()) {
                write!(self.out, "{comma}{{")?;
                next = self.members(&list.child(&item.name)?, &item).await?;
                self.out.write_all(b"}")?;
                comma = ",";
            }
        }
        Ok(self.out.write_all(b"]")?)
    }

    /// Writes the item at `path` as the JSON members of its row.
    pub(crate) async fn item(mut self, path: &Path<'_>) -> Result<(), Failure> {
        // In some lists, a read interprets the numeric label of a removed item as an index, and finds another item.
        match self
            .rows
            .next()
            .await?
            .filter(|item| item.name == path.as_str())
        {
            Some(item) => self.members(path, &item).await.map(drop),
            None => Ok(self.out.write_all(item_members(path, None).as_bytes())?),
        }
    }

    /// Returns the first row after the item's content.
    async fn members(
        &mut self,
        path: &Path<'_>,
        item: &ReadRow,
    ) -> Result<Option<ReadRow>, Failure> {
        let attributes = &item.attributes;
        write!(
            self.out,
            r#"{},"value":"#,
            item_members(path, Some(attributes))
        )?;
        let mut next = self.rows.next().await?;
        if let Some(value) = &item.value {
            self.out
                .write_all(value_json(value, attributes).as_bytes())?;
            return Ok(next);
        }
        let spool = SpooledTempFile::new(LIST_BYTES_MAX);
        let mut writer = JsonDocumentWriter::new(&mut *self.out, spool, None)
            .of(attributes)
            .with_types();
        while let Some(mut row) = next.take_if(|row| row.depth > item.depth) {
            row.depth -= item.depth;
            writer.row(&row.into_branch_row()?)?;
            next = self.rows.next().await?;
        }
        writer.finish(attributes)?;
        Ok(next)
    }
}
