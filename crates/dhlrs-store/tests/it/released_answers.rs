//! A retried write gets the answer that a released version has stored. `tests/released/record.sh` has the writes.

use std::sync::Arc;

use dhlrs_bag::{Edit, MsgId};
use dhlrs_clock::{Stamp, Time};
use dhlrs_identity::{Ed25519Signer, Ed25519Verifier, PublicKey, SecretKey};
use dhlrs_resolver::{Limits, Registry, Resolvers};
use dhlrs_storage::{DataDir, LogPosition, OsVfs, Recovered as Piece, StorageError};
use dhlrs_store::{Authority, Caller, Config, Keys, Recovered, Replication, RequestId, Store};
use dhlrs_store::{Input, Output, Turn};
use dhlrs_wire::{
    Extra, Incarnation, Intent, KeySeries, Once, Receipt, Refusal, RefusalCause, RefusalKind,
    ReplacedBag, Reply, Request, Revision, WriteOutcome,
};

const SHOP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/af13269");
const SITE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../dhlrs-cli/tests/released/af13269/site"
);

/// The clerk's sessions: with the store `main`, with the store `field`, and that of its forward to `main`.
const MAIN_SESSION: u128 = 0x1956_2242_e61e_eee2_d9fa_8c02_0ce0_9d49;
const FIELD_SESSION: u128 = 0x6fed_6fd1_1342_8d0e_6e7f_2a01_90f1_796c;
const FORWARD_SESSION: u128 = 0xf0d7_e803_8700_cd3f_fdea_ca80_884d_ecb6;
const MAIN_INCARNATION: Incarnation = Incarnation(0x7652_8523_cb00_30f9);
const FIELD_INCARNATION: Incarnation = Incarnation(0x1aaf_2820_c4ab_5351);
/// The label that the write with the key `order` has generated.
const ORDER_LABEL: &str = "01a2e2c8-c7fc-711f-b0c5-c43f15684857";
const ADD_TO_TEXT: &str =
    "cannot add to name: the value has the type text, and an add needs an int or a decimal";

/// A few minutes after the recording.
const NOW: Time = Time {
    wall_ms: 1_799_101_400_000,
    monotonic_ms: 1_000,
};

type WriteAnswer = Result<WriteOutcome, Refusal>;

/// A store that has read released data, and writes nothing to disk.
struct Opened {
    store: Store,
    next_request: u64,
    warnings: Vec<String>,
}

impl Opened {
    /// Opens a store of the shop twice: from its log records alone, and from its checkpoint.
    fn twice(name: &str) -> [Self; 2] {
        let data = DataDir::beside(OsVfs::read_only(), SHOP).unwrap();
        let beginnings = data.history(name).unwrap().beginnings().unwrap();
        let beginnings: [LogPosition; 2] = beginnings.try_into().unwrap();
        assert_eq!(beginnings[0], LogPosition::START);
        beginnings.map(|from| Self::new(SHOP, name, from))
    }

    fn new(directory: &str, name: &str, from: LogPosition) -> Self {
        let mut config = Config::new("shop/main".parse().unwrap(), name.parse().unwrap(), [7; 32]);
        config.logged = true;
        if name == "field" {
            config.authority = Some(Authority::Replicated);
            config.replication = Some(Replication::new(Keys {
                signer: Arc::new(Ed25519Signer::new(shop_key())),
                verifier: Arc::new(Ed25519Verifier),
            }));
        }
        let resolvers = Resolvers::new(Registry::new(), Limits::default());
        let mut opened = Self {
            store: Store::new(config, resolvers).unwrap(),
            next_request: 0,
            warnings: Vec::new(),
        };
        let mut records = Vec::new();
        let data = DataDir::beside(OsVfs::read_only(), directory).unwrap();
        let history = data.history(name).unwrap();
        let read = history.read(from, LogPosition::new(u64::MAX), |piece| {
            match piece {
                Piece::Chunk(chunk) => {
                    let chunk = Recovered::Image(chunk.to_vec());
                    opened.step(Input::Recovered { chunk, last: false });
                }
                Piece::Batch { records: batch, .. } => records.extend(batch.map(<[u8]>::to_vec)),
            }
            Ok::<_, StorageError>(true)
        });
        read.unwrap();
        let chunk = Recovered::Records(records);
        opened.step(Input::Recovered { chunk, last: true });
        assert!(opened.store.is_open(), "{:?}", opened.warnings);
        opened
    }

    /// Passes an input, and confirms each commit group. Returns the answer among the outputs.
    fn step(&mut self, input: Input) -> Option<WriteAnswer> {
        let mut outputs = Vec::new();
        self.store.step(NOW, input, Turn::Ends, &mut outputs);
        let mut answer = None;
        for output in outputs {
            match output {
                Output::Persist { commit_group, .. } => {
                    answer = self.step(Input::Durable { commit_group }).or(answer);
                }
                Output::Answer { result, .. } => answer = Some(result.map(outcome)),
                Output::Warning(warning) => self.warnings.push(warning),
                _ => {}
            }
        }
        answer
    }

