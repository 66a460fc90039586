//! A topic in a directory: two computers without a network synchronise through a USB stick.
//!
//! `cargo run -p dhlrs --example usb_stick`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use std::io;
use std::path::{Path, PathBuf};

use async_trait::async_trait;
use bytes::Bytes;
use dhlrs::prelude::*;
use dhlrs::transport::{
    Channel, Keeps, Listener, Look, Place, Position, ReadFrom, Reading, Record, Records, Topic,
    Transport, TransportError, TransportErrorKind as Kind, TransportUrl,
};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let dir = tempfile::tempdir()?;
    let stick = Stick(dir.path().join("stick"));
    std::fs::create_dir(&stick.0)?;
    for (machine, patient) in [("hill", "Amara"), ("coast", "Bilal"), ("hill", "Chen")] {
        // The stick is in one computer at a time.
        let node = Node::builder(NodeName::new(machine, "main")?)
            .data_dir(dir.path().join(machine))
            .transport("stick", stick.clone())
            .store(StoreOptions::replicated("field").topic("stick://usb/field"))
            .start()
            .await?;
        let field = node.store("field").await?;
        field.set(&*format!("patients.{patient}"), machine).await?;
        even(&node).await?;
        println!("{machine} knows {}", field.snapshot().await?.len() - 1);
        if patient == "Chen" {
            let bilal = field.get("patients.Bilal").await?.ok_or("missing")?;
            assert_eq!(bilal.value(), Some(&"coast".into()));
        }
        node.shutdown().await;
    }
    Ok(())
}

