//! `waggle cluster plan`. Run these tests with `WAGGLE_PLANS=write` after a unit cost has changed.

use crate::prelude::*;
use crate::released::repository_path;

/// A load for which every role needs many nodes.
const EXAMPLE: &str = "--connections 5000000 --messages-per-second 75000 --members 20";
const POSTS_ALONE: &str = "--readers 0 --reply-percent 0 --mention-percent 0 --reaction-percent 0";
/// The heading of the table with which every plan ends. The manual shows that table only once.
const UNIT_COSTS: &str = "UNIT COST";

/// Runs the planner, which needs no node.
async fn plan(flags: &str) -> Result<Exited> {
    run_waggle(&format!("cluster plan {flags}")).await
}

async fn json(flags: &str) -> Result<Value> {
    plan(&format!("{flags} --json")).await?.json()
}

fn compare_or_write(path: &Path, expected: &str) -> Result<()> {
    if std::env::var_os("WAGGLE_PLANS").is_some_and(|mode| mode == "write") {
        std::fs::write(path, expected)?;
    }
    assert_eq!(std::fs::read_to_string(path)?, expected, "to update {path:?}, set WAGGLE_PLANS=write");
    Ok(())
}

#[tokio::test]
async fn plans_and_refusals_match_the_golden_file() -> Result<()> {
    let mut transcript = String::new();
    for flags in [
        "--connections 1 --messages-per-second 0 --members 1 --store embedded",
        "--connections 200000 --messages-per-second 5000 --members 500 --cells 4 --active-channels 9000 --json",
        "--connections 20000000 --messages-per-second 2000 --members 1 --store embedded --history-years 9 --no-tls \
         --readers 0 --reply-percent 0 --mention-percent 0 --reaction-percent 0",
        "--connections 5000 --messages-per-second 75 --members 20 --store postgres",
        "--connections 5000 --messages-per-second 75 --members 20 --store mysql",
        "--people 1",
        "--people 5000 --json",
        "--people 200000 --day busy --store cassandra",
        "--people 1000000 --store embedded",
        "--connections 10 --messages-per-second 75000 --members 1 --store postgres",
        "--connections 10 --messages-per-second 1 --members 11",
        "--connections 10 --messages-per-second 1 --members 1 --cells 2",
        "--connections 10 --messages-per-second 75000 --members 1 --store embedded",
        "--connections 10 --messages-per-second 1 --members 1 --store embedded --store-cache-mib 65536",
        "--connections 1000000000 --messages-per-second 1000000000 --members 1000000000",
    ] {
        let Exited { code, stdout, stderr, .. } = plan(flags).await?;
        let is_refused = !stderr.is_empty();
        assert_eq!((code, stdout.is_empty()), (Some(i32::from(is_refused)), is_refused), "{flags}");
        transcript += &format!("$ waggle cluster plan {flags}\n{stdout}{stderr}\n");
    }
    compare_or_write(&repository_path("tests/golden/plans.txt"), &transcript)
}

/// In the manual, the block after each `waggle cluster plan` holds that command's output.
#[tokio::test]
async fn the_manual_shows_current_plans_that_are_supported() -> Result<()> {
    let path = repository_path("docs/operating/capacity.md");
    let mut parts: Vec<String> = std::fs::read_to_string(&path)?.split("```").map(str::to_owned).collect();
    let mut sizes = Vec::new();
    let mut costs = String::new();
    let mut blocks = parts.iter_mut().skip(1).step_by(2);
    while let Some(block) = blocks.next() {
        let Some(flags) = block.trim_end().strip_prefix("text\nwaggle cluster plan ") else { continue };
        let Exited { stdout, stderr, .. } = plan(flags).await?;
        let (nodes, rest) = stdout.split_once(UNIT_COSTS).with_context(|| format!("{flags}: {stderr}"))?;
        let planned = json(flags).await?;
        assert_eq!(planned["warnings"], json!([]), "the manual recommends {flags}");
        sizes.extend(planned["request"]["connections"].as_u64());
        costs = rest.to_owned();
        let output = blocks.next().filter(|next| next.starts_with("text\nA calculation for"));
        *output.with_context(|| format!("no plan follows {flags}"))? =
            format!("text\n{}\n", nodes.trim_end());
    }
    ensure!(sizes.starts_with(&[500, 5_000, 50_000]), "the manual plans for {sizes:?} people");
    let heading = format!("text\n{UNIT_COSTS}");
    let table = parts.iter_mut().find(|part| part.starts_with(&heading)).context("no table of unit costs")?;
    *table = format!("{heading}{costs}");
    compare_or_write(&path, &parts.join("```"))
}

#[tokio::test]
async fn the_remaining_cells_carry_the_load_within_the_limits() -> Result<()> {
    for (connections, rate, cells) in
        [(5_000_000_u32, 75_000, 3_u32), (160_001, 9_000, 3), (900_000, 30_000, 5)]
    {
        let flags =
            format!("--connections {connections} --messages-per-second {rate} --members 20 --cells {cells}");
        assert_eq!(json(&format!("{flags} {POSTS_ALONE}")).await?["warnings"], json!([]), "{flags}");
        let plan = json(&flags).await?;
        for role in ["gateways", "channel_nodes", "store_nodes", "search_nodes"] {
            let number = |key: &str| plan[role][key].as_f64().with_context(|| format!("no {key} in {plan}"));
            let per_cell = number("nodes")? / f64::from(cells);
            let cores_each = number("cores_each")?;
            let survivors = per_cell * f64::from(cells - 1);
            ensure!(per_cell.fract() == 0.0 && cores_each <= 8.0, "{role} of {plan}");
            ensure!(number("disk_gib_each")? <= 8192.0, "{role} of {plan}");
            // The used cores include the idle time of the lost cell's processes, which is at most 1 % of their cores.
            ensure!(number("used_cores")? <= survivors * cores_each * 0.51, "{role} of {plan}");
            ensure!(role != "gateways" || survivors * 80_000.0 >= f64::from(connections), "{plan}");
        }
    }
    Ok(())
}

