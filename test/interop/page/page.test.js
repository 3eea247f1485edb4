// One walk through the web page. The tests run in order, and later ones use the groups of earlier ones.

/** @import { Browser, Page } from "playwright-core" */
/** @import { Target } from "./processes.js" */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { complaints, inspect, launch, openTab, quick } from "./browser.js";
import { bin, leaderAt, paste, run, scratch, start, startCluster, startDev, stopAll } from "./processes.js";

const failingKey = "customer-42";

/** @type {Browser} */ let browser;
/** @type {Page} */ let page;
/** @type {Target} */ let target;
/** @type {Record<string, ReturnType<typeof start>>} */ const workers = {};

/** @param {string[]} args */
const runClient = (...args) => run("page-client", target.bootstrap, ...args);
/** @param {string[]} args */
const startClient = (...args) => start("page-client", target.bootstrap, ...args);
/** @param {string} name */
const link = (name) => page.getByRole("link", { name, exact: true });
/** @param {string} name */
const press = (name) => page.getByRole("button", { name }).click();
/** @param {string} selector @param {string | RegExp} hasText */
const sees = (selector, hasText) => page.locator(selector, { hasText }).first().waitFor();
/** @param {string} selector @param {string | RegExp} hasText */
const seesNo = (selector, hasText) => page.locator(selector, { hasText }).first().waitFor({ state: "detached" });

/** @param {string} name */
async function openGroup(name) {
  await link("Groups").click();
  await link(name).press("Enter"); // a click could miss, as new groups move the rows
  await sees("h2", "Offsets");
}

/** Opens a group with fields of the daemon's response replaced, for states that would take minutes to reach. @param {string} name @param {object} fields */
async function openEdited(name, fields) {
  await page.route(`**/v1/groups/${name}`, async (route) => route.fulfill({ json: { ...await (await route.fetch()).json(), ...fields } }));
  await openGroup(name);
}

/** @param {string} key */
async function find(key) {
  await page.getByLabel("Who has this key?").fill(key);
  await page.keyboard.press("Enter");
}

/** Runs the command in an element as it is printed, and returns its output. @param {string} selector @param {string} hasText */
async function pasteFrom(selector, hasText) {
  return (await paste(String(await page.locator(selector, { hasText }).first().locator(".command code").textContent()))).stdout;
}

/** Inspects a screen that would otherwise change while it is measured. @param {string} screen */
async function inspectPaused(screen) {
  await press("Freeze");
  await inspect(page, screen).finally(() => press("Unfreeze"));
}

/** A user of lanes is not expected to know the daemon's own terms, neither in the text nor in a tooltip. */
async function speaksPlainly() {
  const text = await page.locator("main").evaluate((main) =>
    [/** @type {HTMLElement} */ (main).innerText, ...[...main.querySelectorAll("[title]")].map((element) => element.getAttribute("title"))].join("\n"));
  assert.doesNotMatch(text, /\b(slots?|leases?|frontiers?|watermark|(un)?guarded|home|hand-?over|ranges?)\b/i);
}

/** Saves the screen from its top to the end of a card. @param {string} file @param {string} card */
async function pictureUpTo(file, card) {
  await page.evaluate(() => scrollTo(0, 0));
  await page.mouse.move(0, 0);
  const box = await page.getByRole("region", { name: card, exact: true }).boundingBox();
  assert(box);
  const margin = 14; // less than the gap to the next card
  const clip = { x: 0, y: 0, width: box.width + 2 * box.x, height: box.y + box.height + margin };
  await page.screenshot({ path: join(bin, "screenshots", file), fullPage: true, clip, caret: "initial" });
}

