// Previews and viewers of files.

import { Download, FileClock, FileText, FileX, ShieldAlert } from "lucide";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { RequestError } from "../state/http";
import type { FileInfo } from "../state/message";
import { inRegion } from "../state/regions";
import { timelines } from "../state/timeline";
import { withoutBidiControls } from "../state/users";
import { fileSize } from "../ui/format";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { Dialog, show } from "../ui/overlay";
import { useLoaded } from "../ui/states";
import { ImageViewer, type ViewedImage } from "./ImageViewer";
import { PdfViewer } from "./PdfViewer";

const PREVIEW_WIDTH_MAX = 400;
const PREVIEW_HEIGHT_MAX = 280;
const PREVIEW_BYTES_MAX = 2000;
const PREVIEW_LINES_MAX = 6;
/** The part of a text file that the server decodes. */
const TEXT_BYTES_MAX = 128 * 1024;
/** PDF.js reserves memory for the whole file. */
const PDF_BYTES_MAX = 200_000_000;
const SCAN_NOTES: Record<string, string> = {
  pending: t("Scanning for viruses…"),
  infected: t("Quarantined: the virus scanner found malware"),
  unscannable: t("Quarantined: encrypted, or too large for the virus scanner"),
};

const nameOf = (file: FileInfo): string => withoutBidiControls(file.name);
const isAvailable = ({ path, scan = "clean" }: FileInfo): boolean => Boolean(path) && scan === "clean";

/** Returns the path of a thumbnail or of the decoded text. */
const variant = ({ path }: FileInfo, name: string): string => inRegion(path).replace(/\/([^/]+)$/, `/${name}/$1`);

/** Browsers cannot show HEIC and TIFF. */
const fullImage = (file: FileInfo): string =>
  /^image\/(hei[cf]|tiff)$/.test(file.mimetype) ? variant(file, "thumb_1024") : inRegion(file.path);
const smallImage = (file: FileInfo): string => (file.thumb ? variant(file, `thumb_${file.thumb}`) : fullImage(file));

function viewerKind({ width, height, mimetype, size }: FileInfo): "image" | "pdf" | "text" | undefined {
  if (mimetype === "application/pdf") return size <= PDF_BYTES_MAX ? "pdf" : undefined;
  if (width && height) return "image";
  return /^text\/|\/json$/.test(mimetype) ? "text" : undefined;
}

async function readText(file: FileInfo, bytes: number): Promise<string> {
  const response = await fetch(variant(file, "text"), {
    credentials: "include",
    headers: { range: `bytes=0-${bytes - 1}` },
  });
  // An empty text has no range.
  if (response.status === 416) return "";
  if (!response.ok) throw new RequestError(response.status === 404 ? "file_not_found" : "service_unavailable");
  // As a stream, the decoder leaves out a character that the range has cut.
  return new TextDecoder().decode(await response.arrayBuffer(), { stream: true });
}

function TextViewer({ file }: { file: FileInfo }): JSX.Element {
  // One byte of another encoding takes up to three in UTF-8.
  const { value, placeholder } = useLoaded(() => readText(file, 3 * TEXT_BYTES_MAX), [file.path]);
  if (value === undefined) return placeholder;
  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the text. */}
      <pre tabIndex={0}>{value}</pre>
      {file.size > TEXT_BYTES_MAX && <p class="note">{t("Download the file to see the rest.")}</p>}
    </>
  );
}

function DownloadButton({ file }: { file: FileInfo }): JSX.Element {
  return (
    <a class="button" href={inRegion(file.path)} download={nameOf(file)}>
      <Icon of={Download} size={16} /> {t("Download ({size})", { size: fileSize(file.size) })}
    </a>
  );
}

/** Returns the images of the loaded conversation or thread that shows a file. */
function imagesAround(file: FileInfo): FileInfo[] {
  const lists = timelines().map(({ messages }) => messages.flatMap(({ files }) => files ?? []));
  return (lists.find((files) => files.includes(file)) ?? [file]).filter(
    (one) => isAvailable(one) && viewerKind(one) === "image",
  );
}

const viewed = (file: FileInfo): ViewedImage => ({
  name: nameOf(file),
  alt: file.alt || nameOf(file),
  url: fullImage(file),
  actions: <DownloadButton file={file} />,
});

function DocumentViewer({ file }: { file: FileInfo }): JSX.Element {
  const download = <DownloadButton file={file} />;
  return (
    <Dialog label={nameOf(file)} look="document-viewer">
      {viewerKind(file) === "pdf" ? (
        <PdfViewer path={inRegion(file.path)}>{download}</PdfViewer>
      ) : (
        <>
          <TextViewer file={file} />
          <div class="dialog-actions">{download}</div>
        </>
      )}
    </Dialog>
  );
}

