// Package latch lets one command at a time read and then write a key.
//
// A latch is not the lock of a transaction: it lives for one command, in memory, on one store.
// Commands get a key in the order in which they asked for it. A command joins the queues of all
// its keys in one step, so every queue has the same order and commands cannot deadlock.
//
// Commands that write without reading may share a key, if they are adjacent in its queue.
package latch
