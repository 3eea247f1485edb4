// Commands that an operator can paste into a shell.

/** @import { Group } from "./types.js" */
import * as api from "./api.js";
import { h } from "./dom.js";

/**
 * Adds the flags that reach this daemon. They come from the daemon, because the page's own address may be that of a proxy.
 * @param {string} line a whole command, already quoted
 */
export function command(line) {
  const { flags, need_login } = api.cluster().data?.commands ?? {};
  const usesClientPort = !/^coordinatord (status|groups describe)\b/.test(line);
  const parts = (flags ? `${line} ${flags}` : line).split(/(?<= )(--[a-z-]{1,30})/); // a line must not break inside a flag
  return h("span.command", {},
    h("code", {}, parts.map((part, i) => (i % 2 === 1 ? h("span.flag", {}, part) : part))),
    need_login && usesClientPort && h("span.muted", {}, "It connects as a Kafka client, so add your own --kafka-security-protocol and credentials."));
}

/** @param {string} words such as "keys list" @param {Group} group */
export const groupCommand = (words, group) => command(`coordinatord ${words} --group ${group.shell_name ?? group.group}`);
