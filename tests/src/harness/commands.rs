//! Runs `waggle` commands to their end.

use super::values::utf8;
use super::{Node, binary, step};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::process::{Output, Stdio};
use tokio::process::Command;

/// Runs `waggle` with extra environment variables.
pub async fn waggle(args: &[&str], env: &[(&str, &str)]) -> Result<Output> {
    let mut command = Command::new(binary("waggle")?);
    command.args(args).env_remove("WAGGLE_DATA").envs(env.iter().copied());
    command.stdin(Stdio::null()).kill_on_drop(true);
    Ok(step(&format!("waggle {}", args.join(" ")), command.output()).await??)
}

/// Runs a command that must succeed, and returns its stdout. The error contains its exit code and stderr.
pub async fn waggle_ok(args: &[&str], env: &[(&str, &str)]) -> Result<String> {
    let output = waggle(args, env).await?;
    ensure!(output.status.success(), "{}: {}", output.status, utf8(&output.stderr).trim());
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}

/// Runs a command that is given in parts. Returns the exit code, and stdout followed by stderr.
pub async fn run_waggle(parts: &[&[&str]]) -> Result<(Option<i32>, String)> {
    let output = waggle(&parts.concat(), &[]).await?;
    Ok((output.status.code(), utf8(&output.stdout) + &utf8(&output.stderr)))
}

/// Splits a command line at its spaces.
pub fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

impl Node {
    /// Runs `waggle admin LINE`.
    pub async fn admin_line(&self, line: &str) -> Result<String> {
        self.admin(&words(line)).await
    }

    /// Runs `waggle admin LINE --json`.
    pub async fn admin_json(&self, line: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.admin_line(&format!("{line} --json")).await?)?)
    }

    /// Runs `waggle admin LINE` on [the test's workspace](Self::workspace).
    pub async fn operate(&self, line: &str) -> Result<String> {
        self.admin_line(&format!("{line} --workspace {}", self.workspace())).await
    }

    /// Runs `waggle cluster`. Returns the exit code and stdout, or stderr if there is no other output.
    pub async fn cluster(&self, words: &[&str]) -> Result<(Option<i32>, String)> {
        let output = waggle(&[&["cluster", "--node", &self.operator], words].concat(), &[]).await?;
        let printed = if output.stdout.is_empty() { &output.stderr } else { &output.stdout };
        Ok((output.status.code(), utf8(printed)))
    }

    /// Runs `waggle cluster --json`, which must succeed, and returns its response.
    pub async fn cluster_json(&self, words: &[&str]) -> Result<Value> {
        let (code, printed) =
            run_waggle(&[&["cluster", "--node", &self.operator], words, &["--json"]]).await?;
        ensure!(code == Some(0), "waggle cluster {words:?} exited with {code:?}: {printed}");
        Ok(serde_json::from_str(printed.lines().next().context("a line of JSON")?)?)
    }

    /// Runs `waggle cluster LINE`, which must exit with this code and print this text.
    pub async fn cluster_exits(&self, line: &str, code: i32, text: &str) -> Result<()> {
        let (actual, printed) = run_waggle(&[&["cluster", "--node", &self.operator], &words(line)]).await?;
        ensure!(actual == Some(code) && printed.contains(text), "{line} exited with {actual:?}: {printed}");
        Ok(())
    }
}
