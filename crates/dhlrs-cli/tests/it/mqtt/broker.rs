//! An MQTT broker on loopback, with a directory of its own. It is Mosquitto, unless `DHLRS_RABBITMQ` names the prefix of a
//! conda environment with RabbitMQ.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::Command;
use std::thread;

use dhlrs_broker_testkit::{find_program, free_ports, skip_without};
use dhlrs_process_testkit::{ChildProcess, output_with_input, until};

use super::rabbitmq::RabbitMq;
use crate::world::{Done, Running, World};

/// Killed when it is dropped.
pub(super) struct Broker {
    /// `None`: it is not running.
    process: Option<ChildProcess>,
    rabbit: Option<RabbitMq>,
    pub(super) world: World,
    pub(super) port: u16,
}

impl Broker {
    /// `None`: Mosquitto or its clients are not installed.
    pub(super) fn new() -> Option<Self> {
        Self::with(|_| "max_queued_messages 100000\n".to_owned())
    }

    /// `settings` may write files, and returns further lines of Mosquitto's configuration.
    pub(super) fn with(settings: impl FnOnce(&World) -> String) -> Option<Self> {
        if skip_without(&["mosquitto", "mosquitto_pub", "mosquitto_sub"]) {
            return None;
        }
        let (world, [port]) = (World::new(), free_ports().unwrap());
        let settings = settings(&world);
        // If root starts it, Mosquitto changes to a user that cannot read the directory.
        let config = format!(
            "user root\npersistence true\nsys_interval 1\nallow_anonymous true\nlistener {port} 127.0.0.1\n{settings}"
        );
        world.file("mosquitto.conf", config);
        let prefix = std::env::var_os("DHLRS_RABBITMQ").map(PathBuf::from);
        let mut broker = Self {
            process: None,
            rabbit: prefix.map(|prefix| RabbitMq::new(prefix, &world, port)),
            world,
            port,
        };
        broker.start();
        Some(broker)
    }

    pub(super) const fn is_mosquitto(&self) -> bool {
        self.rabbit.is_none()
    }

    pub(super) fn start(&mut self) {
        let mut command = match &self.rabbit {
            Some(rabbit) => rabbit.command(&self.world),
            None => {
                let mut command = self
                    .world
                    .program(find_program("mosquitto").unwrap().to_str().unwrap());
                command.args(["-c", "mosquitto.conf"]);
                command
            }
        };
        let log = File::create(self.world.path("log")).unwrap();
        command.stdout(log.try_clone().unwrap()).stderr(log);
        self.process = Some(ChildProcess::spawn(&mut command).unwrap());
        until("the broker listens", || {
            TcpStream::connect(("127.0.0.1", self.port)).is_ok()
        });
    }

    /// Lets the broker save its sessions, and ends it.
    pub(super) fn save_and_kill(&mut self) {
        if self.is_mosquitto() {
            self.save();
            return self.kill();
        }
        let process = self.process.take().unwrap();
        process.signal("-TERM").unwrap();
        process.finish().unwrap();
    }

    pub(super) fn kill(&mut self) {
        self.process = None;
    }

    /// Lets Mosquitto save its sessions and retained messages.
    pub(super) fn save(&self) {
        let saved = self.world.path("mosquitto.db");
        _ = fs::remove_file(&saved);
        self.process.as_ref().unwrap().signal("-USR1").unwrap();
        until("Mosquitto has saved", || saved.exists());
    }

    /// Restarts the broker without its sessions and retained messages.
    pub(super) fn lose_state(&mut self) {
        self.kill();
        _ = fs::remove_file(self.world.path("mosquitto.db"));
        _ = fs::remove_dir_all(self.world.path(RabbitMq::DATA));
        self.start();
    }

    /// Returns the client id of each connection of a node, from Mosquitto's log.
    pub(super) fn connections(&self) -> Vec<String> {
        let log = fs::read_to_string(self.world.path("log")).unwrap();
        let clients = log
            .lines()
            .filter_map(|line| line.split_once(" as dhlrs")?.1.split(' ').next());
        clients.map(|client| format!("dhlrs{client}")).collect()
    }

    pub(super) fn url(&self, topic: &str) -> String {
        format!("mqtt://127.0.0.1:{}/{topic}", self.port)
    }

