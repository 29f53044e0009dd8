// The server's half of `hydrated.html`.
import { createElement } from "react";
import { renderToString } from "react-dom/server";
import { render } from "svelte/server";
import { createSSRApp } from "vue";
import { renderToString as renderVue } from "vue/server-renderer";
import { Ring as ReactRing } from "./example/Ring.jsx";
import SvelteRing from "./example/Ring.svelte";
import VueRing from "./example/Ring.vue";

export const rings = `
  <div id="react">${renderToString(createElement(ReactRing))}</div>
  <div id="vue">${await renderVue(createSSRApp(VueRing))}</div>
  <div id="svelte">${render(SvelteRing).body}</div>`;