describe("the page", () => {
  before(async () => {
    browser = await launch();
    target = await (quick ? startDev() : startCluster());
    page = await openTab(browser, target.url);
    await Promise.all([runClient("topic", "orders", "2"), runClient("topic", "payments", "3")]);
  });

  after(async () => {
    await browser?.close();
    await stopAll();
  });

  test("says how to begin, and shows groups as they come", async () => {
    await sees(".empty", /No groups yet.*bootstrap.servers=\S+:\d+/);
    startClient("produce", "orders");
    startClient("consume", "orders", "billing", "billing-service");
    for (const name of ["east", "north", "west"]) workers[name] = startClient("work", "orders", "fulfilment", name, failingKey);
    await runClient("commit", "orders", "0", "nightly-export");
    await sees("tr", /fulfilmentStablerange 3.*orders/);
    await sees("tr", /billingStableclassic 1.*orders/);
    await inspectPaused("groups");
    await link("Empty 1").click();
    await seesNo("tr", "billing");
    await sees("tr", "nightly-export");
  });

  test("shows the nodes and Kafka", async () => {
    await link("Cluster").click();
    await sees("tr", /Node \dleader/);
    await sees(".badge", /^reachable/);
    assert.equal(await page.locator("tbody tr").count(), target.peers.length + 1);
    await sees("p", quick ? "There is only one voter" : "The cluster goes on if one voter fails");
    await sees("[data-label='Raft address']", quick ? "none without a cluster" : /:\d+$/);
    await inspect(page, "cluster");
  });

  test("shows views with their readers and their spread, and why one does not serve", async () => {
    await link("Views").click();
    await sees(".empty", "No views yet");
    await pasteFrom(".empty", "No views yet"); // creates orders.x8
    await Promise.all(["clicks", "retired"].map((topic) => runClient("topic", topic, "1")));
    await runClient("fill", "clicks", "1000", "400");
    for (const [topic, factor, ...flags] of [["payments", "8", "--listed"], ["clicks", "512"], ["retired", "2"]]) {
      await run("coordinatord", "views", "create", `${topic}.x${factor}`, "--of", topic, "--factor", factor, ...flags, "--bootstrap", target.bootstrap);
    }
    await Promise.all([runClient("topic", "payments", "4"), runClient("delete", "retired"), runClient("commit", "orders.x8", "0", "backfill")]);
    const members = ["orders.x8", "clicks"].map((topic) => startClient("consume", topic, "analytics", `analytics-${topic}`));
    await link("Groups").click();
    await sees("tr", /^analyticsStableclassic 2/); // only one of the two reads the view
    await link("Views").click();
    await page.reload();
    /** @param {string} view */
    const block = (view) => `[aria-label="${view}"]`;
    await sees(block("orders.x8"), /serving.*2 → 16.*is the fullest, with 1\.\d × the mean/);
    assert.equal(await page.locator(`${block("orders.x8")} .bar`).count(), 16);
    await sees(`${block("orders.x8")} tr:has-text("analytics") [data-label=Members]`, /^1$/);
    await sees(`${block("orders.x8")} tr:has-text("analytics") [data-label=Lag]`, /^~?\d/);
    await sees(`${block("orders.x8")} tr`, /^backfill0~?[1-9].* behind$/);
    await sees(block("clicks.x512"), /1,000 in all.*limits the speed-up to 2\.5 of 512.*No group reads/);
    const heights = await page.locator(`${block("clicks.x512")} .bar`).evaluateAll((bars) => bars.map((bar) => bar.getBoundingClientRect().height));
    const [tallest, second] = heights.sort((a, b) => b - a);
    assert(heights.length === 128 && tallest > 20 * second, "the hot key's bar stands out among many partitions");
    await sees(block("payments.x8"), /listed.*has no records/);
    if (!quick) { // these may take a metadata refresh
      await sees(block("payments.x8"), /4 → 32.*has grown/);
      await sees(block("retired.x2"), /not serving.*does not exist/);
    }
    await inspectPaused("views");
    const unmeasured = { view: "clicks.x512", readers: [], readers_total: 0, readers_error: "the leader is new" };
    await page.route("**/v1/views/clicks.x512", (route) => route.fulfill({ json: unmeasured }));
    await page.reload();
    await sees(`${block("clicks.x512")} .readers`, /^ReadersNot known: the leader is new\.$/);
    await page.unroute("**/v1/views/clicks.x512");
    for (const member of members) member.kill();
    await link("backfill").press("Enter");
    await sees(".tiles", /^Lag~?[1-9][\d,]*records.* behind/);
    await page.getByRole("img", { name: /^Records since .*: peak [1-9]/ }).waitFor();
  });

  test("marks estimated and unknown lag, and plots it with its gaps", async () => {
    const records = Array.from({ length: 120 }, (_, i) => (i >= 30 && i < 40 ? undefined : Math.max(0, 48_000 - 1200 * Math.abs(i - 90))));
    const history = records.map((n, i) => ({ time: new Date(Date.now() - 5000 * (119 - i)).toISOString(), records: n, seconds: n && n / 200 }));
    await openEdited("billing", { lag_records: 13_200, lag_seconds: 66, lag_estimated: true, lag_history: history });
    await sees(".tiles", "Lag~13,200records, estimated, 66 s behind");
    await sees(".trend", "Recordspeak 48,000");
    await sees(".trend", "Age of the oldestpeak 4 min");
    const line = String(await page.locator(".trend .line").first().getAttribute("d"));
    assert.equal(line.split("M").length - 1, 2, "the line is broken where the lag was unknown");
    assert.match(line, / 7\d[.\d]*,0 /, "the peak is at three quarters of the time");
    await inspectPaused("lag");
    await openEdited("billing", { lag_records: undefined, lag_error: "Kafka does not answer", lag_history: undefined });
    await sees(".tiles", "LagunknownKafka does not answer");
    await sees(".empty", "No measurements yet");
    await page.unrouteAll({ behavior: "wait" });
  });

  test("shows a classic group, and finds its keys", async () => {
    await openGroup("billing");
    await sees("tr", /billing-service leader.*orders: 0–1/);
    await find("customer-7");
    await sees(".answer", /Ownerbilling-service-.*Seen at offset/);
    await link("By lag").click();
    await sees("[aria-current]", "By lag");
    await inspectPaused("classic-group");
    await page.getByLabel("Encoding").selectOption("hex");
    await find("xyz");
    await sees(".answer", /not hexadecimal: each byte takes two of the digits 0-9 and a-f, as in 00ff$/);
    await page.getByRole("spinbutton").fill("9");
    await find("ff");
    await sees(".answer", "no partition 9");
    await page.goBack();
    await sees(".answer", "not hexadecimal");
    assert.equal(await page.getByLabel("Who has this key?").inputValue(), "xyz");
  });

  test("shows a consumer group, and the target of a member that waits", async () => {
    const first = startClient("match", "orders.*", "audit");
    await openGroup("audit");
    await sees(".tiles", /epoch \d.*Assignoruniform/);
    await sees("tr", /regex .*orders: 0–1$/);
    await find("customer-7");
    await sees(".answer", /Ownerkgo \(\S+\)Host127\.0\.0\.1Partition/);
    first.kill("SIGKILL");
    const second = startClient("match", "orders.*", "audit");
    await sees("tr", /nonetarget orders: \d$/);
    await sees(".badge", "Reconciling");
    if (!quick) await inspectPaused("consumer-group");
    second.kill();
  });

  test("shows a streams group, and the progress of a warm-up", async () => {
    await Promise.all(["visits", "counts-store-changelog"].map((topic) => runClient("topic", topic, "2")));
    await runClient("fill", "counts-store-changelog", "48000", "0");
    const first = startClient("stream", "visits", "counts", "first");
    await openGroup("counts");
    await sees("[data-key=first] [data-label=Active]", "0_0–0_1");
    const second = startClient("stream", "visits", "counts", "second");
    await sees("[data-key=second] [data-label=Warm-up]", /^0_\d 25 %18,000 behind, takes over at 10,000$/);
    await sees(".tiles", "Active tasks20 standbys, 1 warm-up");
    if (!quick) await inspectPaused("warm-up");
    for (const thread of [first, second]) thread.kill();
  });

  test("shows the tasks of a streams group in every role and state", async () => {
    /** @param {number} partition @param {string} role @param {object} more */
    const task = (partition, role, more = {}) => ({ task: `0_${partition}`, subtopology: "0", partition, role, state: "assigned", ...more });
    /** @param {string} id @param {object[]} tasks */
    const thread = (id, tasks) => ({
      member_id: id, client_id: `counts-${id}-StreamThread-1`, host: "/127.0.0.1", assignment: [], last_heard: new Date().toISOString(),
      streams: { epoch: 4, process_id: `process-${id}`, endpoint: `${id}:8080`, tasks },
    });
    await openEdited("billing", {
      streams: { acceptable_recovery_lag: 10_000, statuses: [{ name: "MISSING_INTERNAL_TOPICS", detail: "<b>counts-changelog</b> is missing." }] },
      members: [
        thread("a", [...[0, 1, 2, 5].map((n) => task(n, "active")), task(3, "active", { state: "revoking" }), task(4, "standby")]),
        thread("b", [task(4, "active"), task(3, "active", { state: "pending" }), task(0, "warm-up", { offset: 20_000, end_offset: 80_000, lag: 60_000 }),
          task(1, "warm-up", { offset: 79_000, end_offset: 80_000, lag: 1000 }), task(2, "warm-up")]),
      ],
    });
    await sees(".notice", "MISSING_INTERNAL_TOPICS: <b>counts-changelog</b> is missing.");
    await sees(".tiles", "Active tasks61 standby, 3 warm-ups");
    await sees("[data-key=a] [data-label=Active]", /^0_0–0_2, 0_5 0_3 revoking$/);
    await sees("[data-key=a] [data-label=Standby]", "0_4");
    await sees("[data-key=b] [data-label=Warm-up]", /^0_0 25 %60,000 behind, takes over at 10,0000_1 98 %caught up0_2 no progress reported yet$/);
    assert.equal(await page.getByLabel("Progress of 0_0").getAttribute("value"), "25");
    await inspectPaused("streams-group");
    await page.unrouteAll({ behavior: "wait" });
  });

  test("keeps typed text and focus while the data changes", async () => {
    await openGroup("nightly-export");
    const field = page.getByLabel("Who has this key?");
    await field.fill("half a k");
    await seesNo(".tiles", String(await page.locator(".tiles").textContent()));
    await page.keyboard.type("ey");
    assert.equal(await field.inputValue(), "half a key");
  });

  test("draws key ranges to scale, and points at the key that is stuck", async () => {
    const key = await (await fetch(`${target.url}v1/groups/fulfilment/key?topic=orders&key=${failingKey}`)).json();
    await openGroup("fulfilment");
    await sees(`[aria-label=orders-${key.partition}] .notice`, new RegExp(`Stuck for.*Slot ${key.slot_hex}`));
    await find(failingKey);
    await sees(".answer", key.slot_hex);
    const [all, marker, held] = await page.locator(".ranges:has(.marker)").evaluate((ranges) =>
      [ranges, ranges.querySelector(".marker"), ranges.querySelector(".held")].map((element) => element?.getBoundingClientRect().toJSON()));
    assert(Math.abs((marker.x - all.x) / all.width - key.slot / 2 ** 32) < 0.05, "the key is marked at its slot");
    assert(Math.abs(marker.x - held.x) < 10, "the frontier drops at the key");
    await page.locator("summary").first().press("Enter");
    await sees("details tr", /^00000000/);
    await sees("details .badge", "stuck");
    await inspectPaused("range-group");
    if (!quick) {
      await link("Groups").click();
      await sees("tr", /fulfilment.*stuck/);
    }
  });

  test("shows the ranges of a killed worker wait, and then move", async () => {
    await openGroup("fulfilment");
    await sees(".owner", /^west-/);
    workers.west.kill("SIGKILL");
    await sees(".notice", /Waiting.*west-.*silent/);
    await inspectPaused("worker-killed");
    await seesNo(".range", /west-|nobody/);
    for (const name of ["east-", "north-"]) await sees(".owner", name);
    await sees(".tiles", "Workers6");
    await page.screenshot({ path: join(bin, "screenshots", "ranges-moved.png"), caret: "initial" });
  });

  test("draws lanes, and says why a member gets none", async (t) => {
    // With balancing, the division would follow the backlogs of the moment, and could leave a partition whole.
    for (const group of ["shipping", "mixed"]) await run("coordinatord", "lanes", "enable", group, "--no-balance", "--bootstrap", target.bootstrap);
    for (const group of ["shipping", "mixed"]) await runClient("commit", "orders", "0", group);
    const members = [1, 2, 3, 4, 5, 6, 7, 8].map((n) => `shipping-${n}`);
    const consumers = [
      ...members.map((member) => startClient("consume", "orders", "shipping", member)),
      ...[1, 2, 3, 4].map(() => startClient("consume", "orders", "mixed", "kgo")), // franz-go's default client id, which the producer has too
    ];
    t.after(() => consumers.forEach((consumer) => consumer.kill()));
    await link("Groups").click();
    await sees("tr", /shippingStablelanes 8/);
    await openGroup("shipping");
    await sees(".tiles", /Lanes\d+in 2 partitions/);
    await sees(".tiles", /Members8more than \d+ would not help/);
    await sees("p", /^On the daemon: a consumer that connects directly to Kafka gets no partitions/);
    for (const member of members) {
      await sees("tr", new RegExp(`${member}.*orders: \\S+ \\(lanes? 1\\d\\d`));
      await sees("[aria-label=Lanes] .owner", new RegExp(`^lane 1\\d\\d · ${member}lag `));
    }
    const member = await page.locator("tr", { hasText: /shipping-1.*orders: / }).textContent();
    assert.equal(member?.match(/shipping-1-/g)?.length, 1, "a member's id is shown once");
    await sees(".tiles", /^Lag\d{2,3}records/); // it has caught up
    await pictureUpTo("page.png", "Lanes");
    await find("customer-7");
    await sees(".answer", /Ownershipping-\d.*Lane1\d\d/);
    await page.locator("summary", { hasText: "lanes" }).first().press("Enter");
    await sees("details tr", /^lane 1\d\d[.\d]+ % of the keysshipping-\d/);
    await run("coordinatord", "keys", "park", "shipping", "--key", "customer-7", "--bootstrap", target.bootstrap);
    await sees("[aria-label='Parked keys'] tr", /orders-\dkey hash \w{8}.*operator.*days left/);
    await sees("[aria-label=Offsets] .badge", /\d parked/);
    assert.match(await pasteFrom(".notice", "1 key parked"), /"customer-7"$/m);
    await sees(".answer", "Stateparked");
    await sees("[aria-label=Lanes] .notice", "No consumer reads the striped part: its key is parked.");
    await speaksPlainly();
    await inspectPaused("lanes");
    const steer = (/** @type {string[]} */ ...args) => run("coordinatord", ...args, "--bootstrap", target.bootstrap);
    await sees("[aria-label='Order, rate and retries']", /by key; records without one stay in order.*no limit.*wait for an operator/);
    await steer("lanes", "enable", "shipping", "--max-rate", "500", "--retry-after", "1h");
    await sees("[aria-label='Order, rate and retries']", /at most 500 records a second.*are retried after 60 min/);
    await sees("[aria-label='Parked keys'] tr", /scheduled in .*0 of 1 have failed/);
    await steer("keys", "retry", "shipping", "--all");
    await steer("lanes", "enable", "shipping", "--order-by", "none");
    await sees("[aria-label='Order, rate and retries']", /Ordernone/);
    assert.equal(await page.locator("[aria-label=Whois], .marker").count(), 0, "a key has no owner");
    await steer("groups", "pause", "shipping", "--reason", "<b>migration");
    await sees(".notice", /Paused:.*\(<b>migration\).*groups resume/);
    await inspectPaused("lanes-steered");
    await pasteFrom(".notice", "Paused:");
    await seesNo(".notice", "Paused:");
    await openGroup("mixed");
    await sees(".notice", /Lanes:.*client\.id/);
    await sees("tr", /kgo.*client\.id/);
    await speaksPlainly();
    await inspectPaused("lanes-collision");
    await page.goto(`${target.url}#groups?problems=mixed`);
    assert.match(await pasteFrom("[aria-label='Needs attention'] li", "lanes withheld mixed"), /client\.id/);
  });

  test("begins with the groups that need attention, and says when they are not known", async () => {
    const [group, list] = ["<i>night's shift", "[aria-label='Needs attention']"];
    await runClient("topic", "jobs", "1");
    await runClient("fill", "jobs", "10", "0");
    await runClient("commit", "jobs", "0", group);
    await run("coordinatord", "lanes", "enable", group, "--bootstrap", target.bootstrap);
    await run("coordinatord", "keys", "park", group, "--partition", "0", "--offset", "0", "--bootstrap", target.bootstrap);
    const filtered = `${target.url}#groups?problems=shift`; // the consumers that earlier tests have killed may fill the first page
    await page.goto(filtered);
    await sees(`.heading + ${list} li`, `parked ${group}`);
    const command = await page.locator(`${list} li`, { hasText: group }).locator("code").textContent();
    assert.match(String(command), / --daemon \S+$/);
    assert.match((await paste(String(command))).stdout, /^jobs +0 +0 /m);
    await inspectPaused("attention");
    await link(`parked ${group}`).press("Enter");
    await sees("h2", "Parked keys");
    assert.match(await pasteFrom(".notice", "1 key parked"), /^jobs +0 +0 /m);
    await page.goto(filtered);
    await sees(`${list} li`, group);
    await run("coordinatord", "keys", "retry", group, "--all", "--bootstrap", target.bootstrap);
    await seesNo(`${list} li`, group);

    for (const [response, text] of /** @type {const} */ ([
      [{ json: { items: [] } }, /No group needs attention\.$/],
      [{ json: { items: [], unknown: ["Kafka is away"] } }, /^Needs attentionNot known: Kafka is away$/],
      [{ status: 503, json: { error: "no leader" } }, /^Needs attentionNot known: no leader$/],
    ])) {
      await page.route("**/v1/attention?*", (route) => route.fulfill(response));
      await page.reload();
      await sees(list, text);
    }
    const unguarded = { group: "billing", problem: "unguarded", detail: "Kafka is away", next: "coordinatord groups describe --group billing" };
    await page.route("**/v1/attention?*", (route) => route.fulfill({ json: { items: [unguarded], omitted: 300 } }));
    await page.goto(`${target.url}#groups`);
    await sees(`${list} li`, /^rollback not safe billing/);
    assert.match(await pasteFrom(`${list} p`, "There are 300 more"), /leader/i);
    await page.unroute("**/v1/attention?*");
    await run("coordinatord", "groups", "delete", group, "--bootstrap", target.bootstrap);
  });

  test("shows the factor of a scaled application", async () => {
    await runClient("commit", "orders", "0", "counter");
    const topology = join(scratch, "topology.txt");
    writeFileSync(topology, "Sub-topology: 0 Source: in (topics: [orders]) --> none");
    await run("coordinatord", "streams", "scale", "counter", "--factor", "4", "--topology", topology, "--bootstrap", target.bootstrap);
    await link("Groups").click();
    await sees("tr", /counter.*factor 4/);
    await openGroup("counter");
    await sees(".badge", "factor 4");
    await sees("p", /^On the daemon: .*returns to Kafka only by streams undo/);
  });

  test("shows any name as text, and any offset with all its digits", async () => {
    const markup = `"><img src=x onerror=alert(1)>`;
    const names = ["<script>alert(1)</script>", "a/b?c=d&e#f%2F+ g", ".", "..", "__proto__", "注文 🛒", "w".repeat(2000)];
    const worker = startClient("work", "orders", markup, markup, "");
    await runClient("commit", "orders", "9007199254740993", ...names, "left\u202eright\n");
    for (const name of [...names, "left\\u202eright\\u000a"]) {
      await openGroup(name);
      assert.equal(await page.locator("h1").textContent(), name);
      await sees("tr", `metadata ${name}9,007,199,254,740,993`);
    }
    await openGroup(markup);
    await sees(".owner", markup);
    await find(markup);
    await sees(".answer", markup);
    assert.equal(await page.locator("main img, main script").count(), 0);
    await link("Groups").click();
    await sees("tr", /wwwEmptyclassic/);
    await inspectPaused("names");
    worker.kill();
  });

  // The daemon's clock for stalls cannot be hastened, so these groups start together, and each test waits while the others' time passes.
  describe("raises an alarm only where a record waits in vain", () => {
    const alarm = /Stuck for|[Ss]talled:/;
    /** @type {ReturnType<typeof start>[]} */
    const consumers = [];
    /** The seconds of the first duration in a text, rounded down. @param {string | null} text */
    const secondsIn = (text) => {
      const [, n, unit] = String(text).match(/(\d+) (s|min)\b/) ?? [];
      return unit === "min" ? 60 * Number(n) : Number(n);
    };

    before(async () => {
      await Promise.all(["letters", "invoices"].map((topic) => runClient("topic", topic, "1")));
      await Promise.all([runClient("fill", "letters", "10", "10"), runClient("fill", "invoices", "10", "0")]);
      await Promise.all([runClient("commit", "orders", "0", "parking"), runClient("commit", "letters", "0", "quiet")]);
      for (const group of ["parking", "quiet"]) await run("coordinatord", "lanes", "enable", group, "--bootstrap", target.bootstrap);
      consumers.push(startClient("hang", "invoices", "hanging", "hanging", "customer-9"));
      for (const n of [1, 2, 3]) {
        consumers.push(startClient("consume", "orders", "parking", `parking-${n}`), startClient("hang", "letters", "quiet", `quiet-${n}`, "customer-0"));
      }
    });

    after(() => consumers.forEach((consumer) => consumer.kill()));

    test("shows only the park while all other keys go on", async () => {
      await page.goto(`${target.url}#group?name=parking`);
      await sees(".tiles", /Lanes\d+in \d partition/);
      await run("coordinatord", "keys", "park", "parking", "--key", "customer-7", "--bootstrap", target.bootstrap);
      await sees(".notice", "1 key parked");
      const age = page.locator("[aria-label='Parked keys'] [data-label=Parked]");
      while (secondsIn(await age.textContent()) < 45) { // longer than the page takes to name a stall
        assert.deepEqual(await page.locator(".notice", { hasText: alarm }).allTextContents(), []);
        await sleep(500);
      }
      await sees("[aria-label='Parked keys'] [data-label=Waiting]", /[1-9]/);
    });

    test("does not count the quiet time before a record", async () => {
      await page.goto(`${target.url}#group?name=quiet`);
      await sees(".tiles", /Lag0records.*Lanes\d+in 1 partition/);
      const began = performance.now();
      await runClient("fill", "letters", "1", "0");
      const text = await page.locator(".notice", { hasText: alarm }).first().textContent();
      assert(secondsIn(text) <= Math.ceil((performance.now() - began) / 1000), `the stall is older than its record: ${text}`);
      await speaksPlainly();
    });

    test("lists a consumer that hangs at the last record", async () => {
      await page.goto(`${target.url}#group?name=hanging`);
      await sees(".notice", /[Ss]talled:.*invoices-0 has stood at offset 9/);
      assert.match(await pasteFrom(".notice", "talled:"), /keys park --group hanging/);
      await page.goto(`${target.url}#groups?problems=hanging`);
      await sees("[aria-label='Needs attention'] li", /hanging.*invoices\/0 has stood at offset 9/);
    });
  });

  test("counts the lag of a stopped group, and finds each key's own position", async () => {
    await runClient("topic", "parcels", "1");
    await runClient("fill", "parcels", "3000", "0");
    await runClient("commit", "parcels", "500", "sorting");
    await page.goto(`${target.url}#group?name=sorting`);
    await sees(".tiles", /^Lag2,500records, .* behind/);
    await sees("[aria-label=Offsets] tr", /^parcels-0.*5003,0002,500/);

    await run("coordinatord", "lanes", "enable", "sorting", "--bootstrap", target.bootstrap);
    await run("coordinatord", "keys", "park", "sorting", "--partition", "0", "--offset", "506", "--bootstrap", target.bootstrap);
    const consumer = startClient("consume", "parcels", "sorting", "sorter");
    await sees(".tiles", /^Lag0records/);
    await find("customer-2999");
    await sees(".answer", /Ownersorter-.*Lane\d+.*Offsets behind0/);
    const lane = String(await page.locator(".answer div:has(> dt:text-is('Lane')) dd").textContent());
    await page.getByLabel("Partition or lane").fill(lane);
    await Promise.all([page.waitForResponse((response) => response.url().endsWith(`partition=${lane}`) && response.ok()), find("customer-2999")]);
    await sees(".answer", new RegExp(`Partitionparcels-0Lane${lane}`));

    consumer.stdin.end(); // it leaves the group
    await sees(".heading .badge", "Empty");
    await page.getByLabel("Partition or lane").fill("");
    await find("customer-2999");
    await sees(".answer", /Ownernobody.*Committed3,000Offsets behind0/);
    await find("customer-506");
    await sees(".answer", /StateparkedCommitted50\dOffsets behind2,(500|49\d)/);
    await speaksPlainly();
    await inspectPaused("stopped-group");
  });

  if (!quick) {
    test("marks the killed leader on both other daemons, and goes on showing lag and keys", async () => {
      await runClient("topic", "refunds", "1");
      await runClient("fill", "refunds", "700", "0");
      await runClient("commit", "refunds", "100", "refunding");
      const [leader, other] = await leaderAt(target.url) === target.peers[1].id ? target.peers.toReversed() : target.peers;
      if (await leaderAt(target.url) !== leader.id) await run("coordinatord", "cluster", "transfer", String(leader.id), "--daemon", target.bootstrap);
      await page.goto(`${target.url}#group?name=refunding`);
      await sees(".tiles", /^Lag600records/);
      await sees("[role=status]", "Live");

      process.kill(leader.pid, "SIGKILL");
      const alert = new RegExp(`^Node ${leader.id} is down. One more failure stops the cluster`);
      await sees("[role=alert] .notice", alert);
      await sees("[role=status]", "Degraded");
      await runClient("commit", "refunds", "450", "refunding");
      await sees(".tiles", /^Lag250records/);
      await find("customer-7");
      await sees(".answer", /Partitionrefunds-0.*Committed450Offsets behind250/);
      await link("Cluster").click();
      await sees("tr", new RegExp(`^Node ${leader.id}voterdown`));
      await sees("tr", /^Node \dleaderup/);
      await inspectPaused("node-down");
      const tab = await openTab(browser, other.url); // one of the two is a follower
      await tab.locator("[role=alert] .notice", { hasText: alert }).waitFor();
      await tab.close();

      await target.restart(leader);
      await sees("tr", new RegExp(`^Node ${leader.id}voterup`));
      await sees("[role=status]", "Live");
    });
  }

  test("says what does not exist", async () => {
    await page.goto(`${target.url}#group?name=missing`);
    await sees(".notice", "there is no group missing");
    await page.goto(`${target.url}#constructor?%`);
    await sees("h1", "Not found");
  });

  test("pages through 100,000 groups, and loads only those on the screen", async () => {
    await runClient("groups", "orders", "tenant-", "100000");
    const described = new Set();
    /** @type {Promise<number>[]} */
    const listed = [];
    page.on("request", (request) => request.url().includes("/tenant-") && described.add(request.url()));
    page.on("response", (response) => /v1\/groups(\?|$)/.test(response.url()) && listed.push(response.json().then((body) => body.groups?.length ?? 0, () => 0)));
    await link("Groups").click();
    await sees(".tiles", /Groups100,0\d\d/);
    await sees(".choice", /Empty 100,0\d\d/);
    const filter = page.getByLabel("Filter groups");
    await filter.fill("TENANT");
    await sees(".pager", "1–20 of 100,000");
    await page.getByLabel("Pages of groups").getByRole("link", { name: "Next" }).click();
    await sees("tr", /tenant-00039.*orders/);
    await page.reload();
    await sees(".pager", "21–40 of 100,000");
    assert.equal(await page.locator("tbody tr").count(), 20);
    assert(described.size <= 40, `${described.size} groups were described`);
    if (!quick) await inspectPaused("thousands");
    await page.getByLabel("Pages of groups").getByRole("link", { name: "Previous" }).click();
    await sees("tr", /tenant-00000.*orders/);
    await filter.fill("tenant-9999");
    await sees("tr", /tenant-99990.*orders/);
    await page.keyboard.type("9"); // the field has kept its focus
    await seesNo("tr", "tenant-99990");
    await sees("tr", /tenant-99999.*orders/);
    await page.keyboard.type("9");
    await sees(".empty", "No groups match the filter");
    assert.equal(Math.max(...await Promise.all(listed)), 20);
    await page.goto(`${target.url}#groups?groups.page=bad!`);
    await sees(".notice", "cursor is not one");
  });

  test("says when the daemon hangs or is dead, and recovers by itself", async () => {
    await openGroup("billing");
    if (!quick) {
      process.kill(target.pid, "SIGSTOP");
      await sees("[role=status]", "Disconnected").finally(() => process.kill(target.pid, "SIGCONT"));
      await sees("[role=status]", "Live");
    }
    process.kill(target.pid, "SIGKILL");
    await sees("[role=alert]", /The daemon does not answer. The data below is from \d/);
    await sees(".stale", "billing-service");
    await inspect(page, "daemon-away");
    await target.restart();
    await sees("[role=status]", "Live");
    await seesNo(".notice", /does not answer|Out of date/);
  });

  if (!quick) {
    test("says when the cluster has lost its majority", async () => {
      for (const { pid } of target.peers) process.kill(pid, "SIGKILL");
      await sees("[role=alert]", /not ready.*leader/);
      await sees("[role=alert] .notice", /^Node \d is down. Node \d is down. This daemon reaches no majority/);
      await sees(".notice", "Out of date");
      await inspectPaused("no-leader");
    });
  }

  test("loads without the token, asks for it, and names its file in commands", async () => {
    const [token, file] = ["0123456789abcdef0123456789abcdef+/=", join(scratch, "token")];
    writeFileSync(file, token, { mode: 0o600 });
    const { url, bootstrap } = await startDev("--http-token-file", file);
    await page.close();
    page = await openTab(browser, url);
    await page.getByLabel("Token").fill("wrong");
    await press("Unlock");
    await sees("[role=alert]", "refused the token");
    await inspect(page, "token");
    await page.getByLabel("Token").fill(token);
    await press("Unlock");
    await sees(".empty", "No groups yet");
    assert.equal(page.url(), url);
    await page.reload();
    await sees(".empty", "No groups yet");
    await run("page-client", bootstrap, "topic", "jobs", "1");
    start("page-client", bootstrap, "consume", "jobs", "night", "night");
    await sees("tr", /^nightStable/);
    await run("coordinatord", "groups", "pause", "night", "--bootstrap", bootstrap);
    assert.match(await pasteFrom("[aria-label='Needs attention'] li", "night"), /paused/i);
    await link("night").press("Enter");
    await pasteFrom(".notice", "Paused:");
    await seesNo(".notice", "Paused:");
    assert(!(await page.content()).includes(token), "the token itself is not shown");
    await press("Forget token");
    await sees("h1", "Token required");
    assert.equal(await page.evaluate(() => sessionStorage.length + localStorage.length), 0);
  });

  test("has thrown nothing, and has loaded nothing from elsewhere", () => assert.deepEqual(complaints, []));

  test("cannot parse a string as markup", () => assert.rejects(page.evaluate(() => (document.body.innerHTML = "<b>")), /TrustedHTML/));
});
