import { defineConfig, type LaunchOptions } from "@playwright/test";

const WHOLE_BROWSER = /notifications\.spec/;

const launch = (program: string): LaunchOptions => ({
  executablePath: process.env.CHROMIUM ?? `/usr/lib/chromium/${program}`,
  args: [
    "--no-sandbox",
    "--disable-gpu",
    "--host-resolver-rules=MAP *.localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  ],
});

export default defineConfig({
  testDir: "browser",
  testMatch: process.env.WAGGLE_BENCH_SCALE ? "*.bench.ts" : "*.spec.ts",
  outputDir: "build/browser",
  // Each worker has its own server. Benchmarks need the machine for themselves.
  workers: process.env.WAGGLE_BENCH_SCALE ? 1 : 2,
  forbidOnly: true,
  timeout: 120_000,
  expect: { timeout: 15_000 },
  reporter: "list",
  use: {
    actionTimeout: 15_000,
    locale: "en-US",
    timezoneId: "UTC",
    viewport: { width: 1280, height: 800 },
    screenshot: "only-on-failure",
    // A service worker hides requests from `page.route`. The tests of the installed app allow it.
    serviceWorkers: "block",
  },
  // The headless shell opens no windows, which makes it much cheaper. It cannot show notifications.
  projects: [
    { name: "shell", grepInvert: WHOLE_BROWSER, use: { launchOptions: launch("chromium-headless-shell") } },
    { name: "browser", grep: WHOLE_BROWSER, use: { launchOptions: launch("chromium") } },
  ],
});
