// `assemble.js ENGINE TSC TARGET`, for `cargo xtask web`: puts the package and the example together with the built engine.

import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";

const OPTIONS = "--strict --allowJs --target es2022 --module nodenext --declaration --emitDeclarationOnly --skipLibCheck";
const ENGINE_FILES = ["engine.js", "engine_bg.wasm"];

const [engine, tsc, target] = process.argv.slice(2);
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

// Last, because `--http-files` ignores a `.gz` that is older than its file.
for (const folder of [join(packed, "src"), app]) {
  for (const name of loadedFiles(folder)) writeFileSync(join(folder, `${name}.gz`), gzipSync(readFileSync(join(folder, name)), { level: 9 }));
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
