//! Times. Microseconds since 1970, Slack's `ts` text and the 64-bit id are three representations of the same value.
//!
//! The `ts` is primary, and is monotonic within a channel. The id is computed from it and is unique in combination with
//! the channel.

/// Microseconds since the Unix epoch.
pub type Micros = u64;

/// One second.
pub const SECOND_US: Micros = 1_000_000;
/// One minute.
pub const MINUTE_US: Micros = 60 * SECOND_US;
/// One hour.
pub const HOUR_US: Micros = 60 * MINUTE_US;
/// One day.
pub const DAY_US: Micros = 24 * HOUR_US;

/// 2010-01-01T00:00:00Z in microseconds. The 64-bit ids start here, early enough for imported Slack history.
pub const ID_EPOCH_US: Micros = 1_262_304_000_000_000;
/// Number of low bits of an id that are derived from the channel.
pub const ID_CHANNEL_BITS: u32 = 12;
/// Total number of bits in an id. The top bit stays 0, so an id has the same value as a signed integer (databases,
/// Java, JSON tools).
const ID_BITS: u32 = 63;
/// Maximum number of digits in the seconds part, which is that of `u64::MAX` microseconds.
const SECONDS_DIGITS_MAX: usize = 14;

/// Formats a time in Slack's text form, `<seconds>.<6 digits>`.
pub fn format(us: Micros) -> String {
    format!("{}.{:06}", us / 1_000_000, us % 1_000_000)
}

/// Parses a `ts` as clients send it, including the text of a JSON number. A missing or short fraction is padded, and a
/// longer one is truncated. `0` is the earliest time. Returns `None` if the text is not a time or overflows.
pub fn parse(text: &str) -> Option<Micros> {
    let (seconds, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = |s: &str| s.bytes().all(|b| b.is_ascii_digit());
    if seconds.is_empty() || seconds.len() > SECONDS_DIGITS_MAX || !digits(seconds) || !digits(fraction) {
        return None;
    }
    let micros = format!("{fraction:0<6.6}").parse::<u64>().ok()?;
    seconds.parse::<u64>().ok()?.checked_mul(1_000_000)?.checked_add(micros)
}

/// Returns the 64-bit id of (`us`, channel). Returns `None` before 2010 or after 2081-05-10, where it does not fit in
/// 63 bits.
pub fn to_id(us: Micros, channel_low12: u16) -> Option<u64> {
    let since = us.checked_sub(ID_EPOCH_US)?;
    let fits = since >> (ID_BITS - ID_CHANNEL_BITS) == 0;
    fits.then(|| (since << ID_CHANNEL_BITS) | u64::from(channel_low12 & 0x0fff))
}

/// Splits an id into (`us`, low 12 bits of the channel). Returns `None` for numbers that [`to_id`] never produces.
pub fn from_id(id: u64) -> Option<(Micros, u16)> {
    let fits = id >> ID_BITS == 0;
    fits.then(|| ((id >> ID_CHANNEL_BITS) + ID_EPOCH_US, (id & 0x0fff) as u16))
}

/// Returns the channel's part of its ids: the low 12 bits of XXH3 over its bytes.
pub fn channel_low12(channel: &str) -> u16 {
    (xxhash_rust::xxh3::xxh3_64(channel.as_bytes()) & 0x0fff) as u16
}

/// Returns the time for a log's next event: not before `now`, and always after `last`.
pub fn next(now: Micros, last: Micros) -> Micros {
    now.max(last.saturating_add(1))
}

#[cfg(test)]
mod tests;
