//! A URL shortener that outlives any one of its processes. Start it three times, in one directory:
//!
//! `cargo run -p dhlrs --features cluster --example url_shortener`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use axum::extract::{Path, State};
use axum::http::{HeaderValue, StatusCode};
use axum::response::Redirect;
use axum::routing::{get, post};
use dhlrs::cluster::{Cluster, ClusterError, DHashMap};

type Failure = (StatusCode, String);

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let urls: DHashMap = Cluster::new("shortener").await?.dhashmap("urls").await?;
    let app = axum::Router::new().route("/shorten", post(shorten));
    let app = app.route("/{short}", get(follow)).with_state(urls);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    println!(
        "POST a URL to /shorten at http://{}",
        listener.local_addr()?
    );
    Ok(axum::serve(listener, app).await?)
}

async fn shorten(State(urls): State<DHashMap>, long: String) -> Result<String, Failure> {
    if !long.starts_with("http") || HeaderValue::from_str(&long).is_err() {
        return Err((StatusCode::BAD_REQUEST, "that is no URL\n".into()));
    }
    // The same URL gets the same link, so a client can retry a request that has failed.
    let short = blake3::hash(long.as_bytes()).to_hex()[..16].to_owned();
    urls.insert(&short, long).await.map_err(unavailable)?;
    Ok(short + "\n")
}

async fn follow(urls: State<DHashMap>, Path(short): Path<String>) -> Result<Redirect, Failure> {
    let long = urls.get(short).await.map_err(unavailable)?;
    let long = long.ok_or((StatusCode::NOT_FOUND, "no such link\n".into()))?;
    Ok(Redirect::temporary(&long))
}

fn unavailable(error: ClusterError) -> Failure {
    (StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n"))
}
