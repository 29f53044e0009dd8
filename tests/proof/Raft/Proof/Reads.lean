import Raft.Proof.Induction
/-!
# Reads are linearizable (§8, thesis §6.4)

If a later term had been won when the read began, one of its voters would be in the quorum that has
confirmed the read. So none had, and the leader knew an upper bound of all commits.
-/
namespace Raft
variable [Cluster] {s s' : State} {h : History}

/-- Each new message was sent by some move. -/
theorem Run.sent {m} (run : Run s s') (new : m ∉ s.net) (sent : m ∈ s'.net) :
    ∃ at_ me y out, Run s at_ ∧ Move at_.net me (at_.node me) y out ∧ m ∈ out ∧ Run at_ s' := by
  induction run with
  | nil => exact (new sent).elim
  | move run move ih =>
    rcases List.mem_append.1 sent with now | earlier
    · exact ⟨_, _, _, _, run, move, now, .move .nil move⟩
    · obtain ⟨at_, me, y, out, before, sends, member, after⟩ := ih earlier
      exact ⟨at_, me, y, out, before, sends, member, after.move move⟩

/-- A saved term never falls. -/
theorem Run.saved_le (run : Run s s') (n) : (s.node n).savedTerm ≤ (s'.node n).savedTerm := by
  induction run with
  | nil => exact Nat.le_refl _
  | move _ move ih =>
    simp only [State.after]; split
    · subst n; cases move <;> first | exact ih | grind [Node.adopt]
    · exact ih

/-- So a node never returns to a term below one that it has saved. -/
theorem Invariant.saved_le_term (I : Invariant s h) (run : Run s s') (n) :
    (s.node n).savedTerm ≤ (s'.node n).term :=
  have ⟨_, _, I'⟩ := I.run run
  Nat.le_trans (run.saved_le n) (I'.node n).saved

/-- A node that confirms a read had saved no later term when the read began. -/
theorem Invariant.saved_of_confirms (I : Invariant s h) (run : Run s s') {l n read m}
    (role : (s.node l).role = .leader) (term : read.term = (s.node l).term)
    (seqno : read.seqno = (s.node l).seqno) (sent : m ∈ s'.net) (confirms : Message.confirms read n m) :
    (s.node n).savedTerm ≤ read.term := by
  cases m <;> simp [Message.confirms] at confirms
  obtain ⟨rfl, rfl, later⟩ := confirms
  have ⟨at_, me, _, _, before, move, member, _⟩ := run.sent (sent := sent) fun old => by
    obtain ⟨l', pinged⟩ := I.global.justified _ (I.net ▸ old)
    have ⟨led, le⟩ := I.holds _ _ pinged
    cases I.global.one_leader led (term ▸ ((I.node l).leader role).led)
    have := le role term
    omega
  have := I.saved_le_term before me
  cases move <;> grind

/-- If a term after `t` has been won, then one was won with a log that has no entry after `t`. -/
theorem Global.first_after (G : Global h) {t u l} (led : Led h u l) (later : t < u) :
    ∃ u l b k, h.won u l b k ∧ t < u ∧ lastTerm b ≤ t := by
  induction u using Nat.strongRecOn generalizing l with | _ u ih
  obtain ⟨b, k, won⟩ := led
  by_cases le : lastTerm b ≤ t
  · exact ⟨u, l, b, k, won, later, le⟩
  · have elected := G.elected won
    obtain ⟨l', b', k', won', _⟩ := (elected.early b (List.prefix_refl _)).resolve_left (by omega)
    exact ih _ elected.older ⟨b', k', won'⟩ (by omega)

/-- If a quorum of a leader had saved no later term in `s`, then no later term was won by then. -/
theorem Invariant.not_deposed (I : Invariant s h) (run : Run s s') {l q u l'}
    (role : (s'.node l).role = .leader) (quorum : Quorum (configOf (s'.node l).log) q)
    (loyal : ∀ n ∈ q, (s.node n).savedTerm ≤ (s'.node l).term) (led : Led h u l') :
    u ≤ (s'.node l).term := by
  refine Nat.le_of_not_lt fun later => ?_
  obtain ⟨h', g, I'⟩ := I.run run
  have G := I'.global
  have L := I'.node l
  have leading := L.leader role
  obtain ⟨u, l', b, k, won, later, older⟩ := I.global.first_after led later
  obtain ⟨q', quorum', votes⟩ := (I.global.elected won).votes
  have branch := G.branch _ b (G.elected (g.won won)).kept
  obtain ⟨r, chosen, anchored⟩ := (G.branch _ _ L.known_log).anchored
  obtain ⟨r', chosen', anchored'⟩ := branch.anchored
  have := G.term_le L.known_log anchored.1
  have := G.term_le branch.known anchored'.1
  have := L.term
  obtain ⟨n, confirmer, voter⟩ := anchored.meet anchored' (G.won_contains chosen (g.won won) (by omega))
    (leading.log ▸ G.chosen_in_lead chosen' leading.led (by omega)) quorum quorum'
  obtain ⟨_, _, voted⟩ := (votes n voter).1
  have := (I.holds n _ voted).1
  have := loyal n confirmer
  omega

/-- While no later term is won, a leader knows a bound for all that is committed. -/
theorem Invariant.committed_le (I : Invariant s h) {l c} (role : (s.node l).role = .leader)
    (newest : ∀ u l', Led h u l' → u ≤ (s.node l).term) (committed : Committed h c) :
    c.length ≤ max (s.node l).commit (s.node l).termStart := by
  have G := I.global
  have leading := (I.node l).leader role
  obtain ⟨p, chosen, pre, rfl | ⟨l', counted⟩⟩ := committed
  · simp [List.prefix_nil.1 pre]
  have ⟨led, known⟩ := I.holds _ _ counted
  have := pre.length_le
  rcases Nat.lt_or_eq_of_le (newest _ _ led) with older | same
  · have := length_le_countP (leading.log ▸ G.chosen_in_lead chosen leading.led (Nat.le_of_lt older))
      fun q qp _ => Nat.lt_of_le_of_lt (G.term_le chosen.known qp) older
    simp only [Node.termStart]; omega
  · cases G.one_leader led (same ▸ leading.led)
    have := known role same
    omega

/-- What `readBegun` says about the node that sends it. -/
theorem Move.begins {net me x y out read} (move : Move net me x y out) (member : .readBegun read ∈ out) :
    x.role = .leader ∧ read.term = x.term ∧ read.seqno = x.seqno ∧ max x.commit x.termStart ≤ read.index := by
  cases move <;> grind

/-- What `readReady` says about the node that sends it. -/
theorem Move.confirms {net me x y out read} (move : Move net me x y out) (member : .readReady read ∈ out) :
    .readBegun read ∈ net ∧ x.role = .leader ∧ x.term = read.term ∧
      ∃ q, Quorum (configOf x.log) q ∧ ∀ n ∈ q, n = me ∨ ∃ m ∈ net, m.confirms read n := by
  cases move <;> grind

theorem linearizable_reads : LinearizableReads := by
  intro s s' a read run run' notBegun ready
  obtain ⟨h, I⟩ := run.invariant
  obtain ⟨confirmed, l, _, _, toConfirmed, move, member, _⟩ := run'.sent (sent := ready) fun ready =>
    have begun : .readBegun read ∈ h.net := I.global.justified (.readReady read) (I.net ▸ ready)
    notBegun (I.net ▸ begun)
  obtain ⟨isBegun, role, term, q, quorum, replies⟩ := move.confirms member
  obtain ⟨begun, l', _, _, toBegun, move, member, between⟩ := toConfirmed.sent notBegun isBegun
  obtain ⟨role', term', seqno, index⟩ := move.begins member
  obtain ⟨h', g, I'⟩ := I.run toBegun
  have loyal : ∀ n ∈ q, (begun.node n).savedTerm ≤ (confirmed.node l).term := fun n member => by
    rcases replies n member with rfl | ⟨m, sent, confirms⟩
    · exact I'.saved_le_term between n
    · exact term ▸ I'.saved_of_confirms between role' term' seqno sent confirms
  have newest := fun u l (led : Led h' u l) => I'.not_deposed between role quorum loyal led
  rw [term, term'] at newest
  have := I'.committed_le role' newest (g.committed (I.node a).commit.2)
  have := (I.node a).committed_length
  omega

end Raft