    /// Sends a write that would set `applied`, and checks that the store does not apply it.
    #[track_caller]
    fn send(&mut self, caller: Caller, msg_id: MsgId, extras: Vec<Extra>) -> WriteAnswer {
        let intent = Box::new(Intent {
            msg_id,
            edits: vec![Edit::set("applied".parse().unwrap(), true).into()],
            atomic: true,
            incarnation: None,
            reason: None,
            stamp: Stamp::ZERO,
            cause: Vec::new(),
            emitted: Vec::new(),
            extras,
        });
        self.next_request += 1;
        let answer = self.step(Input::Request {
            id: RequestId(self.next_request),
            caller,
            principal: None,
            timeout_ms: 5_000,
            request: Request::Write(intent),
        });
        assert!(self.store.published().get("applied").is_none());
        answer.expect("an answer at once")
    }

    /// Retries a write of the clerk. A store identifies it by its session and counter alone.
    #[track_caller]
    fn retry(&mut self, session: u128, counter: u64) -> WriteAnswer {
        let clerk = Caller {
            neighbour: Some(PublicKey::from_bytes([2; 32])),
            is_here: false,
            ..Caller::own("clerk/main".parse().unwrap())
        };
        let session = session.to_be_bytes();
        self.send(clerk, MsgId { session, counter }, Vec::new())
    }

    /// Retries a write with an idempotency key, outside of any session.
    #[track_caller]
    fn retry_with_key(&mut self, once: Once, series: Option<KeySeries>) -> WriteAnswer {
        let msg_id = MsgId {
            session: [0; 16],
            counter: 0,
        };
        let mut extras = vec![Extra::Once(once)];
        extras.extend(series.map(Extra::Series));
        self.send(Caller::own("shop/main".parse().unwrap()), msg_id, extras)
    }
}

/// A replica opens only with the key that has written its events.
fn shop_key() -> SecretKey {
    let hex = include_str!("../released/af13269/identity");
    let byte = |at: usize| u8::from_str_radix(&hex[2 * at..][..2], 16).unwrap();
    SecretKey::from_bytes(std::array::from_fn(byte))
}

fn outcome(reply: Reply) -> WriteOutcome {
    match reply {
        Reply::Written(outcome) => outcome,
        other => panic!("{other:?}"),
    }
}

fn main_revision(number: u64) -> Revision {
    Revision {
        incarnation: MAIN_INCARNATION,
        number,
    }
}

#[track_caller]
fn assert_refusal(
    refusal: &Refusal,
    kind: RefusalKind,
    cause: Option<RefusalCause>,
    edit: Option<usize>,
    message: &str,
) {
    assert_eq!((refusal.kind(), refusal.message()), (kind, message));
    assert_eq!((refusal.specific_cause(), refusal.edit()), (cause, edit));
    assert!(!refusal.outcome_unknown());
}

#[track_caller]
fn assert_receipt(answer: WriteAnswer, revision: u64, receipt: &str) {
    let outcome = answer.unwrap();
    assert_eq!(outcome.revision.number, revision);
    assert_eq!(outcome.receipt.as_deref(), Some(receipt));
    assert_eq!(outcome.refusals, []);
}

/// The hash with which the HTTP API of 0.1.3 identifies keys, requests and series.
fn hash(parts: &[&str]) -> [u8; 16] {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part.as_bytes());
    }
    let mut hash = [0; 16];
    hasher.finalize_xof().fill(&mut hash);
    hash
}

/// The identity of an anonymous `POST` without conditions to the shop's store `main`.
fn post(key: &str, path: &str, query: &str, body: &str) -> Once {
    let url = format!("/v2/nodes/shop/main/stores/main/{path}");
    Once {
        key: hash(&["", key]),
        request: hash(&["POST", &url, query, body, "", ""]),
        receipt: Receipt::Nothing,
    }
}

#[test]
fn a_retry_gets_its_revision_and_the_bag_that_it_replaced() {
    for mut main in Opened::twice("main") {
        let plain = main.retry(MAIN_SESSION, 1).unwrap();
        assert_eq!(plain.revision, main_revision(2));
        assert_eq!((plain.receipt, plain.skipped), (None, 0));
        assert!(plain.refusals.is_empty() && plain.replaced.is_empty());

        let replacing = main.retry(MAIN_SESSION, 3).unwrap();
        assert_eq!(replacing.revision, main_revision(4));
        assert_eq!(replacing.replaced, [ReplacedBag::new("box".to_owned(), 2)]);
        assert_eq!(replacing.refusals, []);
    }
}

