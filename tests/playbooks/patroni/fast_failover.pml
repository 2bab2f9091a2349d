/* A model of fast failover for the model checker Spin. docs/concepts/fast-failover.md describes the protocol.
 *
 * Member 0 is the primary, and 1 and 2 are its standbys. etcd is linearizable, so its keys are plain variables.
 * Any process can stop for any time between two steps, which covers pauses, partitions and permanent crashes. Votes come
 * and go at will, and any standby can win Patroni's election, so neither the probes nor the firewall rule are relied on.
 *
 * Like Patroni itself, the model assumes that when a voter is dropped, the remaining one has received its commits.
 * It covers one `ttl` after the first release, up to the first promotion. Each WITHOUT_ macro removes a safeguard.
 */
#define PRIMARY 0
#define NOBODY 3
#define BOTH 3 /* A set of standbys is a bit mask, and a standby's number is its bit. */
#define MAX_WAL 1
#define MAX_REVISION 3

byte lock = PRIMARY, voters = BOTH, revision, votes;
bool has_settled = true; /* The primary has written its member key since it took the lock. */

byte wal[3], upstream[3];
byte standby_names = BOTH; /* A commit waits for any one of these. */
byte acknowledged;
byte promoted = NOBODY;

#define can_receive(s) (upstream[s] != NOBODY && promoted != s && wal[s] < wal[upstream[s]])
#define can_confirm(s) (upstream[s] == PRIMARY && (standby_names & s) && wal[s] > acknowledged)

active proctype postgres() {
end:
    do
    :: d_step { wal[PRIMARY] < MAX_WAL -> wal[PRIMARY]++ }
    :: d_step { can_receive(1) -> wal[1]++ }
    :: d_step { can_receive(2) -> wal[2]++ }
    :: d_step { can_confirm(1) -> acknowledged = wal[1] }
    :: d_step { can_confirm(2) -> acknowledged = wal[2] }
    :: d_step { !standby_names -> acknowledged = wal[PRIMARY] }
    /* The invariant: no acknowledged commit is missing on the next primary. */
    :: assert(promoted == NOBODY || wal[promoted] >= acknowledged)
    od
}

/* Patroni changes /sync by compare-and-swap, and orders that with its changes of standby_names as quorum.py does. */
#define can_swap (seen == revision && revision < MAX_REVISION)
active proctype primary_patroni() {
    byte seen;
end:
    do
    :: if
       :: d_step { lock == PRIMARY -> seen = revision }
       :: d_step { lock == NOBODY -> lock = PRIMARY; has_settled = false }
          seen = revision /* This read does not check the lock again. */
       fi
       if
       :: d_step { standby_names == BOTH -> standby_names = 1 }
       :: d_step { can_swap && standby_names == 1 && voters == BOTH && wal[1] >= acknowledged -> voters = 1; revision++ }
       :: d_step { can_swap && voters == 1 -> voters = BOTH; revision++ }
          standby_names = BOTH
       :: d_step { can_swap -> voters = 0; revision++ }
          standby_names = 0
       :: d_step { !standby_names -> standby_names = 1 }
       :: d_step { can_swap && !voters && standby_names && wal[1] >= acknowledged -> voters = 1; revision++ }
       :: skip
       fi
       d_step { has_settled = true; seen = 0 }
    od
}

/* The release is one step, because its transaction fails if a key has changed since the agent read it. */
active proctype agents() {
end:
    do
    :: votes = votes ^ 1
    :: votes = votes ^ 2
    :: d_step {
#ifndef WITHOUT_SETTLING
        has_settled &&
#endif
        lock == PRIMARY && voters && (votes & voters) == voters && revision < MAX_REVISION -> lock = NOBODY
#ifndef WITHOUT_SYNC_REWRITE
        revision++
#endif
       }
    od
}

proctype standby_patroni(byte self; byte other) {
    byte leader, position;
    bool has_declined; /* Patroni then stays out of elections for `ttl`. */
end:
    do
    :: d_step { lock != self -> leader = lock }
       d_step { upstream[self] = leader; leader = 0 }
    :: d_step { lock == NOBODY && !has_declined -> lock = self }
prepare:
       position = 0
       if
       :: !(voters & other)
       :: voters & other ->
#ifndef WITHOUT_DETACH
end_wait: upstream[other] == self
#endif
#ifndef WITHOUT_COMPARISON
          position = wal[other]
#endif
       :: position = MAX_WAL + 1 /* An error or a timeout. */
       fi
       if
       :: position <= wal[self] -> d_step { promoted = self; upstream[self] = NOBODY }; break
       :: position > wal[self] -> d_step { lock = NOBODY; has_declined = true; position = 0 }
       :: true -> goto prepare /* Patroni crashes, and restarts with the lock. */
       fi
    od
#ifdef FIND_PROMOTION
    assert(!acknowledged) /* Fails if a standby can be promoted after a commit, so the invariant is not vacuous. */
#endif
}

init { atomic { run standby_patroni(1, 2); run standby_patroni(2, 1) } }
