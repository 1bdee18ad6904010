//! The statements of a transaction.
//!
//! One `INSERT` writes any number of rows and checks their conditions. For a row that exists, it sets the column `ok`
//! to the result of the condition, and the table's check then fails the whole statement. A missing row would be
//! inserted unchecked, so each row with a condition comes twice: first it is created empty, unless it exists.

use cells_store_rows::after;
use cells_store_rows::shards::{Cause, Failure, Operation, Place, Verb};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Write};

/// The length of the column `k`. A server without strict mode would cut a longer key off.
pub(crate) const KEY_BYTES_MAX: usize = 3072;
/// An `INSERT` takes no further key at this size.
const INSERT_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Maximum number of single keys in a `DELETE`.
const DELETED_KEYS_MAX: usize = 1000;

/// The values of the column `op`.
const PUT: u8 = 0;
const SWAP: u8 = 1;
const CREATE: u8 = 2;
const COUNT: u8 = 3;
const ADVANCE: u8 = 4;
const PUT_UNLESS_CHANGED: u8 = 5;

/// Bytes as a literal. Hexadecimal means the same in every character set and `sql_mode`.
pub(crate) struct Hex<'a>(pub &'a [u8]);

impl Display for Hex<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() { f.write_str("''") } else { write!(f, "X'{}'", hex::encode(self.0)) }
    }
}

fn literal(place: Place) -> String {
    Hex(&place.number().to_be_bytes()).to_string()
}

fn on_duplicate(server: u64) -> String {
    format!(
        " ON DUPLICATE KEY UPDATE ok = CASE VALUES(op) \
            WHEN {SWAP} THEN v = VALUES(expected) \
            WHEN {COUNT} THEN v >= VALUES(expected) AND v < VALUES(v) AND @@global.server_id = {server} \
            WHEN {ADVANCE} THEN LEFT(v, 8) <= VALUES(v) ELSE 1 END, \
         v = CASE VALUES(op) \
            WHEN {CREATE} THEN v \
            WHEN {ADVANCE} THEN IF(LEFT(v, 8) = VALUES(v), v, LEFT(CONCAT(VALUES(v), v), 24)) \
            WHEN {PUT_UNLESS_CHANGED} THEN IF(v = VALUES(expected), VALUES(v), v) ELSE VALUES(v) END"
    )
}

pub(crate) struct Statement {
    pub sql: String,
    /// Whether it may remove any number of rows. It then takes a `LIMIT`.
    pub deletes_range: bool,
}

/// Collects the rows of an `INSERT` for as long as the statements between them touch other keys, and so can go first.
struct Script<'a> {
    table: &'a str,
    server: u64,
    statements: Vec<Statement>,
    /// Every transaction locks its rows in the order of their keys.
    inserted: BTreeMap<&'a [u8], Vec<&'a Operation<'a>>>,
    deleted: Vec<&'a Operation<'a>>,
}

/// Returns the statements that apply these operations in order.
pub(crate) fn statements(
    table: &str,
    server: u64,
    operations: &[Operation<'_>],
) -> Result<Vec<Statement>, Failure> {
    let mut script =
        Script { table, server, statements: Vec::new(), inserted: BTreeMap::new(), deleted: Vec::new() };
    for operation in operations {
        if operation.key.len() > KEY_BYTES_MAX {
            return Err(Failure::new(Cause::Rejected, format!("a key has more than {KEY_BYTES_MAX} bytes")));
        }
        script.add(operation);
    }
    script.flush();
    Ok(script.statements)
}

impl<'a> Script<'a> {
    fn push(&mut self, sql: String) {
        self.statements.push(Statement { sql, deletes_range: false });
    }

    fn add(&mut self, operation: &'a Operation<'a>) {
        let Operation { verb, key, value, operand, .. } = operation;
        let next_key = after(key);
        let high: &[u8] = match verb {
            Verb::Delete => operand,
            Verb::Replace => &next_key,
            _ => return self.inserted.entry(key).or_default().push(operation),
        };
        if self.inserted.range::<&[u8], _>(&**key..).next().is_some_and(|(first, _)| *first < high) {
            self.flush();
        }

        let table = self.table;
        let place = literal(operation.place);
        if *verb == Verb::Replace {
            self.push(format!(
                "UPDATE {table} SET v = {} WHERE place = {place} AND k = {}",
                Hex(value),
                Hex(key)
            ));
        } else if high == next_key {
            self.deleted.push(operation);
        } else {
            let sql = format!(
                "DELETE FROM {table} WHERE place = {place} AND k >= {} AND k < {}",
                Hex(key),
                Hex(high)
            );
            self.statements.push(Statement { sql, deletes_range: true });
        }
    }

    fn flush(&mut self) {
        let table = self.table;
        for deleted in std::mem::take(&mut self.deleted).chunks(DELETED_KEYS_MAX) {
            let places = BTreeSet::from_iter(deleted.iter().map(|operation| literal(operation.place)));
            let places = Vec::from_iter(places).join(",");
            let keys =
                Vec::from_iter(deleted.iter().map(|operation| Hex(&operation.key).to_string())).join(",");
            self.push(format!("DELETE FROM {table} WHERE place IN ({places}) AND k IN ({keys})"));
        }

        let mut rows = String::new();
        let mut rest = std::mem::take(&mut self.inserted).into_values().flatten().peekable();
        while let Some(operation) = rest.next() {
            add_rows(&mut rows, operation);
            if rows.len() >= INSERT_BYTES_MAX || rest.peek().is_none() {
                let update = on_duplicate(self.server);
                self.push(format!(
                    "INSERT INTO {table} (k, place, v, op, expected) VALUES {}{update}",
                    &rows[1..]
                ));
                rows.clear();
            }
        }
    }
}

/// Appends an operation's rows, each after a comma.
fn add_rows(rows: &mut String, Operation { verb, place, key, value, operand, .. }: &Operation<'_>) {
    let op = match verb {
        Verb::Put => PUT,
        Verb::PutUnlessChanged => PUT_UNLESS_CHANGED,
        Verb::Swap => SWAP,
        Verb::Count => COUNT,
        Verb::Advance => ADVANCE,
        _ => unreachable!("{verb:?} inserts no row"),
    };

    // Writing to a string cannot fail.
    let start = format!(",({},{}", Hex(key), literal(*place));
    if matches!(op, SWAP | COUNT) {
        _ = write!(rows, "{start},'',{CREATE},'')");
    }
    _ = write!(rows, "{start},{},{op},{})", Hex(value), Hex(operand));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first_words(operations: &[(Verb, u8, &[u8])]) -> Vec<String> {
        let operation = |(verb, key, operand): &(Verb, u8, &[u8])| {
            Operation::new(*verb, Place::FIRST, &[*key], vec![1], operand.to_vec())
        };
        let all = statements("t", 1, &Vec::from_iter(operations.iter().map(operation))).expect("short keys");
        all.iter().map(|statement| statement.sql[..6].to_owned()).collect()
    }

    #[test]
    fn a_removal_passes_only_the_rows_that_it_does_not_touch() {
        let around = |high| first_words(&[(Verb::Put, 5, &[]), (Verb::Delete, 2, high), (Verb::Put, 3, &[])]);
        assert_eq!(around(&[5]), ["DELETE", "INSERT"]);
        assert_eq!(around(&[6]), ["INSERT", "DELETE", "INSERT"]);
        assert_eq!(first_words(&[(Verb::Put, 5, &[]), (Verb::Replace, 5, &[])]), ["INSERT", "UPDATE"]);
    }
}
