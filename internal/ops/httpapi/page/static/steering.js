// What an operator has chosen for a running group: its order, rate, policy for bad records, and pause.

/** @import { Group, Lanes, Pause } from "./types.js" */
import { groupCommand } from "./command.js";
import { h } from "./dom.js";
import { duration, number } from "./format.js";
import { badge, card, facts, name, notice } from "./widgets.js";

/** @param {Pause | undefined} pause */
export function pauseBadge(pause) {
  return pause && badge("warn", "paused");
}

/** @param {Group} group @param {number} now in Unix milliseconds */
export function pauseNotice(group, now) {
  const { pause } = group;
  if (!pause) return undefined;
  const reason = pause.reason ? ` (${pause.reason})` : "";
  const wait = pause.waits_for ? ` It waits: ${pause.waits_for}.` : "";
  const end = pause.until ? ["It ends with the command that has set it."] : ["To end it:", groupCommand("groups resume", group)];
  return notice("warn", "Paused:", [name(`for ${duration(now - Date.parse(pause.since))}${reason}.${wait} `), ...end]);
}

/** The header by which a group orders, if it does. @param {Lanes | undefined} lanes */
export function orderHeader(lanes) {
  return lanes?.order?.match(/^(?:spread,)?header:(.*)$/s)?.[1];
}

/** @param {Lanes} lanes */
export function optionsCard(lanes) {
  return card("Order, rate and retries", undefined, h("div.body", {}, facts({
    Order: name(orderText(lanes)),
    Rate: rateText(lanes),
    "Parked keys": name(retryText(lanes)),
  })));
}

/** @param {Lanes} lanes */
function orderText(lanes) {
  const { order = "spread,key" } = lanes;
  if (order === "none") return "none";
  const header = orderHeader(lanes);
  const lacking = order.startsWith("spread,") ? "are spread" : "stay in order";
  return header === undefined ? `by key; records without one ${lacking}` : `by the header ${header}; records without it ${lacking}`;
}

/** @param {Lanes} lanes */
function rateText({ max_rate, rate }) {
  if (!max_rate) return "no limit";
  return `at most ${number(max_rate)} records a second${rate ? `, now ${number(Math.round(rate.served_per_second))}` : ""}`;
}

/** @param {Lanes} lanes */
function retryText({ retry_after, then_skip_to }) {
  if (!retry_after) return "wait for an operator";
  const waits = retry_after.map((nanoseconds) => duration(Number(nanoseconds) / 1e6)).join(", ");
  return `are retried after ${waits}${then_skip_to ? `; then the record goes to ${then_skip_to}` : ""}`;
}
