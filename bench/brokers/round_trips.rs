//! A request and its reply between two bare clients of a broker.

use futures_util::StreamExt;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{Consumer, StreamConsumer};
use rdkafka::producer::{FutureProducer, FutureRecord};
use rdkafka::{Message, Offset, TopicPartitionList};
use redis::aio::{MultiplexedConnection, PubSubStream};
use tokio::task::JoinSet;

use crate::Wrong;

const KAFKA_TOPIC: &str = "echo";

/// One client asks, and a task with another one answers.
pub(crate) struct Echo {
    asking: Client,
    _answering: JoinSet<Result<(), Wrong>>,
}

/// A client that receives at one address.
enum Client {
    Nats(async_nats::Client, async_nats::Subscriber),
    Redis(MultiplexedConnection, PubSubStream),
    Kafka(FutureProducer, StreamConsumer, &'static str),
}

impl Echo {
    pub(crate) async fn start(server: &str) -> Result<Self, Wrong> {
        let mut far = Client::connect(server, "far").await?;
        let mut answering = JoinSet::new();
        answering.spawn(async move {
            loop {
                let request = far.receive().await?;
                far.send("near", &request).await?;
            }
        });
        Ok(Self {
            asking: Client::connect(server, "near").await?,
            _answering: answering,
        })
    }

    pub(crate) async fn round_trip(&mut self, request: &[u8]) -> Result<(), Wrong> {
        self.asking.send("far", request).await?;
        self.asking.receive().await.map(drop)
    }
}

impl Client {
    async fn connect(server: &str, address: &'static str) -> Result<Self, Wrong> {
        Ok(match server.split_once("://").ok_or("no URL")? {
            ("nats", _) => {
                let client = async_nats::connect(server).await?;
                let messages = client.subscribe(address).await?;
                client.flush().await?;
                Self::Nats(client, messages)
            }
            ("redis", _) => {
                let client = redis::Client::open(server)?;
                let mut subscriber = client.get_async_pubsub().await?;
                subscriber.subscribe(address).await?;
                let publisher = client.get_multiplexed_async_connection().await?;
                Self::Redis(publisher, subscriber.into_on_message())
            }
            (_, host) => {
                let url = format!("{server}/{KAFKA_TOPIC}").parse()?;
                let keeps = dhlrs_transport::Keeps::Links;
                drop(crate::transport(server).topic(&url, keeps).await?);
                let mut config = ClientConfig::new();
                config
                    .set("bootstrap.servers", host)
                    .set("socket.nagle.disable", "true");
                let producer = config.clone().set("linger.ms", "0").create()?;
                let consumer: StreamConsumer = config.set("group.id", "bare").create()?;
                let mut partitions = TopicPartitionList::new();
                partitions.add_partition_offset(KAFKA_TOPIC, 0, Offset::Beginning)?;
                consumer.assign(&partitions)?;
                Self::Kafka(producer, consumer, address)
            }
        })
    }

    async fn send(&mut self, address: &'static str, body: &[u8]) -> Result<(), Wrong> {
        match self {
            Self::Nats(client, _) => client.publish(address, body.to_vec().into()).await?,
            Self::Redis(publisher, _) => {
                let mut command = redis::cmd("PUBLISH");
                command.arg(address).arg(body).exec_async(publisher).await?;
            }
            Self::Kafka(producer, ..) => {
                let record = FutureRecord::to(KAFKA_TOPIC).key(address).payload(body);
                drop(producer.send_result(record).map_err(|(error, _)| error)?);
            }
        }
        Ok(())
    }

    async fn receive(&mut self) -> Result<Vec<u8>, Wrong> {
        const GONE: &str = "the broker is gone";
        Ok(match self {
            Self::Nats(_, messages) => messages.next().await.ok_or(GONE)?.payload.to_vec(),
            Self::Redis(_, messages) => messages.next().await.ok_or(GONE)?.get_payload()?,
            Self::Kafka(_, consumer, address) => loop {
                let message = consumer.recv().await?;
                if message.key() == Some(address.as_bytes()) {
                    break message.payload().unwrap_or_default().to_vec();
                }
            },
        })
    }
}
