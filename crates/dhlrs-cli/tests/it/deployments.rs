//! The deployments of `packaging/` and of the guide to containers, without a container engine.

mod alerts;
mod backups;
mod container;
pub(crate) mod files;

use std::fs;

use dhlrs_broker_testkit::{skip, skip_without};
use dhlrs_process_testkit::{signal, until};

use crate::cluster::hosts::{HUB, Network};
use crate::cluster::member::Member;
use crate::world::{Running, World};
use container::{Container, Probe, Spec, address, curl};
use files::Project;

#[test]
fn the_compose_file_runs_a_cluster() {
    let Some(network) = Network::new() else {
        return;
    };
    let project = Project::new();
    check_cluster(&network, &project, &project.compose());
}

#[test]
fn the_kubernetes_file_runs_a_cluster() {
    let Some(network) = Network::new() else {
        return;
    };
    let project = Project::new();
    check_cluster(&network, &project, &project.kubernetes());
}

#[test]
fn the_access_option_of_the_guide_starts_the_pods() {
    let Some(network) = Network::new() else {
        return;
    };
    let project = Project::new();
    let option = "--access=/data/keys";
    assert!(files::repository_file("docs/guides/containers.md").contains(option));
    let mut specs = project.kubernetes();
    for spec in &mut specs {
        spec.command.push(option.to_owned());
    }
    check_cluster(&network, &project, &specs);
}

#[test]
fn the_docker_run_of_the_guide_serves_other_hosts() {
    let Some(network) = Network::new() else {
        return;
    };
    let project = Project::new();
    let spec = project.docker_run();
    let container = Container::new(&network, 0, &spec);
    let node = container.start();
    node.ready();
    let url = container.url("/v2/stores/main/orders");
    curl(&network, &project.token, &format!("-X PUT -d 7 {url}")).ok();
    assert_eq!(curl(&network, &project.token, &url).ok().trim(), "7");
    assert!(curl(&network, "unknown", &url).err.contains("401"));
    container
        .exec(&["dhlrs", "status", "--timeout", "60s"])
        .ok();
}

#[test]
fn a_single_node_restarts_on_a_volume_of_a_supplementary_group() {
    let Some(network) = Network::new() else {
        return;
    };
    let mut spec = Project::new().kubernetes().remove(0);
    spec.command = files::image().command;
    spec.variables.clear();
    spec.fs_group = Some("2000".to_owned());
    let container = Container::new(&network, 0, &spec);
    let keys = [(); 2].map(|()| {
        let node = container.start();
        node.says("ready ")
    });
    assert_eq!(keys[0], keys[1]);
}

#[test]
fn the_init_of_the_image_reaps_orphans_and_passes_signals_on() {
    let world = World::new();
    let isolated = || {
        let mut command = world.program("unshare");
        command.args(["--map-root-user", "--pid", "--fork", "--kill-child"]);
        command
    };
    if skip_without(&["tini", "unshare"]) {
        return;
    }
    if !isolated().arg("true").output().unwrap().status.success() {
        return skip("it needs a PID namespace");
    }
    let children = |parent: &str| {
        let list = fs::read_to_string(format!("/proc/{parent}/task/{parent}/children"));
        Vec::from_iter(list.unwrap().split_whitespace().map(str::to_owned))
    };
    // The subshell leaves an orphan, as the background job of a called program does.
    let script = r#"(true &); exec "$0" serve --listen ws://127.0.0.1:0"#;
    let mut command = isolated();
    command.args(files::entry_point());
    let child = command
        .args(["sh", "-c", script, env!("CARGO_BIN_EXE_dhlrs")])
        .spawn()
        .unwrap();
    let outer = child.id().to_string();
    let mut node = Running::of(child);
    node.line();
    let init = children(&outer).remove(0);
    until("only the node is left", || children(&init).len() == 1);
    signal(&init, "-TERM").unwrap();
    assert_eq!(node.end().code, 0);
}

#[test]
fn tokens_are_refused_if_a_foreign_group_can_read_them() {
    let Some(network) = Network::new() else {
        return;
    };
    let mut spec = Project::new().compose().remove(0);
    spec.tokens.owner = "10001:2000".to_owned();
    spec.tokens.mode = "0440".to_owned();
    let container = Container::new(&network, 0, &spec);
    let refusal = "0440, not 0600, and this process is not in the file's group";
    container.start().says(refusal);
}

#[test]
fn a_pod_reloads_an_updated_secret() {
    let Some(network) = Network::new() else {
        return;
    };
    let project = Project::new();
    let spec = project.kubernetes().remove(0);
    let container = Container::new(&network, 0, &spec);
    let _member = container.start();
    let accepts = |token| curl(&network, token, &container.url("/metrics")).code == 0;
    until("the first token works", || accepts(&project.token));
    container.write_tokens("the-token-after-a-rotation read\n");
    until("the new token works", || {
        accepts("the-token-after-a-rotation")
    });
    assert!(!accepts(&project.token));
}

fn check_cluster(network: &Network, project: &Project, specs: &[Spec]) {
    assert_eq!(specs.len(), 3);
    let [a, b, c] = [0, 1, 2].map(|host| Container::new(network, host, &specs[host]));
    let is_alive = || specs[0].liveness.iter().all(|probe| a.passes(probe));
    let until_all_are_ready = || {
        until("all are ready", || {
            [&a, &b, &c].into_iter().all(Container::is_ready)
        });
    };

    // A container can start before DNS has its name.
    let first = a.start();
    let health = Probe::Http(format!("{}/healthz", specs[0].http_port));
    until("the first member serves HTTP", || a.passes(&health));
    assert!(is_alive() && !a.is_ready());
    let _dns = name_server(network, specs);
    let others = [b.start(), c.start()];
    until_all_are_ready();

    // A response of this size needs a temporary file.
    let value = format!("\"{}\"", "x".repeat(100_000));
    let body = project.world.file("body", &value);
    let path = "/v2/stores/shop/note";
    let put = format!("-X PUT -d @{} {}", body.display(), a.url(path));
    until("the write succeeds", || {
        curl(network, &project.token, &put).code == 0
    });
    let has_value =
        |at: &Container<'_>| curl(network, &project.token, &at.url(path)).out.trim() == value;
    until("another member returns the value", || has_value(&b));
    assert!(curl(network, "unknown", &b.url(path)).err.contains("401"));
    a.exec(&["dhlrs", "cluster", "members", "--timeout", "60s"])
        .ok();

    drop(others);
    until("the survivor is not ready", || !a.is_ready());
    assert!(is_alive());
    let monitor_token = project.read("dhlrs-token");
    until("the survivor reports that it has no leader", || {
        let metrics = curl(network, monitor_token.trim(), &a.url("/metrics")).ok();
        metrics.contains("dhlrs_problems{kind=\"no_leader\"} 1")
    });

    let _others = [b.start(), c.start()];
    until_all_are_ready();
    first.signal("-TERM");
    assert_eq!(first.exit_code(), Some(0));
    until("the restarted members return the value", || has_value(&c));
}

/// Resolves the names of the containers, and asks no other server.
fn name_server(network: &Network, specs: &[Spec]) -> Member {
    let mut line =
        "exec dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/#/"
            .to_owned();
    for (host, spec) in specs.iter().enumerate() {
        line += &format!(" --host-record={},{}", spec.dns_name, address(host));
    }
    let server = Member::of(&mut network.command(HUB, &line));
    server.says("started");
    server
}
