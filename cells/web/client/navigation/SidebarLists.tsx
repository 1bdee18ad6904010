// The scrolling part of the sidebar, with a button at each edge beyond which there are unread conversations.

import { ArrowDown, ArrowUp } from "lucide";
import type { ComponentChildren, JSX, RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { holdOrder } from "../state/sidebar";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";

type Side = "above" | "below";

/** Returns the unread rows of which less than half is visible, nearest first. */
function unreadRows(list: HTMLElement, side: Side): Element[] {
  // The browser skips the layout inside a row that is off the screen. Measuring its link would force that.
  const rows = [...list.querySelectorAll(".sidebar-row > .unread")].flatMap((link) => link.parentElement ?? []);
  if (rows.length === 0) return [];
  const edges = list.getBoundingClientRect();
  return (side === "above" ? rows.reverse() : rows).filter((row) => {
    const { top, height } = row.getBoundingClientRect();
    return side === "above" ? top + height / 2 < edges.top : top + height / 2 > edges.bottom;
  });
}

const hasMention = (row: Element): boolean => Boolean(row.querySelector(".badge"));

function UnreadBeyond({ scroller, side }: { scroller: RefObject<HTMLElement | null>; side: Side }): JSX.Element {
  const [count, setCount] = useState(0);
  const [isMentioned, setMentioned] = useState(false);
  useEffect(() => {
    const list = scroller.current;
    if (!list) return;
    let frame = 0;
    const measure = (): void => {
      frame ||= requestAnimationFrame(() => {
        const rows = unreadRows(list, side);
        frame = 0;
        setCount(rows.length);
        setMentioned(rows.some(hasMention));
      });
    };
    const [changes, sizes] = [new MutationObserver(measure), new ResizeObserver(measure)];
    changes.observe(list, { subtree: true, childList: true });
    sizes.observe(list);
    list.addEventListener("scroll", measure);
    return () => {
      changes.disconnect();
      sizes.disconnect();
      cancelAnimationFrame(frame);
    };
  }, []);
  const reveal = (event: Event): void => {
    const rows = scroller.current ? unreadRows(scroller.current, side) : [];
    const row = rows.find(hasMention) ?? rows[0];
    row?.scrollIntoView({ block: "center" });
    // The button may disappear now. Only a keyboard gives it the focus.
    if (document.activeElement === event.currentTarget) row?.querySelector("a")?.focus();
  };
  return (
    <div class={`unread-beyond ${side}`}>
      {count > 0 && (
        <button
          type="button"
          class={isMentioned ? "mentioned" : undefined}
          onMouseDown={(event) => event.preventDefault()}
          onClick={reveal}
        >
          <Icon of={side === "above" ? ArrowUp : ArrowDown} size={14} />
          {side === "above" ? t("{count} unread above", { count }) : t("{count} unread below", { count })}
          {isMentioned && (
            <span role="img" aria-label={t("with a message for you")}>
              @
            </span>
          )}
        </button>
      )}
    </div>
  );
}

export function SidebarLists({ children }: { children: ComponentChildren }): JSX.Element {
  const scroller = useRef<HTMLDivElement>(null);
  return (
    <>
      <UnreadBeyond scroller={scroller} side="above" />
      <div class="sidebar-lists" ref={scroller} onPointerMove={holdOrder} onPointerDown={holdOrder}>
        {children}
      </div>
      <UnreadBeyond scroller={scroller} side="below" />
    </>
  );
}
