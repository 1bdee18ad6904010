//! Reads people from a directory, as the bind account. Errors are sentences for owners, and name no person.

use super::client::{Client, ClientError, Connection, Entry, Found, Search, Server};
use super::holders::{Hold, Holders};
use super::names::equals;
use super::person::{
    EXPIRY, FLAGS, FURTHER_ATTRIBUTES, LOCKS, MARKS, PRINCIPAL_NAME, PROXY_ADDRESSES, Person, SHADOW_EXPIRY,
    SMTP_PREFIX,
};
use super::settings::{Schema, Settings, parse_url};
use actors_context::Context;
use actors_model::names::fold;
use futures::future::BoxFuture;
use proto::ts::Micros;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Maximum size of the answers to one sign-in, in bytes.
pub(super) const SIGN_IN_BYTES_MAX: usize = 1 << 20;
/// Maximum size of the answers to one sync, in bytes.
pub(super) const SYNC_BYTES_MAX: usize = 128 << 20;
/// Maximum number of people in a directory.
const PEOPLE_MAX: usize = 100_000;
/// The capability by which Active Directory is recognised.
const ACTIVE_DIRECTORY: &str = "1.2.840.113556.1.4.800";
/// The filter that every entry matches.
const ANY: &str = "(objectClass=*)";
/// Number of people for whom it is checked one by one whether a mark is hidden. With more in doubt, it is.
const RECHECKS_MAX: usize = 20;
/// An address that more entries have counts as shared, even if they are disabled.
const HOLDERS_MAX: usize = 10;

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