/// Waits until the stick and the node have the same events.
async fn even(node: &Node) -> Result<(), Box<dyn std::error::Error>> {
    loop {
        let topics = node.topics_of(None).await?;
        let topic = topics.first();
        if topic.is_some_and(|topic| topic.state == "running" && topic.waiting == 0) {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// A directory in which each record is a file, named by its number and time.
#[derive(Clone)]
struct Stick(PathBuf);

#[async_trait]
impl Transport for Stick {
    async fn connect(&self, url: &TransportUrl) -> Result<Box<dyn Channel>, TransportError> {
        Err(TransportError::new(
            Kind::Unsupported,
            format!("{url}: a stick has topics only"),
        ))
    }

    async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
        Err(TransportError::new(
            Kind::Unsupported,
            format!("{url}: a stick has topics only"),
        ))
    }

    async fn topic(&self, url: &TransportUrl, _: Keeps) -> Result<Box<dyn Topic>, TransportError> {
        let folder = self.0.join(url.topic()?);
        std::fs::create_dir_all(&folder).map_err(|error| gone(&folder, error))?;
        Ok(Box::new(Folder(folder)))
    }
}

/// One topic.
#[derive(Clone)]
struct Folder(PathBuf);

impl Folder {
    /// All records that are there, by number.
    fn places(&self) -> Result<Vec<Place>, TransportError> {
        let files = std::fs::read_dir(&self.0).map_err(|error| gone(&self.0, error))?;
        let mut places: Vec<Place> = files
            .filter_map(|file| {
                let name = file.ok()?.file_name().into_string().ok()?;
                let (offset, time_ms) = name.split_once('-')?;
                Some(Place {
                    partition: 0,
                    offset: offset.parse().ok()?,
                    time_ms: time_ms.parse().ok()?,
                })
            })
            .collect();
        places.sort_unstable_by_key(|place| place.offset);
        Ok(places)
    }

    fn path(&self, place: &Place) -> PathBuf {
        self.0
            .join(format!("{:010}-{}", place.offset, place.time_ms))
    }

    /// The first line contains the headers, and the rest is the body. Replicas write neither keys nor records without a body.
    fn record(&self, place: &Place) -> Result<Record, TransportError> {
        let path = self.path(place);
        let bytes = std::fs::read(&path).map_err(|error| gone(&path, error))?;
        let end = bytes.iter().position(|byte| *byte == b'\n').unwrap_or(0);
        let headers = String::from_utf8_lossy(&bytes[..end]).into_owned();
        let headers = headers
            .split(' ')
            .filter_map(|header| header.split_once('='));
        Ok(Record {
            key: None,
            headers: headers
                .map(|(name, value)| (name.to_owned().into(), value.to_owned().into()))
                .collect(),
            body: Some(Bytes::copy_from_slice(&bytes[end + 1..])),
        })
    }
}

#[async_trait]
impl Topic for Folder {
    fn body_bytes_max(&self) -> usize {
        1 << 20
    }

    async fn append(
        &self,
        records: Vec<Record>,
        _: Option<&Position>,
    ) -> Result<Position, TransportError> {
        for record in records {
            let last = self.places()?.last().map_or(0, |place| place.offset);
            let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
            let place = Place {
                partition: 0,
                offset: last + 1,
                time_ms: u64::try_from(now.as_millis()).unwrap_or(0),
            };
            let headers = record
                .headers
                .iter()
                .map(|(name, value)| format!("{name}={value}"));
            let mut bytes = headers.collect::<Vec<_>>().join(" ").into_bytes();
            bytes.push(b'\n');
            bytes.extend(record.body.unwrap_or_default());
            // Readers never see a partial record, even if the stick is pulled out now.
            let draft = self.0.join("draft");
            let path = self.path(&place);
            let written = std::fs::write(&draft, bytes)
                .and_then(|()| std::fs::File::open(&draft)?.sync_all())
                .and_then(|()| std::fs::rename(&draft, &path));
            written.map_err(|error| gone(&path, error))?;
        }
        self.newest().await
    }

    async fn read(&self, from: ReadFrom) -> Result<Box<dyn Records>, TransportError> {
        let after = match from {
            ReadFrom::After(at) | ReadFrom::Later(at) => {
                at.place(0).map_or(0, |place| place.offset)
            }
            _ => 0,
        };
        let (folder, told_end) = (self.clone(), false);
        Ok(Box::new(Files {
            folder,
            after,
            told_end,
        }))
    }

    async fn latest(&self) -> Result<Box<dyn Records>, TransportError> {
        Err(TransportError::new(
            Kind::Unsupported,
            "a stick is for replicas, which use no keys",
        ))
    }

    async fn trim(&self, before: &Position) -> Result<(), TransportError> {
        let first = before.place(0).map_or(0, |place| place.offset);
        for place in self.places()?.iter().filter(|place| place.offset < first) {
            let path = self.path(place);
            std::fs::remove_file(&path).map_err(|error| gone(&path, error))?;
        }
        Ok(())
    }

    async fn newest(&self) -> Result<Position, TransportError> {
        Ok(self
            .places()?
            .last()
            .copied()
            .map_or(Position::start(), Position::from))
    }

    async fn look(&self, at: &Position) -> Result<Look, TransportError> {
        let Some(place) = at.place(0) else {
            return Ok(Look::Stands(Vec::new()));
        };
        match self.places()?.contains(&place) {
            true => Ok(Look::Stands(vec![self.record(&place)?])),
            // Another stick, or one that has lost files.
            false => Ok(Look::RolledBack),
        }
    }
}

/// A reader of the directory.
struct Files {
    folder: Folder,
    after: u64,
    told_end: bool,
}

#[async_trait]
impl Records for Files {
    async fn next(&mut self) -> Result<Reading, TransportError> {
        loop {
            let places = self.folder.places()?;
            if let Some(place) = places.iter().find(|place| place.offset > self.after) {
                let record = self.folder.record(place)?;
                (self.after, self.told_end) = (place.offset, false);
                return Ok(Reading::Record {
                    position: (*place).into(),
                    record,
                });
            }
            if !std::mem::replace(&mut self.told_end, true) {
                return Ok(Reading::End);
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
}

fn gone(path: &Path, error: io::Error) -> TransportError {
    let what = format!(
        "{}: {error}; is the stick in this computer?",
        path.display()
    );
    TransportError::caused_by(Kind::Unavailable, what, error)
}
