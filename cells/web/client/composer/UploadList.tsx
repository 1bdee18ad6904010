import { FileText, X } from "lucide";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { notice } from "../state/connection";
import { contentOf, detach, type Upload, uploadsOf } from "../state/uploads";
import { withoutBidiControls } from "../state/users";
import { IconButton } from "../ui/controls";
import { fileSize } from "../ui/format";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { useLoaded } from "../ui/states";

function Thumbnail({ upload }: { upload: Upload }): JSX.Element {
  const { value: content } = useLoaded(() => contentOf(upload), [upload]);
  const [url, setUrl] = useState("");
  useEffect(() => {
    // An SVG file would get this page's origin if its address were opened.
    if (!content || !/^image\/(?!svg)/.test(content.type)) return;
    const created = URL.createObjectURL(content);
    setUrl(created);
    return () => URL.revokeObjectURL(created);
  }, [content]);
  return url ? <img src={url} alt="" onError={() => setUrl("")} /> : <Icon of={FileText} />;
}

function UploadItem({ upload, isFixed }: { upload: Upload; isFixed?: boolean }): JSX.Element {
  const { progress, failure } = upload;
  const name = withoutBidiControls(upload.name);
  const isRunning = progress.value < 1 && !failure.value;
  const status = isRunning ? t("Waiting for a connection") : fileSize(upload.size);
  return (
    <li>
      <Thumbnail upload={upload} />
      <span class="grow">
        <bdi>{name}</bdi>
        {isRunning && !notice.value ? (
          <progress value={progress.value} aria-label={t("Uploading {name}", { name })} />
        ) : (
          <small class={failure.value ? "field-error" : "muted"}>{failure.value || status}</small>
        )}
      </span>
      {!isFixed && (
        <IconButton
          icon={X}
          label={isRunning ? t("Cancel {name}", { name }) : t("Remove {name}", { name })}
          onClick={() => detach(upload)}
        />
      )}
    </li>
  );
}

/** `isFixed` is for the files of a waiting message, which cannot be removed singly. */
export function UploadList({ draft, isFixed }: { draft: string; isFixed?: boolean }): JSX.Element | null {
  const list = uploadsOf(draft);
  if (list.length === 0) return null;
  return (
    <ul class="uploads" aria-label={isFixed ? t("Files being sent") : t("Attached files")}>
      {list.map((upload) => (
        <UploadItem key={upload.id} upload={upload} isFixed={isFixed} />
      ))}
    </ul>
  );
}
