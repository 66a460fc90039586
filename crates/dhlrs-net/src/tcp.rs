//! TCP connections to a name that has several addresses.

use std::fmt;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::net::TcpStream;
use tokio::time::sleep;

/// Addresses of one name that are tried at most.
pub const ADDRESSES_MAX: usize = 16;

/// How long one address has for its answer before the next is tried beside it, in milliseconds.
/// RFC 8305 recommends this.
pub const NEXT_ADDRESS_MS: u64 = 250;

/// Why none of the addresses could be reached.
#[derive(Debug, thiserror::Error)]
pub struct Unreached {
    address: Option<SocketAddr>,
    #[source]
    error: io::Error,
}

/// Connects to the address that answers first. Attempts alternate between IPv6 and IPv4. Each starts
/// [`NEXT_ADDRESS_MS`] after the previous attempt, or as soon as that fails, so an unresponsive address does not block
/// the others.
///
/// There is no timeout. Dropping the future cancels all attempts.
///
/// # Errors
/// Returns the most informative error: a refused connection rather than an unreachable network.
pub async fn connect_to_any(
    addresses: impl IntoIterator<Item = SocketAddr>,
) -> Result<TcpStream, Unreached> {
    first_of(in_turns(addresses), TcpStream::connect).await
}

async fn first_of<T, F: Future<Output = io::Result<T>>>(
    addresses: Vec<SocketAddr>,
    attempt: impl Fn(SocketAddr) -> F,
) -> Result<T, Unreached> {
    let mut addresses = addresses.into_iter();
    let mut attempts = FuturesUnordered::new();
    let mut failure = Unreached {
        address: None,
        error: io::ErrorKind::NotFound.into(),
    };
    loop {
        if let Some(address) = addresses.next() {
            let attempt = attempt(address);
            attempts.push(async move { (address, attempt.await) });
        }
        let ended = tokio::select! {
            ended = attempts.next() => ended,
            () = sleep(Duration::from_millis(NEXT_ADDRESS_MS)), if addresses.len() > 0 => continue,
        };
        match ended {
            Some((_, Ok(stream))) => return Ok(stream),
            Some((address, Err(error))) => failure.note(address, error),
            None => return Err(failure),
        }
    }
}

/// IPv6 and IPv4 in turns, the family of the first address first.
fn in_turns(addresses: impl IntoIterator<Item = SocketAddr>) -> Vec<SocketAddr> {
    let mut addresses = addresses.into_iter().peekable();
    let is_first_v6 = addresses.peek().is_some_and(SocketAddr::is_ipv6);
    let (mut one, mut other): (Vec<_>, Vec<_>) =
        addresses.partition(|address| address.is_ipv6() == is_first_v6);
    // The most that one of them can give.
    one.truncate(ADDRESSES_MAX);
    other.truncate(ADDRESSES_MAX);
    let (mut one, mut other) = (one.into_iter(), other.into_iter());
    let mut turns = Vec::new();
    while turns.len() < ADDRESSES_MAX {
        let before = turns.len();
        turns.extend(one.next());
        turns.extend(other.next());
        if turns.len() == before {
            break;
        }
    }
    turns.truncate(ADDRESSES_MAX);
    turns
}

impl Unreached {
    fn note(&mut self, address: SocketAddr, error: io::Error) {
        // There is a machine, and it has answered.
        if self.error.kind() != io::ErrorKind::ConnectionRefused {
            self.address = Some(address);
            self.error = error;
        }
    }
}

impl fmt::Display for Unreached {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.address {
            Some(address) => write!(f, "{address}: {}", self.error),
            None => f.write_str("the host name resolves to no address"),
        }
    }
}

impl From<Unreached> for io::Error {
    fn from(unreached: Unreached) -> Self {
        Self::new(unreached.error.kind(), unreached)
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::time::Instant;

    use super::*;

    fn addresses(texts: &[&str]) -> Vec<SocketAddr> {
        let parse = |text: &&str| format!("{text}:1").parse().unwrap();
        texts.iter().map(parse).collect()
    }

    /// A mock attempt, which succeeds after some milliseconds, fails, or hangs.
    async fn attempt(address: SocketAddr) -> io::Result<SocketAddr> {
        let text = address.ip().to_string();
        match text.rsplit(['.', ':']).next().unwrap() {
            "7" => pending().await,
            "8" => Err(io::ErrorKind::ConnectionRefused.into()),
            "9" => Err(io::ErrorKind::NetworkUnreachable.into()),
            ms => {
                sleep(Duration::from_millis(ms.parse().unwrap())).await;
                Ok(address)
            }
        }
    }

    async fn reaches(texts: &[&str]) -> (Result<String, Unreached>, u128) {
        let began = Instant::now();
        let first = first_of(in_turns(addresses(texts)), attempt).await;
        let reached = first.map(|address| address.ip().to_string());
        (reached, began.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn a_dead_address_leaves_time_for_the_next() {
        let (reached, ms) = reaches(&["[2001:db8::7]", "[2001:db8:1::7]", "192.0.2.20"]).await;
        assert_eq!((reached.unwrap().as_str(), ms), ("192.0.2.20", 270));
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_address_is_not_given_up() {
        let (reached, ms) = reaches(&["[2001:db8::400]", "192.0.2.200"]).await;
        assert_eq!((reached.unwrap().as_str(), ms), ("2001:db8::400", 400));
    }

    #[tokio::test(start_paused = true)]
    async fn a_refusal_costs_no_time_and_is_reported_last() {
        let (reached, ms) = reaches(&["192.0.2.8", "[2001:db8::9]", "192.0.2.5"]).await;
        assert_eq!((reached.unwrap().as_str(), ms), ("192.0.2.5", 5));
        let (reached, _) = reaches(&["[2001:db8::9]", "192.0.2.8", "[2001:db8:1::9]"]).await;
        let failure = reached.unwrap_err();
        assert_eq!(failure.address, Some("192.0.2.8:1".parse().unwrap()));
        assert_eq!(failure.error.kind(), io::ErrorKind::ConnectionRefused);
    }

    #[tokio::test(start_paused = true)]
    async fn without_an_address_that_is_said() {
        let failure = reaches(&[]).await.0.unwrap_err();
        assert_eq!(failure.to_string(), "the host name resolves to no address");
    }

    #[test]
    fn the_families_take_turns_up_to_a_limit() {
        let many: Vec<String> = (1..60).map(|n| format!("192.0.2.{n}")).collect();
        let mut texts: Vec<&str> = many.iter().map(String::as_str).collect();
        texts.insert(5, "[2001:db8::1]");
        let turns = in_turns(addresses(&texts));
        assert_eq!(turns.len(), ADDRESSES_MAX);
        assert_eq!(
            turns[..3],
            addresses(&["192.0.2.1", "[2001:db8::1]", "192.0.2.2"])
        );
    }
}
