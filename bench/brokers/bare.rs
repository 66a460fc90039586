//! The clients of the brokers alone: they append what a node has published, in batches of the same size. Their messages are
//! built from ready texts while the time runs, as every program has to.

use std::time::{Duration, Instant};

use async_nats::jetstream::{self, consumer::pull::OrderedConfig};
use async_nats::{HeaderMap, HeaderName, HeaderValue};
use futures_util::StreamExt;
use futures_util::future::try_join_all;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::{Message, OwnedMessage};
use rdkafka::producer::{FutureProducer, FutureRecord};
use rdkafka::{Offset, TopicPartitionList};
use redis::streams::StreamRangeReply;

use crate::Wrong;

/// Records that are appended at once, as by a node.
const BATCH: usize = 4_096;
const SILENCE: Duration = Duration::from_secs(5);

/// Appends the records of the topic to another one with the same settings.
pub(crate) async fn records_a_s(url: &str, topic: &str) -> Result<f64, Wrong> {
    let copy = format!("{topic}copy");
    drop(crate::topic(&format!("{url}/{copy}")).await?);
    let address = url.split("//").last().unwrap_or(url);
    let (count, took) = match url.split(':').next() {
        Some("nats") => nats(url, topic, &copy).await?,
        Some("redis") => redis(url, topic, &copy).await?,
        _ => kafka(address, topic, &copy).await?,
    };
    Ok(count as f64 / took.as_secs_f64())
}

async fn nats(url: &str, topic: &str, copy: &str) -> Result<(usize, Duration), Wrong> {
    let context = jetstream::new(async_nats::connect(url).await?);
    let mut stream = context.get_stream(topic).await?;
    let count = stream.info().await?.state.messages as usize;
    let config = OrderedConfig::default();
    let mut reader = stream.create_consumer(config).await?.messages().await?;
    let mut messages = Vec::with_capacity(count);
    while messages.len() < count {
        let message = reader.next().await.ok_or("the stream ended")??;
        let subject = message.subject.replacen(topic, copy, 1);
        let headers = message.headers.iter().flat_map(HeaderMap::iter);
        let headers = headers.map(|(name, values)| (name.clone(), values[0].clone()));
        let headers: Vec<(HeaderName, HeaderValue)> = headers.collect();
        messages.push((subject, headers, message.payload.clone()));
    }
    let begun = Instant::now();
    let mut messages = messages.into_iter();
    loop {
        let mut sent = Vec::with_capacity(BATCH);
        for (subject, headers, body) in messages.by_ref().take(BATCH) {
            let headers = headers.into_iter().collect();
            let acknowledged = context.publish_with_headers(subject, headers, body).await?;
            sent.push(acknowledged.into_future());
        }
        if sent.is_empty() {
            return Ok((count, begun.elapsed()));
        }
        try_join_all(sent).await?;
    }
}

async fn redis(url: &str, topic: &str, copy: &str) -> Result<(usize, Duration), Wrong> {
    let mut client = redis::Client::open(url)?;
    let mut connection = client.get_multiplexed_async_connection().await?;
    let mut command = redis::cmd("XRANGE");
    let all: StreamRangeReply = (command.arg(topic).arg("-").arg("+")).query(&mut client)?;
    let count = all.ids.len();
    let latest = format!("{{{copy}}}:latest");
    let mut entries: Vec<Vec<(String, Vec<u8>)>> = Vec::with_capacity(count);
    for entry in all.ids {
        let fields = entry.map.into_iter();
        let fields = fields.map(|(name, value)| Ok((name, redis::from_redis_value(value)?)));
        entries.push(fields.collect::<Result<_, Wrong>>()?);
    }
    let begun = Instant::now();
    for batch in entries.chunks(BATCH) {
        let mut pipeline = redis::pipe();
        for fields in batch {
            let command = pipeline.cmd("XADD").arg(copy).arg("*");
            for (name, value) in fields {
                command.arg(name).arg(value);
            }
            command.ignore();
            let field = |name: &str| fields.iter().find(|(known, _)| known == name);
            if let (Some((_, key)), Some((_, body))) = (field("subject"), field("data")) {
                pipeline.hset(&latest, key, body).ignore();
            }
        }
        let () = pipeline.query_async(&mut connection).await?;
    }
    Ok((count, begun.elapsed()))
}

async fn kafka(server: &str, topic: &str, copy: &str) -> Result<(usize, Duration), Wrong> {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", server);
    let messages = of_kafka(&config, topic)?;
    config.set("acks", "all").set("enable.idempotence", "true");
    let producer: FutureProducer = config.create()?;
    let begun = Instant::now();
    for batch in messages.chunks(BATCH) {
        let mut sent = Vec::with_capacity(BATCH);
        for message in batch {
            let mut record: FutureRecord<'_, [u8], [u8]> = FutureRecord::to(copy);
            (record.key, record.payload) = (message.key(), message.payload());
            record.headers = message.headers().cloned();
            sent.push(producer.send_result(record).map_err(|(error, _)| error)?);
        }
        for answer in try_join_all(sent).await? {
            answer.map_err(|(error, _)| error)?;
        }
    }
    Ok((messages.len(), begun.elapsed()))
}

fn of_kafka(config: &ClientConfig, topic: &str) -> Result<Vec<OwnedMessage>, Wrong> {
    let mut config = config.clone();
    let consumer: BaseConsumer = config.set("group.id", "bare").create()?;
    let metadata = consumer.fetch_metadata(Some(topic), SILENCE)?;
    let partitions = metadata
        .topics()
        .first()
        .ok_or("no such topic")?
        .partitions();
    let (mut list, mut count) = (TopicPartitionList::new(), 0);
    for partition in partitions {
        list.add_partition_offset(topic, partition.id(), Offset::Beginning)?;
        let (first, end) = consumer.fetch_watermarks(topic, partition.id(), SILENCE)?;
        count += (end - first) as usize;
    }
    consumer.assign(&list)?;
    let mut messages = Vec::with_capacity(count);
    while messages.len() < count {
        let message = consumer.poll(SILENCE).ok_or("the broker is silent")??;
        messages.push(message.detach());
    }
    Ok(messages)
}
