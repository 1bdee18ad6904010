//! Reads people from a directory, as the bind account. Errors are sentences for owners, and name no person.

use super::client::{Client, ClientError, Connection, Entry, Found, Search, Server};
use super::names::equals;
use super::person::{FURTHER_ATTRIBUTES, Person};
use super::settings::{Schema, Settings, parse_url};
use actors_context::Context;
use actors_model::names::fold;
use proto::ts::Micros;
use std::sync::Arc;

/// Maximum size of the answers to one sign-in, in bytes.
pub(super) const SIGN_IN_BYTES_MAX: usize = 1 << 20;
/// Maximum size of the answers to one sync, in bytes.
pub(super) const SYNC_BYTES_MAX: usize = 128 << 20;
/// Maximum number of people in a directory.
const PEOPLE_MAX: usize = 100_000;
/// The capability by which Active Directory is recognised.
const ACTIVE_DIRECTORY: &str = "1.2.840.113556.1.4.800";
/// Active Directory's further name for signing in.
const PRINCIPAL_NAME: &str = "userPrincipalName";

const SIZE_LIMIT_EXCEEDED: u32 = 4;
const REFERRAL: u32 = 10;
const ADMIN_LIMIT_EXCEEDED: u32 = 11;
const NO_SUCH_OBJECT: u32 = 32;
const INVALID_CREDENTIALS: u32 = 49;
/// The results with which servers refuse a person: constraint violation, inappropriate authentication, insufficient
/// access and unwilling to perform, beside the usual two.
const REFUSED_BIND: [u32; 6] = [19, 48, 50, 53, NO_SUCH_OBJECT, INVALID_CREDENTIALS];

/// All people of a directory.
#[derive(Default)]
pub(super) struct Listing {
    pub(super) people: Vec<Person>,
    pub(super) referrals: usize,
}

pub(super) struct Reader<'a> {
    connection: Box<dyn Connection>,
    settings: &'a Settings,
    schema: Schema,
    now_us: Micros,
}

fn search_failed(error: &ClientError) -> String {
    let advice = match error {
        ClientError::Code(SIZE_LIMIT_EXCEEDED | ADMIN_LIMIT_EXCEEDED, _) => {
            "; the result is partial, so raise the bind account's size limit"
        }
        ClientError::Code(NO_SUCH_OBJECT | REFERRAL, _) => {
            "; check the base DN and the bind account's rights"
        }
        _ => "",
    };
    format!("a search failed: {error}{advice}")
}

impl<'a> Reader<'a> {
    /// Connects to the first server that works.
    pub(super) async fn open(
        context: &Context,
        settings: &'a Settings,
        bytes_max: usize,
    ) -> Result<Self, String> {
        let mut problems = Vec::new();
        for url in &settings.source.urls {
            match Box::pin(Self::open_at(context, settings, url, bytes_max)).await {
                Ok(reader) => return Ok(reader),
                Err(why) => problems.push(why),
            }
        }
        Err(problems.join("; "))
    }

    pub(super) async fn open_at(
        context: &Context,
        settings: &'a Settings,
        url: &str,
        bytes_max: usize,
    ) -> Result<Self, String> {
        let source = &settings.source;
        let client =
            context.router.extensions().get::<Arc<dyn Client>>().ok_or("this node has no LDAP client")?;
        let server = Server {
            url: parse_url(url)?,
            start_tls: source.start_tls,
            ca_certificates: &source.ca_certificates,
            bytes_max,
        };
        let mut connection = client.connect(server).await.map_err(|error| format!("{url}: {error}"))?;
        if !source.bind_dn.is_empty() {
            connection.bind(&source.bind_dn, &settings.bind_password).await.map_err(|error| match error {
                ClientError::Code(INVALID_CREDENTIALS, _) => {
                    format!("{url}: the bind DN or its password is wrong")
                }
                error => format!("{url}: the bind failed: {error}"),
            })?;
        }
        Ok(Self {
            connection,
            settings,
            schema: source.schema(),
            // An expiry erases nothing, so the later of the two times decides it, also while the node is paused.
            now_us: context.host.now_us().max(context.router.clock().reference_us().unwrap_or(0)),
        })
    }

