// The picture of who is linked with whom: this host in the middle, the others in two columns that
// bend around it. So each name stands upright, and no line crosses one.
// @ts-nocheck

import { byId, byName, draw, fill, short } from "./format.js";

const kNamedMost = 150;  // with more hosts only the neighbours of this one have their names there
const kClear = 24;       // pixels around this host that links of others keep out of
const kFew = [[], [4], [1, 4], [0, 2, 4], [0, 2, 3, 5]];  // seats in three rows

const view = draw("svg",
  { role: "listbox", "aria-label": "Members and their links" });
const [othersLines, ownLines, pickedLines] = ["others", "own", "picked"].map((kind) =>
  view.appendChild(draw("path", { class: kind })));
const hosts = new Map();  // by id: {member, node, seat, x, y, peers}; this host comes first
let rows = 0;             // of seats, each with one on the left and, `rows` later, one on the right
let picked = null;        // the id of the host whose links are brought out
let areLinksKnown = false;  // of others
let drawn = "";

byId("picture").append(view);

// Of `count` hosts the one at `index`. Free seats are at the ends of both columns.
function seatOf(index, count) {
  if (count < kFew.length) return kFew[count][index];
  const free = 2 * rows - count;
  return Math.floor(index + free * (index < count / 2 ? 0.25 : 0.75));
}

// Who stays keeps the seat, and who comes takes a free one. Only when there is none, or most are
// free, all are seated anew by name, with room for some more.
function takeSeats(others) {
  if (others.length > 2 * rows || (others.length < rows / 2 && rows > 3)) {
    rows = Math.max(3, Math.ceil(others.length * 0.54 + 0.5));
    others.sort((a, b) => byName(a.member.label, b.member.label)).forEach((host, index) => {
      host.seat = seatOf(index, others.length);
    });
    return;
  }
  const taken = new Set(others.map((host) => host.seat));
  let free = 0;
  for (const host of others.filter((one) => one.seat === undefined)) {
    while (taken.has(free)) free += 1;
    taken.add(free);
    host.seat = free;
  }
}

// As they are read and gone through: this one, then down the left column and down the right one.
const inOrder = () => [...hosts.values()].sort((a, b) => (a.seat ?? -1) - (b.seat ?? -1));

function hostOf(member) {
  const host = hosts.get(member.id) ?? { node: draw("g", { role: "option", tabindex: -1,
    "data-id": member.id }, draw("circle"), draw("text")) };
  return Object.assign(host, { member, peers: [] });
}

function place(host, line, reach, letters) {
  const { member, node, seat } = host;
  const isLeft = seat < rows;
  const high = (seat % rows) + 0.5 - rows / 2;
  host.y = member.self ? 0 : high * line;
  host.x = member.self ? 0
    : (isLeft ? -reach : reach) * Math.sqrt(1 - 0.9 * ((2 * high) / rows) ** 2);
  const near = member.self || member.linked;
  node.setAttribute("class", member.state + (member.self ? " self" : near ? " near" : " far"));
  node.setAttribute("transform", `translate(${host.x.toFixed(1)} ${host.y.toFixed(1)})`);
  fill(node.firstChild, { r: member.self ? 9 : line < 10 ? 2 : near ? 5 : 4 }, []);
  fill(node.lastChild, member.self ? { y: 21, "text-anchor": "middle" }
    : { x: isLeft ? -9 : 9, "text-anchor": isLeft ? "end" : "start" }, []);
  node.lastChild.textContent = short(member.label, letters);
}

function arrange(width) {
  const [self, ...others] = hosts.values();
  takeSeats(others);
  const isCrowd = others.length > kNamedMost;
  const letters = width < 500 ? 11 : 16;
  const names = 16 + 6.6 * letters;  // pixels; not of those there are, or a long one moved all
  const line = isCrowd ? 5 : Math.min(42, Math.max(14, 420 / rows));
  const reach = Math.min(width / 2 - names, Math.max(150, rows * line * 0.45));
  const high = Math.max(rows * line, 70) + 8;
  fill(view, { viewBox: `${-reach - names} ${-high / 2} ${2 * (reach + names)} ${high}`,
    width: 2 * (reach + names) }, []);
  for (const host of hosts.values()) place(host, line, reach, letters);
  self.node.lastChild.textContent = short(self.member.label, 16);
  // Names of neighbours that sit side by side would be on each other.
  const last = [-Infinity, -Infinity];
  for (const host of others.sort((a, b) => a.y - b.y)) {
    const side = Number(host.x < 0);
    const hasName = !isCrowd || (host.member.linked && host.y - last[side] > 13);
    if (hasName) last[side] = host.y;
    host.node.classList.toggle("unnamed", !hasName);
  }
}

