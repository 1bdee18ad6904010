use super::*;
use actors_store::{KeyRecord, key_hash};

const SECOND: Micros = 1_000_000;

/// Returns a UUIDv7 with this timestamp.
fn key(us: Micros, random: u64) -> String {
    format!("{:08x}-{:04x}-7000-8000-{random:012x}", (us / 1000) >> 16, (us / 1000) & 0xffff)
}
fn bucket(from_us: Micros) -> Vec<KeyRecord> {
    let seen = |n| {
        let us = from_us + n * SECOND;
        KeyRecord { key: key_hash("U1", &key(us, n)), seq: n, us, body: 7 }
    };
    (0..10).map(seen).collect()
}
fn row(number: u64) -> (u32, BucketRow) {
    let first_us = number * 1000 * SECOND;
    let last_us = first_us + 9 * SECOND;
    (number as u32, BucketRow { first_us, last_us, ..BucketRow::default() })
}
fn window() -> DedupWindow {
    let start = |number: u64| bucket(number * 1000 * SECOND);
    DedupWindow::load(4, start(3), start(4), (0..=4).map(row).collect())
}

#[test]
fn old_key_is_searched_from_its_timestamp_and_buckets_are_read_once() {
    let mut window = window();
    let now = 4500 * SECOND;
    let old = key(1003 * SECOND, 3);
    assert_eq!(window.look_up("U1", &old, 7, now), KeyLookup::Unread(2));
    window.insert_bucket_keys(2, bucket(2000 * SECOND));
    assert_eq!(window.look_up("U1", &old, 7, now), KeyLookup::Unread(1));
    window.insert_bucket_keys(1, bucket(1000 * SECOND));
    assert_eq!(window.look_up("U1", &old, 7, now), KeyLookup::Retry { seq: 3, us: 1003 * SECOND });
    assert_eq!(window.look_up("U1", &old, 8, now), KeyLookup::Reused);
    assert_eq!(
        window.look_up("U1", &key(1003 * SECOND, 99), 7, now),
        KeyLookup::New,
        "nothing is read again"
    );
}

#[test]
fn current_and_untimed_keys_need_no_read() {
    let window = window();
    let now = 4500 * SECOND;
    assert_eq!(window.look_up("U1", &key(now, 1), 7, now), KeyLookup::New);
    assert_eq!(window.look_up("U1", "no time in it", 7, now), KeyLookup::New);
    let ahead = key(now + SKEW_US + 2 * SECOND, 1);
    assert_eq!(window.look_up("U1", &ahead, 7, now), KeyLookup::New);
}

#[test]
fn key_in_a_dropped_bucket_is_too_old_rather_than_new() {
    let mut directory: Vec<_> = (0..=4).map(row).collect();
    directory[1].1.dropped = true;
    let mut window = DedupWindow::load(4, bucket(3000 * SECOND), bucket(4000 * SECOND), directory);
    window.insert_bucket_keys(2, bucket(2000 * SECOND));
    let old = key(1003 * SECOND, 3);
    assert_eq!(window.look_up("U1", &old, 7, 4500 * SECOND), KeyLookup::Forgotten);
}

#[test]
fn bucket_that_left_the_window_is_read_on_demand() {
    let mut window = window();
    let now = 5000 * SECOND;
    window.roll(now);
    let old = key(3002 * SECOND, 2);
    assert_eq!(window.look_up("U1", &old, 7, now), KeyLookup::Unread(3));
    window.insert_bucket_keys(3, bucket(3000 * SECOND));
    assert_eq!(window.look_up("U1", &old, 7, now), KeyLookup::Retry { seq: 2, us: 3002 * SECOND });
}

