//! A client of `/v2/socket` that shares no code with the node.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

use serde_json::{Value, json};

/// Like [`status`](super::callers::status), as a call over a socket.
pub(super) fn status(address: &str, token: &str, request: &str) -> u16 {
    let request = request.trim_start_matches("BATCH ");
    let (method, rest) = request.split_once(' ').unwrap();
    let (url, body) = rest.split_once(' ').unwrap_or((rest, ""));
    let url = format!("/v2{}", url.trim_start_matches("/v2"));
    let is_stream = matches!(method, "WATCH" | "SHARE");
    let mut call = json!({"method": method, "url": url});
    if is_stream {
        call = json!({"method": "POST", "url": "/v2/streams", "body": [{"url": url}]});
    } else if !body.is_empty() {
        call["body"] = body.parse().unwrap_or_else(|_| Value::from(body));
    }
    let mut socket = open(address);
    let message = format!("{token}\n1\t{call}");
    let length = u16::try_from(message.len()).unwrap();
    // A final text frame, whose mask is zero.
    let mut frame = vec![0x81, 0x80 | length.min(126) as u8];
    if length >= 126 {
        frame.extend(length.to_be_bytes());
    }
    frame.extend([0; 4].iter().chain(message.as_bytes()));
    socket.get_mut().write_all(&frame).unwrap();

    let status = next_message(&mut socket)
        .split('\t')
        .nth(1)
        .unwrap()
        .parse()
        .unwrap();
    if !is_stream || status != 200 {
        return status;
    }
    loop {
        match next_message(&mut socket) {
            piece if piece.contains("event: open 0") => return 200,
            piece if piece.contains(r#""kind":"denied""#) => return 403,
            piece => assert!(!piece.contains("data:"), "{request}: {piece}"),
        }
    }
}

fn open(address: &str) -> BufReader<TcpStream> {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_nodelay(true).unwrap();
    let handshake = "GET /v2/socket HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
        Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";
    stream.write_all(handshake.as_bytes()).unwrap();
    let mut socket = BufReader::new(stream);
    let head = socket.by_ref().lines().map(Result::unwrap);
    let head = Vec::from_iter(head.take_while(|line| !line.is_empty()));
    assert!(head[0].contains(" 101 "), "{head:?}");
    assert_eq!(next_message(&mut socket), "");
    socket
}

fn next_message(socket: &mut impl Read) -> String {
    let mut read = |length| {
        let mut bytes = vec![0; length];
        socket.read_exact(&mut bytes).unwrap();
        bytes
    };
    let length = match read(2)[1] {
        126 => u16::from_be_bytes(read(2).try_into().unwrap()),
        short => short.into(),
    };
    String::from_utf8_lossy(&read(length.into())).into_owned()
}
