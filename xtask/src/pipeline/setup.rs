//! The programs and libraries that tests need on a machine.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use dhlrs_broker_testkit::find_program;

use super::{runner::namespace_prefix, tally::Tally};
use crate::{XtaskError, dist::debian, install, report, workspace::output};

/// A program or library that a machine may lack.
#[derive(Debug)]
pub(super) struct Need {
    /// Debian's packages that have it, separated by spaces.
    packages: &'static str,
    pub(super) is_there: fn() -> bool,
}

impl Need {
    /// The skip of the check `name`, if the machine lacks this need.
    pub(super) fn skip(&self, name: &str) -> Option<Tally> {
        let reason = format!("install {}", self.packages);
        (!(self.is_there)()).then(|| Tally::skip(name, &reason))
    }
}

/// [`machine`] adds this and [`RUSTFMT`] with rustup, where there is one.
pub(super) const CLIPPY: Need = Need {
    packages: "rust-clippy",
    is_there: || succeeds("cargo", &["clippy", "--version"]),
};

pub(super) const RUSTFMT: Need = Need {
    packages: "rustfmt",
    is_there: || succeeds("cargo", &["fmt", "--version"]),
};

/// The test kit of the brokers looks for their processes with `ps`.
pub(super) const PROCPS: Need = Need {
    packages: "procps",
    is_there: || has(&["ps"]),
};

pub(super) const PYTHON: Need = Need {
    packages: "python3 python3-venv",
    is_there: || succeeds("python3", &["-c", "import ensurepip, venv"]),
};

/// The tools that compile librdkafka with TLS.
pub(super) const KAFKA_TOOLS: Need = Need {
    packages: "make g++ pkg-config libssl-dev",
    is_there: || has(&["make", "c++"]) && succeeds("pkg-config", &["--exists", "openssl"]),
};

/// Cyrus SASL, for the feature `kafka-kerberos`.
pub(super) const SASL: Need = Need {
    packages: "libsasl2-dev",
    is_there: || succeeds("pkg-config", &["--exists", "libsasl2"]),
};

pub(super) const NODE: Need = Need {
    packages: "nodejs npm",
    is_there: || has(&["node", "npm"]),
};

pub(super) const FAKETIME: Need = Need {
    packages: "libfaketime",
    is_there: || faketime_library().is_some(),
};

pub(super) const CHROMIUM: Need = Need {
    packages: "chromium fonts-dejavu-core",
    is_there: || has(&["chromium"]),
};

/// Installed only for the long form.
pub(super) const FIREFOX: Need = Need {
    packages: "firefox-esr",
    is_there: || has(&["firefox"]),
};

/// The tools for a network namespace, and the right to make one.
pub(super) const NAMESPACES: Need = Need {
    packages: "iproute2 util-linux",
    is_there: || namespace_prefix().is_some(),
};

/// It is only unpacked, because its package starts a service.
pub(super) const PROMTOOL: Need = Need {
    packages: "prometheus",
    is_there: || has(&["promtool"]),
};

/// Installed only for the long form, in which a test opens an exported table with it.
pub(super) const SPREADSHEET: Need = Need {
    packages: "libreoffice-calc-nogui",
    is_there: || has(&["soffice"]),
};

pub(super) const ARM_TOOLS: Need = Need {
    packages: "gcc-arm-linux-gnueabihf libc6-dev-armhf-cross gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user",
    is_there: || {
        has(&[
            "arm-linux-gnueabihf-gcc",
            "aarch64-linux-gnu-gcc",
            "qemu-arm",
            "qemu-aarch64",
        ])
    },
};
pub(super) const DEBIAN_TOOLS: Need = Need {
    packages: "dpkg-dev",
    is_there: debian::has_tools,
};
/// Without `systemd-sysv`, the package does not become the init system, and starts nothing.
pub(super) const SYSTEMD: Need = Need {
    packages: "systemd",
    is_there: || has(&["systemd-analyze"]),
};
pub(super) const MINGW: Need = Need {
    packages: "gcc-mingw-w64-x86-64-win32",
    is_there: || has(&["x86_64-w64-mingw32-gcc"]),
};

