import { Suspense, createApp, h } from "vue";
import App from "./App.vue";

createApp(() => h(Suspense, () => h(App))).mount("#app");
