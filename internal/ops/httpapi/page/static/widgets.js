// The parts that several screens share.

/** @import { Child, Content } from "./dom.js" */
/** @import { Resource } from "./poll.js" */
import { h } from "./dom.js";
import { number } from "./format.js";
import { linkWith, param } from "./route.js";

/** @typedef {"good" | "warn" | "bad" | "info" | "plain"} Tone */
/** @template T @typedef {[label: string, cell: (row: T) => Content, style?: "num" | "wide"]} Column */

/** Shows text that a client chose. Control characters are spelled out: they would hide, or reorder their neighbors. @param {string} text */
export function name(text) {
  const visible = text.replace(/[\p{Cc}\p{Bidi_Control}\u200b]/gu, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return h("bdi", {}, visible.trim() ? visible : `"${visible}"`);
}

/** @param {Tone} tone @param {string} text */
export const badge = (tone, text) => h(`span.badge.${tone}`, {}, text);

/** @param {string} state of a group */
export const stateBadge = (state) => badge(state === "Stable" ? "good" : state === "Empty" ? "plain" : "warn", state);

/** @param {Tone} tone @param {string} title @param {Content} text */
export const notice = (tone, title, text) => h(`p.notice.${tone}`, {}, h("strong", {}, title), " ", text);

/** @param {Content} title @param {Content[]} badges */
export const heading = (title, ...badges) => h("div.heading", {}, h("h1", { tabindex: -1 }, title), ...badges);

/** @param {Content[]} text */
export const empty = (...text) => h("p.empty", {}, ...text);

/** @param {string} title @param {Content} tools @param {Content[]} content */
export function card(title, tools, ...content) {
  return h("section.card", { "aria-label": title, "data-key": title }, h("header", {}, h("h2", {}, title), tools), ...content);
}

/** @param {[label: string, value: Content, note: Content][]} items */
export function tiles(items) {
  return h("dl.tiles", {}, items.map(([label, value, note]) => h("div", {}, h("dt", {}, label), h("dd.value", {}, value), h("dd.muted", {}, note))));
}

/** @param {Record<string, Content>} items values by label; false leaves one out */
export function facts(items) {
  return h("dl.facts", {}, Object.entries(items).map(([label, value]) => value && h("div", {}, h("dt", {}, label), h("dd", {}, value))));
}

/** Renders a resource, and says so if it is missing or out of date. @template T @param {Resource<T>} resource @param {(data: T) => Child[]} render */
export function loaded({ data, error }, render) {
  if (!data) return [error ? notice("warn", "Not available:", name(error)) : empty("Loading…")];
  return [error && h("div.outdated", { "data-key": "outdated" }, notice("warn", "Out of date:", name(error))), ...render(data)];
}

/**
 * On a phone, each row becomes a block with labeled cells.
 * @template T
 * @param {T[]} rows
 * @param {(row: T) => string} key
 * @param {Column<T>[]} columns
 */
export function table(rows, key, columns) {
  /** @param {T} row */
  const cells = (row) => columns.map(([label, cell, style = ""]) => h(`td.${style}`, { "data-label": label }, cell(row)));
  return h("table", {},
    h("thead", {}, h("tr", {}, columns.map(([label, , style = ""]) => h(`th.${style}`, { scope: "col" }, label)))),
    h("tbody", {}, rows.map((row) => h("tr", { "data-key": key(row) }, cells(row)))));
}

/** The field that filters the `paged` list of the same name. @param {string} list */
export function filterField(list) {
  const label = `Filter ${list}`;
  return h("input", { type: "search", "data-filter": list, value: param(list), placeholder: label, "aria-label": label, autocapitalize: "off" });
}

/**
 * Renders one page of the items whose text matches the list's filter, so that the document stays small.
 * @template T
 * @param {string} list a plural noun, which also names the URL parameters
 * @param {T[]} items
 * @param {(item: T) => string} text
 * @param {(page: T[]) => Content} render
 */
export function paged(list, items, text, render, size = 20) {
  const filter = param(list).toLowerCase();
  const matches = filter ? items.filter((item) => text(item).toLowerCase().includes(filter)) : items;
  if (matches.length === 0) return [empty(filter ? `No ${list} match the filter.` : `No ${list}.`)];
  const pages = Math.ceil(matches.length / size);
  const page = Math.min(pages, Math.max(1, parseInt(param(`${list}.page`)) || 1));
  const [from, to] = [(page - 1) * size, Math.min(page * size, matches.length)];
  const [previous, next] = [page - 1, page + 1].map((target) => (target < 1 || target > pages ? undefined : String(target)));
  return [render(matches.slice(from, to)), pager(list, { from, to, count: matches.length, previous, next })].flat();
}

/**
 * The position in a list and the links to the neighboring pages, if there are any. previous and next are values of the list's page parameter.
 * @param {string} list
 * @param {{ from: number, to: number, count: number, previous?: string, next?: string }} page
 */
export function pager(list, { from, to, count, previous, next }) {
  /** @param {string} label @param {string} [target] */
  const step = (label, target) => h("a.button", {
    role: "link", ...(target ? { href: linkWith({ [`${list}.page`]: target }) } : { "aria-disabled": "true" }),
  }, label);
  const position = h("span.muted", {}, `${to > from ? `${number(from + 1)}–${number(to)}` : "0"} of ${number(count)}`);
  return Boolean(previous || next) && h("nav.pager", { "aria-label": `Pages of ${list}` }, position, step("Previous", previous), step("Next", next));
}

/** Links that set a parameter and return a list to its first page. @param {string} list @param {string} parameter @param {string[][]} options value and label */
export function choice(list, parameter, options) {
  return h("div.choice", { role: "group", "aria-label": parameter }, options.map(([value, label]) => h("a", {
    href: linkWith({ [parameter]: value || undefined, [`${list}.page`]: undefined }), "aria-current": param(parameter) === value && "true",
  }, label)));
}
