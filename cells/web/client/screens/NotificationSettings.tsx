// The settings of notifications: the user's defaults, one conversation's exceptions, and following a thread.

import { Bell, BellOff } from "lucide";
import { type Conversation, isDirect } from "../state/conversations";
import { api } from "../state/http";
import {
  channelPrefs,
  globalPrefs,
  isPaused,
  keywords,
  type Level,
  loadPrefs,
  prefs,
  saveChannel,
  saveGlobal,
  savePrefs,
  schedule,
  snoozedUntilMs,
} from "../state/prefs";
import {
  isPushOn,
  isPushSupported,
  type NotificationInfo,
  notificationInfo,
  turnPushOff,
  turnPushOn,
} from "../state/push";
import { CHIME_HZ, isSoundOn, play } from "../state/sound";
import { follow, isFollowing } from "../state/threads";
import { Button, Field } from "../ui/controls";
import { dateAndTime } from "../ui/format";
import { t } from "../ui/i18n";
import { reporting, toast } from "../ui/overlay";
import { useLoaded } from "../ui/states";

const LEVELS: [Level, string][] = [
  ["everything", t("All new messages")],
  ["mentions_dms", t("Direct messages, mentions and keywords")],
  ["nothing", t("Nothing")],
];
const PAUSES: [number, string][] = [
  [30, t("30 minutes")],
  [120, t("2 hours")],
  [1440, t("24 hours")],
];

/** Every change is stored at once. A failure or a warning appears as a toast. */
const saving = (save: Promise<string[]>) =>
  reporting(save.then(([warning]) => warning && toast(t("Note: {warning}.", { warning }))));

function Toggle(props: { label: string; isOn: boolean; isDisabled?: boolean; onChange(isOn: boolean): void }) {
  return (
    <label class="toggle">
      <input
        type="checkbox"
        checked={props.isOn}
        disabled={props.isDisabled}
        onChange={(event) => props.onChange(event.currentTarget.checked)}
      />
      {props.label}
    </label>
  );
}

function Levels<Value>(props: { options: [Value, string][]; current: Value; onSelect(value: Value): void }) {
  return (
    <>
      {props.options.map(([value, label]) => (
        <label key={label} class="toggle">
          <input type="radio" name="level" checked={props.current === value} onChange={() => props.onSelect(value)} />
          {label}
        </label>
      ))}
    </>
  );
}

/** Saves a text field when the user leaves it. Until then, a change from another device does not replace the input. */
function SavedField(props: { label: string; value: string; type?: "time"; hint?: string; onSave(text: string): void }) {
  const { value, onSave, ...rest } = props;
  const leave = ({ currentTarget }: { currentTarget: HTMLInputElement }) => {
    if (currentTarget.value !== value && (currentTarget.value || !props.type)) onSave(currentTarget.value);
  };
  return (
    <Field
      key={value}
      {...rest}
      defaultValue={value}
      onBlur={leave}
      onKeyDown={(event) => (event.key === "Enter" || event.key === "Escape") && leave(event)}
    />
  );
}

function WhileAway({ info: { has_mail, email, push_key } }: { info: NotificationInfo }) {
  const noMail = has_mail ? !email && t("Verify an address under Email first.") : t("This server sends no email.");
  const noPush = push_key
    ? !isPushSupported && t("Push needs HTTPS. On an iPhone or iPad, add Waggle to the home screen first.")
    : t("This server sends no push notifications.");
  return (
    <fieldset>
      <legend>{t("While you are away")}</legend>
      <Toggle
        label={noMail ? t("Send me emails") : t("Send emails to {email}", { email: email ?? "" })}
        isOn={!noMail && prefs.value?.email_alerts !== "none"}
        isDisabled={Boolean(noMail)}
        onChange={(isOn) => saving(savePrefs({ email_alerts: isOn ? "all" : "none" }))}
      />
      {noMail && <p class="muted">{noMail}</p>}
      {noPush ? (
        <p class="muted">{noPush}</p>
      ) : (
        <Button look="small" onClick={() => reporting(isPushOn.value ? turnPushOff() : turnPushOn(push_key ?? ""))}>
          {isPushOn.value ? t("Turn off push on this device") : t("Turn on push on this device")}
        </Button>
      )}
    </fieldset>
  );
}

