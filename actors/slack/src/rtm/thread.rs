//! Thread subscriptions. A thread's subscribers are the parent's author (from the first reply on), every user who
//! replies, and users who subscribe explicitly. The first two are not stored, because they follow from the parent's
//! summary.

use crate::delivery::Delivery;
use actors_model::unread;
use proto::ts::{self, Micros};
use proto::v1::event::Body;
use proto::v1::{Thread, ThreadStep};
use serde_json::{Value, json};

/// Returns the extra frame that a reply causes for this user: they are now subscribed to the thread, or have read it up
/// to the reply. Replays lack the parent, so they produce no frame.
pub fn subscription_frame(user: &str, delivery: &Delivery) -> Option<String> {
    let event = &delivery.event;
    let parent = delivery.aside.parent.as_ref()?;
    let Some(Body::Posted(posted)) = &event.body else { return None };
    let replies =
        parent.reply_users.iter().find(|replier| replier.user == user).map_or(0, |replier| replier.count);
    let is_reply = event.sender == user;
    let is_parent = parent.sender == user;
    let begins = if is_parent { parent.reply_count == 1 } else { is_reply && replies == 1 };
    let reads = is_reply && delivery.aside.message.as_deref().is_none_or(unread::is_in_person);
    if !begins && !reads {
        return None;
    }
    let about = Thread {
        channel: delivery.log.channel.to_string(),
        thread_us: posted.thread_us,
        step: if begins { ThreadStep::Followed } else { ThreadStep::Read }.into(),
        read_us: if reads { event.us } else { parent.us },
        ..Thread::default()
    };
    let mut frame = thread_frame(event.us, &about)?;
    frame["subscription"]["unread_count"] = u32::from(!is_reply).into();
    frame["event_ts"] = ts::format(event.us).into();
    Some(frame.to_string())
}

/// Returns the frame that reports a user's action on a thread to their other devices.
pub(super) fn thread_frame(us: Micros, about: &Thread) -> Option<Value> {
    let event_type = match about.step() {
        ThreadStep::Followed => "thread_subscribed",
        ThreadStep::Read => "thread_marked",
        ThreadStep::Left => "thread_unsubscribed",
        ThreadStep::Unknown => return None,
    };
    let subscription = json!({
        "type": "thread",
        "channel": about.channel,
        "thread_ts": ts::format(about.thread_us),
        "date_create": us / 1_000_000,
        "active": about.step() != ThreadStep::Left,
        "last_read": ts::format(about.read_us),
    });
    Some(json!({ "type": event_type, "subscription": subscription }))
}
