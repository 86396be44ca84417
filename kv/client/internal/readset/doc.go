// Package readset records what a transaction has read from its snapshot, in bounded memory. A set that
// has overflowed covers every key, so it never denies a read. It holds no values, and locks nothing.
package readset