    /// Publishes at QoS 1, and waits for the acknowledgement.
    pub(super) fn publish(&self, topic: &str, payload: impl AsRef<[u8]>) {
        self.publish_with(&["-t", topic, "-s"], payload.as_ref());
    }

    pub(super) fn retain(&self, topic: &str, payload: &str) {
        self.publish_with(&["-t", topic, "-r", "-m", payload], b"");
    }

    /// Publishes a retained message at QoS 0, which the broker keeps for no absent client. An empty one clears the topic.
    pub(super) fn retain_unqueued(&self, topic: &str, payload: &str) {
        self.publish_with(&["-t", topic, "-q", "0", "-r", "-m", payload], b"");
        self.publish("fence", "1");
    }

    /// Retains the number N at `t/N` for each N below `count`, at QoS 1, over one connection of MQTT 3.1.1. Spaces fill each
    /// payload to `bytes`.
    pub(super) fn retain_numbers(&self, count: u32, bytes: usize) {
        const CONNECT: &[u8] = b"\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01n";
        let mut packets = CONNECT.to_vec();
        for number in 0..count {
            let (topic, payload) = (format!("t/{number}"), format!("{number:bytes$}"));
            let length = 4 + topic.len() + payload.len();
            packets.push(0x33);
            if length > 127 {
                packets.push(length as u8 | 0x80);
            }
            let last = if length > 127 { length >> 7 } else { length };
            packets.extend([last as u8, 0, topic.len() as u8]);
            let id = (number % 60_000 + 1) as u16;
            packets.extend([topic.as_bytes(), &id.to_be_bytes(), payload.as_bytes()].concat());
        }
        let socket = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        thread::scope(|scope| {
            scope.spawn(|| (&socket).write_all(&packets).unwrap());
            (&socket)
                .read_exact(&mut vec![0; 4 + 4 * count as usize])
                .unwrap();
        });
    }

    /// Returns the retained messages of a filter as sorted lines `TOPIC PAYLOAD`.
    pub(super) fn retained(&self, filter: &str) -> Vec<String> {
        // The broker replays the filters in order.
        self.retain("end", "of the replay");
        let mut client = self.client("mosquitto_sub");
        let mut client = Running::of(
            client
                .args(["-v", "-q", "0", "-t", filter, "-t", "end"])
                .spawn()
                .unwrap(),
        );
        let lines = std::iter::repeat_with(|| client.line().trim_end().to_owned());
        let mut lines = Vec::from_iter(lines.take_while(|line| line != "end of the replay"));
        lines.sort();
        lines
    }

    /// Publishes a message at this interval in seconds, until the result is dropped.
    pub(super) fn repeat(&self, topic: &str, interval: &str) -> ChildProcess {
        let mut sensor = self.client("mosquitto_pub");
        sensor.args([
            "-t",
            topic,
            "-m",
            "1",
            "--repeat",
            "1000000",
            "--repeat-delay",
            interval,
        ]);
        ChildProcess::spawn(&mut sensor).unwrap()
    }

    pub(super) fn publish_numbers(&self, topic: &str, numbers: impl Iterator<Item = u32>) {
        let lines = String::from_iter(numbers.map(|number| number.to_string() + "\n"));
        self.publish_with(&["-t", topic, "-l"], lines.as_bytes());
    }

    pub(super) fn publish_with(&self, options: &[&str], input: &[u8]) {
        let mut command = self.client("mosquitto_pub");
        Done::from(output_with_input(command.args(options), input).unwrap()).ok();
    }

    /// Has subscribed when it returns. Each message is one line in this format of `mosquitto_sub`.
    pub(super) fn subscribe(&self, filter: &str, format: &str) -> Running {
        let session = ["-V", "5", "-c", "-i", "device", "-t", filter];
        let mut first = self.client("mosquitto_sub");
        Done::of(first.args(session).arg("-E").spawn().unwrap()).ok();
        let mut second = self.client("mosquitto_sub");
        second
            .args(session)
            .args(["--retain-as-published", "-F", format]);
        Running::of(second.spawn().unwrap())
    }

    pub(super) fn client(&self, program: &str) -> Command {
        let mut command = self.world.program(program);
        command.args(["-h", "127.0.0.1", "-p", &self.port.to_string(), "-q", "1"]);
        command
    }
}
