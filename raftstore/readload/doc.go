// Package readload measures how much a region is read, and finds the key that splits its
// reads evenly.
//
// Every read updates its region's Load, which also keeps a small sample of the keys read. At
// the end of each window the store passes the sample of a busy region to SplitKey.
package readload
