const STYLES = [
  "fill",
  "stroke",
  "stroke-width",
  "stroke-dasharray",
  "stroke-linecap",
  "stroke-linejoin",
  "opacity",
  "font-size",
  "font-weight",
  "font-family",
  "text-anchor",
  "dominant-baseline",
  "fill-opacity",
] as const;

const MARGIN = 10;

/** A drawing of the page as a file that needs no style sheet. */
export function svgFile(drawn: SVGSVGElement, background: string): string {
  const copy = drawn.cloneNode(true) as SVGSVGElement;
  const [originals, copies] = [drawn, copy].map((root) => [root, ...root.querySelectorAll<SVGElement>("*")]);
  copies!.forEach((element, at) => {
    const style = getComputedStyle(originals![at]!);
    if (style.display === "none") element.remove();
    // The style sheet moves some texts. No attribute has the name of that property.
    if (style.translate !== "none")
      element.setAttribute("transform", `translate(${style.translate.replaceAll("px", "")})`);
    for (const name of STYLES) element.setAttribute(name, style.getPropertyValue(name));
    for (const name of ["class", "role", "tabindex"]) element.removeAttribute(name);
  });
  // On the page, parts of the drawing overflow its frame.
  const box = drawn.getBBox();
  const x = Math.floor(box.x) - MARGIN;
  const y = Math.floor(box.y) - MARGIN;
  const width = Math.ceil(box.width) + 2 * MARGIN;
  const height = Math.ceil(box.height) + 2 * MARGIN;
  const paper = document.createElementNS("http://www.w3.org/2000/svg", "rect");
  for (const [name, value] of Object.entries({ x, y, width, height, fill: background })) {
    paper.setAttribute(name, String(value));
  }
  copy.prepend(paper);
  copy.setAttribute("viewBox", `${x} ${y} ${width} ${height}`);
  copy.setAttribute("width", String(width));
  copy.setAttribute("height", String(height));
  return `${new XMLSerializer().serializeToString(copy)}\n`;
}
