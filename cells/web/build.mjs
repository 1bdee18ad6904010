// Builds dist/, which the server embeds.
//
//   node build.mjs            writes dist/ and the English catalogue
//   node build.mjs --check    fails unless both are what the source gives
//   node build.mjs --tests    compiles the SDK's tests into build/, and the client's into build/client/

import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { build } from "esbuild";
import { gemoji } from "gemoji";
import { englishTexts, translations } from "./catalogue.mjs";

process.chdir(import.meta.dirname);

/**
 * Returns the emoji by category, each as its character, its names and its search words. The names are Slack's, and then
 * GitHub's, unless Slack gives those to another emoji.
 */
function emoji() {
  const slack = JSON.parse(readFileSync("node_modules/emoji-datasource/emoji.json", "utf8"));
  const taken = new Set(slack.flatMap((one) => one.short_names));
  const plain = (char) => char.replaceAll("\ufe0f", "");
  const github = new Map(gemoji.map((one) => [plain(one.emoji), one]));

  const categories = {};
  for (const { category, unified, short_names: names } of slack.toSorted((a, b) => a.sort_order - b.sort_order)) {
    // These are the skin tones.
    if (category === "Component") continue;

    const char = String.fromCodePoint(...unified.split("-").map((digits) => Number.parseInt(digits, 16)));
    const { names: aliases = [], tags = [] } = github.get(plain(char)) ?? {};
    const all = [...names, ...aliases.filter((name) => !taken.has(name))];
    categories[category] ??= [];
    categories[category].push([char, all.join(" "), tags.join(" ")]);
  }
  return JSON.stringify(categories);
}

/** CLDR's locale for each language that has a catalogue. */
const CLDR_LOCALES = { de: "de", es: "es", fr: "fr", ja: "ja", "pt-BR": "pt", "zh-CN": "zh" };

/**
 * Returns a file for each language, with the name and the search words of each emoji.
 * @param {string} standard the result of `emoji`
 * @returns {[string, string][]}
 */
function emojiNames(standard) {
  const chars = Object.values(JSON.parse(standard)).flatMap((entries) => entries.map(([char]) => char));
  const read = (path) => JSON.parse(readFileSync(`node_modules/cldr-annotations-full/${path}`, "utf8"));

  return Object.entries(CLDR_LOCALES).map(([language, locale]) => {
    const { annotations } = read(`annotations/${locale}/annotations.json`).annotations;
    const names = chars.flatMap((char) => {
      const { tts: [name] = [], default: words = [] } = annotations[char.replaceAll("\ufe0f", "")] ?? {};
      return name ? [[char, [name, words.join(" ")]]] : [];
    });
    return [`locale-${language}-emoji.json`, JSON.stringify(Object.fromEntries(names))];
  });
}

/** Returns the licence notices of the packages that have code or data in the bundle. */
function licenses(inputs) {
  const folder = /node_modules\/((?:.*node_modules\/)?(?:@[^/]+\/)?[^/]+)/;
  const names = inputs.flatMap((path) => path.match(folder)?.[1] ?? []);
  const notice = (name) => {
    const file = readdirSync(`node_modules/${name}`).find((file) => /^licen[cs]e/i.test(file));
    if (!file) throw new Error(`the package ${name} has no licence file`);
    const innermost = name.split("node_modules/").at(-1);
    return `==== ${innermost} ====\n\n${readFileSync(`node_modules/${name}/${file}`, "utf8").trim()}\n`;
  };
  const data = ["cldr-annotations-full", "emoji-datasource", "gemoji", "pdfjs-dist"];
  return [...new Set([...names, ...data].map(notice))].sort().join("\n");
}

const readPdfjs = (path) => readFileSync(`node_modules/pdfjs-dist/${path}`, "utf8");
const PDFJS_FOLDER = `pdfjs-${JSON.parse(readPdfjs("package.json")).version}/`;

/** Returns PDF.js as it is published, so its files change only with its version. The legacy build has polyfills. */
function pdfjs() {
  return Object.entries({
    "pdf.js": "legacy/build/pdf.min.mjs",
    "worker.js": "legacy/build/pdf.worker.min.mjs",
    "jbig2_nowasm_fallback.js": "wasm/jbig2_nowasm_fallback.js",
    "jbig2-license.txt": "wasm/LICENSE_JBIG2",
    "jbig2-wrapper-license.txt": "wasm/LICENSE_PDFJS_JBIG2",
    "openjpeg_nowasm_fallback.js": "wasm/openjpeg_nowasm_fallback.js",
    "openjpeg-license.txt": "wasm/LICENSE_OPENJPEG",
    "openjpeg-wrapper-license.txt": "wasm/LICENSE_PDFJS_OPENJPEG",
  }).map(([name, path]) => [PDFJS_FOLDER + name, readPdfjs(path)]);
}

const builtNames = () => readdirSync("dist", { recursive: true }).filter((name) => statSync(`dist/${name}`).isFile());

const BUNDLING = {
  define: { PDFJS_FOLDER: JSON.stringify(`/${PDFJS_FOLDER}`) },
  external: [`/${PDFJS_FOLDER}*`],
  outdir: "dist",
  bundle: true,
  minify: true,
  format: "esm",
  target: "es2022",
  legalComments: "none",
  banner: { js: "/* Third-party licences: /licenses.txt */" },
  metafile: true,
  write: false,
};

