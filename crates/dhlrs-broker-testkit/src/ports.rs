//! Ports that no other test takes, in this process or in another one.

use std::fs::{self, File};
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::sync::{Mutex, PoisonError};
use std::{env, process};

use crate::BrokerError;

const FIRST_PORT: u16 = 20_000;
const BLOCKS: u16 = 400;
const BLOCK_PORTS: u16 = 25;

/// Ports of the loopback interface that are free now, all different. No other caller gets them while this process runs.
///
/// They lie below those that the system gives to outgoing connections and to listeners at port 0. So no such socket takes the
/// port of a server that is restarting.
///
/// # Errors
///
/// If too few are free, or the temporary directory takes no lock files.
pub fn free_ports<const N: usize>() -> Result<[u16; N], BrokerError> {
    static RESERVED: Mutex<Reserved> = Mutex::new(Reserved {
        locks: Vec::new(),
        unused: 0..0,
    });
    let mut reserved = RESERVED.lock().unwrap_or_else(PoisonError::into_inner);
    let mut ports = [0; N];
    for port in &mut ports {
        *port = reserved.take()?;
    }
    Ok(ports)
}

/// The blocks of ports of this process.
struct Reserved {
    /// A locked file for each block.
    locks: Vec<File>,
    /// The rest of the newest block.
    unused: Range<u16>,
}

impl Reserved {
    fn take(&mut self) -> Result<u16, BrokerError> {
        let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
        loop {
            match self.unused.find(is_free) {
                Some(port) => return Ok(port),
                None => self.add_block()?,
            }
        }
    }

    fn add_block(&mut self) -> Result<(), BrokerError> {
        let folder = env::temp_dir().join("dhlrs-ports");
        if fs::create_dir(&folder).is_ok() {
            // All users share the ports, and so the folder gets the mode of its parent.
            let _ = fs::metadata(env::temp_dir())
                .and_then(|parent| fs::set_permissions(&folder, parent.permissions()));
        }
        // Each process begins elsewhere, so that a released block is seldom reused at once.
        let start = process::id() as u16 % BLOCKS;
        for block in (start..BLOCKS).chain(0..start) {
            let first = FIRST_PORT + block * BLOCK_PORTS;
            let path = folder.join(first.to_string());
            if let Ok(file) = File::create_new(&path).or_else(|_| File::open(&path))
                && file.try_lock().is_ok()
            {
                self.locks.push(file);
                self.unused = first..first + BLOCK_PORTS;
                return Ok(());
            }
        }
        Err(BrokerError::new(format!(
            "no free port on 127.0.0.1: cannot lock a file in {}",
            folder.display()
        )))
    }
}
