//! Makes a `log.filter` that names a released module path apply to the module's current path.

use std::collections::BTreeMap;

/// The released and the current path of each module that logs and has moved.
const MOVED: &[(&str, &str)] = &[
    ("actors::api", "actors::dispatch"),
    ("actors::api", "actors_api"),
    ("actors::app", "actors_apps"),
    ("actors::app::ask", "actors_apps::interaction"),
    ("actors::app::elsewhere", "actors_apps::other_workspaces"),
    ("actors::app::feed", "actors_apps::dispatcher"),
    ("actors::app::pipe", "actors_apps::in_process_socket"),
    ("actors::app::post", "actors_apps::events_http"),
    ("actors::app::progress", "actors_apps::progress"),
    ("actors::app::remote", "actors_apps::remote"),
    ("actors::channel", "actors_channel::channel"),
    ("actors::channel::flight", "actors_channel::channel::append"),
    ("actors::channel::follower", "actors_channel::channel::dispatcher"),
    ("actors::channel::turn", "actors_channel::channel::write_path"),
    ("actors::files::download", "actors_files::download"),
    ("actors::files::intake", "actors_files::upload"),
    ("actors::files::sweep", "actors_files::sweep"),
    ("actors::files::thumbs", "actors_files::thumbs"),
    ("actors::node::company", "actors::node::clustered"),
    ("actors::peers", "actors_channel::peer_client"),
    ("actors::peers", "actors_session::peer_service"),
    ("actors::router::forward", "actors_channel::router::forward"),
    ("actors::router::wake", "actors_channel::router::activation"),
    ("actors::rtm::own", "actors_conversations::user_events"),
    ("actors::session::asking", "actors_session::session::requests"),
    ("actors::session::events", "actors_session::session::events"),
    ("actors::session::opening", "actors_session::session::handshake"),
    ("actors::slot", "actors_channel::slot"),
    ("actors::store::link", "actors_store::link"),
    ("actors::store::service", "actors_store::service"),
    ("actors::tenure", "actors_channel::ownership"),
    ("actors::tickets::remote", "actors_context::tickets::remote"),
    ("actors::timers", "actors::node::timers"),
    ("actors::timers", "actors_channel::timers"),
    ("actors_services::files::download", "actors_files::download"),
    ("actors_services::files::pipeline", "actors_files::pipeline"),
    ("actors_services::files::pipeline::job", "actors_files::pipeline::job"),
    ("actors_services::files::sweep", "actors_files::sweep"),
    ("actors_services::files::text", "actors_files::text"),
    ("actors_services::files::thumbs", "actors_files::thumbs"),
    ("actors_services::files::upload", "actors_files::upload"),
    ("actors_services::notifications", "actors_notifications"),
    ("actors_services::notifications::cursors", "actors_notifications::cursors"),
    ("actors_services::notifications::sender", "actors_notifications::sender"),
    ("actors_services::retention", "actors_retention"),
    ("actors_services::tickets::remote", "actors_context::tickets::remote"),
    ("actors_services::user_events", "actors_conversations::user_events"),
    ("cells::backup::source", "cells_data::backup::source"),
    ("cells::blobs::s3::diagnosis", "cells_files::blobs::s3::diagnosis"),
    ("cells::blobs::s3::upload", "cells_files::blobs::s3::upload"),
    ("cells::boot::company", "cells::boot::cluster_mode"),
    ("cells::boot::renewal", "cells::boot::credential_reloader"),
    ("cells::courier", "cells_outbound::http_client"),
    ("cells::events::cursors", "cells_kafka::client::cursors"),
    ("cells::events::group", "cells_kafka::client::group"),
    ("cells::events::topics", "cells_kafka::client::topics"),
    ("cells::gateway", "cells_http"),
    ("cells::gateway::http", "cells_http::http"),
    ("cells::gateway::upgrade", "cells_http::upgrade"),
    ("cells::http_client::connector", "cells_outbound::http_client::connector"),
    ("cells::links", "cells_transport::links"),
    ("cells::links::tls", "cells_transport::links::tls"),
    ("cells::links::udp", "cells_transport::links::udp"),
    ("cells::machine", "cells_machine"),
    ("cells::operator", "cells_operator"),
    ("cells::operator::console", "cells_operator::console"),
    ("cells::operator::dispatcher", "cells_operator::dispatcher"),
    ("cells::operator::remote::actor", "cells_operator::remote::actor"),
    ("cells::operator::remote::server", "cells_operator::remote::server"),
    ("cells::storage::writer", "cells_store_redb::writer"),
    ("cells::telemetry", "cells_telemetry"),
    ("cells::telemetry::log_filter", "cells_telemetry::log_filter"),
    ("cells::traces", "cells_outbound::traces"),
    ("cells::up::child", "cells_up::child"),
    ("cells::up::front", "cells_up::load_balancer"),
    ("cells::up::front::calls", "cells_up::load_balancer::proxy"),
    ("cells::up::front::places", "cells_up::load_balancer::backends"),
    ("cells::up::load_balancer", "cells_up::load_balancer"),
    ("cells::up::load_balancer::backends", "cells_up::load_balancer::backends"),
    ("cells::up::load_balancer::proxy", "cells_up::load_balancer::proxy"),
    ("cluster::charm::fitness", "cluster::charm::health"),
    ("cluster::charm::rows", "cluster::charm::table_poller"),
    ("cluster::charm::sight", "cluster::charm::peer_report"),
    ("cluster::claimant", "cluster::ownership::claimant"),
    ("cluster::claims", "cluster::ownership::claims"),
    ("cluster::gossip", "cluster::membership::gossip"),
    ("cluster::swim", "cluster::membership::swim"),
    ("cluster::switchboard", "cluster::transport::rpc"),
    ("cluster::switchboard::breaker", "cluster::transport::rpc::breaker"),
];

