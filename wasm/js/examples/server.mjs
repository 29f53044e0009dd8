// A list of texts that three servers keep together. Start each one in a terminal of its own, then use any of them:
//
//   node server.mjs 1              node server.mjs 2              node server.mjs 3
//   curl -d milk 127.0.0.1:7001    curl 127.0.0.1:7002
//
// The environment variable `SERVERS` sets other addresses, separated by spaces. This example takes no snapshots, cannot
// change its membership, trusts anyone who reaches its port, and limits neither requests nor clients.
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { closeSync, fsyncSync, openSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import {
  ClusterConfig,
  Log,
  LogEntries,
  LogPosition,
  Node,
  decodeEntries,
  decodeEnvelope,
  decodeHardState,
  encodeEntries,
  encodeEnvelope,
  encodeHardState,
  formatPosition,
} from "raftbare";

const addresses = (process.env.SERVERS ?? "127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003").split(" ");
const servers = new Map(addresses.map((address, at) => [BigInt(at + 1), address]));
const id = BigInt(process.argv[2] ?? 0);
const address = servers.get(id);
if (address === undefined) throw new Error(`usage: node server.mjs ID, with an ID from 1 to ${servers.size}`);

// Listen first: a second process with the same ID ends here, before it touches the file.
const [host, port] = address.split(":");
const server = createServer().listen(Number(port), host);
await once(server, "listening");

// Each line of the file holds what one `save` stored: pairs of a key and a text. The last pair of a key counts.
const path = `raft-${id}.jsonl`;
const file = openSync(path, "a"); // creates a missing file; every other error ends the program
const bytes = readFileSync(path);
const end = bytes.lastIndexOf("\n") + 1;
truncateSync(path, end); // drops a line that a crash cut short: nothing that depends on it was sent
fsyncSync(file); // the last run can have ended between writing and syncing
if (process.platform !== "win32") {
  const folder = openSync(".", "r"); // syncs the name of a new file; Windows cannot sync folders
  fsyncSync(folder);
  closeSync(folder);
}
const stored = new Map(
  bytes
    .toString("utf8", 0, end)
    .split("\n")
    .slice(0, -1)
    .flatMap((line) => JSON.parse(line)),
);

/**
 * Returns when the pairs are on the disk. It blocks, so that no input reaches the node during the write.
 * @param {string[][]} pairs
 */
function save(pairs) {
  writeFileSync(file, `${JSON.stringify(pairs)}\n`); // writes all bytes or throws; `writeSync` can write fewer
  fsyncSync(file);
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
  return stored.has(key) ? decode(Buffer.from(stored.get(key), "base64"), noLimits) : start;
}

const LAST_COPY = `the leader lacks committed entries: keep ${path}, which may have their only copy`;
if (stored.has("last copy")) throw new Error(LAST_COPY);

const { currentTerm, votedFor } = load("state", decodeHardState, { currentTerm: 0n, votedFor: undefined });
const entries = load("log", decodeEntries, new LogEntries(LogPosition.ZERO));
const node = Node.restart(id, currentTerm, votedFor, new Log(new ClusterConfig(), entries));
// A leader without a majority steps down after 1 s.
node.setOptions({ stableLeadership: { silentTimeouts: 20 }, events: true });

const list = new Map(); // what the servers agree on: texts by the keys of their commands
const waiting = new Map(); // the commands of our clients that are not applied yet, and the responses
let applied = 0n;
/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer;

/** Does what the node asks for, in its order, then applies the commands that are committed. */
function execute() {
  try {
    for (let event = node.nextEvent(); event; event = node.nextEvent()) {
      if (event.type !== "leaderLacksCommits") continue;
      save([["last copy", ""]]); // after a restart, the leader would overwrite the log
      throw new Error(LAST_COPY);
    }
    for (const action of node.drainActions()) {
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
        case "saveVotedFor":
          save([["state", Buffer.from(encodeHardState(node)).toString("base64")]]);
          break;
        case "appendLogEntries": {
          entries.overwrite(action.entries); // drops the entries that the new ones replace
          const commands = commandsAmong(action.entries).map((position) => [position, stored.get(position)]);
          save([["log", Buffer.from(encodeEntries(entries)).toString("base64")], ...commands]);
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
  } catch (error) {
    // The node counts the failed write as stored. Do not throw: a web framework would catch the error, and continue.
    console.error(error);
    process.exit(1);
  }
  while (applied < node.commitIndex) {
    applied += 1n;
    const command = stored.get(formatPosition({ term: entries.getTerm(applied) ?? 0n, index: applied }));
    if (command === undefined) continue; // an entry of Raft itself
    const key = command.slice(0, 36);
    list.set(key, command.slice(36)); // a command that was offered twice changes nothing the second time
    waiting.get(key)?.response.end("stored\n");
    waiting.delete(key);
  }
}

/**
 * The positions of the commands among these entries: the keys of their texts, which the node does not know.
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
  if (message.type !== "appendEntriesCall") return post(to, "/raft", encodeEnvelope(message));
  message.entries.truncate(1000); // the leader sends the rest when these have arrived
  const texts = commandsAmong(message.entries).map((position) => Buffer.from(stored.get(position)));
  post(to, "/raft", encodeEnvelope(message, texts));
}

/** @param {ReturnType<typeof decodeEnvelope>} envelope */
function receive({ message, payloads }) {
  if (message.type === "appendEntriesCall") {
    const texts = payloads.map((payload) => Buffer.from(payload).toString());
    commandsAmong(message.entries).forEach((position, at) => stored.set(position, texts[at]));
  }
  node.handleMessage(message);
  execute();
}

/**
 * Sends and does not wait. A request can be lost: the node and `offer` repeat what matters.
 * @param {bigint} to
 * @param {string} path
 * @param {string | Uint8Array} body
 */
function post(to, path, body) {
  const signal = AbortSignal.timeout(1000);
  fetch(`http://${servers.get(to)}${path}`, { method: "POST", body: Buffer.from(body), signal }).catch(() => {});
}

/**
 * Hands a command to the leader, on whichever server that is.
 * @param {{ command: string }} request
 */
function offer({ command }) {
  if (node.leaderId === id) propose(command);
  else if (node.leaderId !== undefined) post(node.leaderId, "/propose", command);
}

/** @param {string} command */
function propose(command) {
  const position = node.proposeCommand();
  if (LogPosition.isInvalid(position)) return; // no longer the leader: the command will be offered again
  stored.set(formatPosition(position), command);
  execute();
}

server.on("request", async (request, response) => {
  let body, envelope;
  try {
    body = await buffer(request);
    if (request.url === "/raft") envelope = decodeEnvelope(body, { bytes: Infinity });
  } catch (error) {
    return response.writeHead(400).end(`${error}\n`);
  }
  switch (`${request.method} ${request.url}`) {
    case "GET /":
      return response.end([...list.values(), ""].join("\n")); // can be a moment old
    case "POST /": {
      const key = randomUUID();
      waiting.set(key, { command: `${key}${body}`, response }); // `execute` answers when the command is applied
      return offer(waiting.get(key));
    }
    case "POST /propose":
      propose(`${body}`);
      break;
    case "POST /raft":
      if (envelope) receive(envelope);
      break;
    default:
      response.statusCode = 404;
  }
  response.end();
});
setInterval(() => waiting.forEach(offer), 500);

if (id === 1n) node.createCluster(servers.keys()); // does nothing if the log has entries
execute();
