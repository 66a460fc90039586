//! Appending a batch.

use std::collections::VecDeque;
use std::time::Duration;

use dhlrs_transport::{Place, Position, Record};

use crate::client::{Fault, Producer, Refused};
use crate::message::message;

/// The retry delay in ms while the send queue is full of records from other calls.
const FULL_QUEUE_MS: u64 = 10;

/// Appends records in order. After an error, records that have not been stored yet are discarded.
pub(crate) async fn append(producer: &Producer, records: Vec<Record>) -> Result<Position, Fault> {
    let outcome = tokio::select! {
        outcome = deliver(producer, records) => outcome,
        lost = producer.lost() => Err(lost),
    };
    if outcome.is_err() {
        producer.give_up();
    }
    outcome
}

async fn deliver(producer: &Producer, records: Vec<Record>) -> Result<Position, Fault> {
    let mut waiting = VecDeque::with_capacity(records.len());
    let mut places: Vec<Place> = Vec::with_capacity(records.len());
    // Prepare all records first. The client library flushes its queue after a few milliseconds, so preparing records
    // while sending would produce many small requests.
    let prepared = records
        .iter()
        .map(|record| producer.prepare(&message(record)));
    for mut record in prepared.collect::<Vec<_>>() {
        loop {
            match producer.send(record) {
                Ok(delivery) => break waiting.push_back(delivery),
                Err(Refused::Failed(fault)) => return Err(fault),
                Err(Refused::Full(back)) => record = back,
            }
            match waiting.pop_front() {
                Some(oldest) => places.push(oldest.place().await?),
                None => tokio::time::sleep(Duration::from_millis(FULL_QUEUE_MS)).await,
            }
        }
    }
    for delivery in waiting {
        places.push(delivery.place().await?);
    }
    Ok(places.into_iter().collect())
}
