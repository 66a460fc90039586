//! Records that no client library would write.

use std::io::{Read, Write};
use std::net::TcpStream;

use dhlrs_transport::{Keeps, ReadFrom, Reading, Transport};
use dhlrs_transport_kafka::KafkaTransport;
use dhlrs_transport_testkit::brokers::Broker;

/// A request that appends one record to partition 0, as Kafka's protocol spells it.
struct Produce<'a> {
    topic: &'a str,
    key: &'a [u8],
    header: (&'a [u8], &'a [u8]),
    body: &'a [u8],
}

impl Produce<'_> {
    fn send(&self, address: &str) {
        let mut request = Vec::new();
        // Produce, version 7, correlation 1, no client.
        request.extend([0, 0, 0, 7, 0, 0, 0, 1, 0xff, 0xff]);
        // No transaction, acknowledged by all, within 10 s.
        request.extend([0xff, 0xff, 0xff, 0xff]);
        request.extend(10_000_i32.to_be_bytes());
        request.extend(1_i32.to_be_bytes());
        request.extend((self.topic.len() as i16).to_be_bytes());
        request.extend(self.topic.as_bytes());
        request.extend(1_i32.to_be_bytes());
        request.extend(0_i32.to_be_bytes());
        let batch = self.batch();
        request.extend((batch.len() as i32).to_be_bytes());
        request.extend(batch);

        let mut socket = TcpStream::connect(address).unwrap();
        let length = (request.len() as i32).to_be_bytes();
        socket.write_all(&[&length, &*request].concat()).unwrap();
        let mut length = [0; 4];
        socket.read_exact(&mut length).unwrap();
        let mut answer = vec![0; i32::from_be_bytes(length) as usize];
        socket.read_exact(&mut answer).unwrap();
        // Correlation, one topic, its name, one partition, its number; then the error.
        let error = 4 + 4 + 2 + self.topic.len() + 4 + 4;
        assert_eq!(answer[error..error + 2], [0, 0], "the broker refuses");
    }

    fn batch(&self) -> Vec<u8> {
        let mut record = vec![0, 0, 0];
        bytes(&mut record, self.key);
        bytes(&mut record, self.body);
        varint(&mut record, 1);
        bytes(&mut record, self.header.0);
        bytes(&mut record, self.header.1);
        // No attributes, one record, no times, no producer.
        let mut checked = vec![0; 2 + 4 + 8 + 8];
        checked.extend([0xff; 8 + 2 + 4]);
        checked.extend(1_i32.to_be_bytes());
        varint(&mut checked, record.len());
        checked.extend(record);
        let mut batch = vec![0; 8];
        let after_length = 4 + 1 + 4 + checked.len();
        batch.extend((after_length as i32).to_be_bytes());
        batch.extend([0xff, 0xff, 0xff, 0xff, 2]);
        batch.extend(crc32c(&checked).to_be_bytes());
        batch.extend(checked);
        batch
    }
}

fn bytes(to: &mut Vec<u8>, bytes: &[u8]) {
    varint(to, bytes.len());
    to.extend(bytes);
}

fn varint(to: &mut Vec<u8>, number: usize) {
    // Zigzag: even numbers are positive ones.
    let mut rest = number * 2;
    while rest > 0x7f {
        to.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    to.push(rest as u8);
}

fn crc32c(bytes: &[u8]) -> u32 {
    let mut crc = u32::MAX;
    for byte in bytes {
        crc ^= u32::from(*byte);
        for _ in 0..8 {
            let is_odd = crc & 1 == 1;
            crc >>= 1;
            if is_odd {
                crc ^= 0x82f6_3b78;
            }
        }
    }
    !crc
}

#[tokio::test]
async fn bytes_that_are_no_text_are_survived() {
    let Some(broker) = Broker::kafka() else {
        return;
    };
    let name = format!("hostile-{}", std::process::id());
    let url = format!("{}/{name}", broker.url()).parse().unwrap();
    let kafka = KafkaTransport::new();
    let topic = kafka.topic(&url, Keeps::Replicas).await.unwrap();
    let (_, address) = broker.url().split_once("://").unwrap();
    for header in [
        (&b"ce_id\xff"[..], &b"1"[..]),
        (b"ce_id", b"\xff"),
        (b"", b""),
    ] {
        let (topic, key, body) = (&*name, b"\xfe".as_slice(), b"\xff".as_slice());
        let produce = Produce {
            topic,
            key,
            header,
            body,
        };
        produce.send(address);
    }
    let mut records = topic.read(ReadFrom::Start).await.unwrap();
    for id in [None, Some("\u{fffd}"), None] {
        let Reading::Record { record, .. } = records.next().await.unwrap() else {
            panic!("a record was due");
        };
        assert_eq!(record.key.as_deref(), Some("\u{fffd}"));
        assert_eq!(record.unreadable(), Some("its key is not UTF-8"));
        assert_eq!(record.header("id"), id);
        assert_eq!(record.headers.len(), 1 + usize::from(id.is_some()));
        assert_eq!(record.body.as_deref(), Some(&b"\xff"[..]));
    }
}
