//! Reads the settings of containers from the shipped files and from the commands of the guide.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use serde_json::Value as Json;

use super::container::{Probe, Spec, TokenFile};
use crate::world::{Done, World};

const IMAGE: &str = concat!("dhlrs:", env!("CARGO_PKG_VERSION"));
/// Stand-ins for the programs of the guide. They print their arguments, one per line.
const STUBS: &str = r#"docker() { printf '%s\n' "$@"; }; kubectl() { docker "$@"; }"#;

/// The directory of a user who follows the guide.
pub(super) struct Project {
    pub(super) world: World,
    /// The application's access token.
    pub(super) token: String,
}

impl Project {
    pub(super) fn new() -> Self {
        let world = World::new();
        let token = shell(&world, &(block("tokens.sh") + "printf %s $TOKEN"));
        Self { world, token }
    }

    pub(super) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.world.path(file)).unwrap()
    }

    pub(super) fn docker_run(&self) -> Spec {
        let arguments = shell(&self.world, &block("run.sh"));
        let (options, command) = arguments.split_once(&format!("\n{IMAGE}\n")).unwrap();
        let mut spec = image();
        spec.command = command.lines().map(str::to_owned).collect();
        for option in options.split("\n--").skip(1) {
            match Vec::from_iter(option.split(['\n', ':']))[..] {
                ["detach"] | ["name", _] => {}
                ["hostname", name] => spec.host_name = name.to_owned(),
                ["group-add", group] => spec.added_group = Some(group.to_owned()),
                ["publish", .., port] => spec.http_port = port.to_owned(),
                ["volume", _, path] => spec.volumes.push(path.to_owned()),
                ["volume", source, path, "ro"] => {
                    let file = fs::metadata(source).unwrap();
                    spec.tokens = TokenFile {
                        path: path.to_owned(),
                        text: self.read(source),
                        owner: format!("{}:{}", file.uid(), file.gid()),
                        mode: format!("{:o}", file.mode() & 0o777),
                    };
                }
                _ => panic!("unknown option {option}"),
            }
        }
        spec
    }

    pub(super) fn compose(&self) -> Vec<Spec> {
        shell(&self.world, &block("compose.sh"));
        let expand = |text: String| shell(&self.world, &format!(". ./.env; printf %s \"{text}\""));
        let after_colon = |mapping| string(mapping).rsplit(':').next().unwrap().to_owned();
        let file = yaml("packaging/compose.yaml");
        let mut specs = Vec::new();
        for (name, service) in file["services"].as_object().unwrap() {
            assert_eq!(service["image"], IMAGE);
            assert!(service["depends_on"].is_null() && service["entrypoint"].is_null());
            for volume in strings(&service["volumes"]) {
                // Compose reads a name of one letter as a Windows drive.
                let (name, _) = volume.split_once(':').unwrap();
                assert!(name.len() > 1 && file["volumes"][name].is_object());
            }
            let command = strings(&service["command"]);
            assert!(drain_seconds(&command) < seconds(&string(&service["stop_grace_period"])));
            let variables = service["environment"].as_object().unwrap().iter();
            let secret = &service["secrets"][0];
            // Docker before version 28 fails to copy a secret with an owner if the image has `USER UID:GID`.
            assert!(secret["uid"].is_null() && secret["gid"].is_null());
            let source = string(&secret["source"]);
            let mut check = strings(&service["healthcheck"]["test"]);
            assert_eq!(check.remove(0), "CMD");
            specs.push(Spec {
                host_name: string(&service["hostname"]),
                dns_name: name.clone(),
                added_group: Some(string(&service["group_add"][0])),
                command,
                variables: variables
                    .map(|(name, value)| expand(format!("{name}={}", string(value))))
                    .collect(),
                volumes: items(&service["volumes"]).map(after_colon).collect(),
                tokens: TokenFile {
                    path: format!("/run/secrets/{source}"),
                    text: expand(format!(
                        "${}",
                        string(&file["secrets"][&source]["environment"])
                    )),
                    owner: "0:0".to_owned(),
                    mode: string(&secret["mode"]),
                },
                http_port: after_colon(&service["ports"][0]),
                readiness: Some(Probe::Exec(check)),
                ..image()
            });
        }
        specs
    }

    pub(super) fn kubernetes(&self) -> Vec<Spec> {
        let file = yaml("packaging/kubernetes.yaml");
        let [peers, clients, budget, set] = &file.as_array().unwrap()[..] else {
            panic!("unknown objects in {file}");
        };
        let template = &set["spec"]["template"];
        let separation = &template["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
            [0];
        for selector in [
            &peers["spec"]["selector"],
            &clients["spec"]["selector"],
            &budget["spec"]["selector"]["matchLabels"],
            &set["spec"]["selector"]["matchLabels"],
            &separation["labelSelector"]["matchLabels"],
        ] {
            assert_eq!(*selector, template["metadata"]["labels"]);
        }
        assert_eq!(budget["spec"]["maxUnavailable"], 1);
        // The tests start and resolve pods that are not ready. Kubernetes does so only with these settings.
        assert_eq!(set["spec"]["podManagementPolicy"], "Parallel");
        assert_eq!(peers["spec"]["publishNotReadyAddresses"], true);
        assert_eq!(peers["spec"]["clusterIP"], "None");

        let kubectl = shell(&self.world, &block("kubernetes.sh"));
        let pod = |number| Spec {
            host_name: format!("{}-{number}", string(&set["metadata"]["name"])),
            dns_name: string(&peers["metadata"]["name"]),
            ..self.pod(&template["spec"], clients, &kubectl)
        };
        (0..set["spec"]["replicas"].as_u64().unwrap())
            .map(pod)
            .collect()
    }

    fn pod(&self, pod: &Json, service: &Json, kubectl: &str) -> Spec {
        let container = &pod["containers"][0];
        assert_eq!(container["image"], IMAGE);
        // It would replace the image's init.
        assert!(container["command"].is_null());
        assert!(container["resources"]["limits"]["memory"].is_string());
        let command = strings(&container["args"]);
        let hook = string(&container["lifecycle"]["preStop"]["exec"]["command"][1]);
        let grace = pod["terminationGracePeriodSeconds"].as_u64().unwrap();
        assert!(seconds(&hook) + drain_seconds(&command) < grace);

        let port =
            |name: &Json| string(&named(&container["ports"], &string(name))["containerPort"]);
        let probe = |kind: &str| {
            let request = &container[kind]["httpGet"];
            Probe::Http(port(&request["port"]) + &string(&request["path"]))
        };
        let variable = |entry: &Json| {
            let value = match entry.pointer("/valueFrom/secretKeyRef") {
                Some(source) => self.secret(kubectl, &source["name"], &source["key"]),
                None => string(&entry["value"]),
            };
            format!("{}={value}", string(&entry["name"]))
        };
        let is_set = |entry: &&Json| entry["valueFrom"]["secretKeyRef"]["optional"] != true;
        let security = &pod["securityContext"];
        let mounts = &container["volumeMounts"];
        let writable = items(mounts).filter(|mount| mount["readOnly"] != true);
        let secret = &named(&pod["volumes"], "tokens")["secret"];
        let item = &secret["items"][0];
        Spec {
            command,
            variables: items(&container["env"])
                .filter(is_set)
                .map(variable)
                .collect(),
            user: format!("{}:{}", security["runAsUser"], security["runAsGroup"]),
            fs_group: Some(string(&security["fsGroup"])),
            is_read_only: container["securityContext"]["readOnlyRootFilesystem"] == true,
            volumes: writable.map(|mount| string(&mount["mountPath"])).collect(),
            tokens: TokenFile {
                path: string(&named(mounts, "tokens")["mountPath"]) + "/" + &string(&item["path"]),
                text: self.secret(kubectl, &secret["secretName"], &item["key"]),
                owner: "0:0".to_owned(),
                mode: string(&secret["defaultMode"]),
            },
            http_port: port(&service["spec"]["ports"][0]["targetPort"]),
            readiness: Some(probe("readinessProbe")),
            liveness: vec![probe("startupProbe"), probe("livenessProbe")],
            ..Spec::default()
        }
    }

    /// One value of the Secret that these arguments of `kubectl` create.
    fn secret(&self, kubectl: &str, name: &Json, key: &Json) -> String {
        assert!(kubectl.starts_with(&format!("create\nsecret\ngeneric\n{}\n", string(name))));
        let value = |argument: &str| match Vec::from_iter(argument.split('='))[..] {
            ["--from-literal", own, value] if key == own => Some(value.to_owned()),
            ["--from-file", file] if key == file => Some(self.read(file)),
            _ => None,
        };
        kubectl.lines().find_map(value).unwrap()
    }
}

