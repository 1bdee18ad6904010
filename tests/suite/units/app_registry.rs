//! Matches links against the domains that an app unfurls.

use actors_context::app_registry::{domain_of, links_to};
use proto::v1::Content;

fn is_in(url: &str, domain: &str) -> bool {
    domain_of(url, &[domain.to_owned()]).is_some()
}

#[test]
fn finds_only_the_links_to_registered_domains() {
    let domains = ["example.com".to_owned()];
    let text = "<https://example.com/a?b=1&amp;c=2|this> https://notexample.com/ example.com \
        https://example.com.evil.org/ http://wiki.Example.com:80/x is it";
    let expected = ["https://example.com/a?b=1&c=2", "http://wiki.Example.com:80/x"];
    let content = Content { text: text.to_owned(), ..Content::default() };
    assert_eq!(links_to(&content, &domains), expected.map(|url| (url.to_owned(), &domains[0])));
}

#[test]
fn matches_a_domain_and_its_subdomains() {
    for url in [
        "https://example.com",
        "HTTPS://Wiki.EXAMPLE.com:8443/a",
        "https://example.com?a=@b",
        "https://example.com#@evil.org",
        "https://example.com/../a\\b",
    ] {
        assert!(is_in(url, "example.com"), "{url}");
    }
    assert!(is_in("https://wiki.bücher.example/", "bücher.example"));
}

#[test]
fn rejects_other_and_ambiguous_hosts() {
    for url in [
        "https://notexample.com/",
        "https://example.com.evil.org/",
        "https://evil.org/../example.com",
        "https://evil.org#.example.com",
        "https://evil.org?.example.com",
        "https://example.com@evil.org/",
        "https://example.com:80@evil.org/",
        "https://user@example.com/",
        "https://evil.org\\.example.com/",
        "https://evil.org\\@example.com/",
        "https://example.com\\@evil.org/",
        "https:\\\\example.com/",
        "https:example.com",
        "https:///example.com",
        "https://exam\tple.com/",
        "https://example.com:99999/",
    ] {
        assert!(!is_in(url, "example.com"), "{url}");
    }
    assert!(!is_in("https://example.com./", ""));
}

#[test]
fn an_ip_address_matches_only_itself() {
    assert!(is_in("http://192.0.2.1:81/", "192.0.2.1") && !is_in("http://192.0.2.1/", "2.1"));
    assert!(is_in("http://[2001:db8::1]:81/", "[2001:db8::1]"));
    assert!(!is_in("http://[2001:db8::2]/", "[2001:db8::1]") && !is_in("http://[2001:db8::1]/", "[2001"));
}
