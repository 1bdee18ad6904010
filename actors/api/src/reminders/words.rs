//! The vocabulary of a reminder's time: numbers, amounts of time, times of day, weekdays and months, in lower case.

use jiff::Span;
use jiff::civil::Time;

/// The mask of all weekdays.
pub(super) const EVERY_DAY: u32 = 0b111_1111;
const DAYS: &str = "mondays tuesdays wednesdays thursdays fridays saturdays sundays";
const MONTHS: &str = "january february march april may june july august september october november december";
const NUMBERS: &str = "zero one two three four five six seven eight nine ten eleven twelve";

pub(super) fn count(word: &str) -> Option<u32> {
    match word {
        "a" | "an" => Some(1),
        "other" => Some(2),
        "fifteen" => Some(15),
        "twenty" => Some(20),
        "thirty" => Some(30),
        _ => NUMBERS.split(' ').position(|name| name == word).map(|at| at as u32).or(word.parse().ok()),
    }
}

/// Parses `2 weeks`, `1h30m` or `half an hour` into whole months and days, and further seconds.
pub(super) fn span(words: &[&str]) -> Option<(Span, u64)> {
    let text = words.join(" ").replace("half an ", "0.5 ").replace(" and ", " ");
    let mut rest = text.as_str();
    let mut months = 0.0;
    let mut days = 0.0;
    let mut seconds = 0.0;
    let mut next = || {
        let is_word = rest.starts_with(char::is_alphabetic);
        let end = rest.find(|char: char| char == ' ' || char.is_alphabetic() != is_word);
        let (token, after) = rest.split_at(end.unwrap_or(rest.len()));
        rest = after.trim_start();
        Some(token).filter(|token| !token.is_empty())
    };

    while let Some(number) = next() {
        let number = count(number)
            .map(f64::from)
            .or(number.parse().ok())
            .filter(|number| (0.0..1e9).contains(number))?;
        match next()? {
            "s" | "sec" | "secs" | "second" | "seconds" => seconds += number,
            "m" | "min" | "mins" | "minute" | "minutes" => seconds += number * 60.0,
            "h" | "hr" | "hrs" | "hour" | "hours" => seconds += number * 3600.0,
            "d" | "day" | "days" => days += number,
            "w" | "week" | "weeks" => days += number * 7.0,
            "month" | "months" => months += number,
            "year" | "years" => months += number * 12.0,
            _ => return None,
        }
    }

    let calendar = Span::new().try_months(months as i64).ok()?.try_days(days as i64).ok()?;
    let seconds = f64::round(seconds + f64::fract(days) * 86_400.0) as u64;
    (!words.is_empty() && f64::fract(months) == 0.0).then_some((calendar, seconds))
}

/// Parses a time of day: `at 9`, `9:30 am`, `17:05`, `noon`, `morning`, `evening at 8`.
pub(super) fn clock(words: &[&str]) -> Option<Time> {
    let usual_hour = |part: &str| match part {
        "morning" => Some(9),
        "afternoon" => Some(14),
        "evening" => Some(18),
        "night" => Some(20),
        _ => None,
    };

    match words {
        ["this", part, rest @ ..]
        | [part, rest @ ..]
        | [rest @ .., "in", "the", part]
        | [rest @ .., "this" | "at", part]
            if usual_hour(part).is_some() =>
        {
            let at =
                if rest.is_empty() { Time::new(usual_hour(part)?, 0, 0, 0).ok()? } else { digits(rest)? };
            if at.hour() == 12 && matches!(*part, "evening" | "night") {
                // This is not noon, and the day of that midnight is uncertain.
                return None;
            }
            let earliest = if *part == "night" { 5 } else { 1 };
            let is_late = *part != "morning" && (earliest..12).contains(&at.hour());
            Time::new(at.hour() + if is_late { 12 } else { 0 }, at.minute(), 0, 0).ok()
        }
        _ => digits(words),
    }
}

fn digits(words: &[&str]) -> Option<Time> {
    let after_at = words.strip_prefix(&["at"]);
    let text = after_at.unwrap_or(words).join(" ").replace(".m.", "m").replace(".m", "m");
    let (number, suffix) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let (hours, minutes) = number.trim().split_once([':', '.']).unwrap_or((number.trim(), "0"));
    let hours = match (hours.parse::<i8>(), suffix) {
        (_, "noon" | "midday") if number.is_empty() => 12,
        (_, "midnight") if number.is_empty() => 0,
        (Ok(hours @ 1..=12), "am") => hours % 12,
        (Ok(hours @ 1..=12), "pm") => hours % 12 + 12,
        // A bare number is more likely part of a date or of the text.
        (Ok(hours), "" | "o'clock" | "o’clock") if after_at.is_some() || number.contains(':') => hours,
        _ => return None,
    };
    Time::new(hours, minutes.parse().ok()?, 0, 0).ok()
}

/// Returns the position of the name that a word of at least three letters starts.
fn abbreviated(names: &str, word: &str) -> Option<usize> {
    let word = word.trim_end_matches('.');
    names.split(' ').position(|name| word.len() >= 3 && name.starts_with(word))
}

/// Parses a weekday into a mask with one bit set.
pub(super) fn weekday(word: &str) -> Option<u32> {
    abbreviated(DAYS, word).map(|day| 1 << day)
}

/// Parses a set of weekdays: `day`, `weekday`, `monday thursday and friday`, `weekday except friday`.
pub(super) fn weekdays(words: &[&str]) -> Option<u32> {
    if let Some(at) = words.iter().rposition(|word| matches!(*word, "except" | "but")) {
        return Some(weekdays(&words[..at])? & !weekdays(&words[at + 1..])?).filter(|left| *left != 0);
    }
    let mask = |word: &str| match word {
        "and" if words.last() != Some(&"and") && words[0] != "and" => Some(0),
        "day" => Some(EVERY_DAY),
        "weekday" | "weekdays" => Some(0b001_1111),
        "weekend" | "weekends" => Some(0b110_0000),
        _ => weekday(word),
    };
    words.iter().try_fold(0, |all, word| Some(all | mask(word)?)).filter(|all| *all != 0)
}

/// Returns the names of the weekdays in a mask.
pub(super) fn weekday_names(mask: u32) -> Vec<&'static str> {
    let named = DAYS.split(' ').enumerate().filter(|(day, _)| mask & (1 << day) != 0);
    named.map(|(_, name)| name.trim_end_matches('s')).collect()
}

pub(super) fn month(word: &str) -> Option<i8> {
    abbreviated(MONTHS, word).map(|month| month as i8 + 1)
}

pub(super) fn day_of_month(word: &str) -> Option<i8> {
    ["st", "nd", "rd", "th", ""].iter().find_map(|ending| word.strip_suffix(ending))?.parse().ok()
}
