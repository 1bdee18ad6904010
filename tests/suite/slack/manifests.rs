//! App manifests and configuration files, as editors, libraries and web pages produce them.

use crate::prelude::*;

const YAML: &str = "display_information:
  name: Cheers
features:
  slash_commands:
    - command: /cheer
      description: Say thanks 🎉
oauth_config:
  scopes:
    bot:
      - commands
settings:
  socket_mode_enabled: true
";
const JSON: &str = r#"{
  "display_information": { "name": "Cheers" },
  "features": { "slash_commands": [{ "command": "/cheer", "description": "Say thanks \ud83c\udf89" }] }
}"#;

/// Returns the same text in the encodings and line ends that editors use.
fn saved_forms(text: &str) -> Vec<Vec<u8>> {
    let marked = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    vec![
        text.into(),
        text.replace('\n', "\r").into(),
        format!("```text\n{text}\n```\n").into(),
        text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        marked.into(),
    ]
}

async fn create_app(node: &Node, workspace: &str, manifest: &[u8]) -> Result<String> {
    let path = node.data.root().join("manifest").display().to_string();
    std::fs::write(&path, manifest)?;
    node.admin(&["app", "create", "--workspace", workspace, "--manifest", &path]).await
}

#[tokio::test]
async fn a_manifest_means_the_same_however_it_was_saved() -> Result<()> {
    let node = Node::start().await?;
    let mut manifests = [saved_forms(YAML), saved_forms(JSON)].concat();
    for (part, changed) in [
        ("🎉\n", "🎉\n      usage_hint:\n    -\n  shortcuts:\n  bot_user:\n"),
        ("- commands", "- \" commands \""),
        (" true", ""),
    ] {
        manifests.push(YAML.replace(part, changed).into());
    }
    for (number, manifest) in manifests.iter().enumerate() {
        let workspace = format!("team{number}");
        node.admin(&["workspace", "create", &workspace]).await?;
        create_app(&node, &workspace, manifest).await?;
        node.admin(&["user", "create", "--workspace", &workspace, "ann"]).await?;
        let token = node.admin(&["token", "create", "--workspace", &workspace, "--user", "ann"]).await?;
        let listed = node.ok("client.appCommands", &token, json!({})).await?;
        assert_eq!(listed["commands"][0]["desc"], "Say thanks 🎉", "manifest {number}: {listed}");
    }
    Ok(())
}

#[tokio::test]
async fn a_faulty_manifest_is_refused_with_its_cause() -> Result<()> {
    let node = Node::start().await?;
    let cases: [(Vec<u8>, &str); 8] = [
        (Vec::new(), "empty"),
        (b"display_information:\n  name: Caf\xe9\n".to_vec(), "line 2 is not valid UTF-8"),
        (YAML.replace("Say thanks 🎉", "[team]").into(), "features.slash_commands[0].description"),
        (YAML.replace("  socket", "\u{a0}\u{a0}socket").into(), "line 12 contains a no-break space"),
        (YAML.replace("- commands", "- Commands").into(), "invalid scope or event \"Commands\""),
        (YAML.replace("- commands", "- commands.").into(), "invalid scope or event"),
        (JSON.replace("}] }", "}], }").into(), "trailing comma at line 3"),
        (format!("// ours\n{JSON}").into(), "not valid JSON"),
    ];
    for (manifest, cause) in cases {
        let message = create_app(&node, "demo", &manifest).await.expect_err(cause).to_string();
        assert!(message.contains(cause), "{message}");
    }
    Ok(())
}

#[tokio::test]
async fn a_configuration_file_means_the_same_however_it_was_saved() -> Result<()> {
    let scratch = ScratchDir::new()?;
    let path = scratch.root().join("waggle.toml").display().to_string();
    for content in saved_forms("# Größe\n[node]\nname = \"saved\"\n") {
        std::fs::write(&path, content)?;
        let args = vec!["--config".to_owned(), path.clone()];
        let node = Node::serve(ServeOptions { args, ..ServeOptions::default() }).await?;
        assert_eq!(node.ready["nodes"][0]["node"], "saved");
    }
    std::fs::write(&path, "[node]\nname =\u{a0}\"saved\"\n")?;
    let data = scratch.path().display().to_string();
    let output =
        waggle(&["serve", "--config", &path, "--data", &data, "--listen", "127.0.0.1:0"], &[]).await?;
    assert!(utf8(&output.stderr).contains("line 2 contains a no-break space"), "{output:?}");
    Ok(())
}
