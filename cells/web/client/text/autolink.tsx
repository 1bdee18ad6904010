// Finds web addresses, email addresses and emoticons in plain text.

import { type ComponentChild, h } from "preact";
import { addressIn, EMAIL, WEB_ADDRESS } from "./addresses";
import { Link } from "./inline";

/** How many more elements a message may create. The rest of its text stays plain. */
export interface Budget {
  spans: number;
}

const SPANS_MAX = 1500;
/** Each may also be written with a nose, as in `:-)`. */
const EMOTICONS: Record<string, string> = {
  ":)": "🙂",
  ":(": "😞",
  ";)": "😉",
  ":D": "😄",
  ":P": "😛",
  ";P": "😜",
  ":O": "😮",
  ":/": "😕",
  ":|": "😐",
  ":'(": "😢",
};
const EMOTICON = String.raw`(?<!\S)(?::-?[)(DPO/|]|;-?[)P]|:'\()(?=[.,!?)]{0,3}(?!\S))`;
let pattern: RegExp | undefined;

export const newBudget = (): Budget => ({ spans: SPANS_MAX });

function element([found, web, email]: RegExpMatchArray): ComponentChild {
  if (web) {
    const address = addressIn(web);
    const url = /^w/i.test(address) ? `https://${address}` : address;
    return [address && h(Link, { url, children: address }), web.slice(address.length)];
  }
  if (email) return <Link url={`mailto:${email}`}>{email}</Link>;
  return (
    <span class="emoji" title={found}>
      {EMOTICONS[found.replace("-", "").toUpperCase()]}
    </span>
  );
}

export function autolinked(text: string, budget: Budget): ComponentChild {
  if (!/[:;@]|www\./i.test(text)) return text;
  pattern ??= new RegExp(`(${WEB_ADDRESS})|(${EMAIL})|${EMOTICON}`, "gi");
  const parts: ComponentChild[] = [];
  let end = 0;
  for (const match of text.matchAll(pattern)) {
    if (budget.spans-- <= 0) break;
    parts.push(text.slice(end, match.index), element(match));
    end = match.index + match[0].length;
  }
  return [...parts, text.slice(end)];
}
