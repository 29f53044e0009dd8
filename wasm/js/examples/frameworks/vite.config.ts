import { svelte } from "@sveltejs/vite-plugin-svelte";
import react from "@vitejs/plugin-react";
import vue from "@vitejs/plugin-vue";
import { defineConfig } from "vite";

// raftbare needs no configuration. Your application needs only the plugin of its framework.
export default defineConfig({
  plugins: [react({ include: /\.[jt]sx$/ }), vue(), svelte({ configFile: false })],
  build: { rolldownOptions: { input: ["index.html", "react/index.html", "vue/index.html", "svelte/index.html"] } },
});
