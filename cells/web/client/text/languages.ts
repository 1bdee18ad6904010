// The languages that a code block can name. Any other word after an opening fence is the first line of the code.

export const LANGUAGES = `bash c cpp csharp css diff go graphql html ini java javascript json kotlin less lua
  makefile markdown objectivec perl php python r ruby rust scss shell sql swift toml
  typescript vbnet wasm xml yaml`.split(/\s+/);
const ALIASES = `c# c++ console cs golang js jsx kt md objc patch plaintext py rb rs sh text ts tsx txt yml
  zsh`.split(/\s+/);

export const isLanguage = (name: string): boolean => [...LANGUAGES, ...ALIASES].includes(name.toLowerCase());
