// Reads and changes the filters in a query's text, which is the only state of a search.

/** Text in quotation marks is one term, whatever it contains. */
const TERM = /(?:["“„«「][^"”“»」]*["”“»」]?|\S)+/g;

const termsOf = (query: string): string[] => query.match(TERM) ?? [];
const isFilter = (term: string, name: string): boolean => term.toLowerCase().startsWith(`${name}:`);

export const searchPath = (query: string): string => `/client/search?q=${encodeURIComponent(query)}`;

export const filterOf = (query: string, name: string): string =>
  termsOf(query)
    .find((term) => isFilter(term, name))
    ?.slice(name.length + 1) ?? "";

/** An empty value removes the filter. */
export const withFilter = (query: string, name: string, value: string): string =>
  [...termsOf(query).filter((term) => !isFilter(term, name)), value && `${name}:${value}`].join(" ").trim();

/** Turns `from:@Ada Lovelace` into `from:@ada`, which is one term. The longest matching name wins. */
export function withHandles(query: string, people: [fullName: string, handle: string][]): string {
  const shorten = (part: string): string => {
    const [found] = people
      .filter(([name]) => name.includes(" ") && `${part} `.toLowerCase().startsWith(`${name.toLowerCase()} `))
      .sort(([a], [b]) => b.length - a.length);
    return found ? found[1] + part.slice(found[0].length) : part;
  };
  return query
    .split(/(?<=\b(?:from|in):@)/i)
    .map((part, index) => (index ? shorten(part) : part))
    .join("");
}

/** Splits off the filter that is being typed at the end. Only a person's name may have spaces. */
export function openFilter(query: string): { before: string; name: string; value: string } | undefined {
  const [, before = "", name, value = ""] = query.match(/^(.*\s-?|-?)([a-z]+):(@[^:]*[^:\s]|[^\s:]*)$/i) ?? [];
  return name ? { before, name: name.toLowerCase(), value } : undefined;
}

const DATE_FILTER = /^(-?(?:before|after|on|during):)(\d\d?)([./])(\d\d?)\3(\d{4})$/i;
const MONTHS = 12;

/** Rewrites dates such as `01/03/2027` in the locale's order as `2027-03-01`. The server would read the month first. */
export function withIsoDates(query: string, locale: string): string {
  const parts = new Intl.DateTimeFormat(locale).formatToParts().map(({ type }) => type);
  const putsDayFirst = parts.indexOf("day") < parts.indexOf("month");

  return query.replace(TERM, (term) => {
    const [, filter, first = "", , second = "", year] = term.normalize("NFKC").match(DATE_FILTER) ?? [];
    if (!filter) return term;

    // A number that can be no month decides by itself.
    const isDayFirst = Number(first) > MONTHS || (putsDayFirst && Number(second) <= MONTHS);
    const [month, day] = isDayFirst ? [second, first] : [first, second];
    return `${filter}${year}-${month.padStart(2, "0")}-${day.padStart(2, "0")}`;
  });
}
