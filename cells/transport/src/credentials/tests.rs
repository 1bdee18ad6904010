use super::folder::{
    AUTHORITY_KEY_FILE, CredentialFileError, GOSSIP_KEYS_FILE, create_ca, create_node_credentials,
    gossip_keys, read,
};
use super::*;
use proto::ts::DAY_US;
use std::{fs, os::unix::fs::PermissionsExt};

const NOW: u64 = 1_795_000_000_000_000;

fn node(name: &str) -> NodeId {
    NodeId::parse(name).unwrap()
}
fn roles() -> Vec<String> {
    ["gateway", "channels"].map(str::to_owned).into()
}

#[test]
fn a_certificate_names_its_node_and_its_roles() {
    let (authority, issued_ca) = CertificateAuthority::generate(NOW).unwrap();
    let issued = authority.issue(&node("Node_1.eu-a"), None, &roles(), NOW, 90).unwrap();
    let credentials = Credentials::from_pem(&issued_ca.certificate, &issued).unwrap();
    assert_eq!(credentials.node().unwrap(), node("Node_1.eu-a"));
    assert_eq!(credentials.roles().unwrap().to_string(), roles().join(", "));
    assert_eq!(credentials.expires_us().unwrap(), NOW + 90 * DAY_US);
    let authority = Credentials::from_pem(&issued_ca.certificate, &issued_ca).unwrap();
    assert!(matches!(authority.node(), Err(CertificateError::Names(0))), "a CA certificate names no node");
}

#[test]
fn keys_are_private_and_existing_files_are_not_overwritten() {
    let folder = tempfile::tempdir().unwrap();
    create_ca(folder.path(), NOW).unwrap();
    let files = create_node_credentials(folder.path(), &node("n"), None, &roles(), NOW, 90).unwrap();
    for secret in
        [folder.path().join(AUTHORITY_KEY_FILE), folder.path().join(GOSSIP_KEYS_FILE), files[2].clone()]
    {
        assert_eq!(fs::metadata(&secret).unwrap().permissions().mode() & 0o777, 0o600, "{secret:?}");
    }
    let before = fs::read(&files[1]).unwrap();
    for again in [
        create_ca(folder.path(), NOW),
        create_node_credentials(folder.path(), &node("n"), None, &[], NOW, 1).map(drop),
    ] {
        assert!(again.unwrap_err().to_string().contains(".key"), "the error names the existing file");
    }
    assert_eq!(fs::read(&files[1]).unwrap(), before);
    assert_eq!(read(folder.path(), &node("n")).unwrap().roles().unwrap().to_string(), roles().join(", "));
}

#[test]
fn certificate_can_be_reissued_a_month_before_expiry() {
    let folder = tempfile::tempdir().unwrap();
    create_ca(folder.path(), NOW).unwrap();
    let make = |now| create_node_credentials(folder.path(), &node("n"), None, &roles(), now, 90).map(drop);
    let ends_us = || read(folder.path(), &node("n")).unwrap().expires_us().unwrap();
    make(NOW).unwrap();
    assert!(make(NOW + 60 * DAY_US).unwrap_err().to_string().contains("n.key"));
    assert_eq!(ends_us(), NOW + 90 * DAY_US);
    for now in [NOW + 61 * DAY_US, NOW + 365 * DAY_US] {
        make(now).unwrap();
        assert_eq!(ends_us(), now + 90 * DAY_US);
    }
}

#[test]
fn errors_name_missing_invalid_or_foreign_files() {
    let folder = tempfile::tempdir().unwrap();
    create_ca(folder.path(), NOW).unwrap();
    let [_, certificate, key] =
        create_node_credentials(folder.path(), &node("n"), None, &roles(), NOW, 90).unwrap();
    let message = |error: CredentialFileError| error.to_string();
    assert!(message(read(folder.path(), &node("m")).unwrap_err()).contains("m.pem"));
    fs::rename(&certificate, folder.path().join("m.pem")).unwrap();
    fs::rename(&key, folder.path().join("m.key")).unwrap();
    let other = message(read(folder.path(), &node("m")).unwrap_err());
    assert!(other.ends_with("was issued to node n, but this is node m"), "{other}");
    fs::write(folder.path().join("m.pem"), "hello").unwrap();
    assert!(matches!(read(folder.path(), &node("m")), Err(CredentialFileError::Pem(..))));
}

#[test]
fn gossip_keys_are_hex_lines_and_unique_per_ca() {
    let folder = tempfile::tempdir().unwrap();
    let other = tempfile::tempdir().unwrap();
    for folder in [&folder, &other] {
        create_ca(folder.path(), NOW).unwrap();
    }
    let key = gossip_keys(folder.path()).unwrap()[0];
    assert_ne!(key, gossip_keys(other.path()).unwrap()[0]);
    let line = |byte: u8| format!("{byte:02x}").repeat(32);
    fs::write(folder.path().join(GOSSIP_KEYS_FILE), format!("{}\n{}\n", line(0xab), line(1))).unwrap();
    assert_eq!(gossip_keys(folder.path()).unwrap(), [[0xab; 32], [1; 32]]);
    for wrong in [
        "".to_owned(),
        "ab".to_owned(),
        format!("{}\n", "é".repeat(32)),
        line(2) + "0",
        (line(3) + "\n").repeat(9),
    ] {
        fs::write(folder.path().join(GOSSIP_KEYS_FILE), &wrong).unwrap();
        assert!(matches!(gossip_keys(folder.path()), Err(CredentialFileError::Keys(_))), "{wrong:?}");
    }
}
