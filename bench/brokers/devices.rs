//! Messages of QoS 1 from and to Mosquitto. Those for a subscriber wait in its session, so the publisher sets no pace.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use dhlrs_broker_testkit::{find_program, free_ports};
use dhlrs_node::{Node, StoreOptions};
use dhlrs_process_testkit::{ChildProcess, output_with_input};
use dhlrs_transport_mqtt::MqttTransport;

use crate::{Wrong, node};

const SENSORS: usize = 50;
/// The messages of each sensor.
const READINGS: usize = 1_000;
const POLL: Duration = Duration::from_millis(2);

/// Returns the best rate of a node, and that of `mosquitto_sub`.
pub(crate) async fn messages_a_s(rounds: usize) -> Result<(f64, f64), Wrong> {
    let (mut node_s, mut bare_s) = (f64::INFINITY, f64::INFINITY);
    for _ in 0..rounds {
        let folder = tempfile::tempdir()?;
        let broker = Mosquitto::start(folder.path()).await?;
        node_s = node_s.min(node_seconds(&broker, &folder.path().join("data")).await?);
        let broker = Mosquitto::start(folder.path()).await?;
        bare_s = bare_s.min(bare_seconds(&broker)?);
    }
    let messages = (SENSORS * READINGS) as f64;
    Ok((messages / node_s, messages / bare_s))
}

/// Returns the best rate at which a node sends the records of a branch, and that of `mosquitto_pub`.
pub(crate) async fn states_a_s(rounds: usize) -> Result<(f64, f64), Wrong> {
    let (mut node_s, mut bare_s) = (f64::INFINITY, f64::INFINITY);
    let records = SENSORS * READINGS;
    for _ in 0..rounds {
        let folder = tempfile::tempdir()?;
        let broker = Mosquitto::start(folder.path()).await?;
        let url = format!("mqtt://127.0.0.1:{}/t", broker.port);
        let builder = node("gateway")?.transport("mqtt", MqttTransport::new());
        let store = StoreOptions::owned("main").publish("out.*", &url);
        let gateway = builder
            .store(store)
            .data_dir(folder.path().join("data"))
            .start()
            .await?;
        let main = gateway.handle(&"gateway/main/main".parse()?);
        let states = BTreeMap::from_iter((0..records).map(|number| (format!("d{number}"), "ON")));
        let sent = async || -> Result<u64, Wrong> {
            let topics = gateway.status_of(None).await?.topics;
            Ok(topics
                .first()
                .and_then(|topic| topic.counts)
                .map_or(0, |counts| counts.messages))
        };
        let begun = Instant::now();
        main.set_from("out", &states).await?;
        while sent().await? < records as u64 {
            tokio::time::sleep(POLL).await;
        }
        node_s = node_s.min(begun.elapsed().as_secs_f64());
        gateway.shutdown().await;
        let begun = Instant::now();
        broker.run(
            "mosquitto_pub",
            &["-t", "t/one", "-r", "-l"],
            &"ON\n".repeat(records),
        )?;
        bare_s = bare_s.min(begun.elapsed().as_secs_f64());
    }
    Ok((records as f64 / node_s, records as f64 / bare_s))
}

async fn node_seconds(broker: &Mosquitto, data: &Path) -> Result<f64, Wrong> {
    let start = async || -> Result<Node, Wrong> {
        let url = format!("mqtt://127.0.0.1:{}/t", broker.port);
        let store = StoreOptions::owned("main")
            .sync_within_ms(5_000)
            .consume("in.*", &url);
        let builder = node("gateway")?.transport("mqtt", MqttTransport::new());
        Ok(builder.store(store).data_dir(data).start().await?)
    };
    let wait_for = async |node: &Node, path: &str| -> Result<(), Wrong> {
        let main = node.handle(&"gateway/main/main".parse()?);
        while main.get(path).await?.is_none() {
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    };
    broker.run("mosquitto_pub", &["-t", "t/first", "-r", "-m", "1"], "")?;
    let first = start().await?;
    wait_for(&first, "in.first").await?;
    first.shutdown().await;
    broker.fill()?;
    let begun = Instant::now();
    let second = start().await?;
    wait_for(&second, "in.last").await?;
    let took = begun.elapsed();
    second.shutdown().await;
    Ok(took.as_secs_f64())
}

fn bare_seconds(broker: &Mosquitto) -> Result<f64, Wrong> {
    // The window is as large as that of the node.
    let session = [
        "-c",
        "-i",
        "bare",
        "-t",
        "t/+",
        "-D",
        "connect",
        "receive-maximum",
        "65535",
    ];
    broker.run("mosquitto_sub", &[&session[..], &["-E"]].concat(), "")?;
    broker.fill()?;
    let count = (SENSORS * READINGS + 1).to_string();
    let begun = Instant::now();
    broker.run(
        "mosquitto_sub",
        &[&session[..], &["-C", &count]].concat(),
        "",
    )?;
    Ok(begun.elapsed().as_secs_f64())
}

struct Mosquitto {
    _process: ChildProcess,
    port: u16,
}

impl Mosquitto {
    async fn start(folder: &Path) -> Result<Self, Wrong> {
        let [port] = free_ports()?;
        let config = folder.join("mosquitto.conf");
        let settings = "allow_anonymous true\nmax_queued_messages 0\nset_tcp_nodelay true";
        std::fs::write(&config, format!("listener {port} 127.0.0.1\n{settings}\n"))?;
        let mut command =
            Command::new(find_program("mosquitto").ok_or("mosquitto is not installed")?);
        let process = ChildProcess::spawn(command.arg("-c").arg(config).stderr(Stdio::null()))?;
        while std::net::TcpStream::connect(("127.0.0.1", port)).is_err() {
            tokio::time::sleep(POLL).await;
        }
        Ok(Self {
            _process: process,
            port,
        })
    }

    fn fill(&self) -> Result<(), Wrong> {
        let reading =
            |number| format!("{{\"battery\":97,\"linkquality\":120,\"temperature\":{number}.5}}\n");
        let readings = String::from_iter((0..READINGS).map(reading));
        for sensor in 0..SENSORS {
            self.run(
                "mosquitto_pub",
                &["-t", &format!("t/s{sensor}"), "-l"],
                &readings,
            )?;
        }
        self.run("mosquitto_pub", &["-t", "t/last", "-m", "1"], "")
    }

    fn run(&self, program: &str, options: &[&str], input: &str) -> Result<(), Wrong> {
        let mut command = Command::new(program);
        command.args([
            "-h",
            "127.0.0.1",
            "-p",
            &self.port.to_string(),
            "-V",
            "5",
            "-q",
            "1",
        ]);
        command.args(options).stdout(Stdio::null());
        let output = output_with_input(command.stderr(Stdio::piped()), input.as_bytes())?;
        if !output.status.success() {
            return Err(format!("{program}: {}", String::from_utf8_lossy(&output.stderr)).into());
        }
        Ok(())
    }
}
