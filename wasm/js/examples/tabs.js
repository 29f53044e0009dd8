// A list of texts that three tabs of a browser keep together, in IndexedDB. Open `tabs.html` three times.
import {
  ClusterConfig,
  Log,
  LogEntries,
  LogPosition,
  Node,
  decodeEntries,
  decodeHardState,
  decodeMessage,
  encodeEntries,
  encodeHardState,
  encodeMessage,
  formatPosition,
} from "raftbare";

/** @typedef {{ key: string, text: string }} Command */

const ids = [1n, 2n, 3n];

// This tab is the first node that no other tab is. A fourth tab waits here until one of the three is closed.
const id = await new Promise((resolve, reject) => {
  let hasId = false;
  for (const id of ids) {
    navigator.locks
      .request(`raft-${id}`, () => {
        if (hasId) return undefined; // releases this lock
        hasId = true;
        resolve(id);
        return new Promise(() => {}); // holds this lock until the tab is closed
      })
      .catch(reject);
  }
});

const opening = indexedDB.open(`raft-${id}`);
opening.onupgradeneeded = () => opening.result.createObjectStore("raft");
const database = await resultOf(opening);
const store = database.transaction("raft").objectStore("raft");
const [keys, values] = await Promise.all([resultOf(store.getAllKeys()), resultOf(store.getAll())]);
const stored = new Map(keys.map((key, at) => [key, values[at]]));

/**
 * @template T
 * @param {IDBRequest<T>} request
 * @returns {Promise<T>}
 */
