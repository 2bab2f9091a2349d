/* A model of promotions with quorum commit, for the model checker Spin. docs/concepts/fast-failover.md describes the rule.
 *
 * Member 0 is the primary. It has two standbys, or three with the macro NAS. etcd is linearizable, so its keys are plain
 * variables. Any process can stop for any time between two steps, which covers slow standbys, pauses, partitions and
 * permanent crashes. The lock can be released at any time, and any standby can win it, so neither the probes, the votes,
 * the firewall rule nor Patroni's election are relied on.
 *
 * The model covers one `ttl` after the first release, up to the first promotion. Each WITHOUT_ macro removes a safeguard.
 */
#ifdef NAS
#define STANDBYS 3
#define MAX_REVISION 2
/* To bound the search, only the smaller layout covers a second candidate, an outdated leader, and a retaken lock. */
#define CANDIDATES 1
#else
#define STANDBYS 2
#define MAX_REVISION 3
#define CANDIDATES 2
#endif
#define PRIMARY 0
#define NOBODY (STANDBYS + 1)

/* A set of standbys is a bit mask. */
#define ALL ((1 << STANDBYS) - 1)
#define only(s) (1 << (s - 1))
#define size(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1))

byte lock = PRIMARY, revision;
byte voters = ALL, quorum = 1;           /* /sync: at most `quorum` of the voters lack a commit. */
byte names = ALL, count = STANDBYS - 1;  /* A commit waits for any `count` of the `names`. */
bool has_settled = true;                 /* The primary has written its member key since it took the lock. */
bool is_stopped;                         /* The primary has shut down for a switchover. */

/* One commit, which only the primary has at first. */
bool is_written, is_acknowledged;
byte holders, upstream[STANDBYS + 1], promoted = NOBODY;

/* Bit N is set if the set N has enough voters of a value of /sync. `history` combines the values since the confirmed one. */
#define covers(set) ((size((set) & voters) > quorum) << (set))
#define covering (covers(1) | covers(2) | covers(3) | covers(4) | covers(5) | covers(6) | covers(7))
#define FIRST_COVERING (STANDBYS == 2 -> 136 : 232)
byte history = FIRST_COVERING;
#ifdef WITHOUT_INTERMEDIATE_VOTERS
byte confirmed = FIRST_COVERING;
#define confirm history = covering; confirmed = covering
#else
#define confirm history = covering
#endif

#define has_commit(m) (m == PRIMARY -> is_written : (holders & only(m)) != 0)
#define can_receive(s) (s <= STANDBYS && upstream[s] != NOBODY && promoted != s && !has_commit(s) && has_commit(upstream[s]))
#define attached(s) (s <= STANDBYS && upstream[s] == PRIMARY && promoted != s -> only(s) : 0)
#define confirming (holders & names & (attached(1) | attached(2) | attached(3)))

active proctype postgres() {
end:
    do
    :: d_step { !is_stopped && !is_written -> is_written = true }
    :: d_step { can_receive(1) -> holders = holders | 1 }
    :: d_step { can_receive(2) -> holders = holders | 2 }
    :: d_step { can_receive(3) -> holders = holders | 4 }
    :: d_step { !is_stopped && is_written && size(confirming) >= count -> is_acknowledged = true }
    /* The invariant: no acknowledged commit is missing on the next primary. */
    :: assert(promoted == NOBODY || !is_acknowledged || (holders & only(promoted)))
    od
}

/* Patroni makes any change that keeps the setting and /sync overlapping, as its quorum.py does. It drops a voter whatever
 * the others have received, and waits only before it adds the first one. It writes /sync by compare-and-swap. */
#define overlap(n, c, v, q) (!v || c - size(n & ~v) >= size(v) - q)
#define voters_have_commit(v, q) (size(holders & v) >= size(v) - q)
active proctype primary_patroni() {
    byte seen, set, number;
end:
    do
    :: d_step { lock == PRIMARY -> is_stopped = true; lock = NOBODY }; break
    :: if
       :: d_step { lock == PRIMARY -> seen = revision }
#ifndef NAS
       :: d_step { lock == NOBODY -> lock = PRIMARY; has_settled = false }
          seen = revision /* This read does not check the lock again. */
#endif
       fi
       do
       :: atomic {
           select(set : 0 .. ALL)
           select(number : 0 .. STANDBYS - 1)
           if
           :: number <= size(set) && (number || !set) && overlap(set, number, voters, quorum) -> names = set; count = number
           :: seen == revision && revision < MAX_REVISION && (number < size(set) || !set && !number) &&
              overlap(names, count, set, number) && (voters || !is_acknowledged || voters_have_commit(set, number)) ->
              history = (voters -> history : 255); voters = set; quorum = number; revision++; seen++
              history = history & covering
           :: else
           fi
           set = 0; number = 0
          }
       :: break
       od
       atomic { has_settled = true; seen = 0 }
    od
}

/* The commit check confirms /sync once its voters have the earlier WAL. That is one step, because its transaction fails
 * if /sync has changed. */
active proctype commit_check() {
end:
    do
    :: d_step {
#ifndef WITHOUT_WAIT_FOR_VOTERS
        !is_written || voters_have_commit(voters, quorum) ->
#endif
        confirm
       }
    od
}

/* The release is one step, because its transaction fails if a key has changed since the agent read it. */
active proctype agents() {
end:
    do
    :: d_step {
#ifndef WITHOUT_SETTLING
        has_settled &&
#endif
        lock == PRIMARY && voters && revision < MAX_REVISION -> lock = NOBODY
#ifndef WITHOUT_SYNC_REWRITE
        revision++
#endif
       }
    od
}

/* Adds another standby to the members whose whole WAL the candidate has, unless that standby does not respond. */
inline poll(other) {
    if
    :: d_step {
           other <= STANDBYS &&
#ifndef WITHOUT_DETACH
           (is_stopped || upstream[other] == self) &&
#endif
           other != self -> members = members | only(other)
#ifndef WITHOUT_FETCH
           holders = holders | (has_commit(other) -> only(self) : 0)
#endif
       }
    :: skip
    fi
}

proctype standby_patroni(byte self) {
    byte leader, members, sufficient;
    bool has_declined; /* Patroni then stays out of elections for `ttl`. */
end:
    do
#ifdef NAS
    :: d_step { lock != self -> upstream[self] = lock }
#else
    :: d_step { lock != self -> leader = lock }
       d_step { upstream[self] = leader; leader = 0 }
#endif
    :: d_step { lock == NOBODY && !has_declined && self <= CANDIDATES -> lock = self }
prepare:
       atomic {
           members = only(self)
#if defined(WITHOUT_DROPPED_VOTERS)
           sufficient = covering
#elif defined(WITHOUT_INTERMEDIATE_VOTERS)
           sufficient = covering & (confirmed -> confirmed : 255)
#elif defined(WITHOUT_SWITCHOVER_CHECK)
           sufficient = (is_stopped -> 255 : history)
#else
           sufficient = history
#endif
       }
       poll(1); poll(2); poll(3)
       if
       :: d_step { sufficient >> members & 1 -> promoted = self; upstream[self] = NOBODY }; break
       :: d_step { lock = NOBODY; has_declined = true; members = 0; sufficient = 0 }
       :: true -> goto prepare /* Patroni crashes, and restarts with the lock. */
       fi
    od
#ifdef FIND_PROMOTION
    assert(!is_acknowledged) /* Fails if a standby can be promoted after a commit, so the invariant is not vacuous. */
#endif
}

init {
    atomic {
        run standby_patroni(1); run standby_patroni(2)
#ifdef NAS
        run standby_patroni(3)
#endif
    }
}
