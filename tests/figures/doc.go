// Command figures measures the time from exec of `flotilla demo --raw` to the first
// acknowledged three-replica put, the idle memory of three stores and a scheduler in one
// process, and the size of the stripped binary. A flag selects another figure instead:
// the cost of many idle regions (-regions), the restart time of a full store (-restarts),
// the cost of many active regions (-active), the scheduler's cost of many regions
// (-heartbeats), its rate of timestamps (-timestamps), a client's region errors while
// leaders move (-moving-leaders), the cost of reads on followers (-replica-reads, -closing), that of
// watches (-watch-load, -watch-idle), or that of keyspaces, rights and a neighbour above its quota
// (-keyspaces).
//
// It prints a table with the goals, and exits with 1 if one is missed. Some
// results are in RESULTS.md.
package main
