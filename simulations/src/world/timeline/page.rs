//! Writes a timeline as one HTML page, which holds its data, style and script and loads nothing.

use super::{Incarnation, Move, Timeline};
use crate::world::World;
use crate::world::report::Report;
use serde_json::{Value, json};

const PAGE: &str = include_str!("page.html");
const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

impl Timeline {
    /// Returns the machine of a node. One that crashed while it started is taken to be where its name first ran.
    fn machine_of(&self, node: &Incarnation, machines: &[String]) -> Option<usize> {
        let exact = self.started.iter().find(|(started, _)| **started == *node);
        let started = exact.or_else(|| self.started.iter().find(|(started, _)| started.id == node.id));
        started
            .map(|(_, machine)| machine.index())
            .or_else(|| machines.iter().position(|name| name == node.id.as_str()))
    }

    fn json(&self, machines: &[String]) -> Value {
        let moved = |moved: &Move| {
            let from = moved.from.as_ref().and_then(|from| self.machine_of(from, machines));
            json!({ "at": moved.at, "from": from, "to": self.machine_of(&moved.to, machines), "slots": moved.slots })
        };
        json!({
            "machines": machines,
            "states": self.states,
            "cuts": self.cuts,
            "faults": self.faults,
            "moves": self.moves.iter().map(moved).collect::<Vec<_>>(),
            "waits": self.waits,
            "omitted": self.omitted,
        })
    }
}

impl World {
    /// Returns the page of a finished run, or `None` without [`World::record_timeline`]. `command` repeats the run.
    pub fn timeline_page(&self, report: &Report, command: &str) -> Option<String> {
        let machines: Vec<String> =
            self.state().machines.iter().map(|machine| machine.name.clone()).collect();
        let mut data = self.with_timeline(|timeline, _| timeline.json(&machines))?;
        data["seed"] = report.seed.to_string().into();
        data["command"] = command.into();
        data["end"] = report.elapsed.as_secs_f64().into();
        data["violation"] = report.violation.as_ref().map(ToString::to_string).into();
        // No text in the data can end its script element.
        let data = data.to_string().replace('<', "\\u003c");
        Some(PAGE.replacen("@STYLE@", STYLE, 1).replacen("@SCRIPT@", SCRIPT, 1).replacen("@DATA@", &data, 1))
    }
}
