// The frame around the screens: navigation, the daemon's health, the token prompt, and all event listeners.

/** @import { Child } from "./dom.js" */
import * as api from "./api.js";
import { clusterScreen, nodesAlert } from "./cluster.js";
import { h, patch } from "./dom.js";
import { moment } from "./format.js";
import { groupScreen } from "./group.js";
import { groupsScreen } from "./groups.js";
import * as poll from "./poll.js";
import { linkWith, param, route } from "./route.js";
import { viewsScreen } from "./views.js";
import { badge, empty, heading, notice } from "./widgets.js";

/** @type {Map<string, { tab: string, render: () => Child[] }>} */
const screens = new Map([
  ["groups", { tab: "Groups", render: groupsScreen }],
  ["group", { tab: "Groups", render: groupScreen }],
  ["views", { tab: "Views", render: viewsScreen }],
  ["cluster", { tab: "Cluster", render: clusterScreen }],
]);
const notFound = { tab: "", render: () => [heading("Not found"), empty("There is no such screen.")] };
const renderDelayMs = 50; // responses come in bursts

let shown = "";
let renderPending = false;

function render() {
  const { status } = api.cluster();
  const locked = status === 401;
  const screen = screens.get(route().screen) ?? notFound;
  const [state, ...alerts] = locked ? [badge("plain", "Locked")] : health();
  const key = status === undefined ? "" : locked ? "token" : `${route().screen} ${param("name")}`;
  const content = status === undefined ? empty("Loading…") : locked ? tokenPrompt() : screen.render();
  patch(document.body, h("body", {},
    topBar(screen.tab, state, locked),
    h("main", {}, h("div.alerts", { role: "alert" }, alerts), h(`div.screen.${status === 0 ? "stale" : ""}`, { "data-key": key }, content))));
  poll.sweep();
  document.title = [status === 0 && "Disconnected", document.querySelector("h1")?.textContent, "coordinatord"].filter(Boolean).join(" · ");
  if (key !== shown && (shown || locked)) {
    document.querySelector(locked ? "input" : "h1")?.focus(); // tells a screen reader of the new screen
    scrollTo(0, 0);
  }
  shown = key;
}

/** @param {string} current the tab @param {Child} state @param {boolean} locked */
function topBar(current, state, locked) {
  const tabs = ["Groups", "Views", "Cluster"].map((tab) => h("a", { href: `#${tab.toLowerCase()}`, "aria-current": tab === current && "page" }, tab));
  return h("header.top", {},
    h("a.brand", { href: "#groups" }, h("img", { src: "static/icon.svg", alt: "", width: 22, height: 22 }), "coordinatord"),
    h("nav", { "aria-label": "Screens" }, tabs),
    h("div.session", {},
      h("span", { role: "status" }, state),
      !locked && h("button", { id: "pause", title: "Stops or resumes the updates of this page" }, poll.isPaused() ? "Unfreeze" : "Freeze"),
      !locked && poll.hasToken() && h("button", { id: "forget" }, "Forget token")));
}

/** Returns the badge for the top bar, followed by the alerts. @returns {Child[]} */
function health() {
  const [cluster, readiness, kafka] = [api.cluster(), api.readiness().data, api.kafka().data];
  if (cluster.error) {
    const age = cluster.time ? `The data below is from ${moment(cluster.time)}. ` : "";
    const title = cluster.status ? `The daemon refuses the page: ${cluster.error}.` : "The daemon does not answer.";
    return [badge("bad", "Disconnected"), notice("bad", title, age + (poll.isPaused() ? "Unfreeze the page to try again." : "The page keeps trying."))];
  }
  if (!readiness) return [badge("plain", "Connecting")];
  const missing = nodesAlert(cluster.data);
  const serving = missing ? badge("warn", "Degraded") : badge("good", "Live");
  return [
    poll.isPaused() ? badge("warn", "Frozen") : readiness.ready ? serving : badge("bad", "Not ready"),
    missing,
    !readiness.ready && notice("bad", "The daemon is not ready:", readiness.reasons.join("; ")),
    kafka?.error && notice("warn", "Kafka does not answer:", kafka.error),
    kafka?.problem && notice("warn", "Clients cannot reach all brokers:", kafka.problem),
  ];
}

function tokenPrompt() {
  return h("form.card.token", { id: "token" },
    heading("Token required"),
    h("p.muted", {}, "Enter the content of the daemon's ", h("code", {}, "--http-token-file"), ". The token is kept in this tab only."),
    h("label", {}, "Token", h("input", {
      type: "password", name: "token", required: true, autocomplete: "current-password", pattern: "[ -~]*", title: "A token has only ASCII characters.",
    })),
    poll.hasToken() && h("p.notice.bad", { role: "alert" }, "The daemon refused the token."),
    h("button.primary", {}, "Unlock"));
}

document.addEventListener("click", ({ target }) => {
  if (!(target instanceof HTMLButtonElement) || target.form) return;
  if (target.id === "pause") poll.togglePause();
  if (target.id === "forget") poll.setToken("");
  render();
});

document.addEventListener("input", ({ target }) => {
  if (!(target instanceof HTMLInputElement) || !target.dataset.filter) return;
  const list = target.dataset.filter;
  history.replaceState(null, "", linkWith({ [list]: target.value || undefined, [`${list}.page`]: undefined }));
  render();
});

document.addEventListener("submit", (event) => {
  event.preventDefault();
  const form = /** @type {HTMLFormElement} */ (event.target);
  const fields = Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value)]));
  if (form.id === "token") poll.setToken(fields.token.trim());
  else location.hash = linkWith(fields);
  poll.reload();
  render();
});

addEventListener("hashchange", () => {
  render();
  // After Back, the fields have to show the URL's values again instead of what was typed.
  for (const form of document.forms) form.reset();
  for (const input of document.querySelectorAll("input")) input.value = input.defaultValue;
});

poll.start(() => {
  if (renderPending) return;
  renderPending = true;
  setTimeout(() => {
    renderPending = false;
    render();
  }, renderDelayMs);
});
render();
