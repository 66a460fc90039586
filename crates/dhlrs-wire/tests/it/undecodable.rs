//! The header that a process reads from a message that it cannot decode.

use dhlrs_wire::{EXTRAS_MAX, Extra, HOPS_MAX, MESSAGE_BYTES_MAX, Message, Request, Undecodable};

use crate::samples::{intent, messages, request};

#[test]
fn the_headers_of_requests_and_their_answers_are_read_without_the_bodies() {
    for message in messages() {
        let expected = match &message {
            Message::Request(request) => Some(Undecodable::Request { id: request.id }),
            &Message::Reply { id, .. } => Some(Undecodable::Reply { id }),
            &Message::Deliver { id, .. } => Some(Undecodable::Deliver { id }),
            _ => None,
        };
        let bytes = message.encode().unwrap();
        assert_eq!(
            Undecodable::of(&bytes[..bytes.len() - 1]),
            expected,
            "{message:?}"
        );
    }
}

#[test]
fn an_invalid_header_does_not_decode() {
    let mut message = request(Request::Checkpoint);
    let bytes = message.encode().unwrap();
    // The body is the last byte.
    for end in 0..bytes.len() - 1 {
        assert_eq!(Undecodable::of(&bytes[..end]), None, "cut at {end}");
    }
    if let Message::Request(request) = &mut message {
        request.hops = HOPS_MAX + 1;
    }
    assert_eq!(Undecodable::of(&message.encode().unwrap()), None);
    assert_eq!(Undecodable::of(&vec![1; MESSAGE_BYTES_MAX + 1]), None);
}

#[test]
fn too_many_extras_or_a_long_reason_make_a_write_undecodable_also_in_a_batch() {
    for (extras, reason_bytes, is_valid) in [
        (EXTRAS_MAX, 256, true),
        (EXTRAS_MAX + 1, 0, false),
        (0, 257, false),
    ] {
        let mut write = intent(Vec::new());
        write.extras = vec![Extra::Confirm; extras];
        write.reason = Some("x".repeat(reason_bytes));
        assert_eq!(write.check_size().is_ok(), is_valid);
        for body in [Request::write(write.clone()), Request::Writes(vec![write])] {
            let bytes = request(body).encode().unwrap();
            assert_eq!(
                Message::decode(&bytes).is_ok(),
                is_valid,
                "{extras} {reason_bytes}"
            );
        }
    }
}
