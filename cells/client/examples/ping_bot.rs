//! Answers "ping" with "pong" in every conversation of a user.
//!
//! Run it with `cargo run -p cells-client --example ping_bot -- ws://127.0.0.1:8065/connect TOKEN`.

use cells_client::v1::event::Body;
use cells_client::{ClientBuilder, ClientOptions, KeyGenerator};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let (url, token) = arguments.next().zip(arguments.next()).ok_or("usage: ping_bot URL TOKEN")?;
    let (client, mut events) = ClientBuilder::new(ClientOptions::new(url, token)).connect().await?;
    println!("connected as {}", client.user());
    let mut keys = KeyGenerator::default();
    loop {
        let (channel, event) = events.next().await?;
        let Some(Body::Posted(posted)) = event.body else { continue };
        if posted.content.is_some_and(|content| content.text == "ping") {
            // If the connection breaks, the client resends the post under this key, and it takes effect once.
            client.post(&channel, "pong", &keys.make()).await?;
        }
    }
}
