// Package failover runs three schedulers and five stores as processes, and makes the scheduler's
// leader fail under load: it is killed, paused, cut off from everyone, or cut off from the other
// members only, so that clients still reach it. In another test a member loses its disk and is
// replaced.
//
// The load allocates timestamps and ids through scheduler/client, moves money between accounts
// through kv/client, and splits regions. No call of these clients may fail. One more caller stays
// with each member whatever happens, to receive the timestamps that a deposed leader must not give.
// Order checks all timestamps. After every change, and before the fault ends, the new leader must
// know all regions with their leaders, and must have heard from all stores.
//
// The gap of a fault is the longest time that any client went without a timestamp.
//
// With -strangers, a real client-go runs transactions too. The test counts how often it gives up.
//
// The tests with processes need Linux, and run only when FLOTILLA_BIN names the binary
// (`make campaign NAME=failover` does that).
package failover