function curve(a, b) {
  if (a.member.self || b.member.self) return `M${a.x | 0} ${a.y | 0}L${b.x | 0} ${b.y | 0}`;
  const bend = Math.min(0.9, 0.25 + Math.abs(a.y - b.y) / view.viewBox.baseVal.height);
  // Where it would cross the middle: too near to this host it would look like two links of it.
  const high = a.x * b.x < 0 ? (a.y * b.x - b.y * a.x) / (b.x - a.x) : Infinity;
  const aside = Math.abs(high) < kClear ? 2 * ((high > 0 ? kClear : -kClear) - high) : 0;
  const middle = `${(((a.x + b.x) / 2) * (1 - bend)) | 0} ${((a.y + b.y) / 2 + aside) | 0}`;
  return `M${a.x | 0} ${a.y | 0}Q${middle} ${b.x | 0} ${b.y | 0}`;
}

function link(a, b) {
  a.peers.push(b);
  b.peers.push(a);
  return curve(a, b);
}

export function showPicture(state) {
  const width = byId("picture").clientWidth;
  const key = width + JSON.stringify([state.links,
    state.members.map((m) => [m.id, m.label, m.state, m.linked])]);
  const self = state.members.find((m) => m.self);
  if (key === drawn || self === undefined) return;
  drawn = key;
  const shownNow = [self, ...state.members.filter((m) => !m.self)].map(hostOf);
  const ids = new Set(shownNow.map((host) => host.member.id));
  for (const [id, host] of hosts) if (!ids.has(id)) host.node.remove();
  hosts.clear();
  for (const host of shownNow) hosts.set(host.member.id, host);
  arrange(width);
  areLinksKnown = state.links !== null;
  const at = (index) => hosts.get(state.members[index].id);
  const links = state.links ?? [];
  fill(othersLines, { d: links.map(([a, b]) => link(at(a), at(b))).join(""),
    "stroke-opacity": Math.min(1, Math.sqrt(200 / (links.length + 1))) }, []);
  ownLines.setAttribute("d", shownNow.filter((host) => host.member.linked)
    .map((host) => link(shownNow[0], host)).join(""));
  for (const host of inOrder()) {
    host.node.setAttribute("aria-label", told(host));
    if (host.node.parentNode !== view) view.append(host.node);
  }
  pick(hosts.has(picked) ? picked : null);
}

// ---- a host that is pointed at, tapped or reached by keyboard

function told({ member, peers }) {
  const names = peers.map((peer) => peer.member.label).sort(byName);
  const links = names.length > 0 ? "linked with " + names.join(", ")
    : areLinksKnown || member.self ? "no links known" : "not linked with this host";
  return `${member.label}${member.self ? " (this host)" : ""}, ${member.state}: ${links}`;
}

function legend() {
  if (hosts.size < 2) return "No other host is known yet.";
  if (!areLinksKnown)
    return "Lines are links of this host. The other hosts have not reported theirs.";
  return "Thick lines are links of this host, thin ones those of others. " +
    "Choose a host to see its links.";
}

function pick(id) {
  picked = id;
  const host = hosts.get(id);
  const lit = new Set(host && [host, ...host.peers]);
  view.classList.toggle("picking", host !== undefined);
  pickedLines.setAttribute("d", host ? host.peers.map((peer) => curve(host, peer)).join("") : "");
  const stop = host ?? hosts.values().next().value;  // the one that the Tab key comes to
  for (const one of hosts.values()) {
    one.node.classList.toggle("lit", lit.has(one));
    one.node.setAttribute("aria-selected", one === host);
    one.node.setAttribute("tabindex", one === stop ? 0 : -1);
  }
  byId("legend").textContent = host ? told(host) : legend();
}

const idAt = (node) => node?.closest?.("#picture [data-id]")?.dataset.id ?? null;

view.addEventListener("pointerover", (event) => idAt(event.target) && pick(idAt(event.target)));
view.addEventListener("pointerleave", () => pick(idAt(document.activeElement)));
view.addEventListener("focusin", (event) => pick(idAt(event.target)));
view.addEventListener("focusout", () => pick(null));
view.addEventListener("keydown", (event) => {
  const step = { ArrowDown: 1, ArrowRight: 1, ArrowUp: -1, ArrowLeft: -1 }[event.key];
  if (event.key === "Escape") document.activeElement.blur();
  if (step === undefined) return;
  event.preventDefault();  // or the page would scroll
  const order = inOrder();
  const now = order.findIndex((host) => host.member.id === picked);
  order.at((now + step) % order.length).node.focus();
});
