//! A webhook of a test's.

use serde_json::Value;
use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{SocketAddr, TcpListener},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, Ordering},
    },
};

/// A webhook that keeps what it takes, and refuses as many as it is told to.
pub struct Hook {
    pub address: SocketAddr,
    pub taken: Arc<Mutex<Vec<(String, Value)>>>,
    pub refuses: Arc<AtomicU32>,
    /// It never takes events that say this.
    pub poison: Arc<Mutex<String>>,
}

impl Hook {
    pub fn start(address: &str) -> Self {
        let listener = TcpListener::bind(address).expect("a port");
        let address = listener.local_addr().expect("an address");
        let (taken, refuses) = (Arc::<Mutex<Vec<_>>>::default(), Arc::new(AtomicU32::new(0)));
        let poison = Arc::<Mutex<String>>::default();
        let (keep, left, never) = (taken.clone(), refuses.clone(), poison.clone());
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (keep, left, never) = (keep.clone(), left.clone(), never.clone());
                std::thread::spawn(move || {
                    let mut reader = BufReader::new(&stream);
                    let (mut length, mut token, mut line) = (0, String::new(), String::new());
                    while reader.read_line(&mut line).is_ok_and(|read| read > 0) {
                        let lower = line.trim().to_ascii_lowercase();
                        if let Some(text) = lower.strip_prefix("content-length: ") {
                            length = text.parse().expect("a length");
                        } else if lower.starts_with("authorization: ") {
                            token = line.trim()["authorization: ".len()..].to_owned();
                        } else if lower.is_empty() {
                            let mut body = vec![0; length];
                            reader.read_exact(&mut body).expect("a body");
                            let refuse =
                                left.try_update(Ordering::SeqCst, Ordering::SeqCst, |n| n.checked_sub(1));
                            let never = never.lock().expect("a lock").clone();
                            let is_poison =
                                !never.is_empty() && String::from_utf8_lossy(&body).contains(&never);
                            let status = match (refuse, is_poison) {
                                (Ok(_), _) => "503 No",
                                (Err(_), true) => "400 Never",
                                (Err(_), false) => "200 OK",
                            };
                            if status == "200 OK" {
                                let event = serde_json::from_slice(&body).expect("JSON");
                                keep.lock().expect("a lock").push((std::mem::take(&mut token), event));
                            }
                            write!(&stream, "HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n")
                                .expect("an answer");
                        }
                        line.clear();
                    }
                });
            }
        });
        Self { address, taken, refuses, poison }
    }

    /// Names and keys of the events that were taken.
    pub fn events(&self) -> Vec<(String, String)> {
        let text = |value: &Value| value.as_str().expect("a text").to_owned();
        let event = |(_, event): &(String, Value)| {
            let record = &event["Records"][0];
            (text(&record["eventName"]), text(&record["s3"]["object"]["key"]))
        };
        self.taken.lock().expect("a lock").iter().map(event).collect()
    }
}
