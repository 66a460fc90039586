//! The owner of a peer's socket.

use std::net::Shutdown;

use dhlrs_net::medium;
use dhlrs_transport::Medium;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};

#[tokio::test]
async fn both_ends_know_their_user_once_the_connection_is_accepted() {
    for (listening, dialled) in [
        ("127.0.0.1", "127.0.0.1"),
        ("127.0.0.9", "127.0.0.9"),
        ("0.0.0.0", "127.0.0.1"),
    ] {
        let listener = TcpListener::bind((listening, 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let near = TcpStream::connect((dialled, port)).await.unwrap();
        assert_eq!(medium(&near), Medium::Network);
        let (far, _) = listener.accept().await.unwrap();
        assert_eq!([medium(&near), medium(&far)], [Medium::Local; 2]);
    }
}

#[tokio::test]
async fn a_peer_that_has_closed_is_nobody() {
    for keeps_socket in [false, true] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let near = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        near.shutdown(Shutdown::Write).unwrap();
        let _near = keeps_socket.then_some(near);
        let (mut far, _) = listener.accept().await.unwrap();
        assert_eq!(far.read(&mut [0]).await.unwrap(), 0);
        assert_eq!(medium(&far), Medium::Network);
    }
}
