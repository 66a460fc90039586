//! A session goes on over the next connection.

use dhlrs_blob::OutlineBuilder;
use dhlrs_link::EndingKind;
use dhlrs_wire::{BlobReply, BlobRequest};

use crate::wires::Wires;

#[test]
fn unacknowledged_messages_leave_before_those_of_the_new_connection() {
    let mut outline = OutlineBuilder::new();
    outline.push(b"photo").unwrap();
    let offer = BlobRequest::Offer(outline.finish());
    for (asking, asked) in [(0, 1), (1, 0)] {
        let mut wires = Wires::default();
        let (one, other) = (wires.process(), wires.process());
        wires.link(one, other);
        // The wire is cut before the request is sent, and the process learns of that afterwards.
        let call = wires.ask_of(asking, asked, offer.clone());
        wires.cut_off(one);
        wires.run();
        wires.resume(one, other);
        assert_eq!(
            wires.answer(asking, call),
            Some(Ok(BlobReply::Held { pieces: 0 }))
        );
        for process in &wires.processes {
            assert_eq!(process.endings, [EndingKind::Lost]);
        }
    }
}
