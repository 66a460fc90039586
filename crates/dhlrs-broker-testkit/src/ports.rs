//! Reserves ports that no other test uses, in any process.

use std::fs::{self, File};
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::sync::{Mutex, PoisonError};
use std::{env, process};

use crate::BrokerError;

const FIRST_PORT: u16 = 20_000;
const BLOCKS: u16 = 400;
const BLOCK_PORTS: u16 = 25;

/// Returns distinct loopback ports that are currently free. No other caller gets them while this process runs.
///
/// The ports are below the ephemeral range, which the system uses for outgoing connections and for listeners on port 0.
/// Such sockets therefore cannot take the port of a restarting server.
///
/// # Errors
///
/// Fails if too few ports are free, or lock files cannot be created in the temporary directory.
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

/// The blocks of ports that this process has reserved.
struct Reserved {
    /// A locked file for each block.
    locks: Vec<File>,
    /// The unused ports of the newest block.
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
            // All users share the ports, and so the directory gets the mode of its parent.
            let _ = fs::metadata(env::temp_dir())
                .and_then(|parent| fs::set_permissions(&folder, parent.permissions()));
        }
        // Each process begins at a different block, so that a released block is seldom reused immediately.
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
