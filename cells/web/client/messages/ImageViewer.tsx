// Shows images in the whole window, and zooms into them.

import { ChevronLeft, ChevronRight, ZoomIn, ZoomOut } from "lucide";
import type { ComponentChildren, DOMAttributes, JSX, RefObject } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { IconButton } from "../ui/controls";
import { t } from "../ui/i18n";
import { closeOverlay, Dialog } from "../ui/overlay";

const ZOOM_STEP = 1.5;
const ZOOM_MAX = 12;
const CLICK_ZOOM = 2.25;
/** The distance that the wheel turns to zoom by a factor of e. */
const WHEEL_PX = 200;
/** A pointer that moves further is dragging the image, and not clicking it. */
const CLICK_PX_MAX = 4;
const SWIPE_PX_MIN = 50;

export interface ViewedImage {
  name: string;
  alt: string;
  url: string;
  actions: ComponentChildren;
}

interface Point {
  clientX: number;
  clientY: number;
}

interface Zoom {
  /** At 1, the image fits the window. */
  factor: number;
  widthPx?: number;
  /** The point that stays in its place, with its position as a share of the image's size. */
  anchor?: Point & { x: number; y: number };
}

const FITTING: Zoom = { factor: 1 };

function useZoom(stage: RefObject<HTMLElement | null>): [Zoom, (factor: number, at?: Point) => void] {
  const [zoom, setZoom] = useState(FITTING);
  const imageBox = (): DOMRect | undefined => stage.current?.querySelector("img")?.getBoundingClientRect();
  useLayoutEffect(() => {
    const box = imageBox();
    if (!box || !zoom.anchor) return;
    const { clientX, clientY, x, y } = zoom.anchor;
    stage.current?.scrollBy(box.left + x * box.width - clientX, box.top + y * box.height - clientY);
  }, [zoom]);
  const zoomTo = (wanted: number, at: Point = { clientX: innerWidth / 2, clientY: innerHeight / 2 }): void => {
    const box = imageBox();
    const factor = Math.min(wanted, ZOOM_MAX);
    if (!box?.width || factor <= 1) return void setZoom(FITTING);
    const { clientX, clientY } = at;
    const anchor = { clientX, clientY, x: (clientX - box.left) / box.width, y: (clientY - box.top) / box.height };
    setZoom({ factor, widthPx: (box.width / zoom.factor) * factor, anchor });
  };
  return [zoom, zoomTo];
}

/** Returns the handlers that call `move` after a sideways stroke of one finger. */
function useSwipe(move: (step: number) => void): Pick<DOMAttributes<HTMLElement>, "onTouchStart" | "onTouchEnd"> {
  const start = useRef<Point | undefined>(undefined);
  return {
    onTouchStart({ touches }) {
      // In a page that the browser has enlarged, a stroke scrolls.
      start.current = touches.length === 1 && (visualViewport?.scale ?? 1) <= 1 ? touches[0] : undefined;
    },
    onTouchEnd({ changedTouches }) {
      const end = changedTouches[0];
      if (!start.current || !end) return;

      const acrossPx = end.clientX - start.current.clientX;
      const downPx = end.clientY - start.current.clientY;
      if (Math.abs(acrossPx) > Math.max(SWIPE_PX_MIN, Math.abs(downPx))) move(-Math.sign(acrossPx));
    },
  };
}

export function ImageViewer({ images, first }: { images: ViewedImage[]; first: number }): JSX.Element | null {
  const [index, setIndex] = useState(first);
  const stage = useRef<HTMLElement>(null);
  const [{ factor, widthPx }, zoomTo] = useZoom(stage);
  const draggedPx = useRef(0);
  const move = (step: number): void => {
    setIndex((index + step + images.length) % images.length);
    zoomTo(1);
  };
  useLayoutEffect(() => {
    const onKey = ({ key, ctrlKey, metaKey, altKey }: KeyboardEvent): void => {
      if (ctrlKey || metaKey || altKey) return;
      const wanted = { "+": factor * ZOOM_STEP, "=": factor * ZOOM_STEP, "-": factor / ZOOM_STEP, "0": 1 }[key];
      const step = { ArrowLeft: -1, ArrowRight: 1 }[key];
      if (wanted) zoomTo(wanted);
      // In a larger image, the arrow keys scroll.
      if (key.startsWith("Arrow") && factor > 1) stage.current?.focus();
      else if (step) move(step);
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  });
  const drag = ({ buttons, movementX, movementY }: MouseEvent): void => {
    if (buttons !== 1) return;
    draggedPx.current += Math.hypot(movementX, movementY);
    stage.current?.scrollBy(-movementX, -movementY);
  };
  // A pinch on a touchpad arrives as the wheel with Ctrl.
  const onWheel = (event: WheelEvent): void => {
    if (!event.ctrlKey) return;
    event.preventDefault();
    zoomTo(factor * Math.exp(-event.deltaY / WHEEL_PX), event);
  };
  const swipe = useSwipe((step) => factor === 1 && move(step));
  const onClick = (event: MouseEvent): void => {
    if (draggedPx.current > CLICK_PX_MAX) return;
    if (event.target === stage.current) closeOverlay();
    else zoomTo(factor > 1 ? 1 : CLICK_ZOOM, event);
  };
  const image = images[index];
  if (!image) return null;
  return (
    <Dialog label={image.name} look="viewer">
      <section
        ref={stage}
        class="stage"
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the image.
        tabIndex={0}
        aria-label={t("Image")}
        {...{ onWheel, onClick, ...swipe }}
        onMouseDown={() => {
          draggedPx.current = 0;
        }}
        onMouseMove={drag}
      >
        <img
          key={image.url}
          src={image.url}
          alt={image.alt}
          draggable={false}
          class={widthPx ? "zoomed" : undefined}
          style={{ width: widthPx ? `${widthPx}px` : "" }}
        />
      </section>
      <div class="dialog-actions">
        {images.length > 1 && (
          <div class="toolbar">
            <IconButton icon={ChevronLeft} label={t("Previous image")} onClick={() => move(-1)} />
            <span role="status">
              {index + 1} / {images.length}
            </span>
            <IconButton icon={ChevronRight} label={t("Next image")} onClick={() => move(1)} />
          </div>
        )}
        <div class="toolbar">
          <IconButton icon={ZoomOut} label={t("Zoom out")} onClick={() => zoomTo(factor / ZOOM_STEP)} />
          <IconButton icon={ZoomIn} label={t("Zoom in")} onClick={() => zoomTo(factor * ZOOM_STEP)} />
        </div>
        {image.actions}
      </div>
    </Dialog>
  );
}
