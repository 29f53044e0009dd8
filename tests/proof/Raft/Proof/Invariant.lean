import Raft.Proof.Quorums
/-!
# The invariant

It speaks of a `History` that the model does not keep: who was elected when, and what each node has
said. Elections are numbered in the order in which they were won. The proof goes by these numbers
instead of terms, because a crash can lower a term, and a snapshot can come from a later one.
-/
namespace Raft

/-- Something that a node has said. `time` is the number of elections that had been won by then. -/
inductive Fact
  /-- It has acknowledged this log, in the term of its last entry. -/
  | held (log : Log)
  | requested (term : Nat) (last : Position) (time : Nat)
  | voted (term candidate : Nat) (last : Position) (time : Nat)
  | won (term : Nat)
  /-- As a leader, it has committed this log by counting. -/
  | counted (log : Log)
  | pinged (term seqno : Nat)
  /-- As a leader, it has sent a `mark`. -/
  | called (term witness seqno index : Nat) (alone : Bool)
  /-- As a leader, it has counted a witness up to `index`, under the grant at the index `since`. -/
  | credited (term witness since index : Nat)
  /-- As a witness, it has acknowledged this position. -/
  | marked (term index : Nat)
  /-- As a witness, it has confirmed a grant at this position or a higher one. -/
  | granted (term index : Nat)

structure History where
  net : List Message
  /-- The longest log of the leader of each term. -/
  lead : Nat → Log
  /-- Each election: its term, its winner, the winner's log at that time, and its number. -/
  won : Nat → Nat → Log → Nat → Prop
  /-- The number of elections so far. -/
  now : Nat
  said : Nat → Fact → Prop

/-- The log is a prefix of the log of the leader of its last term. This implies Log Matching. -/
def Known (h : History) (p : Log) : Prop := p <+: h.lead (lastTerm p)

/-- Node `l` has won term `t`. -/
def Led (h : History) (t l : Nat) : Prop := ∃ b k, h.won t l b k

/-- Node `l` has won term `t` before this time. -/
def LedBefore (h : History) (t l time : Nat) : Prop := ∃ b k, h.won t l b k ∧ k < time

/-- The last entry of the log is the initial one, or from a leader elected before this time. -/
def Early (h : History) (p : Log) (time : Nat) : Prop :=
  lastTerm p = 0 ∨ ∃ l, LedBefore h (lastTerm p) l time

/-- Before this time, a leader of a later term was elected without `p`. -/
def Overtaken (h : History) (p : Log) (time : Nat) : Prop :=
  ∃ t l b k, h.won t l b k ∧ lastTerm p < t ∧ k < time ∧ ¬ p <+: b

/-- The leader of term `t` has sent the witness `w` this index without a request for a grant. -/
def Plain (h : History) (t w index : Nat) : Prop :=
  ∃ l seqno, Led h t l ∧ h.said l (.called t w seqno index false)

/-- The witness `w` has acknowledged a position of term `t` at this index or a higher one. -/
def Marked (h : History) (t w index : Nat) : Prop := ∃ j, index ≤ j ∧ h.said w (.marked t j)

/-- The leader of the last term of `p` may count node `n` for it. -/
def Vouched (h : History) (p : Log) (n : Nat) : Prop := ∃ m ∈ h.net, m.vouches (lastTerm p) p.length n

/-- By this time, candidate `c` had asked with the position `last`, and `n` had voted for it. -/
def Voted (h : History) (n term c : Nat) (last : Position) (time : Nat) : Prop :=
  (∃ v ≤ time, h.said n (.voted term c last v)) ∧ ∃ v ≤ time, h.said c (.requested term last v)

/-- How two things that node `n` has said fit together. -/
def Fits (h : History) (n : Nat) : Fact → Fact → Prop
  -- It stands, and votes, only for logs that reach what it has acknowledged in earlier terms.
  | .requested u last v, .held p | .voted u _ last v, .held p =>
      lastTerm p < u → (endOf p).le last ∨ Overtaken h p v
  | .voted u _ last _, .marked t i => t < u → Position.le ⟨t, i⟩ last
  -- After a grant it votes only for a later term's log, for that leader, or once the grant has ended.
  | .voted u c last _, .granted t i =>
      t < u → t < last.term ∨ Led h t c ∨ ∃ j, Plain h t n j ∧ i ≤ j ∧ Position.le ⟨t, j⟩ last
  -- A second vote in a term goes to a node that has already won it.
  | .voted u c _ v, .voted u' c' _ v' => u' = u → c' = c ∨ LedBefore h u c v ∨ LedBefore h u c' v'
  -- No plain position, earlier or later, can end a grant below an index that was counted under it.
  | .credited t w since i, .called t' w' _ j false =>
      t' = t → w' = w → j < since ∨ i ≤ j ∨ Marked h t w i
  | _, _ => True

