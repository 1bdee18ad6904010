//! Reads the rows of one part of a keyspace.

use super::super::export::Purpose;
use super::super::{CassandraStore, claims::CELL};
use crate::engine::Result;
use crate::statement::{ReadMode, Register};
use actors_store::bulk::{ChunkSender, Chunker, Part, Row, receiver_gone};
use actors_store::{LogId, READ_ROWS_MAX, Store, StoreError};
use cluster::ownership::claims::{Claims, SLOTS_PER_PARTITION};
use cluster::ownership::slots::Slot;
use proto::v1::CellRow;

struct Export {
    store: CassandraStore,
    chunker: Chunker,
    to: ChunkSender,
}

pub(super) async fn export(store: CassandraStore, part: Part, to: ChunkSender) -> Result<()> {
    let mut export = Export { store, chunker: Chunker::default(), to };
    match &part {
        Part::Log(log) => export.log(log).await?,
        Part::Shared => export.shared().await?,
    }
    export.to.send(export.chunker.take()).await.map_err(receiver_gone)
}

impl Export {
    async fn push(&mut self, row: Row) -> Result<()> {
        let Some(chunk) = self.chunker.push(row) else { return Ok(()) };
        self.to.send(chunk).await.map_err(receiver_gone)
    }

    #[cluster::boxed]
    async fn log(&mut self, log: &LogId) -> Result<()> {
        let mut cursor = None;
        loop {
            let (rows, next) = Box::pin(self.store.export_page(log, cursor, Purpose::WholeStore)).await?;
            for row in rows {
                self.push(row).await?;
            }
            cursor = next;
            if cursor.is_none() {
                return Ok(());
            }
        }
    }

    #[cluster::boxed]
    async fn shared(&mut self) -> Result<()> {
        let mut after = None;
        let mut more = true;
        while more {
            let page = self.store.tokens(after, READ_ROWS_MAX).await?;
            after = page.rows.last().map(|(hash, _)| hash.clone());
            more = page.more;
            for (hash, row) in page.rows {
                self.push(Row::Token(hash, row)).await?;
            }
        }

        for partition in 0..Slot::all().count() as u16 / SLOTS_PER_PARTITION {
            let used = self.store.used_slots(partition).await?;
            let from = used.into_iter().map(|(slot, _)| (slot, 0)).collect();
            let mut after = None;
            loop {
                let page = self.store.changed_logs(&from, after, usize::MAX).await?;
                after = page.rows.last().cloned();
                for ((slot, minute), log) in page.rows {
                    self.push(Row::Active(slot, minute, log)).await?;
                }
                if !page.more {
                    break;
                }
            }

            let claims = Claims::read(&self.store, partition).await;
            for (slot, row) in claims.map_err(|error| StoreError::Unavailable(error.to_string()))? {
                self.push(Row::Slot(slot, row)).await?;
            }
        }

        let (_, cell) = self.store.register::<CellRow>(Register::Cell, CELL, ReadMode::Serial).await?;
        if cell == CellRow::default() { Ok(()) } else { self.push(Row::Cell(cell)).await }
    }
}