#[test]
fn key_timestamp_is_trusted_up_to_the_allowed_skew() {
    let window = window();
    let end = 2009 * SECOND;
    let at = |time| window.look_up("U1", &key(time, 99), 7, end);
    assert_eq!(
        at(end + SKEW_US),
        KeyLookup::Unread(2),
        "the search includes a bucket that ends exactly where it starts"
    );
    assert_eq!(at(end + SKEW_US + SECOND), KeyLookup::New, "a timestamp further ahead is ignored");
}

#[test]
fn search_covers_as_many_buckets_as_are_cached() {
    let lookup = |closed: usize| {
        let last = closed as u64 + 1;
        let mut window =
            DedupWindow::load(last as u32, Vec::new(), Vec::new(), (0..=last).map(row).collect());
        let now = last * 1000 * SECOND;
        (0..closed as u32).for_each(|number| window.insert_bucket_keys(number, Vec::new()));
        window.look_up("U1", &key(SECOND, 99), 7, now)
    };
    assert_eq!(lookup(KEY_BUCKETS_MAX), KeyLookup::New);
    assert_eq!(lookup(KEY_BUCKETS_MAX + 1), KeyLookup::Forgotten);
}

/// A log of five buckets that an owner has just loaded. No key in it is later than its last event.
fn resumed() -> DedupWindow {
    DedupWindow::resume(4, &Head { last_us: 4009 * SECOND, key_lead_ms: 1, ..Head::default() }, 4500 * SECOND)
}

#[test]
fn a_key_later_than_all_earlier_ones_needs_no_read() {
    let window = resumed();
    let now = 4500 * SECOND;
    assert_eq!(window.look_up("U1", &key(4010 * SECOND, 1), 7, now), KeyLookup::New);
    assert_eq!(window.look_up("U1", &proto::key::mint_for_server(now, 1), 7, now), KeyLookup::New);
    for key in [key(4009 * SECOND, 9), key(now + 2 * SKEW_US, 1), "no time in it".to_owned()] {
        assert_eq!(window.look_up("U1", &key, 7, now), KeyLookup::Unread(4), "{key}");
    }
}

#[test]
fn a_key_from_a_fast_clock_is_found_once_its_time_has_passed() {
    let mut first = resumed();
    let us = 4500 * SECOND;
    let ahead = key(us + 600 * SECOND, 1);
    first.insert("U1", &ahead, 1, us, 7);
    let head = Head { last_us: us, key_lead_ms: first.key_lead_ms(us), ..Head::default() };
    let now = us + 3600 * SECOND;
    let next = DedupWindow::resume(4, &head, now);
    assert_eq!(next.look_up("U1", &ahead, 7, now), KeyLookup::Unread(4));
    assert_eq!(next.look_up("U1", &key(us + 601 * SECOND, 1), 7, now), KeyLookup::New);
}

#[test]
fn the_keys_of_an_earlier_release_are_read_for_as_long_as_a_retry_may_come() {
    let loaded_us = 4500 * SECOND;
    let first = DedupWindow::resume(4, &Head { last_us: 4009 * SECOND, ..Head::default() }, loaded_us);
    let head = Head { last_us: loaded_us, key_lead_ms: first.key_lead_ms(loaded_us), ..Head::default() };
    let at = |now| DedupWindow::resume(4, &head, now).look_up("U1", &key(now, 1), 7, now);
    assert_eq!(at(loaded_us + KEY_AGE_MAX_US), KeyLookup::Unread(4));
    assert_eq!(at(loaded_us + KEY_AGE_MAX_US + 2 * SKEW_US), KeyLookup::New);
}

#[test]
fn hashes_rule_out_new_keys_and_a_retry_needs_its_record() {
    let mut window = resumed();
    let now = 4500 * SECOND;
    window.insert_hashes(4, &bucket(4000 * SECOND));
    window.insert_hashes(3, &bucket(3000 * SECOND));
    assert_eq!(window.look_up("U1", "no time in it", 7, now), KeyLookup::New);
    let used = key(3002 * SECOND, 2);
    assert_eq!(window.look_up("U1", &used, 7, now), KeyLookup::Unread(3));
    window.insert_bucket_keys(3, bucket(3000 * SECOND));
    assert_eq!(window.look_up("U1", &used, 7, now), KeyLookup::Retry { seq: 2, us: 3002 * SECOND });
    window.shrink(now);
    assert_eq!(window.look_up("U1", &used, 7, now), KeyLookup::Unread(3));
}

