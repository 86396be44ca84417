// Package liveness exchanges heartbeats between stores. They replace the Raft heartbeats of
// all hibernating regions (package peer describes hibernation).
//
//  1. A store pings every store with which it shares a region, as often as a leader sends
//     heartbeats. A ping carries the sender's clock and its incarnation, a random number drawn
//     at each start.
//  2. The receiver trusts the sender from then on. Its answer repeats the ping and names the
//     trust: the receiver's incarnation and a number that it uses once. The trust ends when no
//     ping arrives for the shortest election time-out, or when the sender's incarnation
//     changes. The next ping begins a new trust.
//  3. When a trust ends, the store notifies the peers whose leader is on the other store.
//     INVARIANT: a ping is answered under a trust only if it arrived before the end of that
//     trust woke any peer.
//  4. An answer shows the sender under which trust, and at what time by its own clock, it was
//     trusted. The store notifies the leaders that have a follower on the other store when the
//     trust changes, when answers stop for an election time-out, and when they resume.
//
// Pings also show broken links. Each store sends over a connection that it has opened itself, so a
// store that gets pings and no answers knows that its own direction is the broken one. A ping says
// whether its sender hears the receiver, which tells the same to a store that sends no pings yet. It
// also carries the sender's fitness to lead (package internal/fitness).
//
// On the wire a ping is a Raft heartbeat of region 0, and an answer is the heartbeat's
// response. The numbers travel in the message's context.
package liveness
