//! Replays the transcript in `docs/reference/native-protocol.md` against a real node: post, ack, disconnect, resume.
//!
//! The node must send the same frames with the same fields. Ids, times and positions may differ, but each value in the
//! transcript must map to a single value in the run.

use crate::prelude::*;

const PROTOCOL: &str = include_str!("../../../docs/reference/native-protocol.md");

/// A line of the transcript.
enum TranscriptLine {
    Connect,
    Disconnect,
    Send(Value),
    Expect(Value),
}

fn transcript() -> Result<Vec<TranscriptLine>> {
    let (_, rest) =
        PROTOCOL.split_once("## A transcript").context("the protocol document has no transcript section")?;
    let block = rest.split("```").nth(1).context("the transcript section has no code block")?;
    let mut lines = Vec::new();
    for line in block.lines().filter(|line| !line.is_empty()) {
        lines.push(match line.split_at(2) {
            ("> ", json) => TranscriptLine::Send(serde_json::from_str(json)?),
            ("< ", json) => TranscriptLine::Expect(serde_json::from_str(json)?),
            ("  ", text) if text.starts_with("GET /connect") => TranscriptLine::Connect,
            ("  ", text) if text.starts_with("the connection breaks") => TranscriptLine::Disconnect,
            _ => bail!("unrecognized transcript line: {line:?}"),
        });
    }
    Ok(lines)
}

