//! Names the blobs that stored rows refer to, so that a backup can save exactly those.

use super::{BlobNames, photos};
use actors_slack::json::PHOTO_SIDES;
use proto::id::{FileId, UserId, WorkspaceId};
use proto::v1::{File, FileScan, UserRow};

/// Returns the names of a file's content and thumbnails. Infected content is left out.
pub fn of_file(workspace: &WorkspaceId, file: &File) -> Vec<String> {
    let Ok(id) = FileId::parse(&file.id) else { return Vec::new() };
    if file.scan() == FileScan::Infected {
        return Vec::new();
    }
    let names = BlobNames::new(workspace, &id);
    file.thumbs.iter().map(|side| names.thumb(*side)).chain([names.content(file)]).collect()
}

/// Returns the names of the images of a user's photo. A photo that is hosted elsewhere has none.
pub fn of_photo(workspace: &WorkspaceId, user: &UserId, row: &UserRow) -> Vec<String> {
    let own = format!("{}{workspace}/{user}/", photos::PATH_PREFIX);
    let is_own = row.profile.as_ref().is_some_and(|profile| profile.photo_url.contains(&own));
    let Some(hash) = photos::hash(row).filter(|_| is_own) else { return Vec::new() };
    PHOTO_SIDES.iter().map(|side| format!("{}/{side}", photos::folder(workspace, user, hash))).collect()
}

/// Returns whether a name can be that of a completed file's blob. Such a name stays inside the file storage.
pub fn is_blob_name(name: &str) -> bool {
    let is_plain =
        |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
    let parts: Vec<&str> = name.split('/').collect();
    matches!(parts[..], [super::FILES_FOLDER, file, blob] if is_plain(file) && is_plain(blob))
}
