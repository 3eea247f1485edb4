// Headless Chromium, and the checks that every screen has to pass.

/** @import { Browser, Page } from "playwright-core" */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import axe from "axe-core";
import { chromium } from "playwright-core";
import { bin } from "./processes.js";

export const quick = process.env.PAGE === "quick";

const viewports = { desktop: { width: 1280, height: 1080 }, phone: { width: 375, height: 740 } };
const looks = /** @type {const} */ ([["desktop", "light"], ["phone", "dark"], ["desktop", "dark"], ["phone", "light"]]);

/** Exceptions, violations of the content security policy, dialogs, and requests to other origins, of all tabs. @type {string[]} */
export const complaints = [];

export function launch() {
  const names = ["chromium", "chromium-browser", "google-chrome"];
  const candidates = (process.env.PATH ?? "").split(delimiter).flatMap((dir) => names.map((name) => join(dir, name)));
  const executablePath = process.env.CHROMIUM ?? candidates.find(existsSync);
  assert(executablePath, "make page needs Chromium: install it (apt-get install chromium), or set CHROMIUM to its path");
  return chromium.launch({ executablePath, args: ["--disable-gpu", "--disable-quic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"] });
}

/** @param {Browser} browser @param {string} url */
export async function openTab(browser, url) {
  const page = await browser.newPage({ viewport: viewports.desktop });
  page.setDefaultTimeout(90_000);
  page.on("pageerror", (error) => complaints.push(error.stack ?? error.message));
  page.on("request", (request) => request.url().startsWith(url) || complaints.push(`request to ${request.url()}`));
  page.on("dialog", (dialog) => complaints.push(`dialog ${dialog.message()}`) && dialog.dismiss());
  page.on("console", (message) => {
    const failedApiCall = /\/(v1\/|readyz)/.test(message.location().url); // the page shows these itself
    // Chromium fetches the icon again at times of its own, also while a test has killed the daemon.
    const unreachableIcon = message.location().url.endsWith("/icon.svg") && /ERR_(CONNECTION_|EMPTY_RESPONSE)/.test(message.text());
    if (message.type() === "error" && !failedApiCall && !unreachableIcon) complaints.push(`${message.text()} (${message.location().url})`);
  });
  await page.addInitScript(axe.source);
  await page.goto(url);
  return page;
}

/** Checks accessibility and width at both sizes and in both color schemes, and saves screenshots. @param {Page} page @param {string} screen */
export async function inspect(page, screen) {
  /** @type {string[]} */
  const faults = [];
  for (const [size, colorScheme] of quick ? looks.slice(0, 2) : looks) {
    const name = `${screen}-${size}-${colorScheme}`;
    await page.setViewportSize(viewports[size]);
    await page.emulateMedia({ colorScheme });
    await page.screenshot({ path: join(bin, "screenshots", `${name}.png`), fullPage: true, caret: "initial" });
    /** @type {axe.Result[]} */
    const violations = await page.evaluate(`axe.run({ resultTypes: ["violations"], preload: false }).then((result) => result.violations)`);
    faults.push(...violations.map(({ id, nodes }) => `${name}: ${id}: ${nodes[0].html} ${nodes[0].failureSummary}`));
    if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth)) faults.push(`${name}: scrolls sideways`);
  }
  await page.setViewportSize(viewports.desktop);
  await page.emulateMedia({ colorScheme: "light" });
  assert.deepEqual(faults, []);
}
