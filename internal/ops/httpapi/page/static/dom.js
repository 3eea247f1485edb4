// Builds elements and updates the document in place. A string always becomes a text node.

/** @typedef {Node | string | false | undefined} Child */
/** @typedef {Child | Child[]} Content */
/** @typedef {Record<string, string | number | boolean | undefined>} Attributes */

const svgTags = new Set(["svg", "path"]);

/**
 * Creates an element. Attributes and children that are false or undefined are left out.
 * @param {string} selector a tag with optional classes, such as "p.muted"
 * @param {Attributes} attributes
 * @param {Content[]} content
 */
export function h(selector, attributes = {}, ...content) {
  const [tag, ...classes] = selector.split(".");
  const element = svgTags.has(tag) ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
  element.classList.add(...classes.filter(Boolean));
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== false && value !== undefined) setAttribute(element, name, value === true ? "" : String(value));
  }
  for (const child of content.flat()) {
    if (child) element.append(child);
  }
  return element;
}

/** @param {Element} element @param {string} name @param {string} value */
function setAttribute(element, name, value) {
  // The content security policy forbids the style attribute, but not the CSS object model.
  if (name === "style" && element instanceof HTMLElement) element.style.cssText = value;
  else element.setAttribute(name, value);
}

/**
 * Makes `live` equal to `next`, which is used up. Nodes are reused, so that focus, selection, typed text and scroll positions survive a
 * refresh. An element is only reused for one with the same tag and data-key.
 * @param {Element} live @param {Element} next
 */
export function patch(live, next) {
  for (const name of live.getAttributeNames()) {
    if (!next.hasAttribute(name) && name !== "open") live.removeAttribute(name); // the reader decides which <details> are open
  }
  for (const { name, value } of next.attributes) {
    if (live.getAttribute(name) !== value) setAttribute(live, name, value);
  }
  const unused = [...live.childNodes];
  const pairs = [...next.childNodes].map((wanted) => {
    const at = unused.findIndex((node) => identity(node) === identity(wanted));
    return [at < 0 ? wanted : unused.splice(at, 1)[0], wanted];
  });
  for (const node of unused) node.remove();
  pairs.forEach(([node, wanted], i) => {
    if (live.childNodes[i] !== node) live.insertBefore(node, live.childNodes[i] ?? null);
    if (node === wanted) return;
    if (node instanceof Element && wanted instanceof Element) patch(node, wanted);
    else if (node.nodeValue !== wanted.nodeValue) node.nodeValue = wanted.nodeValue;
  });
}

/** @param {Node} node */
function identity(node) {
  return node instanceof Element ? `${node.nodeName} ${node.getAttribute("data-key")}` : node.nodeName;
}
