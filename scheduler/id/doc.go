// Package id allocates unique ids. Stores, regions and peers share one sequence.
//
// An Allocator belongs to one term of one leader. It reserves blocks of ids in storage and
// allocates from memory. The rest of a block is skipped when the term ends, which is harmless.
package id
