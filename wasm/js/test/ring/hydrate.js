// The browser's half of `hydrated.html`.
import { StrictMode, createElement } from "react";
import { hydrateRoot } from "react-dom/client";
import { hydrate } from "svelte";
import { createSSRApp } from "vue";
import { Ring as ReactRing } from "./example/Ring.jsx";
import SvelteRing from "./example/Ring.svelte";
import VueRing from "./example/Ring.vue";

hydrateRoot(document.getElementById("react"), createElement(StrictMode, null, createElement(ReactRing)));
createSSRApp(VueRing).mount("#vue");
hydrate(SvelteRing, { target: document.getElementById("svelte") });
