//! A node's requests to other servers: to apps, linked sites, directories, mail servers, push services and trace
//! collectors.

pub mod http_client;
pub mod ldap;
pub mod notifications;
pub mod previews;
pub mod traces;
