// Package readset records what a transaction has read from its snapshot, in bounded memory.
package readset
