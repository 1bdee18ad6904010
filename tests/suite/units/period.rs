//! Parses retention periods.

use actors_retention::Period;

#[test]
fn a_period_needs_a_clear_unit() {
    let cases = [
        ("90d", "90d"),
        (" 2 Weeks", "14d"),
        ("48h", "2d"),
        ("7y", "7y"),
        ("90s", "90s"),
        ("off", "forever"),
    ];
    for (text, shown) in cases {
        let period: Period = text.parse().unwrap();
        assert_eq!((period.to_string().as_str(), shown.parse()), (shown, Ok(period)));
    }
    for text in ["", "90", "0d", "6m", "6 months", "1.5y", "1,000d", "-3d", "d", "99999999999999999y"] {
        assert!(text.parse::<Period>().is_err(), "{text}");
    }
}