#[test]
fn an_old_key_reads_the_directory_and_then_the_buckets_from_its_time() {
    let mut window = resumed();
    let now = 4500 * SECOND;
    [4, 3].into_iter().for_each(|number| window.insert_hashes(number, &[]));
    let look_up = |window: &DedupWindow, seconds| window.look_up("U1", &key(seconds * SECOND, 99), 7, now);
    assert!(look_up(&window, 3500) == KeyLookup::Unread(2) && window.needs_directory(2));
    window.insert_directory((0..=4).map(row).collect());
    assert_eq!(look_up(&window, 3500), KeyLookup::New);
    assert!(look_up(&window, 1500) == KeyLookup::Unread(2) && !window.needs_directory(2));
    window.insert_hashes(2, &[]);
    assert_eq!(look_up(&window, 1500), KeyLookup::New);
    assert_eq!(look_up(&window, 500), KeyLookup::Unread(1));
}

#[test]
fn a_read_that_may_lack_the_newest_keys_decides_nothing() {
    let mut window = DedupWindow::default();
    let record = |seq| KeyRecord { key: key_hash("U1", &format!("k{seq}")), seq, us: seq, body: 7 };
    (1..=1000).for_each(|seq| window.insert("U1", &format!("k{seq}"), seq, seq, 7));
    window.forget_old_records(900);
    window.insert_records(0, (1..=100).map(record).collect(), 100);
    assert_eq!(window.look_up("U1", "k500", 7, 0), KeyLookup::Unread(0));
    window.insert_records(0, (1..=900).map(record).collect(), 900);
    (1001..=2000).for_each(|seq| window.insert("U1", &format!("k{seq}"), seq, seq, 7));
    window.forget_old_records(2000);
    for seq in 1..=2000 {
        assert_eq!(window.look_up("U1", &format!("k{seq}"), 7, 0), KeyLookup::Retry { seq, us: seq });
    }
}

#[test]
fn a_busy_log_reads_no_bucket_and_keeps_a_few_bytes_per_key() {
    let mut window = DedupWindow::default();
    let last = 20 * BUCKET_ROWS;
    for seq in 1..=last {
        let now = 1000 * SECOND + seq * 100;
        if bucket_of(seq) != bucket_of(seq - 1) {
            window.roll(now);
        }
        assert_eq!(window.look_up("U1", &key(now, seq), 7, now), KeyLookup::New);
        window.insert("U1", &key(now, seq), seq, now, 7);
        window.forget_old_records(seq);
    }
    assert!(window.bytes() < 5 * last as usize, "{}", window.bytes());
    window.shrink(2000 * SECOND);
    assert!(window.bytes() < 6 * 2 * BUCKET_ROWS as usize, "{}", window.bytes());
}

#[test]
fn the_size_includes_the_newest_records() {
    let mut window = DedupWindow::default();
    (1..=100).for_each(|seq| window.insert("U1", &format!("k{seq}"), seq, seq, 7));
    assert!(window.bytes() >= 100 * size_of::<KeyRecord>(), "{}", window.bytes());
}

#[test]
fn shrinking_keeps_the_hashes_that_a_key_from_a_slow_clock_can_reach() {
    let mut window = window();
    window.insert_bucket_keys(2, bucket(2000 * SECOND));
    let reached_until = row(2).1.last_us + SKEW_US;
    window.shrink(reached_until);
    assert_eq!(window.buckets[&2].hashes.len(), 10);
    window.shrink(reached_until + 1);
    assert!(window.buckets[&2].hashes.is_empty());
}