function showViewer(file: FileInfo): void {
  if (viewerKind(file) !== "image") return void show(<DocumentViewer file={file} />);
  const all = imagesAround(file);
  show(<ImageViewer images={all.map(viewed)} first={all.indexOf(file)} />);
}

function Picture({ file }: { file: FileInfo }): JSX.Element {
  const { width = 1, height = 1 } = file;
  const scale = Math.min(1, PREVIEW_WIDTH_MAX / width, PREVIEW_HEIGHT_MAX / height);
  const size = { width: Math.ceil(width * scale), height: Math.ceil(height * scale) };
  return (
    <button type="button" class="picture" onClick={() => showViewer(file)}>
      <img
        src={file.mimetype === "image/gif" ? inRegion(file.path) : smallImage(file)}
        alt={file.alt || nameOf(file)}
        loading="lazy"
        {...size}
      />
    </button>
  );
}

function TextPreview({ file }: { file: FileInfo }): JSX.Element {
  const { value } = useLoaded(() => readText(file, PREVIEW_BYTES_MAX), [file.path]);
  return <pre>{value?.split("\n", PREVIEW_LINES_MAX).join("\n")}</pre>;
}

function Unavailable({ file }: { file: FileInfo }): JSX.Element {
  if (!file.path)
    return (
      <div class="file unavailable">
        <Icon of={FileX} /> {t("This file is not available.")}
      </div>
    );
  return (
    <div class="file unavailable">
      <Icon of={file.scan === "pending" ? FileClock : ShieldAlert} />
      <span class="grow">
        <bdi>{nameOf(file)}</bdi>
        <small>{SCAN_NOTES[file.scan ?? ""] ?? t("Quarantined")}</small>
      </span>
    </div>
  );
}

/** A file's name and size. It opens the file's viewer if there is one, and otherwise downloads the file. */
export function FileSummary({ file, details = [] }: { file: FileInfo; details?: string[] }): JSX.Element {
  if (!isAvailable(file)) return <Unavailable file={file} />;
  const [name, kind] = [nameOf(file), viewerKind(file)];
  const summary = (
    <>
      {kind === "image" ? (
        <img class="emblem" src={smallImage(file)} alt="" loading="lazy" />
      ) : (
        <span class="emblem">
          <Icon of={FileText} />
        </span>
      )}
      <span class="grow">
        <bdi>{name}</bdi>
        <small>{[...details, fileSize(file.size)].filter(Boolean).join(" · ")}</small>
      </span>
    </>
  );
  return (
    <div class="file-summary">
      {kind && (
        <button type="button" aria-haspopup="dialog" onClick={() => showViewer(file)}>
          {summary}
        </button>
      )}
      <a href={inRegion(file.path)} download={name} aria-label={kind && t("Download {name}", { name })}>
        {!kind && summary}
        <span class="icon-button">
          <Icon of={Download} />
        </span>
      </a>
    </div>
  );
}

/** The name decides for a file whose type the server did not recognise. */
function playerOf({ mimetype, name }: FileInfo): "video" | "audio" | undefined {
  if (mimetype.startsWith("audio/") || /\.(aac|flac|m4a|mp3|og[ag]|opus|wav|weba)$/i.test(name)) return "audio";
  return mimetype.startsWith("video/") || /\.(m4v|mov|mp4|ogv|webm)$/i.test(name) ? "video" : undefined;
}

function SharedFile({ file }: { file: FileInfo }): JSX.Element {
  const [hasFailed, setFailed] = useState(false);
  const Player = !hasFailed && playerOf(file);
  if (!isAvailable(file)) return <Unavailable file={file} />;
  if (viewerKind(file) === "image") return <Picture file={file} />;
  return (
    <div class="file">
      <FileSummary file={file} />
      {viewerKind(file) === "text" && <TextPreview file={file} />}
      {Player && (
        <Player
          src={inRegion(file.path)}
          aria-label={nameOf(file)}
          controls
          preload="none"
          onError={() => setFailed(true)}
        />
      )}
      {hasFailed && <p class="note">{t("This browser could not play the file. Download it instead.")}</p>}
    </div>
  );
}

export function Files({ files }: { files: FileInfo[] }): JSX.Element {
  return (
    <div class="files">
      {files.map((file) => (
        <SharedFile key={file.id} file={file} />
      ))}
    </div>
  );
}
