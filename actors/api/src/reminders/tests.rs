//! Tests of the phrases for reminders, and of the times at which the reminders recur.

use super::parse_time::Present;
use actors_model::schedule::recurrence;
use actors_model::time_zone::Zone;
use proto::v1::Reminder;
use serde_json::{Value, json};

fn present(zone: &str, local: &str) -> Present {
    let zone = Zone::named(zone).unwrap();
    Present { us: zone.instant(local.parse().unwrap()), zone }
}

/// A Friday. The clocks go forward on the Sunday.
fn friday() -> Present {
    present("America/New_York", "2027-03-12T10:00")
}

/// Returns up to three occurrences.
fn times(now: &Present, phrase: &str, rule: Option<&Value>) -> String {
    let first = now.read(phrase, rule).map(|when| Reminder { tz: now.zone.name().unwrap().into(), ..when });
    let all = std::iter::successors(first, |last| {
        Some(Reminder { at_us: recurrence::next(last, 0)?, ..last.clone() })
    });
    let shown = all.take(3).map(|when| now.zone.local(when.at_us).strftime("%m-%d %H:%M").to_string());
    shown.collect::<Vec<_>>().join(", ")
}

#[test]
fn phrases_mean_local_times() {
    for (phrases, expected) in [
        ("1800|in 30 minutes|in half an hour|in 30m|in thirty mins|1804865400", "03-12 10:30"),
        ("in 1h30m|in 1.5 hours|in an hour and 30 minutes|11:30|at 11.30 a.m.", "03-12 11:30"),
        ("In 2 Days|the day after tomorrow at 10", "03-14 10:00"),
        ("in 48 hours", "03-14 11:00"),
        ("tomorrow|at 9|9am tomorrow|tomorrow 9 AM|tomorrow morning|sat|this saturday", "03-13 09:00"),
        ("tonight|tonight at 8|at 8 tonight|8pm tonight|today at 8pm|at 8 this evening", "03-12 20:00"),
        ("at 12am|midnight|tonight at midnight", "03-13 00:00"),
        ("next week|on monday|in 3 days at 9|on the 15th|Monday, March 15th", "03-15 09:00"),
        ("next friday at noon|in a week at 12pm", "03-19 12:00"),
        ("July 4 at 5pm|at 5pm on the 4th of July|4 jul 2027 17:00|7/4 5pm|2027-07-04 17:00", "07-04 17:00"),
        ("next month", "04-01 09:00"),
        ("every day|daily|every morning", "03-13 09:00, 03-14 09:00, 03-15 09:00"),
        ("every day at 2:30am", "03-13 02:30, 03-14 03:30, 03-15 02:30"),
        ("every sunday at 2:30am", "03-14 03:30, 03-21 02:30, 03-28 02:30"),
        ("every weekday at 11pm|at 23:00 on weekdays", "03-12 23:00, 03-15 23:00, 03-16 23:00"),
        ("every mon, tues and sunday|mondays, tuesdays and sundays", "03-14 09:00, 03-15 09:00, 03-16 09:00"),
        ("every other tuesday|every 2 weeks on tuesday", "03-16 09:00, 03-30 09:00, 04-13 09:00"),
        ("every other day", "03-14 09:00, 03-16 09:00, 03-18 09:00"),
        ("weekly|every week|every Friday", "03-19 09:00, 03-26 09:00, 04-02 09:00"),
        ("every month on the 31st|on the 31st of every month", "03-31 09:00, 04-30 09:00, 05-31 09:00"),
        ("every february 29|every 29 feb|yearly on feb 29", "02-29 09:00, 02-28 09:00, 02-28 09:00"),
        ("0|86400|1804863600|99999999999|18446744073709551615|in 99999999999999999 weeks|9999-12-31", ""),
        ("|soon|in|in a while|in 5|in -5 minutes|in nan days|every|every and|every 0 days|every hour", ""),
        ("today|today at 9|at 25|at 13pm|at 9:60|at|on|february 30|tuesday march 15|tomorrow é", ""),
    ] {
        for phrase in phrases.split('|') {
            assert_eq!(times(&friday(), phrase, None), expected, "{phrase}");
        }
    }
}

#[test]
fn a_daily_reminder_is_due_once_on_a_day_when_the_clocks_change() {
    for (zone, day, hour, expected) in [
        ("America/New_York", "2026-10-31", "1:30", "11-01 01:30, 11-02 01:30, 11-03 01:30"),
        ("Australia/Lord_Howe", "2026-10-03", "2:15", "10-04 02:45, 10-05 02:15, 10-06 02:15"),
        ("America/Santiago", "2025-09-06", "0:00", "09-07 01:00, 09-08 00:00, 09-09 00:00"),
        ("Pacific/Apia", "2011-12-28", "9:00", "12-29 09:00, 12-31 09:00, 01-01 09:00"),
    ] {
        let now = present(zone, &format!("{day}T12:00"));
        assert_eq!(times(&now, &format!("daily at {hour}"), None), expected, "{zone}");
    }
}

