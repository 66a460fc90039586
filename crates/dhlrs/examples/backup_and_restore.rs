//! Imports a CSV file, backs up the running node, removes a branch, restores it, and exports it.
//!
//! `cargo run -p dhlrs --features files --example backup_and_restore`

#![expect(clippy::print_stdout, reason = "an example prints its results")]

use std::fs;

use dhlrs::files::{Backup, Export, Import, OutputFormat, Restore, Verify};
use dhlrs::prelude::*;
use tokio::task::spawn_blocking;

const WELLS: &str = "id,place,level\nw1,Kibo,4.5\nw2,Mawe,1.25\nw3,Tana,7.5\n";

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let dir = tempfile::tempdir()?;
    let [table, data, saved] = ["wells.csv", "data", "saved"].map(|name| dir.path().join(name));
    fs::write(&table, WELLS)?;
    let node = Node::builder("base/main".parse()?)
        .data_dir(&data)
        .store(StoreOptions::owned("field"))
        .start()
        .await?;
    let field = node.store("field").await?;

    let import = Import::new(&field, "wells").key("id").detect_types();
    let imported = import.read_file(&table).await?;
    println!("imported {} bag nodes", imported.nodes);
    for note in &imported.notes {
        println!("note: {note}");
    }
    assert_eq!((imported.nodes, imported.skipped.nodes), (12, 0));
    assert_eq!(field.get_as("wells.w2.level").await?, Some(1.25_f64));

    // These two calls work on files alone, and block.
    let backup = Backup::new(&data, &saved);
    let copied = spawn_blocking(|| backup.run()).await??;
    println!("backed up {} bytes", copied.bytes);
    assert_eq!(copied.stores, ["field"]);
    let verify = Verify::new(&saved);
    assert!(spawn_blocking(|| verify.run()).await??.is_intact());

    field.remove("wells").await?;
    field.set("visits", 1).await?;
    assert!(field.get("wells").await?.is_none());

    let restored = Restore::new(&field, "wells", &saved).run().await?;
    println!("restored {} bag nodes", restored.inserted);
    assert_eq!(Some(restored.from), imported.revision);
    // Later writes outside the restored branch are preserved.
    assert_eq!(field.get_as("visits").await?, Some(1_i64));

    let mut exported = Vec::new();
    let export = Export::new(&field, "wells").format(OutputFormat::Csv);
    export.write(&mut exported).await?;
    let exported = String::from_utf8(exported)?;
    print!("{exported}");
    assert_eq!(exported, WELLS);

    node.shutdown().await;
    Ok(())
}
