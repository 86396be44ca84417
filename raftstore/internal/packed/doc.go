// Package packed keeps a large struct that is mostly zero in a fraction of its memory.
//
// A hibernating replica may not be used for days, and most fields of its peer and its Raft node
// are zero or small. Packing copies every word of the struct, without knowing what it means. So it
// cannot forget a field, and unpacking gives the same value at another address. Whatever the struct
// points to stays as it is. No pointer to the struct, or into it, may be used after it was packed.
package packed
