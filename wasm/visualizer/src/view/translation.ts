// A browser's translation replaces the text nodes of the page. Preact would go on updating the detached originals, and
// the page would keep its old sentences. So Preact gets no HTML text nodes: each text is the `textContent` of an
// element, and setting that property replaces whatever the translation has left there.

import { type ComponentChild, Fragment, type VNode, h, options, toChildArray } from "preact";

/** Preact sets no properties in SVG. Drawings opt out of translation instead: they have no room for longer words. */
const SVG_TEXTS = new Set(["text", "tspan", "title"]);

function isText(child: ComponentChild): boolean {
  return typeof child === "string" || typeof child === "number" || typeof child === "bigint";
}

/** Puts each run of texts into a span. All other children keep their indexes, by which Preact matches them. */
function wrapTexts(children: readonly ComponentChild[]): ComponentChild[] {
  return children.map((child, index) => {
    if (Array.isArray(child)) return wrapTexts(child);
    if (!isText(child)) return child;
    if (isText(children[index - 1])) return null;
    let end = index + 1;
    while (isText(children[end])) end += 1;
    const text = children.slice(index, end).join("");
    return text === "" ? null : h("span", null, text);
  });
}

function replaceTextNodes({ type, props }: VNode): void {
  const isElement = typeof type === "string";
  if (isElement ? SVG_TEXTS.has(type) : type !== Fragment) return;
  const children = toChildArray(props.children);
  if (!children.some(isText)) return;
  if (isElement && children.every(isText)) Object.assign(props, { children: null, textContent: children.join("") });
  else props.children = wrapTexts([props.children].flat());
}

/** Call this before the first render. */
export function supportTranslation(): void {
  const previous = options.vnode;
  options.vnode = (vnode) => {
    replaceTextNodes(vnode);
    previous?.(vnode);
  };
}
