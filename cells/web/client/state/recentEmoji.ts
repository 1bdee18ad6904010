// The emoji that the user has chosen or reacted with last in this browser.

import { load, save } from "./storage";

const FAVOURITES = ["+1", "white_check_mark", "eyes", "tada", "heart", "joy", "pray", "rocket"];

/** Returns their names without skin tones, the latest first. Common ones fill the list. */
export const recentEmoji = (): string[] =>
  [...new Set([...(load<string[]>("emoji") ?? []), ...FAVOURITES])].slice(0, FAVOURITES.length);

export function rememberEmoji(name: string): void {
  save("emoji", [...new Set([name.replace(/::skin-tone-\d$/, ""), ...recentEmoji()])].slice(0, FAVOURITES.length));
}