/**
 * Builds the client's scripts. The first screen needs only app.js, so it loads while nodes run different versions.
 * A script that is loaded on demand has a hash in its name, so it never runs with another version's app.js.
 */
async function clientScripts() {
  const main = "client/main.tsx";
  const { outputFiles, metafile } = await build({ ...BUNDLING, entryPoints: [main], splitting: true });
  // The administration area imports the entry point. esbuild therefore moves all of that into one shared chunk.
  const [path, { imports }] = Object.entries(metafile.outputs).find(([, { inputs }]) => main in inputs);
  if (imports.some(({ kind }) => kind === "import-statement")) {
    throw new Error(`app.js was split up. A module that is loaded on demand must import ${main}.`);
  }
  const files = outputFiles
    .map((file) => [basename(file.path), file.text].map((text) => text.replaceAll(basename(path), "app.js")))
    .filter(([name]) => name !== "main.js");
  return { files, inputs: metafile.inputs };
}

/** The files that a start without a network needs, apart from the page. */
const OFFLINE_FILES = /^(app\.|RichInput-|markdownScript-|chunk-|emoji\.json|icon.*\.svg)/;
/** The worker caches these when a page first asks for them. */
const CATALOGUES = /^locale-/;

/**
 * Builds the service worker. It has the hashes of its files, so browsers see a new worker when any of them changes.
 * @param {Map<string, string | Buffer>} built
 * @returns {Promise<string>}
 */
async function serviceWorker(built) {
  const hash = (content) => createHash("sha256").update(content).digest("base64");
  const hashesOf = (pattern) => {
    const names = [...built.keys()].filter((name) => pattern.test(name)).sort();
    return Object.fromEntries(names.map((name) => [`/${name}`, `sha256-${hash(built.get(name))}`]));
  };
  const hashes = { files: hashesOf(OFFLINE_FILES), catalogues: hashesOf(CATALOGUES) };
  const name = hash(JSON.stringify(hashes) + built.get("index.html"));
  const define = { RELEASE: JSON.stringify({ name, ...hashes }) };
  const { outputFiles } = await build({ ...BUNDLING, entryPoints: ["worker/main.ts"], format: "iife", define });
  return outputFiles[0].text;
}

/** Returns the content of dist/ by file name. */
async function bundle() {
  const client = await clientScripts();
  const { outputFiles, metafile } = await build({
    ...BUNDLING,
    entryPoints: [
      { in: "client/styles/app.css", out: "app" },
      { in: "client/admin/admin.css", out: "admin" },
      { in: "console/main.tsx", out: "console" },
      { in: "console/styles/console.css", out: "console" },
    ],
  });
  const files = new Map([
    ...client.files,
    ...pdfjs(),
    ...translations(englishTexts()),
    ...outputFiles.map((file) => [basename(file.path), file.text]),
    ...readdirSync("client/static").map((name) => [name, readFileSync(`client/static/${name}`)]),
    ["console.html", readFileSync("console/console.html", "utf8")],
    ["emoji.json", emoji()],
    ...emojiNames(emoji()),
    ["licenses.txt", licenses(Object.keys({ ...client.inputs, ...metafile.inputs }))],
  ]);
  return files.set("worker.js", await serviceWorker(files));
}

const CATALOGUE = "client/locales/en.json";
/** @type {() => string} */
const catalogue = () => `${JSON.stringify({ texts: englishTexts() }, null, 2)}\n`;

if (process.argv[2] === "--tests") {
  const options = { outdir: "build", bundle: true, format: "esm", platform: "node", packages: "external" };
  await build({ entryPoints: ["sdk/test/*.test.ts"], ...options });
  // The libraries are bundled too, because they hold state that each test needs afresh.
  const client = { ...options, outdir: "build/client", packages: "bundle", mainFields: ["module", "main"] };
  rmSync(client.outdir, { recursive: true, force: true });
  // These scripts import the entry point, which no test may run.
  await build({
    entryPoints: ["client/test/*.test.ts", "client/test/modules.ts"],
    ...client,
    external: ["./highlight", "../text/markdownScript"],
  });
} else if (process.argv[2] === "--check") {
  const files = await bundle();
  const present = new Map(builtNames().map((name) => [name, readFileSync(`dist/${name}`)]));
  const names = new Set([...files.keys(), ...present.keys()]);
  const stale = [...names].filter(
    (name) => !files.has(name) || !present.get(name)?.equals(Buffer.from(files.get(name))),
  );
  if (readFileSync(CATALOGUE, "utf8") !== catalogue()) stale.push(CATALOGUE);
  if (stale.length > 0) {
    console.error(`dist/ does not match the source (${stale.join(", ")}). Run \`npm run build\` in cells/web.`);
    process.exit(1);
  }
} else {
  const files = await bundle();
  writeFileSync(CATALOGUE, catalogue());
  mkdirSync("dist", { recursive: true });
  for (const name of builtNames()) if (!files.has(name)) rmSync(`dist/${name}`);
  for (const [name, text] of files) {
    mkdirSync(dirname(`dist/${name}`), { recursive: true });
    writeFileSync(`dist/${name}`, text);
  }
}
