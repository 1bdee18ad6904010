//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.
#![allow(missing_docs)]

pub use cells_config as config;
pub use cells_files::blobs;
pub use cells_kafka as events;
pub use cells_outbound::{http_client, notifications, traces};
pub use cells_telemetry as telemetry;

pub mod archive {
    pub use cells_data::archive::*;
    pub use cells_data::archive::{AdminClient as Desk, ArchiveSummary as Summary};
}

pub mod boot {
    pub use crate::boot::RunningNode as Running;
    pub use cells_machine::data_directory::{DataDirectory as Directory, DirectoryError};
    pub use cells_telemetry::ready::{NodeReady, ReadyInfo as Ready, url};
}

pub mod courier {
    pub use cells_outbound::http_client::{Config, HyperHttpClient as HttpCourier};
}

pub mod credentials {
    pub use cells_transport::credentials::{
        CertificateAuthority as Authority, CertificateError as UnnamedError, Credentials,
        IssuedCertificate as Issued, NODES, expires_soon as ends_soon, expires_us as ends_us, micros,
        node_of, roles_of,
    };
    pub mod folder {
        pub use cells_transport::credentials::folder::{
            AUTHORITY_FILE, AUTHORITY_KEY_FILE, CredentialFileError as FolderError, GOSSIP_KEYS_FILE,
            ModifiedTimes as Stamps, create_ca as make_authority, create_node_credentials as make_node,
            gossip_keys, modified_times as stamps, read,
        };
    }
}

pub mod gateway {
    pub use cells_http::{Gateway, Metrics, Phase};
    pub mod admission {
        pub use cells_http::admission::{
            Admission, AdmissionError as Full, HandshakePermit as Handshake, HttpPermit as Http,
        };
    }
    pub mod config {
        pub use cells_http::config::Config;
    }
    pub mod linger {
        pub use cells_http::linger::linger;
    }
    pub mod listener {
        pub use cells_http::listener::bind;
    }
    pub mod parcel {
        pub use cells_http::movable_stream::MovableStream as Parcel;
    }
    pub mod socket {
        pub use cells_http::socket::{Socket, SocketLimits};
    }
}

pub mod links {
    pub use cells_transport::links::{
        HandshakeError as MeetError, PENDING_ACCEPTS_MAX as KNOCKS_MAX, PeerAuthError as Unproved,
        PeerIdentity as Proved, PeerStream as Met, PendingAccept as Knock, StreamLinks, Transport,
    };
    pub mod tls {
        pub use cells_transport::links::tls::TlsTransport;
    }
    pub mod udp {
        pub use cells_transport::links::udp::UdpDatagrams;
    }
}

pub mod machine {
    pub use cells_machine::{Machine, Threads, raise_open_files, secret, wall_clock_us};
}

pub mod operator {
    pub use cells_operator::*;
    pub use cells_operator::{OperatorErrorKind as Kind, OperatorService as Operated, SOCKET_FILE as FILE};
    pub mod certificates {
        pub use cells_operator::certificates::CertificateChecker as Certificates;
        pub use cells_operator::certificates::*;
    }
    pub mod client {
        pub use cells_operator::client::*;
        pub use cells_operator::client::{OperatorClientError as AskError, send_request as ask};
    }
}

pub mod search {
    pub use cells_search::Config;
}

pub mod storage {
    pub use cells_store_redb::{CommitStats as Counts, OpenError, RedbStore, SharedClaims, StorageConfig};
}

pub mod up {
    pub use cells_up::*;
    pub use cells_up::{LocalCluster as Up, UpOptions as Wish};
}
