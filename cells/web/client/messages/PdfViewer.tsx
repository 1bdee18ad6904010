// Shows a PDF with PDF.js, which is loaded on first use. Only the pages near the visible ones are drawn.

import { FileX, ZoomIn, ZoomOut } from "lucide";
import type * as PdfJs from "pdfjs-dist";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { IconButton } from "../ui/controls";
import { t } from "../ui/i18n";
import { LoadFailure, onDemand } from "../ui/lazy";
import { Empty, Skeleton } from "../ui/states";

/** The library's folder in the bundle, with a slash at each end. `build.mjs` defines it. */
declare const PDFJS_FOLDER: string;

/** More pages would exceed the height that browsers allow for an element. */
const PAGES_MAX = 2000;
const DRAWN_PAGES_MAX = 8;
const CANVAS_PIXELS_MAX = 8_000_000;
const IMAGE_PIXELS_MAX = 64_000_000;
const [RATIO_MIN, RATIO_MAX] = [0.5, 2];
const [ZOOM_STEP, ZOOM_MAX] = [0.5, 3];
const GAP_PX = 12;

const library = onDemand((): Promise<typeof PdfJs> => import(`${PDFJS_FOLDER}pdf.js`));

interface Opened {
  pdfjs: typeof PdfJs;
  pdf: PdfJs.PDFDocumentProxy;
  /** The height of each page's frame relative to its width. It follows the first page. */
  ratio: number;
}

/** Draws a page and its selectable text into a frame. Aborting releases the page's memory. */
async function draw(
  { pdfjs, pdf, ratio }: Opened,
  number: number,
  frame: HTMLElement,
  signal: AbortSignal,
): Promise<void> {
  const page = await pdf.getPage(number);
  signal.throwIfAborted();
  const natural = page.getViewport({ scale: 1 });
  const scale = frame.clientWidth * Math.min(1 / natural.width, ratio / natural.height);
  const viewport = page.getViewport({ scale });
  const density = Math.min(devicePixelRatio, Math.sqrt(CANVAS_PIXELS_MAX / (viewport.width * viewport.height)));
  const [canvas, container] = [document.createElement("canvas"), document.createElement("div")];
  Object.assign(canvas, { width: viewport.width * density, height: viewport.height * density });
  canvas.style.width = `${viewport.width}px`;
  container.className = "pdf-text";
  container.style.setProperty("--total-scale-factor", String(scale * page.userUnit));
  frame.replaceChildren(canvas, container);
  const drawing = page.render({ canvas, viewport: page.getViewport({ scale: scale * density }) });
  const text = new pdfjs.TextLayer({ textContentSource: page.streamTextContent(), container, viewport });
  signal.addEventListener("abort", () => {
    drawing.cancel();
    text.cancel();
    page.cleanup();
    canvas.width = 0;
  });
  await Promise.all([drawing.promise, text.render()]);
}

function Page({ opened, index, width }: { opened: Opened; index: number; width: number }): JSX.Element {
  const ref = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const [frame, shown] = [ref.current, new AbortController()];
    if (!frame) return;
    draw(opened, index + 1, frame, shown.signal).catch(() => {
      if (!shown.signal.aborted) frame.replaceChildren(t("This page cannot be shown."));
    });
    return () => shown.abort();
  }, [width]);
  const height = width * opened.ratio;
  return <div ref={ref} class="pdf-page" style={{ top: `${index * (height + GAP_PX)}px`, height: `${height}px` }} />;
}

function Pages({ opened, children }: { opened: Opened; children: ComponentChildren }): JSX.Element {
  const scroller = useRef<HTMLElement>(null);
  const [size, setSize] = useState({ width: 0, height: 0 });
  const [zoom, setZoom] = useState(1);
  /** The scroll position, in pages. */
  const [position, setPosition] = useState(0);
  const width = Math.floor(size.width * zoom);
  const pitch = width * opened.ratio + GAP_PX;
  const count = Math.min(opened.pdf.numPages, PAGES_MAX);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => entry && setSize(entry.contentRect));
    if (scroller.current) observer.observe(scroller.current);
    scroller.current?.focus();
    return () => observer.disconnect();
  }, []);
  useLayoutEffect(() => void scroller.current?.scrollTo({ top: position * pitch }), [pitch]);
  const first = Math.max(0, Math.floor(position) - 1);
  const end = Math.min(count, first + DRAWN_PAGES_MAX, Math.ceil(position + size.height / pitch) + 1);
  const indexes = Array.from({ length: width && end - first }, (_, offset) => first + offset);
  const isAtEnd = position > 0 && position + size.height / pitch > count - 0.1;
  const page = isAtEnd ? count : Math.min(count, Math.round(position) + 1);
  return (
    <>
      <section
        ref={scroller}
        class="pdf-pages"
        aria-label={t("Pages")}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the pages.
        tabIndex={0}
        onScroll={(event) => setPosition(event.currentTarget.scrollTop / pitch)}
      >
        <div style={{ width: `${width}px`, height: `${count * pitch - GAP_PX}px` }}>
          {indexes.map((index) => (
            <Page key={index} opened={opened} index={index} width={width} />
          ))}
        </div>
        {count < opened.pdf.numPages && <p class="note">{t("Download the file to see the rest.")}</p>}
      </section>
      <div class="toolbar">
        <small class="pdf-position muted">{t("Page {page} of {count}", { page, count: opened.pdf.numPages })}</small>
        <IconButton
          icon={ZoomOut}
          label={t("Zoom out")}
          onClick={() => setZoom(Math.max(ZOOM_STEP, zoom - ZOOM_STEP))}
        />
        <IconButton icon={ZoomIn} label={t("Zoom in")} onClick={() => setZoom(Math.min(ZOOM_MAX, zoom + ZOOM_STEP))} />
        {children}
      </div>
    </>
  );
}

/** `children` is the link that downloads the file. */
export function PdfViewer({ path, children }: { path: string; children: ComponentChildren }): JSX.Element {
  const { module: pdfjs, hasFailed } = library();
  const [opened, setOpened] = useState<Opened | "failed">();
  useEffect(() => {
    if (!pdfjs) return;
    pdfjs.GlobalWorkerOptions.workerSrc = `${PDFJS_FOLDER}worker.js`;
    // The content security policy does not allow WebAssembly. A PDF's scripts would need the library's sandbox,
    // which is not in the bundle.
    const task = pdfjs.getDocument({
      url: path,
      withCredentials: true,
      useWasm: false,
      wasmUrl: PDFJS_FOLDER,
      maxImageSize: IMAGE_PIXELS_MAX,
      disableAutoFetch: true,
      disableStream: true,
      rangeChunkSize: 1024 * 1024,
    });
    task.promise
      .then(async (pdf) => {
        const { width, height } = (await pdf.getPage(1)).getViewport({ scale: 1 });
        setOpened({ pdfjs, pdf, ratio: Math.max(RATIO_MIN, Math.min(height / width, RATIO_MAX)) });
      })
      .catch(() => setOpened("failed"));
    return () => void task.destroy();
  }, [pdfjs, path]);
  if (hasFailed) return <LoadFailure />;
  if (!opened) return <Skeleton />;
  if (opened !== "failed") return <Pages opened={opened}>{children}</Pages>;
  return (
    <Empty icon={FileX} title={t("This PDF cannot be shown")}>
      <p role="alert">{t("It is damaged, needs a password, or could not be fetched.")}</p>
      {children}
    </Empty>
  );
}