/// The result of a person's bind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Password {
    Right,
    /// It is right, but must be changed in the directory first.
    Expired,
    Wrong,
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

    pub(super) fn id_attribute(&self) -> &str {
        &self.schema.id
    }

    pub(super) async fn is_active_directory(&mut self) -> Result<bool, String> {
        let root = self.entry("", ANY, &["supportedCapabilities"]).await?.unwrap_or_default();
        Ok(root.texts("supportedCapabilities").any(|capability| capability == ACTIVE_DIRECTORY))
    }

    async fn search(&mut self, condition: &str, entries_max: usize) -> Result<Found, String> {
        let Schema { id, login, name, email, .. } = self.schema.clone();
        let mut attributes = vec![id.as_str(), &login, &name, &email];
        attributes.extend(FURTHER_ATTRIBUTES);
        attributes.extend(MARKS);
        self.search_for(condition, &attributes, entries_max).await
    }

    /// Searches among the people. The attribute `1.1` stands for none.
    async fn search_for(
        &mut self,
        condition: &str,
        attributes: &[&str],
        entries_max: usize,
    ) -> Result<Found, String> {
        let filter = &self.schema.filter;
        let search = Search {
            base: &self.settings.source.base_dn,
            is_subtree: true,
            filter: &format!("(&{filter}{condition})"),
            attributes,
            entries_max,
        };
        self.connection.search(search).await.map_err(|error| search_failed(&error))
    }

    fn people(&self, entries: Vec<Entry>) -> Result<Vec<Person>, String> {
        // Active Directory gives every user both, so an entry that lacks one hides it.
        let required: &[&str] = if self.settings.source.is_active_directory { &[FLAGS, EXPIRY] } else { &[] };
        entries.into_iter().map(|entry| Person::of(&entry, &self.schema, required, self.now_us)).collect()
    }

    /// Checks that people can be searched for, and that the first one has an id.
    pub(super) async fn probe(&mut self) -> Result<(), String> {
        let found = self.search("", 1).await?;
        self.people(found.entries).map(drop)
    }

    /// Returns whether the server says that an entry lacks an attribute. A filter on one that is hidden is neither true
    /// nor false (RFC 4511, 4.5.1.7), except in Active Directory.
    pub(super) async fn confirms_absence(&mut self, dn: &str, attribute: &str) -> Result<bool, String> {
        if self.settings.source.is_active_directory {
            return Ok(false);
        }
        Ok(self.entry(dn, &format!("(!({attribute}=*))"), &["cn"]).await?.is_some())
    }

    /// Reads all people, or fails.
    pub(super) async fn list(&mut self) -> Result<Listing, String> {
        let found = self.search("", PEOPLE_MAX + 1).await?;
        if found.entries.len() > PEOPLE_MAX {
            return Err(format!(
                "the directory has more than {PEOPLE_MAX} people; narrow the base DN or the filter"
            ));
        }
        Ok(Listing { people: self.people(found.entries)?, referrals: found.referrals })
    }

    /// Finds the people of whom an optional mark is hidden. In a listing, they look like those who lack it.
    pub(super) async fn find_hidden_marks(&mut self, people: &mut [Person]) -> Result<(), String> {
        if self.settings.source.is_active_directory {
            return Ok(());
        }
        for mark in Box::pin(self.optional_marks()).await {
            let lacks = match mark {
                SHADOW_EXPIRY => format!("(|(!({mark}=*))(!(objectClass=shadowAccount)))"),
                _ => format!("(!({mark}=*))"),
            };
            let found = self.search_for(&lacks, &["1.1"], PEOPLE_MAX).await?;
            let lacking: BTreeSet<String> = found.entries.into_iter().map(|entry| entry.dn).collect();
            let doubtful = people
                .iter_mut()
                .filter(|person| !person.marks.contains(&mark) && !lacking.contains(&person.dn));

            for (number, person) in doubtful.enumerate() {
                // A few may have changed since the listing, or have been skipped between two pages.
                if number >= RECHECKS_MAX || self.is_hidden(&person.dn, mark).await? {
                    person.unread = Some(mark);
                }
            }
        }
        Ok(())
    }

    /// Returns the marks that the server's schema has, as far as it shows that.
    async fn optional_marks(&mut self) -> Vec<&'static str> {
        let mut marks = vec![SHADOW_EXPIRY];
        let root = self.entry("", ANY, &["subschemaSubentry"]).await.ok().flatten().unwrap_or_default();
        let schema = root.text("subschemaSubentry");
        for (mark, oid) in LOCKS {
            let filter = format!("(attributeTypes={oid})");
            if !schema.is_empty() && matches!(self.entry(schema, &filter, &["1.1"]).await, Ok(Some(_))) {
                marks.push(mark);
            }
        }
        marks
    }

    async fn is_hidden(&mut self, dn: &str, mark: &str) -> Result<bool, String> {
        let shows = self.entry(dn, ANY, &[mark]).await?.map(|entry| !entry.values(mark).is_empty());
        Ok(shows == Some(false) && !self.confirms_absence(dn, mark).await?)
    }

    /// Finds the only person who has this name, or else this address.
    pub(super) async fn find(&mut self, name: &str) -> Result<Option<Person>, String> {
        // The order keeps a person who edits their own address from blocking another's name.
        let mut attributes = vec![self.schema.login.clone()];
        if name.contains('@') {
            if self.settings.source.is_active_directory {
                attributes.push(PRINCIPAL_NAME.to_owned());
            }
            attributes.push(self.schema.email.clone());
        }

        for attribute in attributes {
            let entries = self.search(&equals(&attribute, name), 2).await?.entries;
            match entries.as_slice() {
                [] => {}
                // Servers ignore some characters. Each such spelling would have its own limit on guesses.
                [entry] if entry.texts(&attribute).any(|value| fold(value) == fold(name)) => {
                    return Ok(self.people(entries)?.pop());
                }
                _ => break,
            }
        }
        Ok(None)
    }

    /// Checks a person's password. It ends the reader, which is then no longer the bind account.
    pub(super) async fn check_password(
        mut self,
        person: &Person,
        password: &str,
    ) -> Result<Password, String> {
        match self.connection.bind(&person.dn, password).await {
            Ok(()) => Ok(Password::Right),
            Err(ClientError::PasswordExpired) => Ok(Password::Expired),
            Err(ClientError::Code(code, _)) if REFUSED_BIND.contains(&code) => Ok(Password::Wrong),
            Err(error) => Err(format!("a person's bind failed: {error}")),
        }
    }
}

impl Holders for Reader<'_> {
    fn hold<'a>(&'a mut self, person: &'a Person, address: &'a str) -> BoxFuture<'a, Result<Hold, String>> {
        Box::pin(async move {
            let condition = format!(
                "(|{}{}{})",
                equals(&self.schema.email, address),
                equals(PRINCIPAL_NAME, address),
                equals(PROXY_ADDRESSES, &format!("{SMTP_PREFIX}{address}")),
            );
            let entries = self.search(&condition, HOLDERS_MAX + 1).await?.entries;
            if entries.len() > HOLDERS_MAX {
                return Ok(Hold::Shared);
            }
            Ok(Hold::among(person, self.people(entries)?.iter()))
        })
    }
}
