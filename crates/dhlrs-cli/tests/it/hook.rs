//! A web server for the calls of rules.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    sync::{Arc, Mutex},
    thread,
    time::Instant,
};

use serde_json::Value as Json;

#[derive(Clone, Debug)]
pub(crate) struct Post {
    pub(crate) path: String,
    /// The request line and the headers.
    pub(crate) head: Vec<String>,
    pub(crate) body: Json,
    pub(crate) at: Instant,
}

/// A web server that keeps all requests.
pub(crate) struct Hook {
    pub(crate) url: String,
    posts: Arc<Mutex<Vec<Post>>>,
}

impl Hook {
    /// `answer` gives the bytes of the response. The connection stays open until the node closes it.
    pub(crate) fn new(answer: impl Fn(&Post) -> String + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let posts = Arc::new(Mutex::new(Vec::new()));
        let (kept, answer) = (posts.clone(), Arc::new(answer));
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (kept, answer) = (kept.clone(), answer.clone());
                thread::spawn(move || {
                    let post = request(&stream)?;
                    let response = answer(&post);
                    kept.lock().unwrap().push(post);
                    (&stream).write_all(response.as_bytes()).ok()?;
                    (&stream).read_to_end(&mut Vec::new()).ok()
                });
            }
        });
        Self { url, posts }
    }

    pub(crate) fn posts(&self) -> Vec<Post> {
        self.posts.lock().unwrap().clone()
    }

    pub(crate) fn paths_of(&self, door: &str) -> Vec<String> {
        let posts = self.posts().into_iter();
        let own = posts.filter(|post| post.body["door"] == door);
        own.map(|post| post.path).collect()
    }
}

/// `None`: the node was killed before it had sent all of it.
fn request(stream: &TcpStream) -> Option<Post> {
    let mut reader = BufReader::new(stream);
    let lines = reader.by_ref().lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let length = head
        .iter()
        .find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length?.parse().ok()?];
    reader.read_exact(&mut body).ok()?;
    Some(Post {
        path: head[0].split(' ').nth(1)?.to_owned(),
        body: serde_json::from_slice(&body).ok()?,
        at: Instant::now(),
        head,
    })
}

pub(crate) fn response(status: u16, header: &str) -> String {
    format!("HTTP/1.1 {status} X\r\n{header}Content-Length: 0\r\n\r\n")
}