#[test]
fn a_retry_gets_its_refusal_with_the_kind_the_cause_and_the_edit() {
    use RefusalKind::{Invalid, PreconditionFailed, ThroughScalar};
    let second_edit = format!("edit 1: {ADD_TO_TEXT}");
    let refusals = [
        (
            4,
            ThroughScalar,
            None,
            None,
            "name: holds a scalar and has no children",
        ),
        (5, Invalid, Some(RefusalCause::AddToText), None, ADD_TO_TEXT),
        (
            6,
            Invalid,
            Some(RefusalCause::FailedCheck),
            None,
            "stock.tea fails the check `stock.*: count >= 0`",
        ),
        (
            7,
            Invalid,
            Some(RefusalCause::AddToText),
            Some(1),
            second_edit.as_str(),
        ),
        (
            8,
            PreconditionFailed,
            None,
            Some(0),
            "edit 0: name: the precondition does not hold: the node already exists",
        ),
    ];
    for mut main in Opened::twice("main") {
        for (counter, kind, cause, edit, message) in refusals {
            let refusal = main.retry(MAIN_SESSION, counter).unwrap_err();
            assert_refusal(&refusal, kind, cause, edit, message);
        }
    }
}

#[test]
fn a_retry_at_a_replica_gets_its_revision_or_its_refusal() {
    let refusals = [
        (
            2,
            RefusalCause::AddToFloat,
            "cannot add to depth: the value has the type float, and an add needs an int or a decimal",
        ),
        (
            3,
            RefusalCause::AddUnderPolicy,
            "peak: the path is bound to the policy `max`, so it is not a counter",
        ),
    ];
    for mut field in Opened::twice("field") {
        let revision = field.retry(FIELD_SESSION, 1).unwrap().revision;
        assert_eq!(
            (revision.incarnation, revision.number),
            (FIELD_INCARNATION, 3)
        );
        for (counter, cause, message) in refusals {
            let refusal = field.retry(FIELD_SESSION, counter).unwrap_err();
            assert_refusal(&refusal, RefusalKind::Invalid, Some(cause), None, message);
        }
    }
}

#[test]
fn the_retry_of_a_forward_gets_the_refusals_of_its_skipped_edits() {
    let message = "in.blocked: holds a scalar and has no children";
    let kind = RefusalKind::ThroughScalar;
    for mut main in Opened::twice("main") {
        let batch = main.retry(FORWARD_SESSION, 1).unwrap();
        assert_eq!(batch.revision, main_revision(9));
        assert_eq!((batch.skipped, batch.refusals.len()), (2, 2));
        assert_refusal(&batch.refusals[0], kind, None, None, message);
        let last = format!("edit 2: {message}");
        assert_refusal(&batch.refusals[1], kind, None, Some(2), &last);
    }
}

#[test]
fn a_retry_gets_its_receipt_by_its_session_and_by_its_key() {
    for mut main in Opened::twice("main") {
        assert_receipt(main.retry(MAIN_SESSION, 9), 5, "5");
        assert_receipt(main.retry(MAIN_SESSION, 10), 6, ORDER_LABEL);

        let visit = post("visit", "visits", "add", "5");
        assert_receipt(main.retry_with_key(visit, None), 5, "5");
        let order = post("order", "orders", "", "\"first\"");
        assert_receipt(main.retry_with_key(order, None), 6, ORDER_LABEL);
    }
}

#[test]
fn a_series_keeps_its_last_two_receipts_and_refuses_an_older_key() {
    for mut main in Opened::twice("main") {
        let mut retry = |number: u64| {
            let once = post(&format!("dhlrs-series:till:{number}"), "sold", "add", "10");
            let id = hash(&["", "till"]);
            main.retry_with_key(once, Some(KeySeries { id, number }))
        };
        assert_receipt(retry(3), 9, "30");
        assert_receipt(retry(2), 8, "20");
        assert!(retry(1).unwrap_err().outcome_unknown());
    }
}

#[test]
fn the_site_keeps_its_series() {
    let mut main = Opened::new(SITE, "main", LogPosition::START);
    // The hashes in the site's last log record.
    let id = 0xc1e1_93db_bf2a_c3a1_df40_79a5_a97c_f008_u128.to_be_bytes();
    let once = Once {
        key: 0x466e_d023_97ed_74ab_957a_c045_60af_e525_u128.to_be_bytes(),
        request: 0x64a2_0221_7f86_93cb_0df6_f456_a992_2fa8_u128.to_be_bytes(),
        receipt: Receipt::Sum,
    };
    let retried = main.retry_with_key(once, Some(KeySeries { id, number: 1 }));
    assert_receipt(retried, 4, "7");
    let older = Once {
        key: [0; 16],
        ..once
    };
    let refused = main.retry_with_key(older, Some(KeySeries { id, number: 0 }));
    assert!(refused.unwrap_err().outcome_unknown());
}
