//! Asks to be opened again: the last one of each author counts, and only its own answer.

use dhlrs_feed::{Ask, CloseReason, ControlErrorKind as Kind, ControlLog};

use crate::authors::{key, signer, verifier};
use crate::roots::{Root, close, open};

fn asks(log: &ControlLog) -> Vec<Ask> {
    log.asks().copied().collect()
}

#[test]
pub(crate) fn an_ask_reaches_the_root_over_others_and_its_answer_opens_a_feed() {
    let mut root = Root::new();
    root.open(0);
    let first = root.open(1);
    let mut member = root.log.clone();
    let mut carrier = root.log.clone();
    assert_eq!(member.own_feed(&key(1), None), Some(first));

    let ask = member.ask(1_000, 77, &signer(1)).unwrap();
    // It leaves its feed at once: it may have forgotten some of it.
    assert_eq!(member.own_feed(&key(1), Some(77)), None);
    assert_eq!(carrier.take_ask(&ask, &verifier()), Ok(true));
    assert_eq!(carrier.take_ask(&ask, &verifier()), Ok(false));
    for ask in asks(&carrier) {
        root.log.take_ask(&ask, &verifier()).unwrap();
    }
    let [asked] = asks(&root.log)[..] else {
        panic!("no ask")
    };
    root.append(close(first, None, CloseReason::Restored))
        .unwrap();
    assert_eq!(asked.author, key(1));
    root.append(open(1, asked.nonce)).unwrap();
    for log in [&mut member, &mut carrier] {
        for record in &root.records[2..] {
            log.receive(record.clone(), &verifier()).unwrap();
        }
        assert_eq!(asks(log), []);
    }
    assert_eq!(asks(&root.log), []);
    let feed = member.own_feed(&key(1), Some(77)).unwrap();
    assert_eq!(feed.epoch.number(), 4);
    // To a life of the author that has asked otherwise, or not at all, it says nothing.
    assert_eq!(member.own_feed(&key(1), None), None);
    assert_eq!(member.own_feed(&key(1), Some(78)), None);
}

#[test]
fn of_two_asks_the_later_is_kept_whatever_their_order() {
    let mut root = Root::new();
    root.open(0);
    let mut author = root.log.clone();
    // Its clock goes back in between.
    let old = author.ask(5_000, 2, &signer(0)).unwrap();
    let new = author.ask(1_000, 1, &signer(0)).unwrap();
    assert_eq!(asks(&author), [new]);
    for order in [[old, new], [new, old]] {
        let mut log = root.log.clone();
        for ask in order {
            log.take_ask(&ask, &verifier()).unwrap();
        }
        assert_eq!(asks(&log), [new]);
    }
}

#[test]
fn an_ask_that_is_forged_or_of_no_use_is_dropped() {
    let mut root = Root::new();
    root.open(0);
    let one = root.open(1);
    let mut author = root.log.clone();
    let ask = author.ask(1_000, 5, &signer(1)).unwrap();
    for forged in [
        Ask { nonce: 6, ..ask },
        Ask { wall_ms: 2, ..ask },
        Ask {
            author: key(0),
            about: 1,
            ..ask
        },
    ] {
        let refused = root.log.take_ask(&forged, &verifier()).unwrap_err();
        assert_eq!(refused.kind(), Kind::BadSignature);
    }
    // A newer record about the author exists, or the request belongs to no known author.
    root.append(close(one, None, CloseReason::Revoked)).unwrap();
    assert_eq!(root.log.take_ask(&ask, &verifier()), Ok(false));
    let mut revoked = root.log.clone();
    for author in [1, 2] {
        let refused = revoked.ask(1_000, 5, &signer(author)).unwrap_err();
        assert_eq!(refused.kind(), Kind::NotAllowed, "{refused}");
    }
    assert_eq!(
        revoked.ask(1_000, 0, &signer(0)).unwrap_err().kind(),
        Kind::NotAllowed
    );
    assert_eq!(asks(&root.log), []);
}