#[test]
fn the_recurrence_argument_uses_the_local_day() {
    for (rule, expected) in [
        (json!({ "frequency": "daily" }), "03-12, 03-13, 03-14"),
        (json!({ "frequency": "weekly" }), "03-12, 03-19, 03-26"),
        (json!({ "frequency": "weekly", "weekdays": ["Monday", "sunday"] }), "03-14, 03-15, 03-21"),
        (json!({ "frequency": "daily", "interval": 3 }), "03-12, 03-15, 03-18"),
        (json!({ "frequency": "weekly", "interval": 2, "weekdays": ["monday"] }), "03-15, 03-29, 04-12"),
        (json!({ "frequency": "weekly", "interval": 2, "weekdays": ["monday", "friday"] }), ""),
        (json!({ "frequency": "monthly", "interval": 3 }), "03-12, 06-12, 09-12"),
        (json!({ "frequency": "yearly", "interval": 2 }), ""),
        (json!({ "frequency": "daily", "interval": 0 }), ""),
        (json!({ "frequency": "monthly" }), "03-12, 04-12, 05-12"),
        (json!({ "frequency": "yearly" }), "03-12, 03-12, 03-12"),
        (json!({ "frequency": "hourly" }), ""),
        (json!("daily"), ""),
    ] {
        assert_eq!(times(&friday(), "11pm", Some(&rule)).replace(" 23:00", ""), expected, "{rule}");
    }
}

#[test]
fn a_sentence_has_its_time_at_either_end() {
    for (sentence, expected) in [
        ("to call Bob tomorrow at 9am", Some(("call Bob", "tomorrow at 9am"))),
        ("in 1h to plan for Friday", Some(("plan for Friday", "in 1h"))),
        ("“lunch at noon” every weekday", Some(("lunch at noon", "every weekday"))),
        ("to book room 4 tomorrow", Some(("book room 4", "tomorrow"))),
        ("at 5pm on March 20 tea", Some(("tea", "at 5pm on March 20"))),
        ("tomorrow at 9am", None),
        ("to check in at gate 4 at 5:30 pm on Friday", Some(("check in at gate 4", "at 5:30 pm on Friday"))),
        ("in an hour stretch", Some(("stretch", "in an hour"))),
        ("to do it some day", None),
    ] {
        assert_eq!(friday().split(sentence), expected);
    }
}

#[test]
fn a_time_is_understood_whole_or_refused() {
    let times = "every weekday at 9am except Friday|every day until Friday|every day for a week|tomorrow or Monday|\
        at 9am and 5pm|every Monday to Friday|every Monday through Friday|two days before Friday|on the last Friday|\
        on the first Monday of every month|every 2 hours tomorrow|at 25 tomorrow|tomorrow at 25|at 9am PST|\
        a week from Monday|between 2pm and 4pm|every second Tuesday|each Monday|in 2 hours tomorrow|\
        every weekday (except Friday)|every weekday starting next week|Monday next week|at quarter to 5pm";
    for time in times.split('|') {
        for text in ["to stretch", "stretch", "“stretch”"] {
            for sentence in [format!("{text} {time}"), format!("{time} {text}")] {
                assert_eq!(friday().split(&sentence), None, "{sentence}");
            }
        }
    }
    assert_eq!(friday().split("tomorrow call Bob at 5pm"), None);
    for text in ["lock every door", "check in", "do this", "“plan every day until Friday”"] {
        let sentence = format!("to {text} every weekday except Friday");
        assert_eq!(
            friday().split(&sentence),
            Some((text.trim_matches(['“', '”']), "every weekday except Friday"))
        );
    }
}

#[test]
fn the_reply_states_the_rule() {
    for (phrase, expected) in [
        (
            "every weekday except tue and Friday",
            json!({ "frequency": "weekly", "weekdays": ["monday", "wednesday", "thursday"] }),
        ),
        ("every day", json!({ "frequency": "daily" })),
        ("every 3 days", json!({ "frequency": "daily", "interval": 3 })),
        ("every other tuesday", json!({ "frequency": "weekly", "interval": 2 })),
        ("every 6 months", json!({ "frequency": "monthly", "interval": 6 })),
        ("every march 14", json!({ "frequency": "yearly" })),
    ] {
        assert_eq!(super::recurrence_json(&friday().read(phrase, None).unwrap()), expected, "{phrase}");
    }
}

#[test]
fn a_divided_or_uncertain_time_is_refused() {
    let sentences = "tomorrow to call Bob at 5pm|at 5pm to call Bob tomorrow|to call on Monday by 5pm|\
        to call Monday @ 5pm|to call 25/12 at 5pm|to call 5pm EST tomorrow|every day to take pills until Friday|\
        to call Mon-Fri at 9am|to pay every quarter on the 1st|to pay annually on March 3|to call tonight at 12|\
        to pay the last day of every month|to call weekdays save Friday|to call half past 3 tomorrow|\
        to call quarter to 4 tomorrow|to call mid next week";
    for sentence in sentences.split('|') {
        assert_eq!(friday().split(sentence), None, "{sentence}");
    }
}
