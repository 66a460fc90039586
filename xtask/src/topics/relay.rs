//! A slow line before a broker.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use dhlrs_broker_testkit::{Server, free_ports};

use crate::XtaskError;

/// The URL of a server, behind a relay if there is a delay. The relay lasts as long as this process.
pub(super) fn url(server: &mut Server, delay_ms: u64) -> Result<String, XtaskError> {
    let url = server
        .endpoints()
        .first()
        .map(|endpoint| endpoint.url.clone());
    let parts = url.as_deref().and_then(|url| url.rsplit_once(':'));
    let parts = parts.and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
    let (host, own) = parts.ok_or_else(|| XtaskError::new("the broker has no address"))?;
    if delay_ms == 0 {
        return Ok(format!("{host}:{own}"));
    }
    let ([port], delay) = (free_ports()?, Duration::from_millis(delay_ms));
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    let listener =
        listener.map_err(|error| XtaskError::new(format!("the relay cannot listen: {error}")))?;
    thread::spawn(move || {
        for near in listener.incoming().flatten() {
            if let Ok(far) = TcpStream::connect((Ipv4Addr::LOCALHOST, own)) {
                let _ = carry(&near, &far, delay).and_then(|()| carry(&far, &near, delay));
            }
        }
    });
    server.advertise(own, port)?;
    Ok(format!("{host}:{port}"))
}

fn carry(from: &TcpStream, to: &TcpStream, delay: Duration) -> std::io::Result<()> {
    let (mut from, mut to) = (from.try_clone()?, to.try_clone()?);
    to.set_nodelay(true)?;
    let (line, arrivals) = mpsc::sync_channel(1_024);
    thread::spawn(move || {
        let mut buffer = vec![0; 64 << 10];
        while let Ok(bytes @ 1..) = from.read(&mut buffer)
            && line
                .send((Instant::now() + delay, buffer[..bytes].to_vec()))
                .is_ok()
        {}
    });
    thread::spawn(move || {
        let _ = arrivals.iter().try_for_each(|(due, bytes)| {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            to.write_all(&bytes)
        });
        let _ = to.shutdown(Shutdown::Both);
    });
    Ok(())
}