variable [Cluster]

/-- A quorum has vouched for `p`, by the configuration of a log `m` of its leader. -/
inductive Chosen (h : History) : Log → Prop
  | nil : Chosen h []
  | count {p m anchor q} : Chosen h anchor → Anchored anchor m → p <+: m → m <+: h.lead (lastTerm p) →
      Quorum (configOf m) q → (∀ n ∈ q, Vouched h p n) → Chosen h p

/-- The log is a prefix of one that a leader has committed by counting. -/
def Committed (h : History) (c : Log) : Prop :=
  ∃ p, Chosen h p ∧ c <+: p ∧ (p = [] ∨ ∃ l, h.said l (.counted p))

/-- What each message proves. -/
def Justified (h : History) : Message → Prop
  | .voteRequest u c last => ∃ v ≤ h.now, h.said c (.requested u last v)
  | .vote u n c => ∃ last, Voted h n u c last h.now
  | .append t l prev entries commit =>
      Led h t l ∧ (∃ p, endOf p = prev ∧ p ++ entries <+: h.lead t) ∧
      ∃ c, c.length = commit ∧ c <+: h.lead t ∧ Committed h c
  | .ack t n position => position.term = t →
      ∃ q, endOf q = position ∧ Known h q ∧ ∀ p, p <+: q → lastTerm p = t → h.said n (.held p)
  | .snapshot c => Committed h c
  | .ping t seqno | .pong t _ seqno => ∃ l, h.said l (.pinged t seqno)
  | .mark t l w seqno i alone => Led h t l ∧ h.said l (.called t w seqno i alone)
  | .marked t w i => h.said w (.marked t i)
  | .granted t w seqno =>
      ∃ l i alone, Led h t l ∧ h.said l (.called t w seqno i alone) ∧ h.said w (.granted t i)
  | .credit t w i => ∃ l since, Led h t l ∧ h.said l (.credited t w since i) ∧
      h.said w (.granted t since) ∧ .ack t l ⟨t, i⟩ ∈ h.net
  | .readBegun _ => True
  | .readReady read => .readBegun read ∈ h.net

/-- The row remembers enough of a call. While it asks for a grant or has one, all plain positions are
below the request, and all calls from the number `since` on are that request. -/
def Row.Covers (row : Row) (seqno index : Nat) (alone : Bool) : Prop :=
  index ≤ row.highest ∧ (row.alone ≠ .no → alone = false → index < row.highest) ∧
    ∀ since, row.alone = .asked since → since ≤ seqno → index = row.highest

/-- The vote is that for `c`, unless the leader of the term has replaced it. -/
def Keeps (h : History) (term c : Nat) (vote : Option Nat) : Prop :=
  ∃ l, vote = some l ∧ (l = c ∨ Led h term l)

/-- How the state `x` of node `n` fits what it has said. -/
def Holds (h : History) (n : Nat) (x : Node) : Fact → Prop
  | .held p => lastTerm p ≤ x.savedTerm ∧ (p <+: x.stored ∨ Overtaken h p h.now)
  | .requested u last _ => u ≤ x.savedTerm ∧ (x.role = .candidate → u = x.term → endOf x.log = last)
  | .voted u c _ _ =>
      u ≤ x.savedTerm ∧ (u = x.savedTerm → Keeps h u c x.savedVote) ∧ (u = x.term → Keeps h u c x.vote)
  | .won t => t ≤ x.savedTerm ∧ (x.role = .candidate → t ≠ x.term)
  | .counted p => Led h (lastTerm p) n ∧ (x.role = .leader → lastTerm p = x.term → p.length ≤ x.commit)
  | .pinged t seqno => Led h t n ∧ (x.role = .leader → t = x.term → seqno ≤ x.seqno)
  | .called t w seqno i alone =>
      Led h t n ∧ (x.role = .leader → t = x.term → seqno ≤ x.seqno ∧ (x.rows w).Covers seqno i alone)
  | .credited t w since i =>
      Led h t n ∧ 0 < since ∧ (x.role = .leader → t = x.term → i ≤ (x.rows w).counted ∨ Marked h t w i)
  | .marked t i => Position.le ⟨t, i⟩ x.mark
  | .granted t i => Position.le ⟨t, i⟩ x.mark ∧ (x.alone = none → Plain h x.mark.term n x.mark.index)

