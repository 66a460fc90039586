//! Logging in with a file that `nsc` writes: a signed user, and the seed of its key.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use dhlrs_transport::{Credentials, Keeps, Transport, TransportErrorKind};
use dhlrs_transport_nats::NatsTransport;
use nkeys::{KeyPair, KeyPairType};

use crate::server;

const ACCOUNT: &str = r#"{"type":"account","version":2,"limits":{"subs":-1,"data":-1,"payload":-1,
    "imports":-1,"exports":-1,"conn":-1,"leaf":-1,"mem_storage":-1,"disk_storage":-1,"streams":-1,
    "consumer":-1}}"#;
const USER: &str = r#"{"type":"user","version":2,"subs":-1,"data":-1,"payload":-1}"#;

fn key(kind: KeyPairType, number: u8) -> KeyPair {
    KeyPair::new_from_raw(kind, [number; 32]).unwrap()
}

/// The claims about `subject`, signed by `issuer`.
fn signed(issuer: &KeyPair, subject: &KeyPair, claims: &str) -> String {
    let (iss, sub) = (issuer.public_key(), subject.public_key());
    let header = r#"{"typ":"JWT","alg":"ed25519-nkey"}"#;
    let claims = format!(
        r#"{{"jti":"1","iat":1700000000,"iss":"{iss}","name":"x","sub":"{sub}","nats":{claims}}}"#
    );
    let text = [header, &claims]
        .map(|part| URL_SAFE_NO_PAD.encode(part))
        .join(".");
    let signature = URL_SAFE_NO_PAD.encode(issuer.sign(text.as_bytes()).unwrap());
    format!("{text}.{signature}")
}

#[tokio::test]
async fn a_signed_user_logs_in_and_a_strangers_does_not() {
    let operator = key(KeyPairType::Operator, 1);
    let (system, account) = (key(KeyPairType::Account, 2), key(KeyPairType::Account, 3));
    let about = |account: &KeyPair, claims| {
        format!(
            "{}: {}",
            account.public_key(),
            signed(&operator, account, claims)
        )
    };
    let operator_jwt = signed(&operator, &operator, r#"{"type":"operator","version":2}"#);
    let configuration = format!(
        "operator: {operator_jwt}\nsystem_account: {}\nresolver: MEMORY\nresolver_preload {{\n{}\n\
         {}\n}}",
        system.public_key(),
        about(&system, r#"{"type":"account","version":2}"#),
        about(&account, ACCOUNT),
    );
    let Some(server) = server::configured(&["--jetstream"], move |_| configuration.clone()) else {
        return;
    };
    let url = server::url("nats", &server, "shop");
    let files = tempfile::tempdir().unwrap();
    let user = key(KeyPairType::User, 4);
    for (issuer, is_known) in [(&account, true), (&key(KeyPairType::Account, 5), false)] {
        let (jwt, seed) = (signed(issuer, &user, USER), user.seed().unwrap());
        let text = format!(
            "-----BEGIN NATS USER JWT-----\n{jwt}\n------END NATS USER JWT------\n\n*** IMPORTANT \
             ***\n\n-----BEGIN USER NKEY SEED-----\n{seed}\n------END USER NKEY SEED------\n"
        );
        let file = files.path().join("user.creds");
        std::fs::write(&file, text).unwrap();
        let server = format!("nats://{}", url.authority()).parse().unwrap();
        let mut credentials = Credentials::new();
        credentials
            .set(&server, "creds", file.to_str().unwrap())
            .unwrap();
        let nats = NatsTransport::builder().credentials(credentials).build();
        match nats.unwrap().topic(&url, Keeps::Replicas).await {
            Ok(_) => assert!(is_known),
            Err(err) => {
                assert!(!is_known, "{err}");
                assert_eq!(err.kind(), TransportErrorKind::Denied, "{err}");
            }
        }
    }
}
