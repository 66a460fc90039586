//! Topics that an administrator empties, makes again or widens, while nodes use them.

use dhlrs_broker_testkit::{Kind, Setup};
use dhlrs_process_testkit::{eventually, until};

use super::Rig;
use super::waits::{agree, values, wait_until_consuming, wait_until_even};
use crate::node::{Node, STORE, meet};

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
pub(super) fn tended(setup: Setup) {
    let Some(rig) = Rig::new(setup) else { return };
    let url = &rig.url;
    let [published, consumed] =
        ["kept", "asked"].map(|topic| format!("{STORE}/orders.**={url}/{topic}"));
    let arguments = ["--publish", &published, "--consume", &consumed];
    let mut node = Node::new(&rig.program, "tended", &arguments);
    let replica = format!("{STORE}=replicated,topic={url}/met");
    let mut hill = Node::new(&rig.program, "hill", &["--store", &replica]);
    node.set_many("orders.old", 20);
    hill.set_many("old", 20);
    wait_until_consuming(&node);
    wait_until_even(&hill);
    execute_commands(&rig, &node, 1, 3);
    agree(&rig.python, &node, url, "kept");

    let acts = [
        "empty('kept'); empty('met'); empty('asked')",
        "delete('kept'); delete('met'); remake('asked')",
    ];
    for ((act, newcomer), round) in acts.into_iter().zip(["coast", "plain"]).zip(1..) {
        tend(&rig, act).unwrap();
        // More commands than the topic had, and writes that hide its empty end.
        execute_commands(&rig, &node, 100 * round + 1, 10 * round);
        hill.set(newcomer, "1");
        agree(&rig.python, &node, url, "kept");
        let mut newcomer = Node::new(&rig.program, newcomer, &["--store", &replica]);
        meet(&[&newcomer, &hill]);
        newcomer.terminate();
    }
    assert_warned(&node, LOSS);
    assert_warned(&hill, LOSS);
    match rig.kind {
        Kind::Redis => refill_hash_and_stream(&rig, &node),
        Kind::Kafka => {
            tend(
                &rig,
                "wait(admin.create_partitions([NewPartitions('asked', 4)]))",
            )
            .unwrap();
            execute_commands(&rig, &node, 301, 40);
            assert_warned(&node, "the topic has 4 partitions, so");
        }
        Kind::Nats => {}
    }
    node.terminate();
    hill.terminate();
    println!("3 topics, emptied and made again");
}

/// A topic of Redis has two keys, and the node fills each one again.
fn refill_hash_and_stream(rig: &Rig, node: &Node) {
    tend(rig, "client.delete('{kept}:latest')").unwrap();
    node.set("orders.after", "1");
    let count = values(node).len();
    eventually(|| {
        tend(
            rig,
            &format!("assert client.hlen('{{kept}}:latest') == {count}"),
        )
    });
    // A write outside of the pattern must not end the checks.
    node.set("unpublished", "1");
    tend(rig, "client.delete('kept')").unwrap();
    eventually(|| tend(rig, &format!("assert client.xlen('kept') == {count}")));
}

/// Runs Python code with the client and the functions for the broker.
fn tend(rig: &Rig, code: &str) -> Result<String, String> {
    let client = match rig.kind {
        Kind::Nats => NATS,
        Kind::Redis => REDIS,
        Kind::Kafka => KAFKA,
    };
    rig.python
        .run(&format!("URL = {:?}\n{client}\n{code}", rig.url))
}

/// Sends commands to the topic `asked`, and waits for their effect.
#[track_caller]
fn execute_commands(rig: &Rig, node: &Node, first: usize, count: usize) {
    rig.python.send(&rig.url, "asked", first, count);
    eventually(|| {
        let values = values(node);
        let has = |number: usize| {
            values.get(&format!("orders.o{}", number % 100)) == Some(&number.into())
        };
        if (first..first + count).all(has) {
            return Ok(());
        }
        Err(format!(
            "commands from {first} on are missing; {}",
            node.ask(&["status"])
        ))
    });
}

/// The log is read from a pipe, so its last line may be on its way.
#[track_caller]
fn assert_warned(node: &Node, words: &str) {
    until(&format!("{} warns: {words}", node.name()), || {
        node.process().log().contains(words)
    });
}
