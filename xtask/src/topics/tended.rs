//! Topics that an administrator empties, makes again or widens, while nodes use them.

use dhlrs_broker_testkit::Kind;

use super::Bench;
use super::proofs::{REST_SECONDS_MAX, agree, values, wait_until_consuming, wait_until_even};
use crate::XtaskError;
use crate::smoke::node::{Node, STORE};
use crate::smoke::process::within;

/// Python that gives each broker's client the functions `empty`, `delete` and `remake` for a topic.
const NATS: &str = r#"
import asyncio, nats
def ask(act):
    async def main():
        await act((await nats.connect(URL)).jetstream())
    asyncio.run(main())
def empty(topic): ask(lambda js: js.purge_stream(topic))
def delete(topic): ask(lambda js: js.delete_stream(topic))
def remake(topic):
    async def act(js):
        await js.delete_stream(topic)
        try: await js.add_stream(name=topic, subjects=[topic + ".>"])
        except nats.js.errors.BadRequestError: pass  # The node was faster.
    ask(act)
"#;
const REDIS: &str = r#"
import redis
client = redis.Redis.from_url(URL)
def empty(topic): client.xtrim(topic, 0, approximate=False); client.delete("{%s}:latest" % topic)
def delete(topic): client.delete(topic, "{%s}:latest" % topic)
remake = delete
"#;
const KAFKA: &str = r#"
from confluent_kafka import *
from confluent_kafka.admin import *
admin = AdminClient({"bootstrap.servers": URL.split("//")[1]})
def wait(futures): [future.result() for future in futures.values()]
def delete(topic): wait(admin.delete_topics([topic]))
def empty(topic):
    if topic == "kept": return delete(topic)  # A compacted topic cannot be emptied.
    wait(admin.delete_records([TopicPartition(topic, 0, OFFSET_END)]))
def remake(topic):
    delete(topic)
    try: wait(admin.create_topics([NewTopic(topic, 1, config={"message.timestamp.type": "LogAppendTime"})]))
    except KafkaException: pass  # The node was faster.
"#;

const LOSS: &str = "the topic was emptied, recreated or rolled back";

/// A publication and the topic of replicas are filled again, and no command of a new topic is skipped.
pub(super) fn tended(bench: &mut Bench<'_>) -> Result<String, XtaskError> {
    let url = bench.url.clone();
    let client = match bench.kind {
        Kind::Nats => NATS,
        Kind::Redis => REDIS,
        Kind::Kafka => KAFKA,
    };
    let tend = |code: &str| {
        bench
            .python
            .run(&format!("URL = {url:?}\n{client}\n{code}"))
    };
    let [published, consumed] =
        ["kept", "asked"].map(|topic| format!("{STORE}/orders.**={url}/{topic}"));
    let mut node = Node::new(
        &bench.program,
        "tended",
        &["--publish", &published, "--consume", &consumed],
    )?;
    let replica = format!("{STORE}=replicated,topic={url}/met");
    let mut hill = Node::new(&bench.program, "hill", &["--store", &replica])?;
    node.set_many("orders.old", 20)?;
    hill.set_many("old", 20)?;
    wait_until_consuming(&node)?;
    wait_until_even(&hill)?;
    let command = |first: u32, count: u32| {
        bench.python.send(&url, "asked", first, count)?;
        let has_all = || {
            let values = values(&node)?;
            let has = |number: u32| {
                values.get(&format!("orders.o{}", number % 100)) == Some(&number.into())
            };
            Ok((first..first + count).all(has).then_some(()))
        };
        let status = || node.ask(&["status"]).unwrap_or_default();
        within(REST_SECONDS_MAX, has_all)?.ok_or_else(|| {
            XtaskError::new(format!(
                "commands from {first} on are missing; {}",
                status()
            ))
        })
    };
    command(1, 3)?;
    agree(bench, &node, &url, "kept")?;

    let acts = [
        "empty('kept'); empty('met'); empty('asked')",
        "delete('kept'); delete('met'); remake('asked')",
    ];
    for ((act, newcomer), round) in acts.into_iter().zip(["coast", "plain"]).zip(1..) {
        tend(act)?;
        // More commands than the topic had, and writes that hide its empty end.
        command(100 * round + 1, 10 * round)?;
        hill.set(newcomer)?;
        agree(bench, &node, &url, "kept")?;
        let mut newcomer = Node::new(&bench.program, newcomer, &["--store", &replica])?;
        let is_equal = || Ok((newcomer.state_hash()? == hill.state_hash()?).then_some(()));
        within(REST_SECONDS_MAX, is_equal)?
            .ok_or_else(|| XtaskError::new(format!("after {act}, a new replica lacks changes")))?;
        newcomer.terminate()?;
    }
    if let Some(silent) = [&node, &hill]
        .iter()
        .find(|node| !node.errors().contains(LOSS))
    {
        return Err(XtaskError::new(format!("{} has not warned", silent.name())));
    }
    match bench.kind {
        Kind::Redis => {
            tend("client.delete('{kept}:latest')")?;
            node.set("orders.after")?;
            let whole = format!(
                "assert client.hlen('{{kept}}:latest') == {}",
                values(&node)?.len()
            );
            within(REST_SECONDS_MAX, || Ok(tend(&whole).ok()))?
                .ok_or_else(|| XtaskError::new("the hash is not filled again"))?;
            // A write outside of the pattern must not end the checks.
            let whole = format!("assert client.xlen('kept') == {}", values(&node)?.len());
            node.set("unpublished")?;
            tend("client.delete('kept')")?;
            within(REST_SECONDS_MAX, || Ok(tend(&whole).ok()))?
                .ok_or_else(|| XtaskError::new("the stream is not filled again"))?;
        }
        Kind::Kafka => {
            tend("wait(admin.create_partitions([NewPartitions('asked', 4)]))")?;
            command(301, 40)?;
            if !node.errors().contains("the topic has 4 partitions, so") {
                return Err(XtaskError::new("the node has not warned of the partitions"));
            }
        }
        Kind::Nats => {}
    }
    node.terminate()?;
    hill.terminate()?;
    Ok("3 topics, emptied and made again".to_owned())
}
