//! Writes log records to stderr from a dedicated thread, so a blocked stderr cannot stall the node.

use std::{
    io::{self, Write},
    mem,
    sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel},
    thread,
    time::Duration,
};
use tracing_subscriber::fmt::MakeWriter;

/// Maximum number of queued records. Further ones are dropped and counted.
const RECORDS_MAX: usize = 4096;

enum LogCommand {
    Record(Vec<u8>),
    /// Requests a notification once all earlier records are written.
    Flush(SyncSender<()>),
}

/// A handle to the writer thread.
#[derive(Clone)]
pub(super) struct LogWriter(SyncSender<LogCommand>);

impl LogWriter {
    /// Starts the thread, which ends with the process.
    pub(super) fn start(into: impl Write + Send + 'static) -> io::Result<Self> {
        let (sender, lines) = sync_channel(RECORDS_MAX);
        thread::Builder::new().name("waggle-log".into()).spawn(move || write(&lines, into))?;
        Ok(Self(sender))
    }
    /// Waits up to `limit` for the pending records to be written.
    pub(super) fn flush(&self, limit: Duration) {
        let (done, written) = sync_channel(1);
        if self.0.try_send(LogCommand::Flush(done)).is_ok() {
            let _ = written.recv_timeout(limit); // a stalled reader must not prevent the process from exiting
        }
    }
}

/// Runs the writer thread. A failed write cannot be logged, so its record is lost.
fn write(lines: &Receiver<LogCommand>, mut into: impl Write) {
    for line in lines {
        match line {
            LogCommand::Record(record) => drop(into.write_all(&record)),
            LogCommand::Flush(done) => {
                let _ = into.flush();
                let _ = done.send(());
            }
        }
    }
}

/// Buffers one record while it is formatted, and queues it on drop.
pub(super) struct RecordBuffer {
    bytes: Vec<u8>,
    sender: SyncSender<LogCommand>,
}

impl Write for RecordBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.bytes.extend_from_slice(bytes);
        Ok(bytes.len())
    }
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for RecordBuffer {
    fn drop(&mut self) {
        if let Err(TrySendError::Full(_)) =
            self.sender.try_send(LogCommand::Record(mem::take(&mut self.bytes)))
        {
            metrics::counter!("waggle_log_records_dropped_total").increment(1);
        }
    }
}

impl<'a> MakeWriter<'a> for LogWriter {
    type Writer = RecordBuffer;
    fn make_writer(&'a self) -> RecordBuffer {
        RecordBuffer { bytes: Vec::new(), sender: self.0.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::{Sender, channel};

    /// A fake stderr that accepts a record only when the test allows it.
    struct GatedStderr {
        allowed: Receiver<()>,
        taken: Sender<Vec<u8>>,
    }

    impl Write for GatedStderr {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.allowed.recv().map_err(io::Error::other)?;
            self.taken.send(bytes.to_vec()).map_err(io::Error::other)?;
            Ok(bytes.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn log(lines: &LogWriter, number: usize) {
        writeln!(lines.make_writer(), "{number}").unwrap();
    }

    #[test]
    fn blocked_stderr_drops_excess_records_and_keeps_order() {
        let (allow, allowed) = channel();
        let (taken, took) = channel();
        let lines = LogWriter::start(GatedStderr { allowed, taken }).unwrap();
        let logged = RECORDS_MAX + 100;
        (0..logged).for_each(|number| log(&lines, number));
        lines.flush(Duration::from_millis(1));
        drop(lines);
        (0..logged).for_each(|_| allow.send(()).unwrap());
        let written: Vec<String> = took.iter().map(|line| String::from_utf8(line).unwrap()).collect();
        assert!((RECORDS_MAX..=RECORDS_MAX + 1).contains(&written.len()), "{}", written.len());
        // Once the writer thread takes its first record, one more fits in the queue. That may be any later record.
        let mut fitted = written.iter().take(RECORDS_MAX).enumerate();
        assert!(fitted.all(|(at, line)| *line == format!("{at}\n")));
    }

    #[test]
    fn a_flush_waits_for_what_was_logged() {
        let (taken, took) = channel();
        let (allow, allowed) = channel();
        (0..3).for_each(|_| allow.send(()).unwrap());
        let lines = LogWriter::start(GatedStderr { allowed, taken }).unwrap();
        (0..3).for_each(|number| log(&lines, number));
        lines.flush(Duration::from_secs(60));
        assert_eq!(took.try_iter().count(), 3);
    }
}
