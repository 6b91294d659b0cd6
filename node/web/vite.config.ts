import { existsSync, readFileSync } from "node:fs";
import { defineConfig, type Plugin } from "vite";
import lock from "./package-lock.json" with { type: "json" };

/** Lists the bundled libraries with their licences. */
const licences: Plugin = {
  name: "licences",
  generateBundle() {
    const notices = Object.entries(lock.packages).flatMap(([path, it]) => {
      if ("dev" in it || !("license" in it)) return [];
      const text = existsSync(`${path}/LICENSE`) ? readFileSync(`${path}/LICENSE`, "utf8") : "";
      return `${path.replace("node_modules/", "")} ${it.version}: ${it.license}\n\n${text}`;
    });
    this.emitFile({ type: "asset", fileName: "licenses.txt", source: notices.join("\n") });
  },
};

/** The generated code has its Protobuf descriptors in Base64, which compresses badly. */
const descriptors: Plugin = {
  name: "descriptors",
  transform: (code) =>
    code.replace(/(?<=fileDesc\()"([\w+/=]+)"/, (_, base64: string) => `btoa(${JSON.stringify(atob(base64))})`),
};

// The file names are fixed, because `node/cli/src/web/assets.rs` lists them. The worker is a second entry point, so that
// it shares the Protobuf code with the page.
export default defineConfig({
  plugins: [licences, descriptors],
  resolve: { tsconfigPaths: true },
  build: {
    target: ["chrome123", "firefox128", "safari17.5"],
    modulePreload: { polyfill: false },
    rolldownOptions: {
      input: { app: "index.html", worker: "src/feed/worker.ts" },
      output: { entryFileNames: "[name].js", chunkFileNames: "shared.js", assetFileNames: "app[extname]" },
    },
  },
});