/// The defaults of the Dockerfile.
pub(super) fn image() -> Spec {
    let file = repository_file("Dockerfile");
    let instruction = |name| file.lines().find_map(|line| line.strip_prefix(name));
    assert!(file.contains(IMAGE));
    // Commands keep the user's key in the home directory.
    assert!(file.contains("--create-home"));
    Spec {
        command: serde_json::from_str(instruction("CMD ").unwrap()).unwrap(),
        user: instruction("USER ").unwrap().to_owned(),
        ..Spec::default()
    }
}

/// The init of the image, and its arguments.
pub(super) fn entry_point() -> Vec<String> {
    let file = repository_file("Dockerfile");
    let words = file
        .lines()
        .find_map(|line| line.strip_prefix("ENTRYPOINT "));
    serde_json::from_str(words.unwrap()).unwrap()
}

pub(crate) fn repository_file(path: &str) -> String {
    fs::read_to_string(
        Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../..")
            .join(path),
    )
    .unwrap()
}

/// Parses YAML with `dhlrs import`. Several documents become a list, and an octal number stays a string.
pub(super) fn yaml(path: &str) -> Json {
    let world = World::new();
    world.file("file.yaml", repository_file(path));
    let node = world.serve(&["--store", "main"]);
    node.dhlrs(&world, &["import", "//main/file", "file.yaml"])
        .ok();
    serde_json::from_str(&node.dhlrs(&world, &["export", "//main/file"]).ok()).unwrap()
}

/// The shell block of the guide that has this file name.
pub(super) fn block(name: &str) -> String {
    let guide = repository_file("docs/guides/containers.md");
    let head = format!("sh {name}\n");
    guide
        .split("```")
        .find_map(|block| block.strip_prefix(&head))
        .unwrap()
        .to_owned()
}

fn shell(world: &World, script: &str) -> String {
    Done::of(
        world
            .shell(&format!("set -e; {STUBS}\n{script}"))
            .spawn()
            .unwrap(),
    )
    .ok()
}

fn drain_seconds(command: &[String]) -> u64 {
    seconds(
        command
            .iter()
            .find_map(|word| word.strip_prefix("--drain-timeout="))
            .unwrap(),
    )
}

fn seconds(duration: &str) -> u64 {
    duration.trim_end_matches('s').parse().unwrap()
}

fn named<'a>(list: &'a Json, name: &str) -> &'a Json {
    items(list).find(|item| item["name"] == name).unwrap()
}

fn items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().unwrap().iter()
}

fn strings(list: &Json) -> Vec<String> {
    items(list).map(string).collect()
}

#[track_caller]
fn string(scalar: &Json) -> String {
    match scalar {
        Json::Number(number) => number.to_string(),
        _ => scalar.as_str().unwrap().to_owned(),
    }
}