    /// Reads one entry. Returns `None` if it is missing, is on another server or does not match the filter.
    pub(super) async fn entry(
        &mut self,
        dn: &str,
        filter: &str,
        attributes: &[&str],
    ) -> Result<Option<Entry>, String> {
        let search = Search { base: dn, is_subtree: false, filter, attributes, entries_max: usize::MAX };
        match self.connection.search(search).await {
            Ok(mut found) => Ok(found.entries.pop()),
            Err(ClientError::Code(NO_SUCH_OBJECT | REFERRAL, _)) => Ok(None),
            Err(error) => Err(search_failed(&error)),
        }
    }

    pub(super) async fn is_active_directory(&mut self) -> Result<bool, String> {
        let root = self.entry("", "(objectClass=*)", &["supportedCapabilities"]).await?.unwrap_or_default();
        Ok(root.texts("supportedCapabilities").any(|capability| capability == ACTIVE_DIRECTORY))
    }

    async fn search(&mut self, condition: &str, entries_max: usize) -> Result<Found, String> {
        let Schema { filter, id, login, name, email } = &self.schema;
        let mut attributes = vec![id.as_str(), login, name, email, PRINCIPAL_NAME];
        attributes.extend(FURTHER_ATTRIBUTES);
        let search = Search {
            base: &self.settings.source.base_dn,
            is_subtree: true,
            filter: &format!("(&{filter}{condition})"),
            attributes: &attributes,
            entries_max,
        };
        self.connection.search(search).await.map_err(|error| search_failed(&error))
    }

    /// Checks that people can be searched for, and that the first one has an id.
    pub(super) async fn probe(&mut self) -> Result<(), String> {
        let found = self.search("", 1).await?;
        found.entries.iter().try_for_each(|entry| Person::of(entry, &self.schema, self.now_us).map(drop))
    }

    /// Reads all people, or fails.
    pub(super) async fn list(&mut self) -> Result<Listing, String> {
        let found = self.search("", PEOPLE_MAX + 1).await?;
        if found.entries.len() > PEOPLE_MAX {
            return Err(format!(
                "the directory has more than {PEOPLE_MAX} people; narrow the base DN or the filter"
            ));
        }
        let people = found.entries.into_iter().map(|entry| Person::of(&entry, &self.schema, self.now_us));
        Ok(Listing { people: people.collect::<Result<_, _>>()?, referrals: found.referrals })
    }

    /// Finds the only person who has this name, or else this address.
    pub(super) async fn find(&mut self, name: &str) -> Result<Option<Person>, String> {
        // The order keeps a person who edits their own address from blocking another's name.
        let mut attributes = vec![self.schema.login.clone()];
        if name.contains('@') {
            attributes.extend(self.settings.source.is_active_directory.then(|| PRINCIPAL_NAME.to_owned()));
            attributes.push(self.schema.email.clone());
        }
        for attribute in attributes {
            match self.search(&equals(&attribute, name), 2).await?.entries.as_slice() {
                [] => {}
                // Servers ignore some characters. Each such spelling would have its own limit on guesses.
                [entry] if entry.texts(&attribute).any(|value| fold(value) == fold(name)) => {
                    return Person::of(entry, &self.schema, self.now_us).map(Some);
                }
                _ => break,
            }
        }
        Ok(None)
    }

    /// Returns whether a person has an address that no other person has.
    pub(super) async fn is_address_unique(&mut self, person: &Person) -> Result<bool, String> {
        let condition = equals(&self.schema.email, &person.email);
        Ok(!person.email.is_empty() && self.search(&condition, 2).await?.entries.len() == 1)
    }

    /// Returns whether this is the person's password. It ends the reader, which is then no longer the bind account.
    pub(super) async fn check_password(mut self, person: &Person, password: &str) -> Result<bool, String> {
        match self.connection.bind(&person.dn, password).await {
            Ok(()) => Ok(true),
            Err(ClientError::Code(code, _)) if REFUSED_BIND.contains(&code) => Ok(false),
            Err(error) => Err(format!("a person's bind failed: {error}")),
        }
    }
}
