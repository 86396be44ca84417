// Package linkcheck finds the schedulers that a process cannot reach, and reports its broken links.
//
// Stores, gateways and schedulers each run a [Reporter]. While all links work, it checks them every
// four seconds and sends nothing. Otherwise it checks and reports every second, and sends one empty
// report when the last link works again. A gateway reports after every check, because the leader
// knows of it in no other way.
//
// A process cannot tell a broken link from a scheduler that is down. The leader can, and leaves such
// links out of its findings. The reports are only shown, and decide nothing.
package linkcheck
