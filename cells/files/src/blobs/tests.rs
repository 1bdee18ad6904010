use super::*;
use actors_files::memory::MemoryBlobs;
use cells_machine::{Machine, Threads};
use futures::TryStreamExt;

async fn all(blobs: &dyn BlobStore, name: &str, range: Option<Range<u64>>) -> Option<Vec<u8>> {
    let reading = blobs.read(name, range).await.unwrap()?;
    Some(reading.read_to_end().await.unwrap())
}

/// Checks the contract that every blob store must satisfy.
async fn contract(blobs: &dyn BlobStore) {
    assert_eq!(blobs.list("new", "").await, Ok(Vec::new()));
    assert_eq!(blobs.keep("new/a", "one".into()).await, Ok(true));
    assert_eq!(blobs.keep("new/a", "two".into()).await, Ok(false));
    assert_eq!(all(blobs, "new/a", None).await, Some(b"one".to_vec()));

    let mut writing = blobs.write("new/b").await.unwrap();
    let piece: Vec<u8> = (0..700_000u32).map(|n| (n % 251) as u8).collect();
    for _ in 0..3 {
        writing.write(piece.clone().into()).await.unwrap();
    }
    assert_eq!(all(blobs, "new/b", None).await, None, "an unfinished write is invisible");
    writing.finish().await.unwrap();
    let contents = piece.repeat(3);
    assert!(all(blobs, "new/b", None).await == Some(contents.clone()));
    assert!(all(blobs, "new/b", Some(5..900_000)).await.as_deref() == Some(&contents[5..900_000]));
    assert_eq!(all(blobs, "new/b", Some(7..7)).await, Some(Vec::new()));
    let reading = blobs.read("new/b", Some(0..1)).await.unwrap().unwrap();
    assert_eq!((reading.size, reading.pieces.try_collect::<Vec<_>>().await.unwrap().len()), (2_100_000, 1));

    assert_eq!(blobs.rename("new/b", "kept/f/whole").await, Ok(true));
    assert_eq!(blobs.rename("new/b", "kept/f/whole").await, Ok(false), "the blob was already renamed");
    assert!(all(blobs, "kept/f/whole", None).await == Some(contents));
    let mut names = blobs.list("new", "").await.unwrap();
    names.sort();
    assert_eq!(names, ["a"]);
    assert_eq!(blobs.list("new", "a").await, Ok(names));
    assert_eq!(blobs.list("new", "b").await, Ok(Vec::new()));
    for name in ["kept/f", "new/a", "new/nothing"] {
        assert_eq!(blobs.remove(name).await, Ok(()));
    }
    assert_eq!(all(blobs, "kept/f/whole", None).await, None);
    assert_eq!(blobs.list("new", "").await, Ok(Vec::new()));
}

#[test]
fn folder_and_memory_blobs_pass_the_contract() {
    let folder = tempfile::tempdir().unwrap();
    let machine = Machine::start(Threads::default()).unwrap();
    machine.block_on(async {
        contract(&MemoryBlobs::default()).await;
        contract(&FolderBlobs::open(machine.host(), folder.path()).unwrap()).await;
    });
}

#[test]
fn partial_write_is_listed_and_removable_after_a_crash() {
    let folder = tempfile::tempdir().unwrap();
    let machine = Machine::start(Threads::default()).unwrap();
    machine.block_on(async {
        let blobs = FolderBlobs::open(machine.host(), folder.path()).unwrap();
        let mut writing = blobs.write("new/a").await.unwrap();
        writing.write(vec![1; PART_BYTES].into()).await.unwrap();
        std::mem::forget(writing); // a crash runs no destructors
        let left = blobs.list("new", "").await.unwrap();
        assert_eq!(left, ["a#1"]);
        blobs.remove("new/a#1").await.unwrap();
        assert_eq!(blobs.list("new", "").await, Ok(Vec::new()));
    });
}

#[test]
fn distinguishes_full_disk_from_other_errors() {
    let of = |kind: io::ErrorKind| {
        let source = Box::new(io::Error::from(kind));
        blob_error(&Error::Generic { store: "folder", source })
    };
    assert!(matches!(of(io::ErrorKind::StorageFull), BlobError::Full(_)));
    assert!(matches!(of(io::ErrorKind::PermissionDenied), BlobError::Broken(_)));
}
