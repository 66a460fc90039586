// `assemble.js ENGINE TSC TARGET QUALITY`, for `cargo xtask web`: puts the package and the example together with the built engine.
// QUALITY is that of Brotli, from 0 to 11.

import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { copyFileSync, mkdirSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, constants, gzipSync } from "node:zlib";

const OPTIONS = "--strict --allowJs --target es2022 --module nodenext --declaration --emitDeclarationOnly --skipLibCheck";
const ENGINE_FILES = ["engine.js", "engine_bg.wasm"];

const [engine, tsc, target, quality] = process.argv.slice(2);
const root = fileURLToPath(new URL("../../..", import.meta.url));
const [source, packed, app] = [join(root, "clients/js-replica"), join(target, "dhlrs-replica"), join(target, "field-app")];
for (const folder of [packed, app]) rmSync(folder, { recursive: true, force: true });

copy(source, packed, ["package.json", "README.md", ...filesOf(source, "src")]);
copy(root, packed, ["LICENSE-APACHE", "LICENSE-MIT"]);
copy(engine, join(packed, "src"), ENGINE_FILES);
execFileSync(tsc, ["src/index.js", ...OPTIONS.split(" "), "--outDir", "types"], { cwd: packed, stdio: "inherit" });

copy(join(root, "examples/field-app"), app);
copy(engine, join(app, "dhlrs"), ENGINE_FILES);
writeFileSync(join(app, "files.json"), JSON.stringify(["./", ...loadedFiles(app)], null, 1));

// Last, because `--http-files` ignores a compressed copy that is older than its file.
const params = { [constants.BROTLI_PARAM_QUALITY]: Number(quality), [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS };
/** @type {Record<string, Record<string, Buffer>>} By hash, because both folders have the module, whose best Brotli takes half a minute. */
const compressed = {};
for (const folder of [join(packed, "src"), app]) {
  for (const name of loadedFiles(folder)) {
    const content = readFileSync(join(folder, name));
    // Browsers accept Brotli only over TLS or on loopback, so gzip is needed too.
    const copies = (compressed[hash("sha256", content)] ??= { br: brotliCompressSync(content, { params }), gz: gzipSync(content, { level: 9 }) });
    for (const [extension, bytes] of Object.entries(copies)) writeFileSync(join(folder, `${name}.${extension}`), bytes);
  }
}

/** @type {(folder: string) => string[]} The files that a browser loads. */
function loadedFiles(folder) {
  return filesOf(folder).filter((name) => !name.endsWith(".ts"));
}

/** @type {(from: string, to: string, names?: string[]) => void} */
function copy(from, to, names = filesOf(from)) {
  for (const name of names) {
    mkdirSync(dirname(join(to, name)), { recursive: true });
    copyFileSync(join(from, name), join(to, name));
  }
}

/** @type {(folder: string, below?: string) => string[]} Sorted, and also behind symbolic links. */
function filesOf(folder, below = ".") {
  if (!statSync(join(folder, below)).isDirectory()) return [below];
  return readdirSync(join(folder, below)).sort().flatMap((name) => filesOf(folder, `${below}/${name}`));
}
