/**
 * Rethrows an error from loading a module. If a Content Security Policy has refused the module, the new error names the
 * source to allow: browsers name none, or `'unsafe-eval'`, which also lets the page run any text as JavaScript.
 */
export function explainPolicy(error: unknown): never {
  const isRefused = error instanceof WebAssembly.CompileError && /Content Security Policy|\bCSP\b/i.test(error.message);
  if (!isRefused) throw error;
  throw new WebAssembly.CompileError(
    "the Content Security Policy forbids WebAssembly: add 'wasm-unsafe-eval' to its script-src",
  );
}