/// It is only unpacked, because its package starts a service. Debian's base and `openssl` have its libraries.
const NGINX: Need = Need {
    packages: "nginx",
    is_there: || has(&["nginx"]),
};

/// It is only unpacked, because its package starts a service. [`USUAL`] has its libraries.
const MOSQUITTO: Need = Need {
    packages: "mosquitto",
    is_there: || has(&["mosquitto"]),
};

/// The needs of `--all`. Most tests that lack one skip themselves.
const USUAL: &[Need] = &[
    PROCPS,
    PYTHON,
    NODE,
    CHROMIUM,
    FAKETIME,
    Need {
        packages: "iso-codes",
        is_there: || Path::new("/usr/share/iso-codes/json/iso_3166-2.json").is_file(),
    },
    Need {
        packages: "tzdata",
        is_there: || Path::new("/usr/share/zoneinfo/Europe").is_dir(),
    },
    Need {
        packages: "openssl",
        is_there: || has(&["openssl"]),
    },
    Need {
        packages: "curl",
        is_there: || has(&["curl"]),
    },
    Need {
        packages: "mosquitto-clients libdlt2 libwrap0",
        is_there: || has(&["mosquitto", "mosquitto_pub"]),
    },
    Need {
        packages: "tini",
        is_there: || has(&["tini"]),
    },
    Need {
        packages: "strace",
        is_there: || has(&["strace"]),
    },
    Need {
        packages: "iproute2 dnsmasq-base util-linux mount",
        is_there: || has(&["ip", "dnsmasq", "unshare", "nsenter", "mount"]),
    },
];

/// The library that shifts the clock of a process. Debian keeps it in the folder of the architecture.
pub(super) fn faketime_library() -> Option<PathBuf> {
    let folders = fs::read_dir("/usr/lib").ok()?.flatten();
    folders
        .map(|folder| folder.path().join("faketime/libfaketimeMT.so.1"))
        .find(|library| library.is_file())
}

/// Adds Rust's missing components, and provides the usual needs.
pub(super) fn machine() -> Result<(), XtaskError> {
    for (component, command) in [("clippy", "clippy"), ("rustfmt", "fmt")] {
        if !succeeds("cargo", &[command, "--version"]) && has(&["rustup"]) {
            report(&format!("installing Rust's component {component}"));
            output(Command::new("rustup").args(["component", "add", component]))?;
        }
    }
    provide(USUAL)?;
    if install::can_install() {
        for server in [NGINX, MOSQUITTO]
            .iter()
            .filter(|server| !(server.is_there)())
        {
            install::server(server.packages, server.packages)?;
        }
        if !(PROMTOOL.is_there)() {
            // Releases of Debian after 12 have a separate package.
            install::server(PROMTOOL.packages, "promtool")
                .or_else(|_| install::server("promtool", "promtool"))?;
        }
        return Ok(());
    }
    provide(&[NGINX, MOSQUITTO, PROMTOOL])
}

/// As root on Debian, installs the missing needs. Elsewhere it names their packages.
pub(super) fn provide(needs: &[Need]) -> Result<(), XtaskError> {
    let missing = needs.iter().filter(|need| !(need.is_there)());
    let names: Vec<&str> = missing.flat_map(|need| need.packages.split(' ')).collect();
    if names.is_empty() {
        return Ok(());
    }
    if install::can_install() {
        return install::packages(&names);
    }
    let names = names.join(" ");
    report(&format!(
        "some tests will be skipped; to run them, install (Debian's packages): {names}"
    ));
    Ok(())
}

fn has(programs: &[&str]) -> bool {
    programs.iter().all(|name| find_program(name).is_some())
}

fn succeeds(program: &str, arguments: &[&str]) -> bool {
    output(Command::new(program).args(arguments)).is_ok()
}
