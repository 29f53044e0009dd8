import Raft.Proof.Matching
/-!
# No leader is elected without a chosen log (§5.4.3)

The paper takes the first *term* whose leader lacks the entry. This proof takes the first *election*,
within an outer induction on the chosen log, which finds the quorums that must meet.
-/
namespace Raft.Global
variable [Cluster] {h : History} (G : Global h)
include G

/-- An acknowledgement covers all earlier entries of its term. -/
theorem held {t n position p} (ack : .ack t n position ∈ h.net) (known : Known h p)
    (term : lastTerm p = t) (own : position.term = t) (le : p.length ≤ position.index) :
    h.said n (.held p) := by
  obtain ⟨q, rfl, kq, all⟩ := G.justified _ ack own
  exact all p (known.prefix kq (term.trans own.symm) le) term

/-- Whoever was counted for `p`, a server or a witness, later votes only for logs that reach `p`. -/
theorem backs {n u c last v p} (vote : Voted h n u c last v) (known : Known h p)
    (vouched : Vouched h p n) (lt : lastTerm p < u) : (endOf p).le last ∨ Overtaken h p v := by
  obtain ⟨⟨_, voteTime, voted⟩, _, requestTime, requested⟩ := vote
  obtain ⟨m, sent, vouches⟩ := vouched
  cases m <;> simp [Message.vouches] at vouches
  case ack =>
    obtain ⟨rfl, rfl, own, le⟩ := vouches
    exact (G.fits voted (G.held sent known rfl own le) lt).imp_right (·.later voteTime)
  case marked t w i =>
    obtain ⟨rfl, rfl, le⟩ := vouches
    have : Position.le _ _ := G.fits (f' := .marked _ _) voted (G.justified _ sent) lt
    exact .inl (Position.le_trans (b := ⟨_, i⟩) (.inr ⟨rfl, le⟩) this)
  case credit t w i =>
    obtain ⟨rfl, rfl, le⟩ := vouches
    obtain ⟨l, since, led, credited, granted, own⟩ := G.justified _ sent
    rcases G.fits voted granted lt with later | same | ⟨j, ⟨l', _, led', plain⟩, ends, reaches⟩
    · exact .inl (.inl later)
    · -- The candidate is that leader, which had `p` on its own disk.
      cases G.one_leader led same
      exact (G.fits requested (G.held own known rfl rfl le) lt).imp_right (·.later requestTime)
    · -- The grant was ended, at an index that is not below the counted one.
      cases G.one_leader led led'
      obtain ⟨j, high, reaches⟩ : ∃ j, i ≤ j ∧ Position.le ⟨lastTerm p, j⟩ last := by
        rcases G.fits credited plain rfl rfl with below | high | ⟨j, high, marked⟩
        · omega
        · exact ⟨j, high, reaches⟩
        · exact ⟨j, high, G.fits voted marked lt⟩
      exact .inl (Position.le_trans (b := ⟨_, j⟩) (.inr ⟨rfl, by simp; omega⟩) reaches)

/-- The step of the induction: a log `x` with a quorum of votes contains a chosen log `p`, if it
contains the anchor of `p`, and no log that was chosen in an earlier term is ever overtaken. -/
theorem contains_chosen {p m anchor q x u c q' v} (anchored : Anchored anchor m) (pm : p <+: m)
    (known : Known h p) (quorum : Quorum (configOf m) q) (vouched : ∀ n ∈ q, Vouched h p n)
    (alive : ¬ Overtaken h p v)
    (earlier : ∀ r, Chosen h r → lastTerm r < lastTerm p → ¬ Overtaken h r h.now)
    (kx : Known h x) (early : ∀ y, y <+: x → Early h y v) (lt : lastTerm p < u)
    (quorum' : Quorum (configOf x) q') (votes : ∀ n ∈ q', Voted h n u c (endOf x) v)
    (hasAnchor : anchor <+: x) : p <+: x := by
  obtain ⟨r, chosen, anchored'⟩ := (G.branch _ x kx).anchored
  have : Agree p r := (Nat.lt_or_ge (lastTerm r) (lastTerm p)).elim
    (fun lt => (G.agrees chosen.known known (earlier r chosen lt) (by omega) (G.early known)).symm)
    (fun le => G.agrees known chosen.known alive le (early r anchored'.1))
  rcases this with pr | rp
  · exact pr.trans anchored'.1
  · obtain ⟨n, counted, voter⟩ := anchored.meet anchored' hasAnchor (rp.trans pm) quorum quorum'
    have := (G.backs (votes n voter) known (vouched n counted) lt).resolve_right alive
    exact G.reaches known kx alive this (early x (List.prefix_refl _))

/-- Leader Completeness: a chosen log is never overtaken. -/
theorem complete {p} (chosen : Chosen h p) (v) : ¬ Overtaken h p v := by
  suffices ∀ bound p, Chosen h p → lastTerm p < bound → ∀ v, ¬ Overtaken h p v from
    this _ p chosen (Nat.lt_succ_self _) v
  intro bound
  induction bound with
  | zero => omega
  | succ bound earlier =>
    intro p chosen
    induction chosen with
    | nil => rintro _ _ ⟨_, _, _, _, _, _, _, no⟩; exact no List.nil_prefix
    | @count p m anchor q _ anchored pm ml quorum vouched anchorAlive =>
      intro le v
      induction v using Nat.strongRecOn with | _ v before
      rintro ⟨t, l, b, k, won, lt, time, no⟩
      have elected := G.elected won
      obtain ⟨q', quorum', votes⟩ := elected.votes
      have := (G.branch _ anchor (anchored.1.trans ml)).term
      have hasAnchor : anchor <+: b := Classical.byContradiction fun no =>
        anchorAlive (by omega) v ⟨t, l, b, k, won, by omega, time, no⟩
      exact no (G.contains_chosen anchored pm (pm.trans ml) quorum vouched (before k time)
        (fun r chosen lt => earlier r chosen (by omega) _) (G.branch _ _ elected.kept).known
        elected.early lt quorum' votes hasAnchor)

/-- A candidate with a quorum of votes has all that was chosen in earlier terms. -/
theorem voted_contains {x u c q p} (kx : Known h x) (quorum : Quorum (configOf x) q)
    (votes : ∀ n ∈ q, Voted h n u c (endOf x) h.now) (chosen : Chosen h p) (lt : lastTerm p < u) :
    p <+: x := by
  induction chosen with
  | nil => exact List.nil_prefix
  | @count p m anchor q' chosen anchored pm ml quorum' vouched ih =>
    have := (G.branch _ anchor (anchored.1.trans ml)).term
    exact G.contains_chosen anchored pm (pm.trans ml) quorum' vouched
      (G.complete (.count chosen anchored pm ml quorum' vouched) _) (fun _ chosen _ => G.complete chosen _)
      kx (fun _ yx => G.early (G.known kx yx)) lt quorum votes (ih (by omega))

/-- A chosen log is in the log with which any later term was won. -/
theorem won_contains {p t l b k} (chosen : Chosen h p) (won : h.won t l b k) (lt : lastTerm p < t) :
    p <+: b :=
  Classical.byContradiction fun no => G.complete chosen (k + 1) ⟨t, l, b, k, won, lt, by omega, no⟩

theorem chosen_in_lead {p t l} (chosen : Chosen h p) (led : Led h t l) (le : lastTerm p ≤ t) :
    p <+: h.lead t :=
  G.in_lead chosen.known (G.complete chosen _) (G.led_before led) le

/-- A log that is not overtaken agrees with all that is committed. -/
theorem agrees_committed {p c} (known : Known h p) (alive : ¬ Overtaken h p h.now) :
    Committed h c → Agree p c
  | ⟨r, chosen, cr, _⟩ =>
    have : Agree r p := (Nat.le_total (lastTerm r) (lastTerm p)).elim
      (fun le => G.agrees chosen.known known (G.complete chosen _) le (G.early known))
      (fun le => (G.agrees known chosen.known alive le (G.early chosen.known)).symm)
    (this.left cr).symm

/-- Of two committed logs, one is a prefix of the other. -/
theorem committed_agree {c c'} (committed : Committed h c) (committed' : Committed h c') : Agree c c' :=
  have ⟨_, chosen, cp, _⟩ := committed
  (G.agrees_committed chosen.known (G.complete chosen _) committed').left cp

/-- Election Safety: a candidate with a quorum of votes is the first to win its term. -/
theorem first_winner {u c x q} (kx : Known h x) (older : lastTerm x < u) (fresh : ¬ h.said c (.won u))
    (quorum : Quorum (configOf x) q) (votes : ∀ n ∈ q, Voted h n u c (endOf x) h.now) (l) :
    ¬ Led h u l := by
  rintro ⟨b, k, won⟩
  have elected := G.elected won
  obtain ⟨q', quorum', votes'⟩ := elected.votes
  have branch := G.branch _ b elected.kept
  obtain ⟨r, chosen, anchored⟩ := (G.branch _ x kx).anchored
  obtain ⟨r', chosen', anchored'⟩ := branch.anchored
  have := G.term_le kx anchored.1
  have := G.term_le branch.known anchored'.1
  have := elected.older
  obtain ⟨n, voter, voter'⟩ := anchored.meet anchored' (G.won_contains chosen won (by omega))
    (G.voted_contains kx quorum votes chosen' (by omega)) quorum quorum'
  obtain ⟨_, _, vote⟩ := (votes n voter).1
  obtain ⟨_, time, vote'⟩ := (votes' n voter').1
  rcases G.fits vote' vote rfl with rfl | ⟨_, _, won', before⟩ | ⟨_, _, won', _⟩
  · exact fresh elected.said
  · have := (G.once won won').2; omega
  · exact fresh (G.elected won').said

end Raft.Global