/-- What is true of a leader. -/
structure Leading (h : History) (n : Nat) (x : Node) : Prop where
  /-- It has won its term. -/
  led : Led h x.term n
  /-- Its log is the longest of that term. -/
  log : h.lead x.term = x.log
  /-- It has committed entries of its own term only by counting. -/
  counted : lastTerm x.committed = x.term → Chosen h x.committed
  /-- A request for a grant is not at the index of a heartbeat. -/
  asked : ∀ w, (x.rows w).alone ≠ .no → 0 < (x.rows w).highest
  /-- If it relies on a grant, the witness has given it. -/
  granted : ∀ w, (x.rows w).alone = .granted → h.said w (.granted x.term (x.rows w).highest)

/-- What is true of each node. -/
structure Local (h : History) (n : Nat) (x : Node) : Prop where
  /-- Each log that it ever had comes from a leader. -/
  known : ∀ l ∈ x.log :: x.past, Known h l
  /-- It has no entry of a later term than its own. -/
  term : lastTerm x.log ≤ x.term
  /-- It has not saved a later term than its own. -/
  saved : x.savedTerm ≤ x.term
  /-- What counts as stored is in its log. -/
  stored : x.stored <+: x.log
  /-- Its commit index is within its log, and true. -/
  commit : x.commit ≤ x.log.length ∧ Committed h x.committed
  /-- A candidate has no entry of its own term. -/
  candidate : x.role = .candidate → lastTerm x.log < x.term
  leader : x.role = .leader → Leading h n x
  /-- A witness has given its grant to the leader of its position's term. -/
  alone : ∀ l, x.alone = some l → Led h x.mark.term l

/-- What is true of each prefix `p` of the log of the leader of term `t`. -/
structure Branch (h : History) (t : Nat) (p : Log) : Prop where
  term : lastTerm p ≤ t
  known : Known h p
  /-- Since a chosen prefix, its voters have changed at most once. -/
  anchored : ∃ anchor, Chosen h anchor ∧ Anchored anchor p

/-- What is true of election `k`, in which `l` has won term `t` with the log `b`. -/
structure Elected (h : History) (t l : Nat) (b : Log) (k : Nat) : Prop where
  past : k < h.now
  /-- The leader has kept that log. -/
  kept : b <+: h.lead t
  older : lastTerm b < t
  /-- Its entries are from leaders that were elected before. -/
  early : ∀ p, p <+: b → Early h p k
  said : h.said l (.won t)
  /-- A quorum of that log's configuration had voted for that log. -/
  votes : ∃ q, Quorum (configOf b) q ∧ ∀ n ∈ q, Voted h n t l (endOf b) k

/-- What is true of the history as a whole. -/
structure Global (h : History) : Prop where
  branch : ∀ t p, p <+: h.lead t → Branch h t p
  /-- Term 0 has the initial configuration. -/
  first : [firstEntry] <+: h.lead 0
  /-- Each later term that has a log has a leader. -/
  led : ∀ t, 0 < t → h.lead t ≠ [] → ∃ l, Led h t l
  elected : ∀ {t l b k}, h.won t l b k → Elected h t l b k
  /-- No term is won twice. -/
  once : ∀ {t l b k l' b' k'}, h.won t l b k → h.won t l' b' k' → l = l' ∧ k = k'
  justified : ∀ m ∈ h.net, Justified h m
  fits : ∀ {n f f'}, h.said n f → h.said n f' → Fits h n f f'

/-- The invariant: `h` is a history of the state `s`. -/
structure Invariant (s : State) (h : History) : Prop where
  net : h.net = s.net
  global : Global h
  node : ∀ n, Local h n (s.node n)
  holds : ∀ n f, h.said n f → Holds h n (s.node n) f

end Raft
