// The languages that a code block can name.

export const LANGUAGES =
  "bash c cpp csharp css diff go ini java javascript json kotlin markdown php python ruby rust sql swift typescript xml yaml".split(
    " ",
  );
const ALIASES = "c++ cs html js jsx kt md py rb rs sh toml ts tsx yml".split(" ");

export const isLanguage = (name: string): boolean => LANGUAGES.includes(name) || ALIASES.includes(name);
