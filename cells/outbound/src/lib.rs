//! Requests that a node sends to other servers: to apps, mail servers, push services and trace collectors.

pub mod http_client;
pub mod notifications;
pub mod traces;
