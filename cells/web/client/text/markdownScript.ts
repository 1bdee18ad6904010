// The entry point of the Markdown script, which is loaded on demand. Only apps' messages need it.

import "../main";

export { Markdown } from "./Markdown";
