// The screen, its filters and its page numbers live in the URL's fragment, "#screen?name=value", so that each state can be linked to.

export function route() {
  const [screen, ...query] = location.hash.slice(1).split("?");
  return { screen: screen || "groups", params: new URLSearchParams(query.join("?")) };
}

/** Returns a parameter of the current screen, or "". @param {string} name */
export const param = (name) => route().params.get(name) ?? "";

/** @param {string} name */
export const groupLink = (name) => `#group?${new URLSearchParams({ name })}`;

/** Links to the current screen with other parameters; undefined removes one. @param {Record<string, string | undefined>} changes */
export function linkWith(changes) {
  const { screen, params } = route();
  for (const [name, value] of Object.entries(changes)) {
    if (value === undefined) params.delete(name);
    else params.set(name, value);
  }
  return `#${screen}?${params}`;
}
