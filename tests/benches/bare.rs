//! A minimal HTTP server, the baseline for the Web API benchmark (`tests/benches/run api-posts`). It uses hyper, on
//! which axum is built, to read each request and return a fixed body.
//!
//! `cargo bench -p cells --bench bare` prints its port and exits when its stdin closes.

use cells_machine::{Machine, Threads};
use futures::FutureExt;
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::header::CONTENT_TYPE;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use std::io::{Read, stdin};
use tokio::net::TcpListener;

/// A body of the same size as a `chat.postMessage` response.
const ANSWER: [u8; 420] = [b' '; 420];

async fn answer(request: Request<Incoming>) -> hyper::Result<Response<Full<Bytes>>> {
    request.into_body().collect().await?;
    let answer = Response::builder().header(CONTENT_TYPE, "application/json; charset=utf-8");
    Ok(answer.body(Full::new(Bytes::from_static(&ANSWER))).expect("a valid header"))
}

fn main() -> std::io::Result<()> {
    let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 1 })?;
    let host = machine.host();
    machine.block_on(async {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        println!("{}", listener.local_addr()?.port());
        let tasks = host.clone();
        host.spawn("bare", async move {
            while let Ok((stream, _)) = listener.accept().await {
                // Without this, the benchmark would measure Nagle's delay.
                let _ = stream.set_nodelay(true);
                let served = http1::Builder::new().serve_connection(TokioIo::new(stream), service_fn(answer));
                tasks.spawn("bare connection", served.map(drop));
            }
        });
        // Nothing is written to stdin, so this read returns when the parent process exits.
        host.blocking(|| stdin().read(&mut [0])).await.unwrap_or(Ok(0)).map(drop)
    })
}
