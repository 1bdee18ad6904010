//! How `waggle cluster drain` ends when the work does not move, against a scripted operator socket.

use crate::prelude::*;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixListener;

/// Accepts any order, and answers every request for the progress with `left`.
async fn respond(listener: UnixListener, left: Value) -> Result<()> {
    let order = json!({ "target": "cell-2", "version": 7, "slots": 32, "moves": [] });
    let reply = format!("{}\n", json!({ "ok": true, "result": { "order": order, "left": left } }));
    loop {
        let mut stream = BufReader::new(listener.accept().await?.0);
        stream.read_line(&mut String::new()).await?;
        stream.write_all(reply.as_bytes()).await?;
    }
}

#[tokio::test]
async fn drain_reports_a_timeout_a_cancellation_and_a_silent_gateway() -> Result<()> {
    let cases = [
        (json!({ "version": 7, "percent": 100, "slots": 16 }), 6, ["16 of 32 slots moved", "stays in force"]),
        (json!({ "version": 8, "percent": 0, "slots": 0 }), 1, ["ended by", "undrain"]),
        (
            json!({ "version": 7, "slots": 0, "behind": ["node-3"] }),
            0,
            ["is drained", "no confirmation from node-3"],
        ),
    ];
    for (left, code, expected) in cases {
        let folder = ScratchDir::new()?;
        let socket = folder.path().join("operator.sock").display().to_string();
        let responding = respond(UnixListener::bind(&socket)?, left);
        let exited = tokio::select! {
            exited = run_at(&socket, "cluster drain cell-2 --timeout 1") => exited?,
            failed = responding => return failed,
        };
        exited.assert_exit(code, &expected);
    }
    Ok(())
}
