// Package keyflags has the flags and arguments that flotilla kv shares with the language of txn run,
// so that both accept and reject the same words.
package keyflags