function DoNotDisturb() {
  const { isOn, start, end } = schedule.value;
  const untilMs = snoozedUntilMs.value;
  const call = (method: string, args = {}) => reporting(api(method, args).then(loadPrefs));
  return (
    <fieldset>
      <legend>{t("Do not disturb")}</legend>
      {isPaused() ? (
        <div class="toolbar">
          <span role="status">
            {t("Paused until {time}", { time: untilMs > Date.now() ? dateAndTime(untilMs * 1000) : end })}
          </span>
          <Button look="small" onClick={() => call("dnd.endDnd")}>
            {t("Resume")}
          </Button>
        </div>
      ) : (
        <div class="toolbar">
          {t("Pause for")}
          {PAUSES.map(([num_minutes, label]) => (
            <Button key={label} look="small" onClick={() => call("dnd.setSnooze", { num_minutes })}>
              {label}
            </Button>
          ))}
        </div>
      )}
      <Toggle label={t("Pause every day")} isOn={isOn} onChange={(dnd_enabled) => saving(savePrefs({ dnd_enabled }))} />
      {isOn && (
        <div class="toolbar">
          <SavedField
            label={t("From")}
            type="time"
            value={start}
            onSave={(dnd_start_hour) => saving(savePrefs({ dnd_start_hour }))}
          />
          <SavedField
            label={t("Until")}
            type="time"
            value={end}
            onSave={(dnd_end_hour) => saving(savePrefs({ dnd_end_hour }))}
          />
        </div>
      )}
    </fieldset>
  );
}

export function NotificationSettings() {
  const { value: info, placeholder } = useLoaded(() => loadPrefs().then(notificationInfo), []);
  if (!info) return placeholder;
  const { global_desktop = "mentions_dms", threads_everything = true } = globalPrefs.value;
  return (
    <div class="form notification-settings">
      <fieldset>
        <legend>{t("Notify me about")}</legend>
        <Levels
          options={LEVELS}
          current={global_desktop}
          onSelect={(level) => saving(saveGlobal({ global_desktop: level, global_mobile: level }))}
        />
        <Toggle
          label={t("Replies in threads that I follow")}
          isOn={threads_everything}
          onChange={(isOn) => saving(saveGlobal({ threads_everything: isOn }))}
        />
      </fieldset>
      <SavedField
        label={t("Keywords")}
        hint={t("Separate them with commas. They match whole words, in any case.")}
        value={keywords.value.join(", ")}
        onSave={(typed) => {
          // Chinese and Japanese keyboards have their own commas.
          const text = typed.replace(/[，、]/g, ",");
          return saving(saveGlobal({ global_keywords: text }, { highlight_words: text }));
        }}
      />
      <Toggle
        label={t("Play a sound for notifications and calls")}
        isOn={isSoundOn()}
        onChange={(isOn) => {
          saving(savePrefs({ mute_sounds: !isOn }));
          play(CHIME_HZ);
        }}
      />
      <WhileAway info={info} />
      <DoNotDisturb />
    </div>
  );
}

export function ConversationNotifications({ of }: { of: Conversation }) {
  const { value: isLoaded, placeholder } = useLoaded(() => loadPrefs().then(() => true), []);
  if (!isLoaded) return placeholder;
  const { desktop, muted = false, suppress_at_channel = false } = channelPrefs(of.id);
  return (
    <div class="form">
      {!isDirect(of) && (
        <fieldset disabled={muted}>
          <legend>{t("Notify me about")}</legend>
          <Levels<Level | undefined>
            options={[[undefined, t("The same as in my settings")], ...LEVELS]}
            current={desktop}
            onSelect={(level) => saving(saveChannel(of.id, { desktop: level, mobile: level }))}
          />
          <Toggle
            label={t("Ignore @channel and @here")}
            isOn={suppress_at_channel}
            onChange={(isOn) => saving(saveChannel(of.id, { suppress_at_channel: isOn }))}
          />
        </fieldset>
      )}
      <Toggle
        label={t("Mute this conversation")}
        isOn={muted}
        onChange={(isOn) => saving(saveChannel(of.id, { muted: isOn }))}
      />
    </div>
  );
}

export function FollowButton({ channel, threadUs }: { channel: string; threadUs: number }) {
  const isOn = isFollowing(channel, threadUs);
  if (isOn === undefined) return null;
  return (
    <Button look="quiet" icon={isOn ? BellOff : Bell} onClick={() => reporting(follow(channel, threadUs, !isOn))}>
      {isOn ? t("Unfollow") : t("Follow")}
    </Button>
  );
}
