// Package storedata runs the jobs of package lifecycle: it looks for keys in ranges, and deletes the
// data of dropped keyspaces through the regions' logs.
package storedata
