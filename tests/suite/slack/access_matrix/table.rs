//! Reads the table of expected outcomes. Its first lines describe the format.

use super::scene::ACTORS;
use std::collections::BTreeMap;

pub(super) const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/suite/slack/access_matrix/table.txt");

/// A Web API call that prepares a row.
pub(super) struct Step {
    pub(super) actor: String,
    pub(super) method: String,
    pub(super) arguments: String,
    /// A JSON pointer to the part of the response that becomes `$result`.
    pub(super) result: String,
}

pub(super) struct Row {
    pub(super) surface: String,
    pub(super) allowed: String,
    /// The error with which an allowed attempt ends after the access check, if it cannot succeed in the scene.
    pub(super) allowed_error: Option<String>,
    /// The secrets that the response must contain, each with the audience for which it must.
    pub(super) shows: Vec<(String, String)>,
    pub(super) arguments: String,
    pub(super) steps: Vec<Step>,
}

impl Row {
    /// Returns whether the attempt consists of receiving what other users do.
    pub(super) fn is_about_delivery(&self) -> bool {
        self.surface.starts_with("receive:")
    }

    pub(super) fn depends_on_the_channel(&self) -> bool {
        let texts = self.steps.iter().map(|step| &step.arguments).chain([&self.arguments]);
        let names_it = texts.into_iter().any(|text| text.contains("$channel") || text.contains("$file"));
        names_it || !self.shows.is_empty()
    }
}

#[derive(Default)]
pub(super) struct Table {
    /// The actors and audiences of each audience, and the further ones if the channel is public.
    audiences: BTreeMap<String, (String, String)>,
    pub(super) rows: Vec<Row>,
}

impl Table {
    pub(super) fn read() -> Self {
        let (mut table, text) = (Self::default(), std::fs::read_to_string(PATH).unwrap());
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            if let Some((name, actors)) = line.split_once(" = ") {
                let (always, if_public) = actors.split_once(" + ").unwrap_or((actors, ""));
                table.audiences.insert(name.trim().to_owned(), (always.to_owned(), if_public.to_owned()));
                continue;
            }
            let (head, arguments) = line.split_at(line.find('{').unwrap_or(line.len()));
            let arguments = if arguments.is_empty() { "{}" } else { arguments }.to_owned();
            match head.split_whitespace().collect::<Vec<_>>()[..] {
                ["after", actor, method, ref result @ ..] => {
                    let step = Step {
                        actor: actor.into(),
                        method: method.into(),
                        arguments,
                        result: result.concat(),
                    };
                    table.rows.last_mut().unwrap().steps.push(step);
                }
                [surface, allowed, ref shows @ ..] => {
                    let (allowed, error) =
                        allowed.split_once(':').map_or((allowed, None), |(to, error)| (to, Some(error)));
                    let show = |show: &&str| {
                        let (secret, to) = show.split_once(':').unwrap_or((show, allowed));
                        (secret.to_owned(), to.to_owned())
                    };
                    table.rows.push(Row {
                        surface: surface.into(),
                        allowed: allowed.into(),
                        allowed_error: error.map(str::to_owned),
                        shows: shows.iter().map(show).collect(),
                        arguments,
                        steps: Vec::new(),
                    });
                }
                _ => panic!("cannot read this line of {PATH}: {line}"),
            }
        }
        table
    }

    /// Returns whether an actor is in an audience. An actor's name is an audience too.
    pub(super) fn includes(&self, audience: &str, actor: &str, is_public: bool) -> bool {
        let Some((always, if_public)) = self.audiences.get(audience) else {
            assert!(ACTORS.contains(&audience) || audience == "nobody", "{audience} is no audience");
            return audience == actor;
        };
        let parts = always.split_whitespace().chain(if_public.split_whitespace().filter(|_| is_public));
        parts.into_iter().any(|part| self.includes(part, actor, is_public))
    }
}
