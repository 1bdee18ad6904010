// Runs the tours of WebKit and Firefox, both at once.

import { defineConfig } from "@playwright/test";
import base from "../playwright.config";

export default defineConfig({
  ...base,
  testDir: ".",
  outputDir: "../build/engines",
  projects: [{ name: "engines", testMatch: "*.tour.ts", fullyParallel: true }],
});
