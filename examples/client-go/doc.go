// Command client-go commits a transaction with TiKV's own Go client, and reads it back.
//
// It is a module of its own and imports nothing of Flotilla: the scheduler's address takes the
// place of PD's. The cluster must not hold raw keys.
package main
