//! An imitation of a container: a network namespace, a root directory, volumes and an unprivileged user.

use std::process::Command;

use crate::cluster::hosts::{HUB, Network};
use crate::cluster::member::Member;
use crate::world::{Done, World, text};

/// Runs its arguments in the container. The mounts are private to this process.
const ENTER: &str = r#"
cd "$WORLD"
umask 022
mkdir -p root/home root/opt root/tmp "root$SECRETS"
for path in $VOLUMES; do mkdir -p "root$path"; done
touch root/opt/dhlrs
chmod 1777 root/tmp
chown "$RUN_AS" root/home
mount --bind root root
for path in /bin /dev /etc /lib /lib64 /proc /usr; do
    if [ -d $path ]; then mkdir -p root$path; mount --rbind $path root$path; fi
done
mount --bind "$(command -v dhlrs)" root/opt/dhlrs
mount --bind -o ro secrets "root$SECRETS"
for path in $VOLUMES; do mount --bind "volumes$path" "root$path"; done
if $IS_READ_ONLY; then mount -o remount,bind,ro root; fi
hostname "$HOST_NAME"
exec chroot --userspec="$RUN_AS" --groups="$MORE_GROUPS" root env -i HOME=/home PATH=/opt:/usr/bin:/bin "$@"
"#;

/// Docker gives a new volume the owner of the image's directory. The kubelet applies `fsGroup` at each start of a pod.
const PREPARE_VOLUMES: &str = r#"
for path in $VOLUMES; do mkdir -p -m 700 "volumes$path/lost+found"; done
if [ -z "$FS_GROUP" ]; then exec chown "$RUN_AS" volumes/data; fi
chgrp -R "$FS_GROUP" volumes
chmod -R ug+rwX volumes
find volumes -type d -exec chmod g+s {} +
"#;

/// Replaces the token file as the kubelet does: it switches a symbolic link to a new directory.
const WRITE_TOKENS: &str = r#"
mkdir -p -m 755 secrets
cd secrets
version=$(mktemp -d ..XXXXXX)
chmod 755 "$version"
printf %s "$TEXT" > "$version/$FILE"
chown "$OWNER" "$version/$FILE"
chmod "$MODE" "$version/$FILE"
if [ -n "$FS_GROUP" ]; then chgrp "$FS_GROUP" "$version/$FILE"; chmod ug+r "$version/$FILE"; fi
ln -s "$version" ..next
mv -T ..next ..data
[ -L "$FILE" ] || ln -s "..data/$FILE" "$FILE"
"#;

/// The settings of one container.
#[derive(Default)]
pub(super) struct Spec {
    pub(super) host_name: String,
    /// The name that resolves to this container even before it is ready.
    pub(super) dns_name: String,
    pub(super) command: Vec<String>,
    /// Each is `NAME=VALUE`.
    pub(super) variables: Vec<String>,
    /// `UID:GID`.
    pub(super) user: String,
    /// The supplementary group of `--group-add`.
    pub(super) added_group: Option<String>,
    /// The supplementary group that Kubernetes gives access to the volumes.
    pub(super) fs_group: Option<String>,
    pub(super) is_read_only: bool,
    /// The mount points of the writable volumes.
    pub(super) volumes: Vec<String>,
    pub(super) tokens: TokenFile,
    /// The port to which the engine routes clients.
    pub(super) http_port: String,
    pub(super) readiness: Option<Probe>,
    /// The probes whose failure restarts the container.
    pub(super) liveness: Vec<Probe>,
}

#[derive(Default)]
pub(super) struct TokenFile {
    pub(super) path: String,
    pub(super) text: String,
    /// `UID:GID`.
    pub(super) owner: String,
    /// In octal.
    pub(super) mode: String,
}

pub(super) enum Probe {
    /// A command inside the container.
    Exec(Vec<String>),
    /// A request for `PORT/PATH` from outside, without a token.
    Http(String),
}

pub(super) struct Container<'a> {
    network: &'a Network,
    host: usize,
    spec: &'a Spec,
    world: World,
}

impl<'a> Container<'a> {
    pub(super) fn new(network: &'a Network, host: usize, spec: &'a Spec) -> Self {
        assert!(!spec.user.starts_with("0:"), "the container runs as root");
        let container = Self {
            network,
            host,
            spec,
            world: World::new(),
        };
        container.write_tokens(&spec.tokens.text);
        container
    }

    /// Starts the main process. The volumes keep their content from earlier starts.
    pub(super) fn start(&self) -> Member {
        Done::of(self.script(PREPARE_VOLUMES).spawn().unwrap()).ok();
        Member::of(&mut self.enter(&self.spec.command))
    }

    pub(super) fn exec(&self, words: &[impl AsRef<str>]) -> Done {
        Done::of(self.enter(words).spawn().unwrap())
    }

    pub(super) fn write_tokens(&self, text: &str) {
        Done::of(self.script(WRITE_TOKENS).env("TEXT", text).spawn().unwrap()).ok();
    }

    pub(super) fn url(&self, path: &str) -> String {
        format!(
            "http://{}:{}{path}",
            address(self.host),
            self.spec.http_port
        )
    }

    pub(super) fn is_ready(&self) -> bool {
        self.passes(self.spec.readiness.as_ref().unwrap())
    }

    pub(super) fn passes(&self, probe: &Probe) -> bool {
        let done = match probe {
            Probe::Exec(words) => self.exec(words),
            Probe::Http(target) => curl(
                self.network,
                "",
                &format!("http://{}:{target}", address(self.host)),
            ),
        };
        done.code == 0
    }

    fn enter(&self, words: &[impl AsRef<str>]) -> Command {
        let variables = self.spec.variables.iter().map(String::as_str);
        let words = variables.chain(words.iter().map(AsRef::as_ref));
        let quoted = Vec::from_iter(words.map(|word| format!("'{word}'")));
        let mut command = self
            .network
            .command(self.host, r#"exec unshare --mount --uts sh -ec "$SCRIPT""#);
        command.env("SCRIPT", format!("set -- {}{ENTER}", quoted.join(" ")));
        self.with_settings(command)
    }

    fn script(&self, script: &str) -> Command {
        self.with_settings(self.world.shell(&format!("set -e{script}")))
    }

    fn with_settings(&self, mut command: Command) -> Command {
        let spec = self.spec;
        let (secrets, file) = spec.tokens.path.rsplit_once('/').unwrap();
        let fs_group = spec.fs_group.as_deref().unwrap_or_default();
        command.envs([
            ("WORLD", text(&self.world.path(""))),
            ("HOST_NAME", &spec.host_name),
            ("RUN_AS", &spec.user),
            ("FS_GROUP", fs_group),
            (
                "MORE_GROUPS",
                spec.added_group.as_deref().unwrap_or(fs_group),
            ),
            ("IS_READ_ONLY", &spec.is_read_only.to_string()),
            ("VOLUMES", &spec.volumes.join(" ")),
            ("SECRETS", secrets),
            ("FILE", file),
            ("OWNER", &spec.tokens.owner),
            ("MODE", &spec.tokens.mode),
        ]);
        command
    }
}

pub(super) fn address(host: usize) -> String {
    format!("10.77.0.{}", host + 1)
}

/// Sends a request from the namespace that has no container. An empty token is omitted.
pub(super) fn curl(network: &Network, token: &str, arguments: &str) -> Done {
    let mut line = format!("env -i curl -q -fsS --max-time 20 {arguments}");
    if !token.is_empty() {
        line += &format!(" --oauth2-bearer {token}");
    }
    network.run(HUB, &line)
}
