//! The line with which `dhlrs serve` announces a listener.

use std::io;
use std::str::FromStr;

/// `ready NAME KEY URL`.
#[derive(Debug)]
pub struct ReadyLine {
    /// The name of the node.
    pub name: String,
    /// The public key of the node.
    pub key: String,
    /// The URL of the listener, with its actual port.
    pub url: String,
}

impl FromStr for ReadyLine {
    type Err = io::Error;

    fn from_str(line: &str) -> io::Result<Self> {
        let ["ready", name, key, url] = line.split_whitespace().collect::<Vec<_>>()[..] else {
            let message = format!("printed {line:?}, not `ready NAME KEY URL`");
            return Err(io::Error::other(message));
        };
        let [name, key, url] = [name, key, url].map(str::to_owned);
        Ok(Self { name, key, url })
    }
}
