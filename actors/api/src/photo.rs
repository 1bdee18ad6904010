//! `users.setPhoto|deletePhoto`: the caller's profile photo. [`actors_files::photos`] stores the images.

use crate::args::Number;
use crate::{ApiResult, Call, account, users};
use actors_context::Context;
use actors_files::photos;
use actors_files::photos::Crop;
use actors_model::command::{Command, Operation};
use actors_model::workspace_log::profile::PHOTO_URL;
use actors_slack::failure::Failure;
use actors_slack::json::{self, Object};
use proto::code;
use proto::id::FileId;
use serde_json::json;

const PIXELS: &str = "must be a number of pixels";

crate::api_args! {
    /// The arguments of `users.setPhoto`.
    pub struct Set<'a> {
        file: Option<String>,
        crop_x: Number<u32>,
        crop_y: Number<u32>,
        crop_w: Number<u32>,
    }
}

/// `users.setPhoto`. The HTTP layer has uploaded the request's `image`, and `file` holds the id of that upload.
pub async fn set(call: &Call) -> ApiResult {
    let args = Set::parse(&call.args);
    let upload = args.file.and_then(|id| FileId::parse(&id).ok());
    let upload = upload.ok_or_else(|| Failure::named(code::BAD_IMAGE))?;
    let crop =
        Crop { x: args.crop_x.get(PIXELS)?, y: args.crop_y.get(PIXELS)?, side: args.crop_w.get(PIXELS)? };
    let path = photos::add(&call.context, &call.me.login, &upload, crop).await?;
    let url = format!("{}files-pub/{path}", account::base_url(&call.context));
    replace(call, &url).await?;
    let mut profile = json::photo(&url);
    profile.remove("is_custom_image");
    Ok(json::object(json!({ "profile": profile })))
}

/// `users.deletePhoto`.
pub async fn delete(call: &Call) -> ApiResult {
    replace(call, "").await?;
    Ok(Object::new())
}

/// Sets the photo's URL in the profile, and removes the images of the previous photo.
async fn replace(call: &Call, url: &str) -> Result<(), Failure> {
    let change = Operation::ChangeUser {
        user: call.user().clone(),
        fields: vec![(PHOTO_URL.to_owned(), url.to_owned())],
    };
    call.execute(Context::workspace(call.workspace()), Command::by(call.user(), change)).await?;
    // Read the profile again: a retry changes nothing, so the previous photo may still be the current one.
    let (_, now) = users::require_user(call, call.user().as_str()).await?;
    if let Some(previous) = photos::hash(&call.me.user).filter(|hash| photos::hash(&now) != Some(*hash)) {
        photos::remove(&call.context, &call.me.login, previous).await?;
    }
    Ok(())
}
