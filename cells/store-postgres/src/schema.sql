-- The tables of Waggle's schema. Keys and values are bytes, so no collation or encoding applies to them. A key's first
-- byte names the kind of its row, and decides the table.

-- The rows that change by compare-and-set: heads of logs, buckets and claims. The free space keeps updates in their
-- page, where they need no new index entry.
CREATE TABLE {schema}.head (key bytea PRIMARY KEY, value bytea NOT NULL) WITH (fillfactor = 50);
-- Members, read marks, items and other rows that are replaced or removed often.
CREATE TABLE {schema}.state (key bytea PRIMARY KEY, value bytea NOT NULL)
  WITH (fillfactor = 80, autovacuum_vacuum_scale_factor = 0.05);
-- Events and messages.
CREATE TABLE {schema}.history (key bytea PRIMARY KEY, value bytea NOT NULL)
  WITH (autovacuum_vacuum_scale_factor = 0.02, toast.autovacuum_vacuum_scale_factor = 0.02);
-- The planner's statistics would keep samples of erased text.
ALTER TABLE {schema}.state ALTER key SET STATISTICS 0, ALTER value SET STATISTICS 0;
ALTER TABLE {schema}.history ALTER key SET STATISTICS 0, ALTER value SET STATISTICS 0;

-- One row for each process. The process knows how many of its commits were confirmed, so it notices a lost one.
CREATE TABLE {schema}.writer (
  id bigint PRIMARY KEY,
  commits bigint NOT NULL,
  server_start timestamptz NOT NULL,
  seen timestamptz NOT NULL
) WITH (fillfactor = 10);

-- One row. `went_back_s` is the Unix time at which the store was last found to have lost commits, or 0.
CREATE TABLE {schema}.store (
  id bigint PRIMARY KEY,
  version integer NOT NULL,
  lineage text NOT NULL,
  went_back_s bigint NOT NULL
);
INSERT INTO {schema}.store VALUES ((random() * 1e15)::bigint, 2, {schema}.lineage()::text, 0);
