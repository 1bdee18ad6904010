//! Searches the committed index together with the buffer.
//!
//! A commit writes a segment, which is merged several times later. That costs far more than a search, so the new
//! messages that match go into a small index in memory instead, and the two results are merged.

use super::folder::{OpenFolder, damaged};
use super::rare_words;
use super::schema::US;
use actors_search::index::{Hits, Order, Request};
use proto::ts::Micros;
use tantivy::collector::{Count, TopDocs};
use tantivy::directory::RamDirectory;
use tantivy::query::{Bm25StatisticsProvider, Query};
use tantivy::schema::Field;
use tantivy::{DocAddress, Index, IndexReader, IndexSettings, ReloadPolicy, Searcher, TantivyDocument, Term};

/// The memory that the small index's writer starts with. It grows on demand.
const WRITER_BYTES: usize = 64 * 1024;

/// Indexes that score with their combined statistics, so that their scores can be compared.
struct Searchers(Vec<Searcher>);

impl Bm25StatisticsProvider for Searchers {
    fn total_num_tokens(&self, field: Field) -> tantivy::Result<u64> {
        self.0.iter().map(|searcher| searcher.total_num_tokens(field)).sum()
    }
    fn total_num_docs(&self) -> tantivy::Result<u64> {
        self.0.iter().map(Searcher::total_num_docs).sum()
    }
    fn doc_freq(&self, term: &Term) -> tantivy::Result<u64> {
        self.0.iter().map(|searcher| searcher.doc_freq(term)).sum()
    }
}

/// Matches, each with a rank. Lower ranks come first.
type Ranked = Vec<(f64, DocAddress)>;

impl Searchers {
    /// Returns the number of matches in one of the indexes, and the first of them.
    fn top(
        &self,
        searcher: &Searcher,
        query: &dyn Query,
        request: &Request,
    ) -> tantivy::Result<(usize, Ranked)> {
        let top = TopDocs::with_limit(request.limit.max(1));
        if request.order == Order::Relevance {
            let (total, found) =
                searcher.search_with_statistics_provider(query, &(Count, top.order_by_score()), self)?;
            return Ok((
                total,
                found.into_iter().map(|(score, address)| (-f64::from(score), address)).collect(),
            ));
        }
        let (order, sign) = if request.order == Order::Newest {
            (tantivy::Order::Desc, -1.0)
        } else {
            (tantivy::Order::Asc, 1.0)
        };
        let (total, found) = searcher.search(query, &(Count, top.order_by_fast_field::<u64>(US, order)))?;
        // An `f64` holds every microsecond up to the year 2255.
        Ok((total, found.into_iter().map(|(us, address)| (sign * us.unwrap_or(0) as f64, address)).collect()))
    }
}

impl OpenFolder {
    pub(super) fn search(&self, request: &Request, now_us: Micros) -> tantivy::Result<Hits> {
        let searchers = Searchers(match self.buffered_matches(request)? {
            Some((committed, new)) if new.is_empty() => vec![committed],
            Some((committed, new)) => vec![committed, self.index_in_memory(new)?],
            None => {
                self.flush(now_us)?;
                vec![self.reader.searcher()]
            }
        });

        let mut total = 0;
        let mut found = Vec::new();
        for searcher in &searchers.0 {
            let narrowed = rare_words::narrow(&self.fields, searcher, request)?;
            let condition = narrowed.as_ref().unwrap_or(&request.condition);
            let query = self.fields.query(request.workspace.as_str(), condition);
            let (count, ranked) = searchers.top(searcher, &*query, request)?;
            total += count;
            found.extend(ranked.into_iter().map(|(rank, address)| (rank, searcher, address)));
        }

        found.sort_by(|a, b| a.0.total_cmp(&b.0));
        let mut hits = Vec::new();
        for (_, searcher, address) in found.into_iter().take(request.limit.max(1)) {
            hits.push(self.fields.read_hit(&searcher.doc(address)?).ok_or_else(|| damaged("invalid hit"))?);
        }
        Ok(Hits { total, hits })
    }

    fn index_in_memory(&self, entries: Vec<TantivyDocument>) -> tantivy::Result<Searcher> {
        let settings =
            IndexSettings { docstore_compress_dedicated_thread: false, ..IndexSettings::default() };
        let builder = Index::builder().schema(self.fields.schema.clone()).settings(settings);
        let mut writer = builder.single_segment_index_writer(RamDirectory::create(), WRITER_BYTES)?;
        entries.into_iter().try_for_each(|entry| writer.add_document(entry))?;
        let reader: IndexReader =
            writer.finalize()?.reader_builder().reload_policy(ReloadPolicy::Manual).try_into()?;
        Ok(reader.searcher())
    }
}