/// Maps each value in the transcript to its value in the run, by kind of field.
#[derive(Default)]
struct ValueMap(BTreeMap<(&'static str, String), Value>);

/// Returns the kind of a field whose values differ between runs. All other fields must match the transcript exactly.
fn kind(field: &str) -> Option<&'static str> {
    Some(match field {
        "channel" | "workspace" | "user" | "sender" => "id",
        "us" | "threadUs" => "us",
        "key" => "key",
        "seq" => "seq",
        "ts" => "ts",
        "epoch" => "epoch",
        "countable" => "countable",
        _ => return None,
    })
}

impl ValueMap {
    fn set(&mut self, kind: &'static str, text: &str, run: impl Into<Value>) {
        self.0.insert((kind, text.to_owned()), run.into());
    }
    fn seq(&self, text: &str) -> Option<u64> {
        self.0.get(&("seq", text.to_owned()))?.as_str()?.parse().ok()
    }

    /// Translates a transcript frame into the frame that the client sends in this run.
    fn translate(&self, field: &str, value: &Value) -> Result<Value> {
        Ok(match value {
            Value::Object(map) => {
                let fields = map.iter().map(|(name, value)| Ok((name.clone(), self.translate(name, value)?)));
                Value::Object(fields.collect::<Result<_>>()?)
            }
            Value::Array(items) => {
                let items = items.iter().map(|item| self.translate(field, item));
                Value::Array(items.collect::<Result<_>>()?)
            }
            Value::String(text) => match kind(field) {
                Some(kind) => {
                    let known = self.0.get(&(kind, text.clone()));
                    known.with_context(|| format!("{kind} {text} is not known yet"))?.clone()
                }
                None => value.clone(),
            },
            other => other.clone(),
        })
    }

    /// Compares a transcript frame with a received frame, and records new value mappings.
    fn match_frame(&mut self, field: &str, text: &Value, run: &Value) -> Result<()> {
        match (text, run) {
            (Value::Object(text), Value::Object(run)) => {
                let a: Vec<_> = text.keys().collect();
                let b: Vec<_> = run.keys().collect();
                ensure!(a == b, "{field}: the transcript has {a:?}, the run has {b:?}");
                text.iter().try_for_each(|(name, value)| self.match_frame(name, value, &run[name]))
            }
            (Value::Array(text), Value::Array(run)) => {
                ensure!(text.len() == run.len(), "{field}: {} items, not {}", run.len(), text.len());
                text.iter().zip(run).try_for_each(|(text, run)| self.match_frame(field, text, run))
            }
            (Value::String(text), Value::String(_)) if kind(field).is_some() => {
                let kind = kind(field).unwrap_or_default();
                let known = self.0.entry((kind, text.clone())).or_insert_with(|| run.clone());
                ensure!(known == run, "{field}: {text} was {known}, now {run}");
                Ok(())
            }
            // The transcript uses two nodes, but this test has one.
            (Value::String(_), Value::String(run)) if ["node", "boot"].contains(&field) => {
                ensure!(!run.is_empty(), "{field} is empty");
                Ok(())
            }
            _ => {
                ensure!(text == run, "{field}: {run}, not {text}");
                Ok(())
            }
        }
    }
}

/// Normalizes a connection's frames: responses first, then one frame per event. The protocol guarantees neither how
/// events are grouped into `deliver` frames nor their order relative to responses.
fn sorted(frames: Vec<Value>) -> Vec<Value> {
    let mut answers = Vec::new();
    let mut events = Vec::new();
    for frame in frames {
        match frame["deliver"]["events"].as_array() {
            None => answers.push(frame),
            Some(of_it) => events.extend(of_it.iter().map(|event| {
                let mut one = frame.clone();
                one["deliver"]["events"] = Value::Array(vec![event.clone()]);
                one
            })),
        }
    }
    answers.extend(events);
    answers
}

/// Returns whether the transcript leaves the frame out: a beacon, or events of the user's own log.
fn is_left_out(frame: &Value) -> bool {
    let log = frame["deliver"]["channel"].as_str();
    !frame["beacon"].is_null() || log.is_some_and(|log| log.starts_with("user:"))
}

/// Receives as many frames as the transcript expects, and compares them.
async fn compare(raw: &mut RawSocket, expected: &mut Vec<Value>, names: &mut ValueMap) -> Result<()> {
    let text = sorted(std::mem::take(expected));
    let mut received = Vec::new();
    while received.len() < text.len() {
        let frame = raw.frame().await?;
        if !is_left_out(&frame) {
            received.extend(sorted(vec![frame]));
        }
    }
    for (text, run) in text.iter().zip(sorted(received)) {
        names
            .match_frame("frame", text, &run)
            .with_context(|| format!("the transcript has {text}, the run has {run}"))?;
    }
    Ok(())
}

struct TranscriptRun {
    node: Node,
    ada: TestUser,
    bob: Client,
    channel: String,
    names: ValueMap,
}

impl TranscriptRun {
    async fn start() -> Result<Self> {
        let node = Node::acme(&[]).await?;
        let (ada, bob, channel) = node.pair_in(["ada", "bob"], "general").await?;
        let bob_client = node.client(&bob).await?;
        let mut names = ValueMap::default();
        let (_, welcome) = RawSocket::welcomed(&node.url(), &ada.token, Value::Array(Vec::new())).await?;
        let workspace = welcome["workspace"].as_str().context("a workspace")?.to_owned();
        names.set("id", "C0000000001", channel.clone());
        names.set("id", "U0000000ADA", ada.id.clone());
        names.set("id", "U0000000BOB", bob.id.clone());
        names.set("id", "user:U0000000ADA", format!("user:{}", ada.id));
        names.set("id", "ws:T0000000001", format!("ws:{workspace}"));
        names.set("id", "T0000000001", workspace);
        Ok(Self { node, ada, bob: bob_client, channel, names })
    }

    /// Plays the time during the disconnect. Ada's second post is in the log, but she has not read its ack; then Bob
    /// posts.
    async fn while_disconnected(&mut self) -> Result<()> {
        let tail = self.names.seq("42").context("the first post was acknowledged")?;
        step("the second post", self.bob.applied(&self.channel, tail + 1)).await??;
        acked(&self.bob, &self.channel, "Good morning, Ada").await?;
        Ok(())
    }
}

#[tokio::test]
async fn documented_transcript_matches_a_real_node() -> Result<()> {
    let mut play = TranscriptRun::start().await?;
    let mut keys = KeyGenerator::default();
    let mut expected = Vec::new();
    let mut raw = None;
    for line in transcript()? {
        match line {
            TranscriptLine::Connect => {
                raw = Some(RawSocket::json(&play.node.url(), &play.ada.token).await?);
            }
            TranscriptLine::Expect(frame) => expected.push(frame),
            TranscriptLine::Send(frame) => {
                let raw = raw.as_mut().context("a connection")?;
                compare(raw, &mut expected, &mut play.names).await?;
                if let Some(key) = frame["post"]["key"].as_str() {
                    play.names.0.entry(("key", key.to_owned())).or_insert_with(|| keys.make().into());
                }
                raw.send_json(&play.names.translate("frame", &frame)?).await?;
            }
            TranscriptLine::Disconnect => {
                play.while_disconnected().await?;
                raw = None;
            }
        }
    }
    compare(raw.as_mut().context("a connection")?, &mut expected, &mut play.names).await?;
    let seqs = ["41", "42", "43", "44"].map(|seq| play.names.seq(seq));
    let first = seqs[0].context("the first position")?;
    assert_eq!(seqs, [0, 1, 2, 3].map(|step| Some(first + step)), "positions are dense");
    Ok(())
}
