//! `waggle doctor`: asks a node to check its surroundings, and prints each finding with its remedy.

use super::output;
use super::remote::NodeOptions;
use super::request::{parse, request_or_exit_code};
use super::terminal::escape;
use actors::node::doctor::{self, Report, Status};
use cells_operator::Request;
use clap::Args;
use std::process::ExitCode;

#[derive(Debug, Args)]
pub(super) struct Doctor {
    #[command(flatten)]
    options: NodeOptions,
}

impl Doctor {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let request = Request::of(&doctor::Doctor::default());
        let result = match self.options.node().and_then(|node| request_or_exit_code(node, &request)) {
            Ok(result) => result,
            Err(code) => return Ok(code),
        };
        let report: Report = parse(&result)?;
        let text = if self.options.json { escape(&result.to_string()) + "\n" } else { text(&report) };
        output::print(text.as_bytes())?;
        Ok(if count(&report, Status::Problem) == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}

fn count(report: &Report, status: Status) -> usize {
    report.findings.iter().filter(|finding| finding.status == status).count()
}

fn text(report: &Report) -> String {
    let mut lines = vec![format!("{} at {}", report.node, report.public_url)];
    for finding in &report.findings {
        let status = match finding.status {
            Status::Ok => "ok",
            Status::Warning => "warning",
            Status::Problem => "PROBLEM",
            _ => "skipped",
        };
        lines.push(format!("{status:<8} {:<15} {}", finding.check, finding.detail));
        if !finding.remedy.is_empty() {
            lines.push(format!("{:<24} Remedy: {}", "", finding.remedy));
        }
    }
    lines.push(format!(
        "problems: {}, warnings: {}",
        count(report, Status::Problem),
        count(report, Status::Warning)
    ));
    lines.iter().map(|line| escape(line) + "\n").collect()
}
