// Previews of a message's files.

import { Download, FileClock, FileText, FileX, ShieldAlert } from "lucide";
import type { FileInfo } from "../state/message";
import { withoutBidiControls } from "../state/users";
import { fileSize } from "../ui/format";
import { Icon } from "../ui/Icon";
import { Dialog, show } from "../ui/overlay";
import { useLoaded } from "../ui/states";

const PREVIEW_WIDTH_MAX = 400;
const PREVIEW_HEIGHT_MAX = 280;
const TEXT_BYTES_MAX = 2000;
const TEXT_LINES_MAX = 6;
const SCAN_NOTES: Record<string, string> = {
  pending: "Scanning for viruses…",
  infected: "Quarantined: the virus scanner found malware",
  unscannable: "Quarantined: encrypted, or too large for the virus scanner",
};

function Picture({ file, name }: { file: FileInfo; name: string }) {
  const { width = 1, height = 1, thumb, path } = file;
  const scale = Math.min(1, PREVIEW_WIDTH_MAX / width, PREVIEW_HEIGHT_MAX / height);
  const source = thumb && file.mimetype !== "image/gif" ? path.replace(/\/([^/]+)$/, `/thumb_${thumb}/$1`) : path;
  const enlarged = (
    <Dialog label={name} look="viewer">
      <img src={path} alt={file.alt || name} />
      <div class="dialog-actions">
        <a class="button" href={path} download={name}>
          <Icon of={Download} size={16} /> Download ({fileSize(file.size)})
        </a>
      </div>
    </Dialog>
  );
  const size = { width: Math.ceil(width * scale), height: Math.ceil(height * scale) };
  return (
    <button type="button" class="picture" onClick={() => show(enlarged)}>
      <img src={source} alt={file.alt || name} loading="lazy" {...size} />
    </button>
  );
}

function TextPreview({ path }: { path: string }) {
  const { value } = useLoaded(async () => {
    const response = await fetch(path, { headers: { range: `bytes=0-${TEXT_BYTES_MAX - 1}` } });
    return response.ok ? (await response.text()).split("\n", TEXT_LINES_MAX).join("\n") : "";
  }, [path]);
  return <pre dir="ltr">{value}</pre>;
}

function SharedFile({ file }: { file: FileInfo }) {
  const { path, mimetype } = file;
  const name = withoutBidiControls(file.name);
  if (!path) {
    return (
      <div class="file unavailable">
        <Icon of={FileX} /> This file is not available.
      </div>
    );
  }
  if (file.scan && file.scan !== "clean") {
    return (
      <div class="file unavailable">
        <Icon of={file.scan === "pending" ? FileClock : ShieldAlert} />
        <span class="grow">
          <bdi>{name}</bdi>
          <small>{SCAN_NOTES[file.scan] ?? "Quarantined"}</small>
        </span>
      </div>
    );
  }
  if (file.width && file.height) return <Picture file={file} name={name} />;
  return (
    <div class="file">
      <a href={path} download={name}>
        <span class="emblem">
          <Icon of={FileText} />
        </span>
        <span class="grow">
          <bdi>{name}</bdi>
          <small>{fileSize(file.size)}</small>
        </span>
        <Icon of={Download} />
      </a>
      {/^text\/|\/json$/.test(mimetype) && <TextPreview path={path} />}
      {/* biome-ignore lint/a11y/useMediaCaption: uploaded files have no captions. */}
      {mimetype.startsWith("video/") && <video src={path} controls preload="none" />}
      {/* biome-ignore lint/a11y/useMediaCaption: uploaded files have no captions. */}
      {mimetype.startsWith("audio/") && <audio src={path} controls preload="none" />}
    </div>
  );
}

export function Files({ files }: { files: FileInfo[] }) {
  return (
    <div class="files">
      {files.map((file) => (
        <SharedFile key={file.id} file={file} />
      ))}
    </div>
  );
}
