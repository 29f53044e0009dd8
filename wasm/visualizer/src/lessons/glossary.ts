/** Explanations of the words, each in two sentences at most. */
export const GLOSSARY: Readonly<Record<string, string>> = {
  "asynchronous storage":
    "A node keeps working while its disk writes. It only holds back messages which promise that something is stored.",
  candidate: "A node that wants to become the leader, and asks the others for their votes.",
  client: "A program that uses the cluster: it gives commands to the leader, and waits for the answer.",
  cluster: "The nodes that work together. To others they look like one computer that never fails.",
  command: "Something that a client wants done, such as “set x to 5”. Raft does not look inside.",
  commit:
    "A leader commits an entry of its own term once a majority has stored it, and with it all earlier entries: they are never lost. For an entry of an older term, a majority alone is not enough.",
  configuration: "The list of nodes that belong to the cluster. It is an entry of the log, too.",
  disk: "It keeps the data that a node must not forget: its term, its vote and its log. This data survives a crash.",
  entry: "One place in the log: a command, the no-op that begins a term, or a new configuration.",
  follower: "A node that does as the leader says. It never gives orders itself.",
  heartbeat: "A small message by which the leader says that it is still there.",
  "joint consensus": "While the members change, a majority of the old ones and a majority of the new ones must agree.",
  leader: "The one node that decides what comes next in the log. The others copy from it.",
  linearizable: "Each read sees all commands that were completed before it began, as on a single computer.",
  log: "The list of all commands, in order. Each node has a copy of it.",
  majority: "More than half: two of three, three of five. Any two majorities have a node in common.",
  "next index":
    "Where the leader's next request to a follower begins. The paper's leader stores it; this library sends new entries to all nodes, so the flag moves on even for a node that is down.",
  "no-op":
    "An entry without a command, which a new leader adds to its log at once; its cell shows only the term. When the leader commits it, all earlier entries are committed too.",
  node: "One computer of the cluster, or one program that runs Raft.",
  partition: "The network is broken in two: nodes on one side hear nothing of those on the other side.",
  position: "The name of an entry: its term and its index, such as 2/5. It says nothing about the command.",
  "pre-vote": "A question before an election: would you vote for me? It changes nothing, in no node.",
  read_index:
    "The function that starts a safe read. The leader notes its commit index, and answers once a majority has replied to a new heartbeat and that index is applied.",
  snapshot: "The result of all commands so far, saved in one piece. The entries before it are no longer needed.",
  "split vote": "Several candidates have got votes, and none of them a majority. Then nobody leads that term.",
  "stale read": "A read that misses a command which was committed before the read began.",
  term: "A time with at most one leader. Terms have numbers; a higher one is later, and always wins.",
  timer: "How long a node waits to hear from a leader. Its length is chosen by chance each time.",
  vote: "A node's consent to a leader. It has one vote in each term, and stores it before it says so.",
  witness:
    "A node that votes, but has no log and never leads; the Raft paper has none. It stores its term, its vote and one position.",
};
