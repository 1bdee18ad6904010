"""Draws groups of horizontal bars as SVG."""

from html import escape

WIDTH = 720
LABEL_WIDTH = 150
BAR_WIDTH_MAX = 480
ROW_HEIGHT = 22
LABELS = {
    "waggle": "Waggle",
    "unindexed": "Waggle, no search",
    "baseline": "Waggle, baseline",
    "nats": "nats-server",
    "jetstream": "JetStream",
    "centrifugo": "Centrifugo",
    "floor": "C floor",
}


def bars(panels: dict[str, dict[str, float]], ours: tuple[str, ...]) -> str:
    """Draws one panel for each title, each on its own linear scale. The bars in `ours` are coloured."""
    parts, top = [], 0
    for title, values in panels.items():
        top += ROW_HEIGHT + 10
        parts.append(f'<text x="10" y="{top - 6}" font-weight="600">{escape(title)}</text>')
        for name in (name for name in LABELS if name in values):
            width = max(1.0, BAR_WIDTH_MAX * values[name] / max(*values.values(), 1e-9))
            colour = "#e0a010" if name in ours else "#9aa3ad"
            shown = f"{values[name]:,.0f}" if values[name] >= 100 else f"{values[name]:.3g}"
            parts.append(f'<text x="{LABEL_WIDTH}" y="{top + 14}" text-anchor="end">{LABELS[name]}</text>')
            parts.append(f'<rect x="{LABEL_WIDTH + 8}" y="{top + 2}" width="{width:.0f}" height="16" fill="{colour}"/>')
            parts.append(f'<text x="{LABEL_WIDTH + 14 + width:.0f}" y="{top + 14}">{shown}</text>')
            top += ROW_HEIGHT
    size = f'width="{WIDTH}" height="{top + 10}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="13" fill="#1c2024">'
    return "\n".join([head, f'<rect {size} fill="#fff"/>', *parts, "</svg>\n"])