function resultOf(request) {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

let written = Promise.resolve();
let hasFailed = false;

/**
 * Stores the pairs after those of earlier calls, then reports it to the node. An error stops the node for good.
 * @param {[string, unknown][]} pairs
 * @param {() => void} report
 */
function save(pairs, report) {
  written = written
    .then(
      () =>
        new Promise((resolve, reject) => {
          const transaction = database.transaction("raft", "readwrite", { durability: "strict" });
          for (const [key, value] of pairs) transaction.objectStore("raft").put(value, key);
          transaction.oncomplete = resolve; // only now: a transaction can fail after its requests have succeeded
          transaction.onabort = () => reject(transaction.error);
        }),
    )
    .then(() => {
      report();
      execute();
    })
    .catch((error) => {
      hasFailed = true;
      document.body.textContent = `This tab has stopped, because it cannot store its data: ${error}`;
      return new Promise(() => {}); // later writes wait forever, so they are never reported
    });
}

/**
 * Decodes what is stored under a key, or returns what a new node starts with.
 * @template T
 * @param {string} key
 * @param {(bytes: Uint8Array, limits: object) => T} decode
 * @param {T} start
 */
function load(key, decode, start) {
  const noLimits = { bytes: Infinity, entries: Infinity, termsAndConfigs: Infinity };
  return stored.has(key) ? decode(stored.get(key), noLimits) : start;
}

const { currentTerm, votedFor } = load("state", decodeHardState, { currentTerm: 0n, votedFor: undefined });
const entries = load("log", decodeEntries, new LogEntries(LogPosition.ZERO));
const node = Node.restart(id, currentTerm, votedFor, new Log(new ClusterConfig(), entries));
// Without `asynchronousStorage`, no input may reach the node during a write.
node.setOptions({ asynchronousStorage: true, events: true });

const channel = new BroadcastChannel("raft");
const [output] = document.querySelectorAll("pre");
const list = new Map(); // what the tabs agree on: texts by the keys of their commands
const waiting = new Map(); // the commands of this tab that are not applied yet
let committed = stored.get("committed") ?? 0n; // lets a tab show its list before it has found the others
let applied = 0n;
let isLastCopy = stored.has("last copy");
let offeredIn = 0n; // the term in which `waiting` was offered to the leader
/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer;

/** Does what the node asks for, in its order, then applies the commands that are committed. */
function execute() {
  for (let event = node.nextEvent(); event; event = node.nextEvent()) {
    if (event.type !== "leaderLacksCommits") continue;
    isLastCopy = true;
    save([["last copy", true]], () => {}); // after a reload, the leader would overwrite the log
  }
  if (hasFailed) return;
  // A node with the last copy stores and sends nothing more.
  const actions = isLastCopy ? [] : node.drainActions();
  for (const action of actions) {
    switch (action.type) {
      case "setElectionTimeout": {
        const time = { leader: 50, candidate: 150 + 150 * Math.random(), follower: 300 + 300 * Math.random() };
        clearTimeout(timer);
        timer = setTimeout(() => {
          node.handleElectionTimeout();
          execute();
        }, time[node.role]);
        break;
      }
      case "saveCurrentTerm":
      case "saveVotedFor": {
        const { currentTerm, votedFor } = node; // as they are now: they can change while they are stored
        save([["state", encodeHardState(node)]], () => node.handleHardStatePersisted(currentTerm, votedFor));
        break;
      }
      case "appendLogEntries": {
        entries.overwrite(action.entries); // drops the entries that the new ones replace
        /** @type {[string, Command][]} */
        const commands = commandsAmong(action.entries).map((position) => [position, stored.get(position)]);
        const { lastPosition } = action.entries;
        // The log comes last: if `put` throws, IndexedDB still commits the earlier pairs.
        save([...commands, ["log", encodeEntries(entries)]], () => node.handleLogPersisted(lastPosition));
        break;
      }
      case "broadcastMessage":
        node.peers.forEach((to) => send(to, action.message));
        break;
      case "sendMessage":
        send(action.to, action.message);
        break;
      case "installSnapshot":
        throw new Error("this program takes no snapshots, so it cannot send one");
    }
  }
  while (applied < committed || (!isLastCopy && applied < node.commitIndex && applied < node.durableIndex)) {
    applied += 1n;
    const command = stored.get(formatPosition({ term: entries.getTerm(applied) ?? 0n, index: applied }));
    if (command === undefined) continue; // an entry of Raft itself
    list.set(command.key, command.text); // a command that was offered twice changes nothing the second time
    waiting.delete(command.key);
  }
  if (applied > committed) {
    committed = applied;
    save([["committed", committed]], () => {});
  }
  if (node.leaderId !== undefined && node.currentTerm !== offeredIn) {
    offeredIn = node.currentTerm; // a new leader may not have what the last one was offered
    waiting.forEach(offer);
  }
  show();
}

function show() {
  const unsure = [...waiting.values()].map(({ text }) => `${text} (waiting for a second tab)`);
  const warning = isLastCopy ? ["This tab has stopped, because the others have lost texts. Copy them from here."] : [];
  const text = [...warning, ...list.values(), ...unsure].join("\n");
  if (output.textContent !== text) output.textContent = text;
  document.title = `${node.role} ${id}`;
}

/**
 * The positions of the commands among these entries: the keys of what they say, which the node does not know.
 * @param {LogEntries} entries
 */
function commandsAmong(entries) {
  const commands = [...entries.iterWithPositions()].filter(([, entry]) => entry.type === "command");
  return commands.map(([position]) => formatPosition(position));
}

/**
 * @param {bigint} to
 * @param {import("raftbare").Message} message
 */
function send(to, message) {
  /** @type {[string, Command][]} */
  let commands = [];
  if (message.type === "appendEntriesCall") {
    message.entries.truncate(1000); // the leader sends the rest when these have arrived
    commands = commandsAmong(message.entries).map((position) => [position, stored.get(position)]);
  }
  post({ to, message: encodeMessage(message), commands });
}

/**
 * Returns whether the packet was sent. Raft tolerates a lost message, but an exception would skip the remaining actions.
 * @param {object} packet
 */
function post(packet) {
  try {
    channel.postMessage(packet);
    return true;
  } catch (error) {
    console.warn(error);
    return false;
  }
}

channel.onmessage = ({ data: { to, message, commands, command } }) => {
  if (to !== id || isLastCopy) return;
  if (command !== undefined) return propose(command);
  for (const [position, command] of commands) stored.set(position, command);
  node.handleMessage(decodeMessage(message));
  execute();
};

/**
 * Hands a command to the leader, in whichever tab that is.
 * @param {Command} command
 */
function offer(command) {
  if (isLastCopy) return;
  if (node.leaderId === id) return propose(command);
  const isSent = node.leaderId !== undefined && post({ to: node.leaderId, command });
  if (!isSent) offeredIn = 0n; // `execute` offers the command again
}

/** @param {Command} command */
function propose(command) {
  const position = node.proposeCommand();
  if (LogPosition.isInvalid(position)) return; // no longer the leader: the next one will be offered the command
  stored.set(formatPosition(position), command);
  execute();
}

const [form] = document.forms;
form.onsubmit = (event) => {
  event.preventDefault();
  const command = { key: crypto.randomUUID(), text: form.text.value };
  form.reset();
  waiting.set(command.key, command);
  offer(command);
  show();
};
form.add.disabled = false;

if (id === 1n) node.createCluster(ids); // does nothing if the log has entries
execute();