#[tokio::test]
async fn each_part_of_the_mix_adds_cpu_time() -> Result<()> {
    let cores = |tier: &Value| tier["used_cores"].as_f64();
    let day = json(EXAMPLE).await?;
    for less in ["--readers 4", "--mention-percent 0", "--reaction-percent 0", POSTS_ALONE] {
        let plan = json(&format!("{EXAMPLE} {less}")).await?;
        for role in ["gateways", "channel_nodes", "store_nodes"] {
            ensure!(cores(&plan[role]) < cores(&day[role]), "{role} with {less}");
        }
    }
    let replies = json(&format!("{EXAMPLE} --readers 0 --mention-percent 0 --reaction-percent 0")).await?;
    ensure!(cores(&replies) > cores(&json(&format!("{EXAMPLE} {POSTS_ALONE}")).await?));
    assert_eq!(json(&format!("{EXAMPLE} --readers 21")).await?["request"]["readers"], 20);
    Ok(())
}

#[tokio::test]
async fn memory_includes_the_active_people_and_each_gateways_index() -> Result<()> {
    let mib = async |flags: &str, role: &str| {
        let plan = json(&format!("--connections 2000 --messages-per-second 30 --members 20 {flags}")).await?;
        plan[role]["used_memory_mib"].as_u64().context("the plan has no memory")
    };
    ensure!(mib("--search embedded", "gateways").await? > mib("--search off", "gateways").await?);
    for role in ["gateways", "channel_nodes"] {
        ensure!(mib("--readers 5", role).await? > mib(POSTS_ALONE, role).await?, "{role}");
    }
    Ok(())
}

#[tokio::test]
async fn one_primary_ends_at_the_rate_that_its_plan_names() -> Result<()> {
    let flags =
        |rate: u64| format!("--store postgres --connections 99 --members 20 --messages-per-second {rate}");
    let text = plan(&flags(1)).await?.stdout;
    let (_, rest) = text.split_once("it ends at ").context("the plan names no limit")?;
    let most: u64 = rest.split(' ').next().unwrap_or_default().parse()?;
    let full = json(&flags(most)).await?;
    assert_eq!(full["store_nodes"]["nodes"], 3);
    assert_eq!(full["store_nodes"]["cores_each"], 8);
    plan(&flags(most + 1)).await?.assert_error(1, &["--node-cores", "--store cassandra"]);
    Ok(())
}

#[tokio::test]
async fn a_tier_names_the_resource_that_decides_its_size() -> Result<()> {
    for (flags, role, resource) in [
        ("--history-years 0", "store_nodes", "cpu"),
        ("--node-cores 10000", "store_nodes", "disk"),
        ("--node-cores 10000", "gateways", "connections"),
        ("--node-cores 10000 --node-memory-gib 10000", "channel_nodes", "minimum"),
        ("--node-cores 10000 --active-channels 1000000", "channel_nodes", "memory"),
    ] {
        let plan = json(&format!("{EXAMPLE} {flags}")).await?;
        assert_eq!(plan[role]["decided_by"], resource, "{role} with {flags}");
        assert_eq!(plan[role]["nodes_by_cpu"] == plan[role]["nodes"], ["cpu", "minimum"].contains(&resource));
    }
    Ok(())
}

#[tokio::test]
async fn people_get_one_node_or_three_identical_ones() -> Result<()> {
    for (flags, store, nodes, rate) in [
        ("--people 1000", "embedded", 1, 3),
        ("--people 1001", "postgres", 3, 3),
        ("--people 500 --store postgres", "postgres", 3, 2),
        ("--people 500 --store mysql", "mysql", 3, 2),
        ("--people 5000 --store embedded --members 50", "embedded", 1, 12),
        ("--people 5000 --day busy", "postgres", 3, 75),
        ("--people 50000", "postgres", 3, 112),
    ] {
        let plan = json(flags).await?;
        let request = &plan["request"];
        assert_eq!(
            (&request["store"], &request["messages_per_second"]),
            (&json!(store), &json!(rate)),
            "{flags}"
        );
        assert_eq!(
            (&plan["waggle_nodes"]["nodes"], &plan["warnings"]),
            (&json!(nodes), &json!([])),
            "{flags}"
        );
        assert_eq!(plan["store_nodes"].is_null(), store == "embedded", "{flags}");
    }
    let by_people = json("--people 5000 --day busy").await?;
    let by_load = json("--connections 5000 --messages-per-second 75 --members 20 --store postgres").await?;
    assert_eq!(by_people["store_nodes"], by_load["store_nodes"]);
    for (flags, named) in [
        ("--people 0", "--people"),
        ("--people 9 --connections 9", "--connections"),
        ("--people 9 --average-percent 9", "--average-percent"),
        ("--day busy --connections 9 --messages-per-second 1 --members 1", "--day"),
        ("--connections 9 --members 1", "--messages-per-second"),
    ] {
        plan(flags).await?.assert_error(2, &[named]);
    }
    Ok(())
}

#[tokio::test]
async fn invalid_numbers_are_usage_errors_that_name_the_flag() -> Result<()> {
    for connections in ["0", "-5", "1.5", "many", "99999999999999999999"] {
        let refused =
            plan(&format!("--connections {connections} --messages-per-second 1 --members 1")).await?;
        refused.assert_error(2, &["--connections"]);
        assert_eq!(refused.stdout, "");
    }
    Ok(())
}
