// Package demohook lets the console of flotilla demo kill and restart the demo's stores.
//
// The command puts its hooks into the context with which it starts the cluster, and the schedulers
// take them from there, as package net does with its trace hooks. The exported options of the
// packages in between therefore need no field that is of no use to other programs.
package demohook
