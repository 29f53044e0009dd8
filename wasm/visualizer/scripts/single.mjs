// Makes one file of what Vite has built: node scripts/single.mjs DIST FILE
//
// The script and the style sheet are inlined. The Content Security Policy allows only these two, by their hashes.
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

const [dist, file] = process.argv.slice(2);
if (dist === undefined || file === undefined) throw new Error("usage: node scripts/single.mjs DIST FILE");
const assets = join(dist, "assets");
const names = readdirSync(assets);

/** @param {string} extension */
function only(extension) {
  const [found, ...others] = names.filter((name) => name.endsWith(extension));
  if (found === undefined || others.length > 0)
    throw new Error(`one ${extension} was expected in ${assets}, not ${names}`);
  // A browser normalizes line endings before it computes the hash.
  return readFileSync(join(assets, found), "utf8").replaceAll("\r\n", "\n");
}

/** @param {string} text */
const hash = (text) => `'sha256-${createHash("sha256").update(text).digest("base64")}'`;
// A string in the script can contain `</script`, which would end the element.
const script = only(".js").replaceAll("</script", "<\\/script");
const style = only(".css");
if (names.length !== 2) throw new Error(`the page would miss some of ${names}`);

const policy = [
  "default-src 'none'",
  `script-src ${hash(script)} 'wasm-unsafe-eval'`,
  `style-src ${hash(style)}`,
  "img-src data:",
  "worker-src blob:", // the checker of recordings, which is inside
  "connect-src data: 'self'", // the module, which is inside, and a running cluster
  "base-uri 'none'",
  "form-action 'none'",
].join("; ");

const page = readFileSync(join(dist, "index.html"), "utf8")
  .replace(/\s*<script type="module"[^>]*><\/script>/, "")
  .replace(/\s*<link rel="stylesheet"[^>]*>/, "")
  .replace("<head>", () => `<head>\n    <meta http-equiv="Content-Security-Policy" content="${policy}" />`)
  .replace("</head>", () => `  <style>${style}</style>\n  </head>`)
  .replace("</body>", () => `  <script type="module">${script}</script>\n  </body>`);
mkdirSync(dirname(file), { recursive: true });
writeFileSync(file, page);
console.log(`${file}: ${page.length} characters`);
