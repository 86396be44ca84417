// Package scope translates between the keys of a program and the whole keys that stores know, which
// begin with the prefix of their keyspace.
//
// The client adds the prefix where it copies an argument, and removes it where it returns a key. All
// code in between works with whole keys, so it can follow a lock to a primary key outside the keyspace.
package scope