/// One comma-separated part of a filter, `target[span]=level`. Each field keeps its punctuation, and may be empty.
struct Directive<'a> {
    target: &'a str,
    span: &'a str,
    level: &'a str,
}

impl<'a> Directive<'a> {
    fn split(text: &'a str) -> Self {
        let (target, rest) = text.split_at(text.find(['[', '=']).unwrap_or(text.len()));
        let (span, level) = rest.split_at(rest.rfind(']').map_or(0, |end| end + 1));
        Self { target, span, level }
    }

    /// Compares plain prefixes, as `tracing_subscriber` does, so `actors` also matches `actors_channel`.
    fn matches(&self, path: &str) -> bool {
        !self.target.is_empty() && path.starts_with(self.target)
    }
}

/// Returns the filter with a directive added for each moved module whose released path it selects.
///
/// The module gets the level of the longest directive that matches its released path. Nothing is added if the filter
/// has a directive that matches only the current path, because the user then knows that path.
pub(super) fn with_moved_modules(filter: &str) -> String {
    // Directives for different spans do not override each other.
    let mut by_span: BTreeMap<&str, Vec<Directive<'_>>> = BTreeMap::new();
    for directive in filter.split(',').map(Directive::split) {
        by_span.entry(directive.span).or_default().push(directive);
    }
    let mut extended = vec![filter.to_owned()];
    for directives in by_span.values() {
        for (old, new) in MOVED {
            if directives.iter().any(|directive| directive.matches(new) && !directive.matches(old)) {
                continue;
            }
            let matching = directives.iter().filter(|directive| directive.matches(old));
            if let Some(Directive { span, level, .. }) =
                matching.max_by_key(|directive| directive.target.len())
            {
                extended.push(format!("{new}{span}{level}"));
            }
        }
    }
    extended.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;
    use tracing::Level;
    use tracing_subscriber::{EnvFilter, filter::Targets};

    /// Returns the most verbose level that the filter enables for a module.
    fn level_of(filter: &str, path: &str) -> Option<Level> {
        let targets: Targets = filter.parse().unwrap();
        let levels = [Level::TRACE, Level::DEBUG, Level::INFO, Level::WARN, Level::ERROR];
        levels.into_iter().find(|level| targets.would_enable(path, level))
    }

    #[test]
    fn a_released_filter_gives_each_moved_module_its_released_level() {
        for filter in [
            "info",
            "warn,cells=debug",
            "actors::session=debug",
            "actors::session",
            "actors::app::feed=trace,actors::app=off,actors=warn",
            "debug,cells::gateway=error,cells::gateway::http=info",
            "cluster::claim=debug,cluster::switchboard=warn,cluster::switchboard=trace",
        ] {
            let extended = with_moved_modules(filter);
            for (old, new) in MOVED {
                assert_eq!(level_of(&extended, new), level_of(filter, old), "{new} with {filter}");
            }
        }
    }

    #[test]
    fn a_directive_for_the_current_path_wins() {
        let path = "actors_session::session::events";
        for current in [path, "actors_session::session", "actors_session"] {
            let extended = with_moved_modules(&format!("{current}=warn,actors::session::events=debug"));
            assert_eq!(level_of(&extended, path), Some(Level::WARN), "{extended}");
        }
    }

    #[test]
    fn spans_and_fields_are_kept() {
        let filter = "cells::gateway::http=warn,cells::gateway::http[request{id=7}]=debug";
        let extended = with_moved_modules(filter);
        assert_eq!(
            extended,
            format!("{filter},cells_http::http=warn,cells_http::http[request{{id=7}}]=debug")
        );
        EnvFilter::try_new(extended).unwrap();
    }

    #[test]
    fn an_invalid_filter_stays_invalid() {
        for filter in ["actors=b=c", "actors[x]y", "]=["] {
            assert!(EnvFilter::try_new(with_moved_modules(filter)).is_err(), "{filter}");
        }
    }

    #[test]
    fn other_filters_are_unchanged() {
        for filter in ["", "info", "warn,hyper=debug", "[request]=debug", "cells_http=debug"] {
            assert_eq!(with_moved_modules(filter), filter);
        }
    }
}
