//! Wells that run dry: two distant tablets record levels, an office raises each alarm once, and a visit clears it.
//!
//! `cargo run -p dhlrs --example wells`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use std::fs::{self, OpenOptions};
use std::io::{BufRead, BufReader, Write};
use std::path::Path as FilePath;
use std::process::{Child, Command, Stdio};

use dhlrs::FunctionError;
use dhlrs::prelude::*;

const RULES: &str = r#"
fact Well(level: number, place)  at "field/wells.{well}"
fact Visit(at: timestamp)        at "field/wells.{well}.visits.*"
fact Dry(well, place)            key well

rule "dry"
when w: Well(level < 2)
     not Visit(well == w.well, at > now - 3d)
then emit Dry(well: w.well, place: w.place)

rule "tell" per d after 100ms
when d: Dry()
then call sms(text: "no water: " + d.place)
"#;

type Wrong = Box<dyn std::error::Error>;

#[tokio::main]
async fn main() -> Result<(), Wrong> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let [role, dir, tablet] = arguments.as_slice()
        && role == "office"
    {
        return office(FilePath::new(dir), tablet).await;
    }
    let dir = tempfile::tempdir()?;
    let sent = || fs::read_to_string(dir.path().join("sent")).unwrap_or_default();

    // The northern tablet is offline, and records its readings.
    let north = tablet(dir.path(), "north", None).await?;
    let field = north.store("field").await?;
    field.set("wells.w7.place", "upper valley").await?;
    field.set("wells.w7.level", 1.4).await?;
    north.shutdown().await;
    // The southern tablet is offline too, and records yesterday's visit to the well.
    let south = tablet(dir.path(), "south", None).await?;
    let yesterday = yesterday()?;
    let field = south.store("field").await?;
    field.set("wells.w7.visits.v1.at", yesterday).await?;
    south.shutdown().await;

    // The office dials the northern tablet, so it may get another port at each start.
    let north = tablet(dir.path(), "north", None).await?;
    let north_url = north.listen_urls().join(" ");
    let (mut process, _) = start_office(dir.path(), &north_url)?;
    let alarms = north.handle(&"office/main/alarms".parse()?);
    until(async || Ok(alarms.get("").await.is_ok())).await?;
    let mut watch = alarms.watch("Dry").from(1).await?;
    until(async || Ok(alarms.get("fired.tell").await?.is_some())).await?;
    assert_eq!(sent(), "no water: upper valley\n");

    // A delivered alarm is not repeated, even if the office crashes.
    process.kill()?;
    process.wait()?;
    let (mut process, url) = start_office(dir.path(), &north_url)?;
    let field = north.store("field").await?;
    field.set("wells.w8.level", 5).await?;
    let office = north.handle(&"office/main/field".parse()?);
    until(async || Ok(office.get("wells.w8").await?.is_some())).await?;

    // The visit arrives with the other tablet.
    let south = tablet(dir.path(), "south", Some(&url)).await?;
    until(async || Ok(alarms.get("Dry.w7").await?.is_none())).await?;
    assert_eq!(sent(), "no water: upper valley\n");

    let mut seen = Vec::new();
    while seen.len() < 2 {
        let Some(WatchEvent::Changes(told)) = watch.next().await else {
            continue;
        };
        let of_well = told.changes.iter();
        let of_well = of_well.filter(|change| change.path.as_str() == "Dry.w7");
        seen.extend(of_well.map(|change| change.kind));
    }
    assert_eq!(seen, [ChangeKind::Insert, ChangeKind::Remove]);
    println!("{}one message, and the all-clear", sent());
    south.shutdown().await;
    north.shutdown().await;
    process.kill()?;
    process.wait()?;
    Ok(())
}

async fn tablet(dir: &FilePath, name: &str, office: Option<&str>) -> Result<Node, Wrong> {
    let node = Node::builder(NodeName::new(name, "main")?)
        .data_dir(dir.join(name))
        .store(StoreOptions::replicated("field").gossip_interval_ms(100));
    let node = match office {
        Some(url) => node.connect(url),
        None => node.listen("ws://127.0.0.1:0"),
    };
    Ok(node.start().await?)
}

/// Starts the office as a separate process, so that the example can kill it. Returns the process and its URL.
fn start_office(dir: &FilePath, tablet: &str) -> Result<(Child, String), Wrong> {
    let mut process = Command::new(std::env::current_exe()?)
        .args(["office".as_ref(), dir.as_os_str(), tablet.as_ref()])
        .stdout(Stdio::piped())
        .spawn()?;
    let output = process.stdout.take().ok_or("no output")?;
    let mut url = String::new();
    BufReader::new(output).read_line(&mut url)?;
    Ok((process, url.trim().to_owned()))
}

async fn office(dir: &FilePath, tablet: &str) -> Result<(), Wrong> {
    let file = dir.join("sent");
    let node = Node::builder("office/main".parse()?)
        .data_dir(dir.join("office"))
        .listen("ws://127.0.0.1:0")
        .connect(tablet)
        .store(StoreOptions::replicated("field").gossip_interval_ms(100))
        .store(StoreOptions::rules("alarms", RULES).reacts("office/main"))
        .function("sms", move |call| {
            let file = file.clone();
            async move {
                let text = call.argument("text").and_then(Value::as_text);
                let line = format!("{}\n", text.unwrap_or_default());
                let file = OpenOptions::new().create(true).append(true).open(&file);
                let written = file.and_then(|mut file| file.write_all(line.as_bytes()));
                written.map_err(|cause| FunctionError::passing(cause.to_string()))?;
                Ok("sent".to_owned())
            }
        })
        .start()
        .await?;
    println!("{}", node.listen_urls().join(" "));
    // Run until the process is killed.
    std::future::pending().await
}

fn yesterday() -> Result<Value, Wrong> {
    let now = std::time::UNIX_EPOCH.elapsed()?;
    let then = now - Duration::from_secs(24 * 3_600);
    Ok(dhlrs::bag::Timestamp::from_ns(i64::try_from(then.as_nanos())?).into())
}

async fn until(mut is_so: impl AsyncFnMut() -> Result<bool, Wrong>) -> Result<(), Wrong> {
    // Requests fail while the office is down.
    while !is_so().await.unwrap_or(false) {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}
