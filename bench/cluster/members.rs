//! Our members: this program again, which takes orders on its standard input.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use dhlrs::cluster::{Cluster, ClusterConfig, ReadLevel};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

use crate::meter::{key, rate, value};

/// The variable that makes this program a member, with so many shards.
pub(crate) const SHARDS: &str = "DHLRS_BENCH_SHARDS";

pub(crate) async fn serve(shards: usize) {
    let cluster = Cluster::new(ClusterConfig::new("bench").shards(shards).report(|_| {}))
        .await
        .unwrap();
    let map = cluster.sharded_map::<String, String>("m").await.unwrap();
    let mut orders = BufReader::new(tokio::io::stdin()).lines();
    println!("ready");
    while let Some(order) = orders.next_line().await.unwrap() {
        let &[call, clients, ms] = order.split(' ').collect::<Vec<_>>().as_slice() else {
            println!(
                "{}",
                cluster
                    .url()
                    .filter(|_| cluster.is_leader())
                    .unwrap_or_default()
            );
            continue;
        };
        let call = async |client: usize, n| match call {
            "insert" => drop(map.insert(key(n), value()).await.unwrap()),
            "get" => drop(map.get(key(n)).await.unwrap()),
            "stale" => drop(map.get(key(n)).read(ReadLevel::Stale).await.unwrap()),
            _ => {
                let lock = cluster.dlock(&client.to_string()).await.unwrap();
                lock.lock().await.unwrap().unlock().await.unwrap();
            }
        };
        println!(
            "{}",
            rate(
                clients.parse().unwrap(),
                Duration::from_millis(ms.parse().unwrap()),
                call
            )
            .await
        );
    }
}

pub(crate) struct Members {
    processes: Vec<(Child, Lines<BufReader<ChildStdout>>)>,
    data: PathBuf,
    peers: String,
    shards: usize,
}

impl Members {
    pub(crate) async fn start(dir: &Path, shards: usize) -> Self {
        let ports: [u16; 4] = dhlrs_broker_testkit::free_ports().unwrap();
        let mut members = Self {
            processes: Vec::new(),
            data: dir.join(format!("dhlrs-{shards}")),
            peers: ports.map(|port| format!("127.0.0.1:{port}")).join(","),
            shards,
        };
        members.processes = (0..3).map(|_| members.spawn()).collect();
        for (_, lines) in &mut members.processes {
            lines.next_line().await.unwrap().unwrap();
        }
        members
    }

    fn spawn(&self) -> (Child, Lines<BufReader<ChildStdout>>) {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command
            .env(SHARDS, self.shards.to_string())
            .env("DHLRS_PEERS", &self.peers)
            .env("DHLRS_DATA", &self.data);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        (child, lines)
    }

    /// Starts a further member, and waits until it is ready.
    pub(crate) async fn add(&mut self) {
        let mut process = self.spawn();
        process.1.next_line().await.unwrap().unwrap();
        self.processes.push(process);
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = u32> {
        self.processes.iter().filter_map(|(child, _)| child.id())
    }

    async fn ask(&mut self, at: usize, order: &str) -> String {
        let (child, lines) = &mut self.processes[at];
        child
            .stdin
            .as_mut()
            .unwrap()
            .write_all(format!("{order}\n").as_bytes())
            .await
            .unwrap();
        lines.next_line().await.unwrap().unwrap()
    }

    async fn leader(&mut self) -> (usize, String) {
        for at in (0..self.processes.len()).cycle() {
            let url = self.ask(at, "leader").await;
            if !url.is_empty() {
                return (at, url);
            }
        }
        unreachable!("there are processes")
    }

    pub(crate) async fn leader_url(&mut self) -> String {
        self.leader().await.1
    }

    /// The rate of a call in the leader's process.
    pub(crate) async fn rate(&mut self, call: &str, clients: usize, time: Duration) -> f64 {
        let (leader, _) = self.leader().await;
        self.ask(leader, &format!("{call} {clients} {}", time.as_millis()))
            .await
            .parse()
            .unwrap()
    }
}
