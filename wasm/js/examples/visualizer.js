// Five nodes in one page, with a slow network and disks in memory. Open `visualizer.html`.
import { ClusterConfig, Log, LogEntries, LogPosition, RaftNode, formatPosition } from "raftbare";

/**
 * @typedef {import("raftbare").Message} Message
 * @typedef {Map<string, string>} Payloads The texts of commands, by position.
 * @typedef {{ currentTerm: bigint, votedFor: bigint | undefined, entries: LogEntries, payloads: Payloads }} Disk
 * @typedef {{ id: bigint, disk: Disk, node: RaftNode | undefined, timeoutAt: number }} Server
 */

const LATENCY_MS = 400;
let now = 0;
/** @type {{ to: bigint, message: Message, payloads: Payloads, arrivesAt: number }[]} */
const network = [];
/** @type {Server[]} */
const servers = [1n, 2n, 3n, 4n, 5n].map((id) => {
  const disk = { currentTerm: 0n, votedFor: undefined, entries: new LogEntries(LogPosition.ZERO), payloads: new Map() };
  return { id, disk, node: undefined, timeoutAt: Infinity };
});

/** Executes the actions of a node in their order, so that no message leaves before the state it depends on is saved. */
function execute(/** @type {Server} */ server) {
  const { node, disk } = server;
  if (node === undefined) return;
  try {
    for (const action of node.drainActions()) {
      switch (action.type) {
        case "setElectionTimeout":
          server.timeoutAt = now + (node.role === "leader" ? 1000 : 2000 + 3000 * Math.random());
          break;
        case "saveCurrentTerm":
          disk.currentTerm = node.currentTerm;
          break;
        case "saveVotedFor":
          disk.votedFor = node.votedFor;
          break;
        case "appendLogEntries":
          disk.entries.overwrite(action.entries);
          break;
        case "broadcastMessage":
          for (const to of node.peers) send(disk, to, action.message);
          break;
        case "sendMessage":
          send(disk, action.to, action.message);
          break;
        case "installSnapshot":
          throw new Error("this page takes no snapshots, so it cannot send one");
      }
    }
  } catch (error) {
    console.error(error);
    crash(server); // The node counts a write as stored, even if that write has failed or was skipped.
  }
}

/** Queues a message with the payloads of its commands. A direct call of the receiver would interrupt `execute`. */
function send(/** @type {Disk} */ disk, /** @type {bigint} */ to, /** @type {Message} */ message) {
  const payloads = new Map();
  for (const [position, entry] of message.type === "appendEntriesCall" ? message.entries.iterWithPositions() : []) {
    const key = formatPosition(position);
    if (entry.type === "command") payloads.set(key, disk.payloads.get(key));
  }
  network.push({ to, message, payloads, arrivesAt: now + LATENCY_MS });
}

/** Advances the clock, delivers the messages that arrive, and fires the timers that are due. */
function advance(/** @type {number} */ elapsedMs) {
  now += elapsedMs;
  while (network.length > 0 && network[0].arrivesAt <= now) {
    const [{ to, message, payloads }] = network.splice(0, 1);
    const server = servers[Number(to) - 1];
    if (server.node === undefined) continue;
    for (const [key, text] of payloads) server.disk.payloads.set(key, text); // Save payloads before their entries.
    server.node.handleMessage(message);
    execute(server);
  }
  for (const server of servers) {
    if (server.timeoutAt <= now) server.node?.handleElectionTimeout();
    execute(server);
  }
}

/** Proposes a command. Returns `false` if there is no leader. */
function propose(/** @type {string} */ text) {
  const leader = servers.find(({ node }) => node?.role === "leader");
  if (leader?.node === undefined) return false;
  leader.disk.payloads.set(formatPosition(leader.node.proposeCommand()), text);
  execute(leader);
  return true;
}

/** Stops a node. Only its disk remains. */
function crash(/** @type {Server} */ server) {
  server.node?.free();
  server.node = undefined;
  server.timeoutAt = Infinity;
}

/** Starts a node from its disk. */
function restart(/** @type {Server} */ server) {
  const { id, disk } = server;
  server.node = RaftNode.restart(id, disk.currentTerm, disk.votedFor, new Log(new ClusterConfig(), disk.entries));
  execute(server);
}

// The rest only draws.

const [ring] = document.querySelectorAll("div");
const [logs] = document.querySelectorAll("ol");
const [output] = document.querySelectorAll("output");
const buttons = servers.map((server) => {
  const button = ring.appendChild(document.createElement("button"));
  button.onclick = () => (server.node === undefined ? restart(server) : crash(server));
  return place(button, server.id, server.id, 0);
});

/**
 * Puts an element at a fraction of the way between two nodes.
 * @param {HTMLElement} element
 * @param {bigint} from
 * @param {bigint} to
 * @param {number} done
 */
function place(element, from, to, done) {
  const [start, end] = [from, to].map((id) => (2 * Math.PI * Number(id - 1n)) / servers.length);
  element.style.left = `${50 + 38 * ((1 - done) * Math.sin(start) + done * Math.sin(end))}%`;
  element.style.top = `${50 - 38 * ((1 - done) * Math.cos(start) + done * Math.cos(end))}%`;
  return element;
}

function span(/** @type {string} */ className, textContent = "") {
  return Object.assign(document.createElement("span"), { className, textContent });
}

function drawLog(/** @type {Server} */ { disk, node }) {
  const row = document.createElement("li");
  for (const [position, entry] of disk.entries.iterWithPositions()) {
    const names = { clusterConfig: "config", term: `term ${position.term}` };
    const text = entry.type === "command" ? disk.payloads.get(formatPosition(position)) : names[entry.type];
    row.append(span(position.index <= (node?.commitIndex ?? 0n) ? "committed" : "", text));
  }
  return row;
}

function draw() {
  for (const [at, { id, disk, node }] of servers.entries()) {
    const role = node?.role ?? "down";
    const label = `node ${id}\n${role}\nterm ${disk.currentTerm}`;
    buttons[at].className = role;
    if (buttons[at].textContent !== label) buttons[at].textContent = label; // Replacing the text can swallow a click.
  }
  for (const dot of ring.querySelectorAll("span")) dot.remove();
  for (const { to, message, arrivesAt } of network)
    ring.append(place(span(message.type), message.from, to, 1 - (arrivesAt - now) / LATENCY_MS));
  logs.replaceChildren(...servers.map(drawLog));
  if (servers.some(({ node }) => node?.role === "leader")) output.value = "";
}

const [form] = document.forms;
form.onsubmit = (event) => {
  event.preventDefault();
  if (propose(form.text.value)) form.reset();
  else output.value = "There is no leader.";
};

servers.forEach(restart);
servers[0].node?.createCluster(servers.map(({ id }) => id));

let lastFrame = performance.now();
requestAnimationFrame(function frame() {
  const time = performance.now();
  advance(Math.min(time - lastFrame, 100)); // A hidden tab gets no frames, so its cluster pauses.
  lastFrame = time;
  draw();
  requestAnimationFrame(frame);
});
