//! Compares the table and its index with a plain list.

use super::*;
use crate::codec::format::{decode, encode};
use crate::random::Random;

/// The replicated rule, without shortcuts. `new` is the session that the write would open, with the write's response.
fn apply_plainly(table: &mut Vec<Session>, mut new: Session) -> Option<Written> {
    let (number, response) = new.responses.remove(0);
    if new.first_unacked <= FIRST_SEQ && table.iter().all(|session| session.id != new.id) {
        table.retain(|session| session.used_ms + SESSION_TTL_MS > new.used_ms);
        table.push(new.clone());
        table.sort_by_key(|session| session.id);
    }
    let mut answer = None;
    if let Some(session) = table.iter_mut().find(|session| session.id == new.id) {
        session.used_ms = new.used_ms;
        session.first_unacked = session.first_unacked.max(new.first_unacked);
        let responses = &mut session.responses;
        responses.push((number, response));
        responses.sort_by_key(|(seq, _)| *seq);
        responses.dedup_by_key(|(seq, _)| *seq);
        responses.retain(|(seq, _)| *seq >= session.first_unacked);
        answer = Some(responses.iter().find(|(seq, _)| *seq == number)?.1.to_vec());
    }
    Some(Written {
        session: new.id,
        number,
        answer,
        is_skipped: false,
    })
}

/// Checks each result that comes from the index against a scan.
fn check_index(sessions: &Sessions, plain: &[Session], since_ms: u64, seed: u64) {
    const MAX_BYTES: usize = 2;
    let (mut idle, active): (Vec<_>, Vec<_>) =
        plain.iter().partition(|session| session.used_ms < since_ms);
    let mut changed = Vec::from_iter(sessions.changed_since(since_ms));
    changed.sort_by_key(|session| session.id);
    assert_eq!(encode(&changed), encode(&active), "seed {seed}");
    let times = plain.iter().map(|session| session.used_ms);
    assert_eq!(sessions.oldest_ms(), times.clone().min(), "seed {seed}");
    for session in plain {
        let newer = times.clone().filter(|used_ms| *used_ms >= session.used_ms);
        assert_eq!(
            sessions.used_since(session.id),
            Some(newer.count() - 1),
            "seed {seed}"
        );
    }

    idle.sort_by_key(|session| session.used_ms);
    let mut total = 0;
    let mut excess = Vec::new();
    for session in idle.iter().rev() {
        let len: usize = session.responses.iter().map(|(_, bytes)| bytes.len()).sum();
        total += len;
        if len > 0 && total > MAX_BYTES {
            excess.insert(0, (session.id, session.responses.last().unwrap().0 + 1));
        }
    }
    assert_eq!(
        Vec::from_iter(sessions.excess_responses(since_ms, MAX_BYTES)),
        excess,
        "seed {seed}"
    );
}

#[test]
fn a_backlog_expires_in_steps_even_if_many_sessions_have_one_time() {
    let mut sessions = Sessions::default();
    for id in 0..100 {
        sessions.open(id, FIRST_SEQ, id.max(39));
    }
    let left = [(); 5].map(|()| {
        sessions.expire(sessions.limit_expiry(90, 19));
        sessions.len()
    });
    assert_eq!(left, [60, 40, 20, 10, 10]);
}

#[test]
fn results_and_snapshots_match_a_reference_model() {
    for seed in 0..200 {
        let mut random = Random::new(seed);
        let mut sessions = Sessions::default();
        let mut plain: Vec<Session> = Vec::new();
        let mut now_ms = 0;
        for step in 0..=u8::MAX {
            match random.below(24) {
                0 => sessions = decode(&encode(&sessions).unwrap()).unwrap(),
                1 => {
                    let before_ms = (now_ms + 1_u64).saturating_sub(random.below(4));
                    sessions.expire(before_ms);
                    plain.retain(|session| session.used_ms >= before_ms);
                }
                2 => {
                    sessions.evict_to(3);
                    plain.sort_by_key(|session| (session.used_ms, session.id));
                    plain.drain(..plain.len().saturating_sub(3));
                    plain.sort_by_key(|session| session.id);
                }
                // Sessions reach the ages just before, at and after their expiry.
                3..=5 => now_ms += SESSION_TTL_MS / 2 - random.below(2),
                6..=7 => now_ms += 1,
                _ => {
                    let id = random.below(8 + seed / 8);
                    let response = alloc::vec![step; 4 * random.below(3) as usize];
                    let seq = random.below(7);
                    let first_unacked = random.below(4);
                    let written = sessions.apply_once((id, seq), first_unacked, now_ms, |bytes| {
                        bytes.extend(&response);
                        Ok(())
                    });
                    let new = Session {
                        id,
                        used_ms: now_ms,
                        first_unacked,
                        responses: alloc::vec![(seq, response.into())],
                        cached_bytes: 0,
                    };
                    assert_eq!(written, Ok(apply_plainly(&mut plain, new)), "seed {seed}");
                }
            }
            check_index(
                &sessions,
                &plain,
                now_ms.saturating_sub(random.below(3)),
                seed,
            );
            assert_eq!(
                encode(&sessions),
                postcard::to_allocvec(&plain).ok(),
                "seed {seed}"
            );
        }
    }
}

#[test]
fn a_cached_response_is_encoded_like_a_vector() {
    for len in 0..=200 {
        let plain: Vec<u8> = (0..len).map(|byte| !byte).collect();
        let encoded = postcard::to_allocvec(&plain).expect("a vector has room");
        let cached = CachedResponse::new(&plain);
        assert_eq!(*cached, *plain);
        assert_eq!(postcard::to_allocvec(&cached).as_ref(), Ok(&encoded));
        assert_eq!(postcard::from_bytes(&encoded), Ok(cached));
    }
}
